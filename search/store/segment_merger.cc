#include "search/store/segment_merger.h"

#include <algorithm>

#include "search/base/bytes.h"
#include "search/base/error.h"
#include "search/store/nested_objects.h"
#include "search/store/segment_writer.h"
#include "search/store/vectors.h"

namespace sandstore::search {

namespace {

constexpr uint32_t kMergeStepsBetweenPolls = 1024;
constexpr uint32_t kUnusedOrdinal = UINT32_MAX;

// Visits the keys of several dictionaries in order. There are few, so a scan is as fast as a heap.
class DictionaryUnion {
 public:
    void add(DictionaryCursor* cursor) {
        matches_.push_back(cursors_.size());
        cursors_.push_back(cursor);
    }

    bool next() {
        for (const size_t input : matches_) {
            if (!cursors_[input]->next()) cursors_[input] = nullptr;
        }
        matches_.clear();
        for (size_t input = 0; input < cursors_.size(); ++input) {
            if (cursors_[input] == nullptr) continue;
            const int order = matches_.empty() ? 0 : cursors_[input]->key().compare(key());
            if (order < 0) matches_.clear();
            if (order <= 0) matches_.push_back(input);
        }
        return !matches_.empty();
    }

    std::string_view key() const { return cursors_[matches_[0]]->key(); }
    const std::vector<size_t>& matches() const { return matches_; }  // The inputs that have the key, in order.

 private:
    std::vector<DictionaryCursor*> cursors_;  // Null at the end.
    std::vector<size_t> matches_;
};

class SegmentMerger {
 public:
    SegmentMerger(std::span<const ShardSegment> inputs, const StoreOptions& options,
                  const std::function<bool()>& is_cancelled, PagedWriter* out)
        : options_(options), is_cancelled_(is_cancelled), writer_(out, live_count_of(inputs), options) {
        DocId first_doc = 0;
        inputs_.reserve(inputs.size());
        for (const ShardSegment& input : inputs) {
            if (input.live_count() == 0) continue;
            const SegmentReader& reader = *input.reader;
            inputs_.push_back({reader, input.live != nullptr, DocMap(input, first_doc), reader.postings({})});
            first_doc += input.live_count();
        }
    }

    // Writes all but the vectors, the nested objects and the end of the segment.
    SegmentWriter& run() {
        const bool is_nested = writer_.stored().is_nested();
        const SourceDictionary dictionary = is_nested ? SourceDictionary() : choose_dictionary();
        writer_.stored().use_dictionary(dictionary);
        for (const Input& input : inputs_) {
            copy_documents(
                input, is_nested || SourceDictionary::of_segment(input.reader.file()).content == dictionary.content);
        }
        writer_.finish_stored();
        SegmentInfo& info = writer_.info();
        info.ids = merge_strings(true, [](const SegmentReader& reader) { return reader.ids(); });
        info.versions = merge_numbers([](const SegmentReader& reader) { return reader.versions(); });
        info.seq_nos = merge_numbers([](const SegmentReader& reader) { return reader.seq_nos(); });

        std::vector<std::string_view> names;
        for (const Input& input : inputs_) {
            for (const FieldInfo& field : input.reader.fields()) names.emplace_back(field.name);
        }
        std::sort(names.begin(), names.end());
        names.erase(std::unique(names.begin(), names.end()), names.end());
        for (const std::string_view name : names) merge_field(name);
        return writer_;
    }

 private:
    struct Input {
        const SegmentReader& reader;
        bool has_deletes;
        DocMap docs;
        Postings postings;
    };

    void step() {
        if (steps_++ % kMergeStepsBetweenPolls == 0 && is_cancelled_ && is_cancelled_()) throw MergeCancelled();
    }

    // The candidate is that of the largest input, which then need not be recompressed.
    SourceDictionary choose_dictionary() {
        uint64_t bytes = 0;
        uint32_t documents = 0;
        const SegmentReader* largest = &inputs_[0].reader;
        for (const Input& input : inputs_) {
            bytes += input.reader.bytes();
            documents += input.reader.doc_count();
            if (input.reader.bytes() >= largest->bytes()) largest = &input.reader;
        }
        SourceDictionary inherited = SourceDictionary::of_segment(largest->file());
        if (bytes < options_.source_dictionary_bytes_min) return inherited;
        return SourceDictionary::choose(std::move(inherited), documents, [this](uint32_t doc) {
            step();
            const Input* input = inputs_.data();
            for (; doc >= input->reader.doc_count(); ++input) doc -= input->reader.doc_count();
            return encode_stored_record(input->reader.document(doc));
        });
    }

    void copy_documents(const Input& input, bool has_same_dictionary) {
        NumericColumn locations = input.reader.column(input.reader.info().locations);
        for (DocId first = 0; first < input.reader.doc_count();) {
            step();
            StoredBlock block(input.reader.file(),
                              static_cast<uint64_t>(*locations.first(first)) / kStoredBlockDocsMax);
            const DocId end = first + block.doc_count();
            if (end > input.reader.doc_count()) corrupt("a segment stores more documents than it has");
            uint32_t live = 0;
            for (DocId doc = first; doc < end; ++doc) live += input.docs.is_live(doc) ? 1 : 0;
            if (has_same_dictionary && live == block.doc_count() && writer_.stored().should_copy(block)) {
                writer_.stored().copy(block);
            } else if (live > 0) {
                const std::string records = block.records();
                ByteReader reader(records);
                for (DocId doc = first; doc < end; ++doc) {
                    const std::string_view record = reader.string();
                    if (input.docs.is_live(doc)) writer_.stored().add(record);
                }
            }
            first = end;
        }
    }

    // Calls `visit(new document, value)` for each value of a live document.
    template <typename Visit>
    void visit_values(const Input& input, NumericColumn& column, const Visit& visit) {
        if (column.empty()) return;
        for (uint32_t index = 0; index < column.block_count(); ++index) {
            step();
            const ColumnBlock block = column.block(index);
            if (block.value_count == 0) continue;
            for (DocId doc = block.first_doc; doc < block.end_doc; ++doc) {
                if (!input.docs.is_live(doc)) continue;
                for (const int64_t value : column.values(doc)) visit(input.docs.map(doc), value);
            }
        }
    }

    ColumnInfo merge_numbers(const std::function<NumericColumn(const SegmentReader&)>& column_of) {
        ColumnWriter out = writer_.new_column();
        for (const Input& input : inputs_) {
            NumericColumn column = column_of(input.reader);
            visit_values(input, column, [&](DocId doc, int64_t value) { out.add(doc, value); });
        }
        return out.finish();
    }

    StringColumnInfo merge_strings(bool are_ids, const std::function<StringColumn(const SegmentReader&)>& column_of) {
        std::vector<StringColumn> columns;
        columns.reserve(inputs_.size());
        std::vector<std::vector<uint32_t>> ordinals;  // From each input's to the output's.
        ordinals.reserve(inputs_.size());
        DictionaryUnion values;
        for (const Input& input : inputs_) {
            StringColumn& column = columns.emplace_back(column_of(input.reader));
            values.add(&column.dictionary());
            auto& map = ordinals.emplace_back(column.size(), input.has_deletes ? kUnusedOrdinal : 0);
            if (input.has_deletes) visit_values(input, column.ordinals(), [&](DocId, int64_t old) { map[old] = 0; });
        }

        DictionaryWriter dictionary = writer_.new_dictionary();
        while (values.next()) {
            step();
            bool is_used = false;
            std::optional<DocId> last_doc;
            for (const size_t i : values.matches()) {
                const DictionaryCursor& cursor = columns[i].dictionary();
                if (ordinals[i][cursor.ordinal()] == kUnusedOrdinal) continue;
                ordinals[i][cursor.ordinal()] = static_cast<uint32_t>(dictionary.size());
                is_used = true;
                if (!are_ids) continue;
                const std::optional<DocId> doc = decode_id_payload(cursor.payload(), inputs_[i].reader.doc_count());
                if (doc && inputs_[i].docs.is_live(*doc)) last_doc = inputs_[i].docs.map(*doc);
            }
            if (is_used && are_ids) writer_.add_id(dictionary, values.key(), last_doc);
            if (is_used && !are_ids) dictionary.add(values.key());
        }
        StringColumnInfo info;
        info.dictionary = dictionary.finish();

        ColumnWriter out = writer_.new_column();
        for (size_t i = 0; i < inputs_.size(); ++i) {
            visit_values(inputs_[i], columns[i].ordinals(),
                         [&](DocId doc, int64_t old) { out.add(doc, ordinals[i][old]); });
        }
        info.ordinals = out.finish();
        return info;
    }

    // Appends to the current posting list, and removes its documents from `unseen`.
    void copy_postings(Input& input, const TermInfo& term, bool with_positions, LiveDocs& unseen) {
        Postings& postings = input.postings;
        postings.reset(term);
        for (DocId doc = postings.doc(); doc != kNoMoreDocs; doc = postings.next()) {
            step();
            if (!input.docs.is_live(doc)) continue;
            const DocId mapped = input.docs.map(doc);
            const uint32_t* positions = with_positions ? postings.positions().data() : nullptr;
            writer_.postings().add(mapped, postings.frequency(), postings.norm(), positions);
            unseen.remove(mapped);
        }
    }

    void merge_terms(FieldInfo* field) {
        std::vector<TermCursor> cursors;
        cursors.reserve(inputs_.size());
        DictionaryUnion terms;
        field->postings = IndexedField::Postings::kPositions;
        for (const Input& input : inputs_) {
            TermCursor& cursor = cursors.emplace_back(input.reader.terms(field->name));
            terms.add(&cursor);
            if (cursor.size() > 0)
                field->postings = std::min(field->postings, input.reader.field(field->name)->postings);
        }
        const bool with_positions = field->postings == IndexedField::Postings::kPositions;
        LiveDocs unseen(writer_.info().doc_count);
        DictionaryWriter dictionary = writer_.new_dictionary();
        while (terms.next()) {
            writer_.postings().begin(field->postings);
            for (const size_t i : terms.matches()) copy_postings(inputs_[i], cursors[i].info(), with_positions, unseen);
            writer_.finish_term(dictionary, terms.key(), &field->stats);
        }
        field->terms = dictionary.finish();
        field->stats.doc_count = unseen.deleted_count();
        if (field->terms.size == 0) field->postings = IndexedField::Postings::kDocuments;
    }

    void merge_field(std::string_view name) {
        FieldInfo field;
        field.name = name;
        LiveDocs unseen(writer_.info().doc_count);
        writer_.postings().begin(IndexedField::Postings::kDocuments);
        for (Input& input : inputs_) {
            if (const FieldInfo* old = input.reader.field(name)) copy_postings(input, old->present, false, unseen);
        }
        field.present = writer_.postings().finish();
        if (field.present.doc_frequency == 0) return;
        merge_terms(&field);
        field.numbers = merge_numbers([name](const SegmentReader& reader) { return reader.numbers(name); });
        field.strings = merge_strings(false, [name](const SegmentReader& reader) { return reader.strings(name); });
        writer_.info().fields.push_back(std::move(field));
    }

    const StoreOptions& options_;
    const std::function<bool()>& is_cancelled_;
    SegmentWriter writer_;
    std::vector<Input> inputs_;
    uint32_t steps_ = 0;
};

}  // namespace

DocMap::DocMap(const ShardSegment& input, DocId first_doc) : first_doc_(first_doc), live_(input.live) {
    if (live_ == nullptr) return;
    word_docs_.reserve(live_->words().size());
    for (const uint64_t word : live_->words()) {
        word_docs_.push_back(first_doc);
        first_doc += std::popcount(word);
    }
}

uint32_t live_count_of(std::span<const ShardSegment> segments) {
    uint32_t count = 0;
    for (const ShardSegment& segment : segments) count += segment.live_count();
    return count;
}

void merge_segments(std::span<const ShardSegment> inputs, const StoreOptions& options,
                    const std::function<bool()>& is_cancelled, PagedWriter* out) {
    SegmentMerger merger(inputs, options, is_cancelled, out);
    SegmentWriter& writer = merger.run();
    merge_vectors(inputs, is_cancelled, writer, out);
    merge_nested_objects(inputs, options, is_cancelled, writer, out);
    writer.finish();
}

std::shared_ptr<const LiveDocs> deletes_since_merge(std::span<const ShardSegment> inputs,
                                                    std::span<const ShardSegment> later) {
    const uint32_t doc_count = live_count_of(inputs);
    if (live_count_of(later) == doc_count) return nullptr;
    auto live = std::make_shared<LiveDocs>(doc_count);
    DocId first_doc = 0;
    for (size_t i = 0; i < inputs.size(); first_doc += inputs[i++].live_count()) {
        if (later[i].live_count() == inputs[i].live_count()) continue;
        const DocMap docs(inputs[i], first_doc);
        const std::span<const uint64_t> words = later[i].live->words();
        for (size_t word = 0; word < words.size(); ++word) {
            const uint64_t before = inputs[i].live == nullptr ? UINT64_MAX : inputs[i].live->words()[word];
            for (uint64_t deleted = before & ~words[word]; deleted != 0; deleted &= deleted - 1) {
                const auto doc = static_cast<DocId>(word * 64 + std::countr_zero(deleted));
                if (doc < inputs[i].reader->doc_count()) live->remove(docs.map(doc));
            }
        }
    }
    return live;
}

}  // namespace sandstore::search
