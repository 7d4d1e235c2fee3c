// Turns write requests into one batch: checks documents, resolves versions and conflicts, and merges updates. It
// changes nothing. Its results hold only if the batch is the next one in the log.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "search/shard/batch.h"
#include "search/shard/indexing_memory.h"
#include "search/shard/operations.h"
#include "search/shard/shard_state.h"
#include "search/store/shard_store.h"

namespace sandstore::search {

class WriteDecider {
 public:
    static constexpr size_t kBatchBytes = size_t{960} << 10;  // The item that passes this size is the last one.

    // `store` and `state` must outlive it, unchanged. It refuses documents that exceed the whole of `memory`.
    WriteDecider(const ShardStore& store, const ShardState& state, IndexingMemory& memory, uint64_t batch_id,
                 int64_t wall_ms);

    // Returns the encoded WriteReply, for at least one item unless the mapping must change first. Definitions of
    // successive calls must not get older. Throws only if the store fails.
    std::string decide(WriteRequest request, const IndexPointer& definition);
    bool is_full() const { return bytes_ >= kBatchBytes; }

    bool refreshes() const { return batch_.refresh; }
    std::string finish();  // The encoded batch. Empty if nothing has to be logged.

 private:
    struct Current {
        bool is_live = false;
        int64_t version = 0;
        int64_t seq_no = 0;
        bool is_known = false;  // Live, or deleted a moment ago.
    };

    std::optional<WriteResult> decide_item(WriteItem* item, Json* new_fields);
    bool prepare_update(WriteItem* item, const Current& current, Json* source);
    bool check_document(const WriteItem& item, const Json& source, Json* new_fields) const;
    bool run_script(const Json& request, WriteItem* item, const Current& current, Json* source);
    Current current_of(const std::string& id) const;
    std::string source_of(const std::string& id) const;
    void check_version(const WriteItem& item, const Current& current) const;
    [[noreturn]] void fail_item(const WriteItem& item, int status, std::string_view type, std::string_view why) const;
    WriteResult log(const WriteItem& item, const Current& current);

    const ShardStore& store_;
    const ShardState& state_;
    IndexingMemory& memory_;
    IndexPointer definition_;
    WriteBatch batch_;
    size_t bytes_ = 0;
    // These own the bytes that `batch_` points to.
    std::deque<WriteRequest> requests_;
    std::deque<std::string> replies_;
    std::unordered_map<std::string_view, size_t> newest_;  // By id: an index into the operations.
};

}  // namespace sandstore::search
