// An immutable view of a shard at one moment. It keeps its segments readable for as long as it lives.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "search/store/live_docs.h"
#include "search/store/segment_reader.h"

namespace sandstore::search {

struct ShardSegment {
    bool is_live(DocId doc) const { return live == nullptr || live->is_live(doc); }
    uint32_t live_count() const { return reader->doc_count() - (live == nullptr ? 0 : live->deleted_count()); }

    std::shared_ptr<const SegmentReader> reader;
    std::shared_ptr<const LiveDocs> live;  // Null if nothing is deleted.
    // Added to a DocId, it gives the document's number in the shard. These numbers follow the write order on every
    // replica, but their values differ between replicas and between readers.
    DocId base = 0;
};

struct DocAddress {
    uint32_t segment = 0;  // An index into ShardReader::segments().
    DocId doc = 0;
};

// Thread-safe. Errors are those of SegmentReader. Destroying it never touches the disk.
class ShardReader {
 public:
    ShardReader() = default;
    ShardReader(std::vector<ShardSegment> segments, uint64_t generation);  // Sets each `base`.
    ShardReader(const ShardReader&) = delete;
    ShardReader& operator=(const ShardReader&) = delete;

    std::span<const ShardSegment> segments() const { return segments_; }  // In write order.
    uint32_t doc_count() const { return doc_count_; }                     // Includes deleted documents.
    uint32_t live_count() const { return live_count_; }
    // Differs between any two readers with documents that share a BlockCache, for keys of caches.
    uint64_t generation() const { return generation_; }

    DocAddress address_of(DocId shard_doc) const;                  // `shard_doc` is below doc_count().
    std::optional<DocAddress> find_id(std::string_view id) const;  // Only live documents.
    std::optional<StoredDocument> get(std::string_view id) const;

    FieldStats field_stats(std::string_view field) const;  // Summed over the segments.

    // Nested objects (nested_objects.h) have a reader for each level, with a segment for each of the top level's. Such
    // a segment may have no documents, and does not know which are deleted.
    uint32_t level() const { return level_; }  // 0 for top-level documents.
    bool has_levels() const { return parent_ != nullptr || nested_ != nullptr; }
    // The reader of any level, above or below. It has no segments if the shard has no objects at that level.
    const ShardReader& at_level(uint32_t level) const;

 private:
    ShardReader(std::vector<ShardSegment> segments, uint64_t generation, const ShardReader* parent);

    const ShardReader* parent_ = nullptr;
    std::unique_ptr<const ShardReader> nested_;
    uint32_t level_ = 0;
    std::vector<ShardSegment> segments_;
    uint32_t doc_count_ = 0;
    uint32_t live_count_ = 0;
    uint64_t generation_ = 0;
};

}  // namespace sandstore::search
