#include "search/store/write_buffer.h"

#include <algorithm>
#include <utility>

#include "search/base/error.h"

namespace sandstore::search {

namespace {

constexpr uint32_t kPrefetchedTokens = 16;  // Inverting writes to random places, and nearly each misses the CPU cache.

// Writes (document, value) pairs, whose values `convert` maps and which are not sorted within a document.
template <typename Values, typename Convert>
ColumnInfo write_buffered_column(const Values& values, bool is_unique, ColumnWriter column, const Convert& convert) {
    std::vector<int64_t> sorted;
    for (size_t i = 0; i < values.size();) {
        const DocId doc = values[i].doc;
        sorted.clear();
        for (; i < values.size() && values[i].doc == doc; ++i) sorted.push_back(convert(values[i].value));
        if (sorted.size() > 1) {
            std::sort(sorted.begin(), sorted.end());
            if (is_unique) sorted.erase(std::unique(sorted.begin(), sorted.end()), sorted.end());
        }
        for (const int64_t value : sorted) column.add(doc, value);
    }
    return column.finish();
}

}  // namespace

WriteBuffer::WriteBuffer(uint64_t hash_seed)
    : keys_(hash_seed), name_set_(keys_.new_set()), id_set_(keys_.new_set()), hash_seed_(hash_seed) {}

void WriteBuffer::add(const StoredDocument& document, std::string_view record, const IndexedDocument& indexed) {
    const DocId doc = doc_count();
    const uint32_t id = keys_.add(id_set_, document.id);
    if (id == last_docs_.size()) {
        last_docs_.push_back(doc);
    } else {
        remove(document.id);
        last_docs_[id] = doc;
    }
    bytes_ += record.size() + sizeof(Document) + sizeof(DocId);
    const uint64_t offset = records_.size();
    records_.resize(offset + record.size());
    record.copy(records_.data() + offset, record.size());
    documents_.push_back({offset, static_cast<uint32_t>(record.size()), {document.version, document.seq_no}, id, true});
    ++live_count_;
    for (const IndexedField& field : indexed.fields) add_field(doc, field);
    if (!indexed.vectors.empty()) vectors_.add(doc, indexed.vectors);
    if (indexed.nested.empty()) return;
    if (nested_ == nullptr) nested_ = std::make_unique<NestedBuffer>(hash_seed_);
    nested_->add(doc, indexed.nested);
}

void WriteBuffer::add_field(DocId doc, const IndexedField& indexed) {
    const uint32_t number = keys_.add(name_set_, indexed.name);
    if (number == fields_.size()) {
        Field& added = fields_.emplace_back();
        added.term_set = keys_.new_set();
        added.string_set = keys_.new_set();
        bytes_ += sizeof(Field);
    }
    Field& field = fields_[number];
    // The caller promises unique names and rising positions. Either mistake would make the segment unreadable.
    if (!field.occurrences.empty() && field.occurrences.back().doc == doc) return;
    uint32_t position = 0;
    for (size_t first = 0; first < indexed.terms.size(); first += InternedKeys::kBatchKeys) {
        const size_t count = std::min(InternedKeys::kBatchKeys, indexed.terms.size() - first);
        std::string_view terms[InternedKeys::kBatchKeys];
        uint32_t numbers[InternedKeys::kBatchKeys];
        for (size_t i = 0; i < count; ++i) terms[i] = indexed.term(indexed.terms[first + i]);
        keys_.add_batch(field.term_set, {terms, count}, numbers);
        for (size_t i = 0; i < count; ++i) {
            position = std::max(position, indexed.terms[first + i].position);
            field.tokens.push_back({numbers[i], position});
        }
    }
    if (!indexed.terms.empty()) field.postings = std::min(field.postings, indexed.postings);
    const uint8_t norm = norm_of_length(indexed.has_norms ? indexed.length : 1);
    field.occurrences.push_back({doc, static_cast<uint32_t>(field.tokens.size()), norm});
    for (const int64_t value : indexed.numbers) field.numbers.push_back({doc, value});
    for (const std::string& value : indexed.strings) field.strings.push_back({doc, keys_.add(field.string_set, value)});
    bytes_ += sizeof(Occurrence) + indexed.terms.size() * sizeof(Token) +
              (indexed.numbers.size() + indexed.strings.size()) * sizeof(Value);
}

void WriteBuffer::remove(std::string_view id) {
    const std::optional<uint32_t> number = keys_.find(id_set_, id);
    if (!number) return;
    Document& document = documents_[last_docs_[*number]];
    if (document.is_live) --live_count_;
    document.is_live = false;
}

const WriteBuffer::Document* WriteBuffer::find(std::string_view id) const {
    const std::optional<uint32_t> number = keys_.find(id_set_, id);
    return number ? &documents_[last_docs_[*number]] : nullptr;
}

SourceDictionary WriteBuffer::choose_dictionary(const StoreOptions& options,
                                                std::span<const ShardSegment> earlier) const {
    if (records_.size() < options.source_dictionary_bytes_min) return {};
    SourceDictionary inherited;
    try {
        for (size_t at = earlier.size(); at-- > 0 && inherited.empty();) {
            inherited = SourceDictionary::of_segment(earlier[at].reader->file());
        }
    } catch (const Error&) {
        inherited = {};  // A refresh must not fail. The next read of that segment's documents reports the damage.
    }
    return SourceDictionary::choose(std::move(inherited), doc_count(),
                                    [this](uint32_t doc) { return std::string(record_of(documents_[doc])); });
}

void WriteBuffer::write_documents(SegmentWriter& writer) const {
    for (const Document& document : documents_) writer.stored().add(record_of(document));
    writer.finish_stored();

    DictionaryWriter ids = writer.new_dictionary();
    std::vector<uint32_t> ordinals(last_docs_.size());
    for (const uint32_t id : keys_.sorted(id_set_)) {
        ordinals[id] = static_cast<uint32_t>(ids.size());
        writer.add_id(ids, keys_.key(id_set_, id), last_docs_[id]);
    }
    SegmentInfo& info = writer.info();
    info.ids.dictionary = ids.finish();

    const auto write_column = [&](const auto& value_of) {
        ColumnWriter column = writer.new_column();
        for (DocId doc = 0; doc < doc_count(); ++doc) column.add(doc, value_of(documents_[doc]));
        return column.finish();
    };
    info.ids.ordinals = write_column([&](const Document& document) { return ordinals[document.id]; });
    info.versions = write_column([](const Document& document) { return document.version.version; });
    info.seq_nos = write_column([](const Document& document) { return document.version.seq_no; });
}

// `norms` is scratch space with an element for each document.
void WriteBuffer::write_terms(const Field& field, SegmentWriter& writer, std::vector<uint8_t>& norms,
                              FieldInfo* info) const {
    const std::vector<uint32_t> order = keys_.sorted(field.term_set);
    std::vector<uint32_t> places(order.size());  // Where each term's next token goes, and finally where its tokens end.
    for (const Token& token : field.tokens) ++places[token.term];
    uint32_t total = 0;
    for (const uint32_t term : order) total += std::exchange(places[term], total);

    LargeVector<uint64_t> inverted(total);  // The document in the high half, and the position in the low one.
    uint32_t at = 0;
    for (const Occurrence& occurrence : field.occurrences) {
        norms[occurrence.doc] = occurrence.norm;
        if (at < occurrence.tokens_end) ++info->stats.doc_count;
        for (; at < occurrence.tokens_end; ++at) {
            const Token token = field.tokens[at];
            if (at + kPrefetchedTokens < total) {
                __builtin_prefetch(&inverted[places[field.tokens[at + kPrefetchedTokens].term]], 1);
            }
            inverted[places[token.term]++] = uint64_t{occurrence.doc} << 32 | token.position;
        }
    }

    info->postings = field.postings;
    DictionaryWriter terms = writer.new_dictionary();
    std::vector<uint32_t> positions;
    at = 0;
    for (const uint32_t term : order) {
        writer.postings().begin(field.postings);
        for (const uint32_t end = places[term]; at < end;) {
            const auto doc = static_cast<DocId>(inverted[at] >> 32);
            positions.clear();
            for (; at < end && inverted[at] >> 32 == doc; ++at)
                positions.push_back(static_cast<uint32_t>(inverted[at]));
            writer.postings().add(doc, static_cast<uint32_t>(positions.size()), norms[doc], positions.data());
        }
        writer.finish_term(terms, keys_.key(field.term_set, term), &info->stats);
    }
    info->terms = terms.finish();
}

StringColumnInfo WriteBuffer::write_strings(const Field& field, const SegmentWriter& writer) const {
    const std::vector<uint32_t> order = keys_.sorted(field.string_set);
    std::vector<uint32_t> ordinals(order.size());
    DictionaryWriter dictionary = writer.new_dictionary();
    for (const uint32_t number : order) {
        ordinals[number] = static_cast<uint32_t>(dictionary.size());
        dictionary.add(keys_.key(field.string_set, number));
    }
    StringColumnInfo info;
    info.dictionary = dictionary.finish();
    info.ordinals = write_buffered_column(field.strings, true, writer.new_column(),
                                          [&](int64_t number) { return ordinals[number]; });
    return info;
}

std::shared_ptr<const LiveDocs> WriteBuffer::write(const StoreOptions& options, std::span<const ShardSegment> earlier,
                                                   PagedWriter* out) const {
    SegmentWriter writer(out, doc_count(), options);
    if (!writer.stored().is_nested()) writer.stored().use_dictionary(choose_dictionary(options, earlier));
    write_documents(writer);
    std::vector<uint8_t> norms(doc_count());
    writer.info().fields.reserve(fields_.size());
    for (const uint32_t number : keys_.sorted(name_set_)) {
        const Field& field = fields_[number];
        FieldInfo& info = writer.info().fields.emplace_back();
        info.name = keys_.key(name_set_, number);
        writer.postings().begin(IndexedField::Postings::kDocuments);
        for (const Occurrence& occurrence : field.occurrences) writer.postings().add(occurrence.doc, 1, 1, nullptr);
        info.present = writer.postings().finish();
        if (!field.tokens.empty()) write_terms(field, writer, norms, &info);
        info.numbers =
            write_buffered_column(field.numbers, false, writer.new_column(), [](int64_t value) { return value; });
        if (!field.strings.empty()) info.strings = write_strings(field, writer);
    }
    vectors_.write(writer, out);
    if (nested_ != nullptr) nested_->write(options, writer, out);
    writer.finish();

    if (live_count_ == doc_count()) return nullptr;
    auto live = std::make_shared<LiveDocs>(doc_count());
    for (DocId doc = 0; doc < doc_count(); ++doc) {
        if (!documents_[doc].is_live) live->remove(doc);
    }
    return live;
}

}  // namespace sandstore::search
