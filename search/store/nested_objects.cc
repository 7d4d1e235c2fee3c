#include "search/store/nested_objects.h"

#include <algorithm>
#include <bit>

#include "search/store/segment_merger.h"
#include "search/store/write_buffer.h"

namespace sandstore::search {

namespace {

// Calls `visit` with the first and the end of the objects of each deleted document.
void for_deleted_objects(const ShardSegment& segment, uint32_t levels, const std::function<void(DocId, DocId)>& visit) {
    if (segment.live == nullptr) return;
    NestedRanges ranges(*segment.reader, levels);
    const std::span<const uint64_t> words = segment.live->words();
    for (size_t word = 0; word < words.size(); ++word) {
        for (uint64_t deleted = ~words[word]; deleted != 0; deleted &= deleted - 1) {
            const auto doc = static_cast<DocId>(word * 64 + std::countr_zero(deleted));
            if (doc >= segment.reader->doc_count()) break;
            const DocId begin = ranges.begin(doc);
            visit(begin, std::max(begin, ranges.begin(doc + 1)));
        }
    }
}

}  // namespace

NestedRanges::NestedRanges(const SegmentReader& parents, uint32_t levels) : objects_(&parents) {
    for (; levels > 0 && objects_ != nullptr; --levels, objects_ = objects_->nested().get()) {
        levels_.push_back({objects_->column(objects_->info().nested_ends)});
    }
}

DocId NestedRanges::begin(DocId parent) {
    if (objects_ == nullptr) return 0;
    for (Level& level : levels_) parent = parent == 0 ? 0 : static_cast<DocId>(*level.ends.first(parent - 1));
    return parent;
}

// The parent is the first document whose end is above the object. The search gallops from the last result.
DocId NestedRanges::parent_of(DocId object) {
    for (size_t at = levels_.size(); at-- > 0;) {
        Level& level = levels_[at];
        const auto is_before = [&](DocId doc) { return *level.ends.first(doc) <= object; };
        const DocId last = level.ends.docs_with_values() - 1;
        DocId low = level.last_parent > 0 && is_before(level.last_parent - 1) ? level.last_parent : 0;
        DocId high = low;
        for (DocId step = 1; high < last && is_before(high); step *= 2) {
            low = high + 1;
            high = std::min(high + step, last);
        }
        while (low < high) {
            const DocId middle = low + (high - low) / 2;
            if (is_before(middle)) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        object = level.last_parent = low;
    }
    return object;
}

NestedCounts count_nested_objects(const ShardReader& reader) {
    NestedCounts counts;
    for (const ShardSegment& segment : reader.segments()) {
        const SegmentReader* objects = segment.reader->nested().get();
        for (uint32_t levels = 1; objects != nullptr; ++levels, objects = objects->nested().get()) {
            counts.live += objects->doc_count();
            for_deleted_objects(segment, levels, [&](DocId begin, DocId end) { counts.deleted += end - begin; });
        }
    }
    counts.live -= counts.deleted;
    return counts;
}

uint64_t count_objects(const IndexedDocument& document) {
    uint64_t count = document.nested.size();
    for (const IndexedDocument& object : document.nested) count += count_objects(object);
    return count;
}

NestedBuffer::NestedBuffer(uint64_t hash_seed) : objects_(std::make_unique<WriteBuffer>(hash_seed)) {}
NestedBuffer::~NestedBuffer() = default;

void NestedBuffer::add(DocId parent, const std::vector<IndexedDocument>& objects) {
    // One id for all objects costs almost no space. The deletes that it causes are not written.
    StoredDocument stored;
    stored.id = "-";
    ends_.resize(parent, objects_->doc_count());
    for (const IndexedDocument& object : objects) objects_->add(stored, encode_stored_record(stored), object);
    ends_.push_back(objects_->doc_count());
}

uint64_t NestedBuffer::object_count() const {
    return objects_->doc_count_with_nested();
}

uint64_t NestedBuffer::memory_bytes() const {
    return objects_->memory_bytes() + ends_.capacity() * sizeof(DocId);
}

void NestedBuffer::write(const StoreOptions& options, SegmentWriter& parents, PagedWriter* out) const {
    SegmentInfo& info = parents.info();
    objects_->write(options, {}, out);
    info.nested_end = out->offset();
    ColumnWriter ends = parents.new_column();
    for (DocId doc = 0; doc < info.doc_count; ++doc) ends.add(doc, doc < ends_.size() ? ends_[doc] : ends_.back());
    info.nested_ends = ends.finish();
}

void merge_nested_objects(std::span<const ShardSegment> inputs, const StoreOptions& options,
                          const std::function<bool()>& is_cancelled, SegmentWriter& parents, PagedWriter* out) {
    std::vector<ShardSegment> objects;
    for (const ShardSegment& input : inputs) {
        const std::shared_ptr<const SegmentReader>& reader = input.reader->nested();
        if (reader == nullptr) continue;
        const auto live = input.live == nullptr ? nullptr : std::make_shared<LiveDocs>(reader->doc_count());
        for_deleted_objects(input, 1, [&](DocId begin, DocId end) {
            while (begin < end) live->remove(begin++);
        });
        objects.push_back({reader, live, 0});
    }
    if (live_count_of(objects) == 0) return;
    merge_segments(objects, options, is_cancelled, out);
    parents.info().nested_end = out->offset();

    ColumnWriter ends = parents.new_column();
    DocId parent = 0;
    int64_t end = 0;
    for (const ShardSegment& input : inputs) {
        NestedRanges ranges(*input.reader, 1);
        for (DocId doc = 0, begin = 0; doc < input.reader->doc_count(); ++doc) {
            const DocId next = ranges.begin(doc + 1);
            if (input.is_live(doc)) ends.add(parent++, end += next - begin);
            begin = next;
        }
    }
    parents.info().nested_ends = ends.finish();
}

}  // namespace sandstore::search
