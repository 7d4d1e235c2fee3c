// Nested objects. Those of a segment's documents are the documents of a second segment inside the same file, in the
// order of their parents; objects within these are in a third one, and so on. Each level has its own document numbers,
// so nothing that reads one level meets the documents of another. A column has the end of each parent's objects.
// Objects have no ids, sources or deletes of their own: they are live while their top-level document is.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "search/store/shard_reader.h"
#include "search/store/store_options.h"

namespace sandstore::search {

class PagedWriter;
class SegmentWriter;
class WriteBuffer;

// Maps between the documents of a segment and their objects some levels down. For one thread; the segment must outlive
// it. It is fastest with rising documents.
class NestedRanges {
 public:
    NestedRanges() = default;  // Only to be assigned to.
    // With 0 levels, each document is its own object.
    NestedRanges(const SegmentReader& parents, uint32_t levels);

    const SegmentReader* objects() const { return objects_; }  // Null if the segment has none at that level.

    // The objects of `parent` are [begin(parent), begin(parent + 1)). `parent` may be the number of documents.
    DocId begin(DocId parent);
    DocId parent_of(DocId object);

 private:
    struct Level {
        NumericColumn ends;
        DocId last_parent = 0;
    };

    const SegmentReader* objects_ = nullptr;
    std::vector<Level> levels_;
};

// The numbers of nested objects at all levels.
struct NestedCounts {
    uint64_t live = 0;
    uint64_t deleted = 0;
};
NestedCounts count_nested_objects(const ShardReader& reader);
uint64_t count_objects(const IndexedDocument& document);

// The nested objects of a WriteBuffer's documents.
class NestedBuffer {
 public:
    explicit NestedBuffer(uint64_t hash_seed);
    ~NestedBuffer();

    void add(DocId parent, const std::vector<IndexedDocument>& objects);  // Parents must rise.
    uint64_t object_count() const;                                        // At all levels.
    uint64_t memory_bytes() const;
    void write(const StoreOptions& options, SegmentWriter& parents, PagedWriter* out) const;

 private:
    std::unique_ptr<WriteBuffer> objects_;
    std::vector<DocId> ends_;  // Up to the last parent that has objects.
};

// Writes the objects of the inputs' live documents, if they have any. The arguments are those of merge_segments().
void merge_nested_objects(std::span<const ShardSegment> inputs, const StoreOptions& options,
                          const std::function<bool()>& is_cancelled, SegmentWriter& parents, PagedWriter* out);

}  // namespace sandstore::search
