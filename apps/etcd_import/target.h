// The keyspace that an import fills (actors/keyspace/import.h). Changes are sent in batches.
#pragma once

#include <memory>
#include <set>

#include "apps/common/keyspace_group.h"
#include "apps/etcd_import/source.h"
#include "client/client.h"

namespace sandstore::etcd_import {

// Clients that stay on the source for a while must still see the revision rise when they move.
inline constexpr int64_t kRevisionGap = 1'000'000'000;

struct Superseded : std::runtime_error {
    Superseded() : std::runtime_error("another run of `sandstore migrate` has taken over") {}
};

struct KeyspaceInUse : std::runtime_error {
    explicit KeyspaceInUse(const pb::KeyspaceResult& refusal);

    // If a switch has filled the keyspace, it copied no revision above this one. Not positive: there was no switch.
    int64_t copied_revision_max;
};

// Every function throws std::runtime_error. Reads include all earlier changes.
class Target {
 public:
    // Begins or resumes the import, which supersedes any other run. Refuses a keyspace that is in use.
    Target(ClientOptions options, uint64_t source_cluster_id);

    void set_key(const Etcd::KeyValue& pair);  // Its lease must have been set.
    void remove_key(const std::string& key);
    void set_lease(int64_t id, int64_t ttl_s);
    void end_lease(int64_t id);
    void flush();                      // Without changes, it checks that this run is still the current one.
    bool is_superseded();              // Does not throw. False if the cluster does not respond.
    int64_t finish(int64_t revision);  // Admits clients. Returns their first revision, which is at least this one.

    Etcd::RangeResponse page(const std::string& from);
    std::set<int64_t> leases();
    int64_t granted_ttl_s(int64_t lease);  // 0: it does not exist.
    pb::KeyspaceResult totals() { return read({}); }

 private:
    void make_room(size_t bytes);
    pb::KeyspaceResult read(pb::ReadKeyspace query);

    Client cluster_;
    KeyspaceGroup keyspace_{cluster_};
    const uint64_t run_;
    const uint64_t source_;
    pb::ChangeKeyspace::Import step_;
    size_t step_bytes_ = 0;
    int64_t revision_ = 0;  // After the last step.
};

std::string printable_key(std::string_view key);

}  // namespace sandstore::etcd_import
