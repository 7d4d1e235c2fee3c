// Protects a running cluster from a member list in etcd that is incomplete or belongs to another cluster. A part of the
// EtcdPoller.
//
// - A member of the Raft configuration keeps its last known record when etcd loses it. After a restart, until the
//   configuration is known, that holds for every member in the cached list.
// - A list that names another cluster and changes a member's address is ambiguous: etcd may be the wrong one, or the
//   cluster may have moved and been registered under a new ID. The node keeps its own list, and alternates between the
//   two for as long as it knows no leader. The other list is never cached.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "messages/cluster.pb.h"
#include "messages/raft.pb.h"
#include "runtime/actor.h"

namespace sandstore {

class KnownMembers {
 public:
    // How long a node stays without a leader before it tries the other list.
    static constexpr uint64_t kLeaderlessUs = 10'000'000;

    void on_cache(const pb::ClusterView& cached);
    void on_cluster_id(const std::string& id) { cluster_id_ = id; }
    void on_role(const pb::RoleChanged& role) { has_leader_ = !role.leader_id().empty(); }
    void on_configuration(const pb::ConfigurationChanged& change);

    // Returns the view to use when etcd lists `listed`, which must not be empty. Logs each difference once.
    pb::ClusterView reconcile(pb::ClusterView listed, Context& context);
    // Returns whether the last list seems to be another cluster's: nothing in it may be cached or added as a member.
    bool is_foreign() const { return is_foreign_; }

 private:
    bool is_needed(const std::string& id) const;
    bool contradicts(const pb::ClusterView& listed) const;
    std::string add_missing(pb::ClusterView* view) const;

    pb::ClusterView trusted_;       // The last view that was not foreign.
    std::set<std::string> needed_;  // Members of the configuration, or else of the cache.
    std::string cluster_id_;        // Of the data directory; empty until Bootstrap has read it.
    std::string missing_warned_;
    bool has_leader_ = false;
    bool is_foreign_ = false;
    bool tries_foreign_ = false;
    uint64_t leaderless_since_us_ = 0;
};

}  // namespace sandstore
