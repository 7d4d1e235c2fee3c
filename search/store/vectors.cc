#include "search/store/vectors.h"

#include <algorithm>

#include "search/base/error.h"
#include "search/store/segment_merger.h"
#include "search/store/segment_writer.h"

namespace sandstore::search {

namespace {

const VectorInfo* find_vectors(const std::vector<VectorInfo>& all, std::string_view name) {
    const auto found = std::ranges::find(all, name, &VectorInfo::name);
    return found == all.end() ? nullptr : &*found;
}

// The vectors of `docs` were the last thing written to `out`.
void finish_vectors(VectorInfo info, std::span<const DocId> docs, SegmentWriter& writer, const PagedWriter& out) {
    if (docs.empty()) return;
    auto offset = static_cast<int64_t>(out.offset() - docs.size() * info.vector_bytes);
    ColumnWriter offsets = writer.new_column();
    for (const DocId doc : docs) {
        offsets.add(doc, offset);
        offset += info.vector_bytes;
    }
    info.offsets = offsets.finish();
    writer.info().vectors.push_back(std::move(info));
}

void merge_vector_field(const VectorInfo& field, std::span<const ShardSegment> inputs,
                        const std::function<bool()>& is_cancelled, SegmentWriter& writer, PagedWriter* out) {
    constexpr size_t kVectorsBetweenPolls = 256;
    std::vector<DocId> docs;
    DocId next = 0;
    for (const ShardSegment& input : inputs) {
        VectorColumn column(*input.reader, field.name);
        for (DocId doc = 0; doc < input.reader->doc_count(); ++doc) {
            if (!input.is_live(doc)) continue;
            const DocId merged = next++;
            const std::string_view bytes = column.read({&doc, 1}).bytes;
            if (bytes.empty()) continue;
            if (bytes.size() != field.vector_bytes) corrupt("the vectors of [", field.name, "] differ in size");
            if (docs.size() % kVectorsBetweenPolls == 0 && is_cancelled && is_cancelled()) throw MergeCancelled();
            out->append(bytes);
            docs.push_back(merged);
        }
    }
    finish_vectors(field, docs, writer, *out);
}

}  // namespace

VectorColumn::VectorColumn(const SegmentReader& segment, std::string_view field) : cursor_(&segment.file()) {
    const VectorInfo* info = find_vectors(segment.info().vectors, field);
    if (info != nullptr) vector_bytes_ = info->vector_bytes;
    offsets_ = segment.column(info != nullptr ? info->offsets : ColumnInfo());
}

VectorColumn::Run VectorColumn::read(std::span<const DocId> docs) {
    if (vector_bytes_ == 0) return {docs.size(), {}};
    const std::optional<int64_t> start = offsets_.first(docs[0]);
    if (!start) return {1, {}};
    size_t count = 1;
    int64_t bytes = vector_bytes_;
    while (count < docs.size() && bytes + vector_bytes_ <= int64_t{kRunBytesMax} &&
           offsets_.first(docs[count]) == *start + bytes) {
        ++count;
        bytes += vector_bytes_;
    }
    return {count, cursor_.read(static_cast<uint64_t>(*start), static_cast<uint64_t>(bytes))};
}

void VectorBuffer::add(DocId doc, const std::vector<IndexedVector>& vectors) {
    for (const IndexedVector& vector : vectors) {
        auto field = std::ranges::find(fields_, vector.name, &Field::name);
        if (field == fields_.end()) {
            field = fields_.insert(field, {vector.name, {}, {}});
        } else if (field->docs.back() == doc || field->values[0].size() != vector.values.size()) {
            continue;  // The caller promises otherwise. Either mistake would make the segment unreadable.
        }
        field->docs.push_back(doc);
        field->values.push_back(vector.values);
        bytes_ += sizeof(DocId) + sizeof(std::vector<float>) + vector.values.size() * sizeof(float);
    }
}

void VectorBuffer::write(SegmentWriter& writer, PagedWriter* out) const {
    for (const Field& field : fields_) {
        const auto bytes = static_cast<uint32_t>(field.values[0].size() * sizeof(float));
        for (const std::vector<float>& values : field.values) {
            out->append({reinterpret_cast<const char*>(values.data()), bytes});
        }
        finish_vectors({field.name, bytes, {}}, field.docs, writer, *out);
    }
}

void merge_vectors(std::span<const ShardSegment> inputs, const std::function<bool()>& is_cancelled,
                   SegmentWriter& writer, PagedWriter* out) {
    std::vector<VectorInfo> fields;
    for (const ShardSegment& input : inputs) {
        for (const VectorInfo& field : input.reader->info().vectors) {
            if (find_vectors(fields, field.name) == nullptr) fields.push_back(field);
        }
    }
    for (const VectorInfo& field : fields) merge_vector_field(field, inputs, is_cancelled, writer, out);
}

}  // namespace sandstore::search
