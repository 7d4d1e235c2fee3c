// Sends requests to the data replicas of search shards, with failover and retries. It knows nothing of HTTP and reaches
// the cluster only through the Router, so the simulator runs it unchanged. For the event loop's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/task.h"
#include "runtime/task_owner.h"
#include "search/shard/operations.h"

namespace sandstore::cluster {
class Router;
}

namespace sandstore::search {

class IndexDefinition;
class NodeCaller;
using IndexPointer = std::shared_ptr<const IndexDefinition>;

// 503. The reason says whether a write may have been applied.
inline constexpr std::string_view kUnavailableShards = "unavailable_shards_exception";

struct ShardCallOptions {
    std::string node = {};             // Only this node's replica. Empty: any data replica, the local one first.
    uint64_t timeout_us = 60'000'000;  // For a replica to do the work.
    uint64_t retry_us = 2'000'000;     // How long to keep trying while no replica is available.
    // How long a read waits instead for a shard that is electing a leader or starting. At most kElectionWaitUs.
    uint64_t recovery_us = UINT64_MAX;
    bool realtime = true;    // Of kGet: as in its GetRequest.
    uint64_t search_id = 0;  // Random, for ShardClient::cancel(). 0: the call cannot be cancelled.
};

// For default arguments, where g++ 12 would miscompile `{}` in a statement with co_await.
inline ShardCallOptions shard_call_defaults() {
    return {};
}

struct ShardAnswer {
    std::string node;            // That answered or was tried last. Empty if the shard has no known replica.
    std::optional<Error> error;  // The shard's own, or 429 (overload, memory, disk), or 503 (kUnavailableShards).
    std::string body;            // Without an error: the reply, as ShardRequest::Kind describes it.
};

struct ShardWriteOptions {
    bool refresh = false;
    uint64_t timeout_us = 45'000'000;  // For each request to the shard, with its retries. At most this default is used.
    // Runs before each attempt, and before a mapping update. An Error that it throws fails the remaining items.
    std::function<Task<>(bool is_retry)> guard = {};
    std::function<void(size_t bytes)> on_reply = {};  // Receives the size of each reply. It may throw like the guard.
};

struct ShardWriteOutcome {
    std::vector<WriteResult> results;  // One for each item.
    std::optional<Error> error;        // Why the last items have failed, or the refresh, if the request as a whole did.
    uint32_t replicas = 0;             // The shard's reachable data replicas.
};

class ShardClient : public TaskOwner {
 public:
    // Merges `mapping` into the index's definition and returns the newest definition. Throws Error or cluster::Error.
    using MappingUpdater = std::function<Task<IndexPointer>(IndexPointer index, std::string mapping)>;

    // `router` must outlive this, and this must outlive its tasks.
    ShardClient(cluster::Router& router, MappingUpdater update_mapping);
    ~ShardClient();

    // Sends any request but a write to one replica. It throws nothing, so many can run side by side.
    Task<ShardAnswer> call(IndexPointer index, uint32_t shard, ShardRequest::Kind kind, std::string body,
                           ShardCallOptions options = shard_call_defaults());
    // The same for every data replica, in the order of data_replicas(). If they are unknown, the one answer has the
    // error and no node. A node that is known to be unreachable fails at once.
    Task<std::vector<ShardAnswer>> call_all(IndexPointer index, uint32_t shard, ShardRequest::Kind kind,
                                            std::string body, ShardCallOptions options = shard_call_defaults());
    // Asks the replicas that work on the calls with this id to fail them as if they had timed out. A request that has
    // not reached a worker's queue yet is not affected, so repeat it.
    void cancel(uint64_t search_id);
    // Applies the items in order, in as many requests as they need. Without items and with `options.refresh` it
    // refreshes the shard on all replicas. It throws only what the guard throws other than Error.
    Task<ShardWriteOutcome> write(IndexPointer index, uint32_t shard, std::vector<WriteItem> items,
                                  ShardWriteOptions options);
    // Returns one entry for each id. `on_reply` receives the size of each reply, and may throw. Throws Error.
    Task<std::vector<std::optional<StoredDocument>>> get(IndexPointer index, uint32_t shard,
                                                         std::vector<std::string> ids, bool realtime = true,
                                                         std::function<void(size_t bytes)> on_reply = nullptr);
    // The nodes with a data replica, as of a few seconds ago; those that are still being added come last. Throws Error.
    Task<std::vector<std::string>> data_replicas(IndexPointer index, uint32_t shard);
    Task<uint32_t> reachable_replicas(IndexPointer index, uint32_t shard);  // Of those. It throws nothing.

 private:
    struct Delivery;
    class ItemWriter;

    Task<ShardAnswer> deliver(Delivery delivery);

    cluster::Router& router_;
    const MappingUpdater update_mapping_;
    const std::unique_ptr<NodeCaller> nodes_;
    std::multimap<uint64_t, std::string> searching_;  // The nodes that are being asked, by search_id.
    std::string sender_;                              // With the counter, it makes WriteRequest::request_id.
    uint64_t write_requests_ = 0;
};

}  // namespace sandstore::search
