// The nodes, and the state of shards' replicas, in OpenSearch's terms. Witnesses are not replicas here. OpenSearch's
// "primary" is the Raft leader if that is a started data replica, and otherwise the first started one.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "messages/envelope.pb.h"
#include "services/search/admin/support.h"

namespace sandstore::search::admin {

inline constexpr const char* kOpenSearchVersion = "2.19.6";

enum class Health : uint8_t { kGreen, kYellow, kRed };
std::string_view health_name(Health health);
Health parse_health(std::string_view name);  // Throws 400.

struct ShardCopy {
    enum class State : uint8_t { kStarted, kRelocating, kInitializing, kUnassigned };

    bool is_active() const { return state == State::kStarted || state == State::kRelocating; }
    std::string_view state_name() const;

    State state = State::kUnassigned;
    std::string node;             // Empty if it is unassigned.
    std::string relocating_node;  // Of kRelocating: where it is moving.
};

struct ShardCounts {
    void add(const ShardCounts& other);
    double active_percent() const;

    Health health = Health::kGreen;
    uint64_t active_primaries = 0;
    uint64_t active = 0;
    uint64_t relocating = 0;
    uint64_t initializing = 0;
    uint64_t unassigned = 0;
};

struct ShardView {
    Json routing_json(size_t copy, std::string_view index) const;

    uint32_t number = 0;
    std::vector<ShardCopy> copies;  // As many as the index wants, the primary first.
    ShardCounts counts;
};

struct IndexView {
    IndexPointer index;
    uint32_t replicas = 0;  // After auto-expansion.
    std::vector<ShardView> shards;
    ShardCounts counts;
};

struct ClusterView {
    const pb::NodeStatus* find_node(std::string_view id) const;  // Null if it is unknown.
    // The nodes that are up and match a comma-separated list of names, patterns, "_all", "_local", "_cluster_manager"
    // and "ROLE:true" or "ROLE:false". An empty list matches all.
    std::vector<const pb::NodeStatus*> select_nodes(std::string_view list = "") const;
    size_t data_nodes_up() const;
    void demand_manager() const;  // Throws 503 if the root group has no leader.
    // The colour of all indices together: that of the worst, or of the cluster's verdict (services/status/health.h).
    Health overall_health() const;

    pb::ClusterStatus status;
    std::string self;
    std::vector<IndexView> indices;
    ShardCounts counts;
};

// Asks every node for its state. Works without a majority, but indices need at least one master.
Task<ClusterView> load_cluster_view(Call& call, Indices indices);
Task<ClusterView> load_cluster_view(Call& call);  // Without indices.
// The same, but unless `is_local` it waits out an election, and then throws 503 if the root group has no leader.
Task<ClusterView> load_managed_view(Call& call, bool is_local);
Task<> add_indices(Call& call, Indices indices, ClusterView* view);

// Paces a loop that waits for a change of the view.
class Poller {
 public:
    Poller(Call& call, int64_t timeout_ms);
    Task<bool> pause();  // Returns false at once if the time is up. Throws if the client has gone.

 private:
    Call& call_;
    uint64_t until_us_;
    uint64_t pause_us_ = 0;
};

bool holds_shards(const pb::NodeStatus& node);
std::vector<std::string> node_roles(const pb::NodeStatus& node);  // "cluster_manager" and "data".
std::string node_host(const pb::NodeStatus& node);
std::string node_http_address(const pb::NodeStatus& node);  // host:port of its search API. Empty: it serves none.
Json node_attributes(const pb::NodeStatus& node);
Json node_summary(const pb::NodeStatus& node);  // As the cluster state lists it.

}  // namespace sandstore::search::admin
