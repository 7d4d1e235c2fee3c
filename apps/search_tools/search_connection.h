// A command's connection to the search catalog and the shards, over the native protocol. It runs the gateway's classes
// on an event loop of its own, which turns only while a call waits. Functions throw Error or cluster::Error.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/client.h"
#include "runtime/event_runtime.h"
#include "runtime/logging.h"
#include "runtime/metrics.h"
#include "search/shard/operations.h"
#include "services/cluster/router.h"
#include "services/search/catalog/catalog_mirror.h"
#include "services/search/core/node_caller.h"

namespace sandstore::search {

struct ReplicaAnswer {
    enum class Outcome : uint8_t { kOk, kDamaged, kUnavailable };

    std::string node;
    Outcome outcome = Outcome::kUnavailable;
    bool is_node_up = false;
    std::string text;  // The reply's body, or why there is none.
};

class SearchConnection {
 public:
    explicit SearchConnection(const ClientOptions& options);

    template <typename Value>
    Value wait(Task<Value> task) {
        run_until([&task] { return task.is_done(); });
        return task.take();
    }
    void pause(uint64_t delay_us) { wait(router_->world().sleep(delay_us)); }

    cluster::Router& router() { return *router_; }
    const Catalog::Options& catalog_options() const { return catalog_options_; }
    uint32_t feature_level() const { return feature_level_; }

    void learn_nodes();  // Reads the nodes' addresses again.
    CatalogPointer read_catalog(bool may_be_stale = false) { return wait(mirror_->read(may_be_stale)); }
    // Sends kExport or kVerify to one data replica, once. Throws only if the permission is denied.
    Task<ReplicaAnswer> ask_replica(uint32_t group, std::string node, ShardRequest::Kind kind, std::string body);
    // Sends any call, once. Returns the ShardReply or RequestFailed.
    Message ask_node(std::string node, Message call, uint64_t timeout_us) {
        return wait(caller_->ask(std::move(node), std::move(call), timeout_us));
    }

 private:
    void run_until(const std::function<bool()>& is_done);

    Logger logger_;
    MetricsRegistry metrics_;
    EventRuntime runtime_{{.node_id = "~client", .may_be_stopped = true}, logger_, metrics_};
    std::map<std::string, std::string> addresses_;  // By node.
    uint32_t feature_level_ = 0;
    Catalog::Options catalog_options_;
    std::optional<cluster::Router> router_;
    std::optional<CatalogMirror> mirror_;
    std::optional<NodeCaller> caller_;
};

// The nodes of a shard's data replicas, without those that are still being added.
std::vector<std::string> data_nodes_of(const pb::Group& shard);

// Runs `work`, and returns what it returns or throws. A denied permission is EACCES.
ClientStatus catch_search_errors(const std::function<ClientStatus()>& work);

}  // namespace sandstore::search
