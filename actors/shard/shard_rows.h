// The replicated state of a search shard, as rows of a table (docs/reference/formats.md):
//
//   "copies"                   pb::ShardCopies: how far the data replicas have flushed, and what was dropped
//   "head"                     ShardHead. Every batch is appended by a compare-and-swap on this row.
//   "t" NUMBER                 a batch of writes: its id, the number of its parts, and its last bytes
//   "t" NUMBER ID PART         the earlier bytes of a batch that is too large for one log entry
//
// Batches are numbered from 0, and their content is opaque here. The batches that are still rows are the tail.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "messages/fs.pb.h"
#include "runtime/payload.h"

namespace sandstore {

inline constexpr const char* kShardCopiesRow = "copies";
inline constexpr const char* kShardHeadRow = "head";
inline constexpr size_t kShardPartBytes = size_t{1000} << 10;
inline constexpr size_t kShardPartsMax = 64;

struct ShardHead {
    std::string encode() const;  // Empty for a shard without batches, which has no such row.
    static ShardHead decode(std::string_view value);

    uint64_t batches = 0;
    uint64_t history = 0;    // The random id of the last batch.
    uint64_t refreshed = 0;  // A search must see so many batches.
};

pb::Query query_head_and_copies();

// A change that applies only while the row `key` has `value`.
pb::ChangeRows change_if(const char* key, std::string value);
void add_put(pb::ChangeRows* change, std::string key, std::string value);
// Removes batches below `number`, about a thousand at most.
void add_drop(pb::ChangeRows* change, uint64_t number);

// The changes that append `batch` after `head`, to be applied in order. Only the last one moves the head, to `next`.
// An empty batch gives a change that only checks the head.
std::vector<pb::ChangeRows> append_batch(const ShardHead& head, const ShardHead& next, const Payload& batch);

// Assembles batches from pages of rows.
class TailReader {
 public:
    explicit TailReader(uint64_t first_batch);

    pb::Query next_query() const;
    // Returns the batches that the page completes. If one is missing, because it was dropped, reading ends before it.
    std::vector<Payload> take(pb::RowsRead* page);
    bool is_within_batch() const { return last_bytes_.has_value(); }  // Another page is needed.

 private:
    uint64_t number_;
    std::string from_;
    std::string part_prefix_;
    size_t parts_left_ = 0;
    Payload parts_;
    std::optional<Payload> last_bytes_;
};

}  // namespace sandstore
