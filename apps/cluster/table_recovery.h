// The procedure of `cluster recover-tables`. It reaches the cluster and the clock only through RecoveryCluster, so the
// simulator runs it unchanged (tests/sim/recovery).
//
// It adopts the replicas that nodes set aside after `cluster recover`, asks the replicas of every range whether they
// have a majority, recovers those that have none, and checks that each table's ranges hold all keys. One step may
// depend on another, so with `force` it repeats them until nothing is left to do or to wait for. Last, it recovers the
// search shards that have no data replica with all documents.
//
// It keeps no state of its own. After an interruption at any point, another run continues from what the cluster has.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "apps/common/search_tools.h"
#include "client/result.h"
#include "messages/raft.pb.h"
#include "messages/table.pb.h"
#include "runtime/message.h"

namespace sandstore {

// All functions block until they have a result or have timed out.
class RecoveryCluster {
 public:
    virtual ~RecoveryCluster() = default;

    virtual Message ask(Message request) = 0;  // Sends a mutation to the root group, and returns the response.
    virtual Result<std::vector<pb::Group>> list_groups() = 0;
    virtual ClientStatus make_blob_directory(const std::string& path) = 0;  // Succeeds if it exists.
    // As SearchTools::recover_shards.
    virtual ClientStatus recover_shards(const std::vector<pb::Group>& shards, bool force,
                                        std::vector<ShardRecovery>* found) = 0;
    virtual uint64_t now_us() = 0;  // Monotonic.
    virtual void pause(uint64_t duration_us) = 0;
};

struct TableRecoveryOptions {
    pb::RaftConfiguration root;    // The root group's current configuration.
    std::set<std::string> up;      // The members that respond.
    std::set<std::string> tables;  // The tables to check. Empty: all.
    bool force = false;            // False: a dry run, which changes nothing.
    bool discards_lost_catalog =
        false;                // With `force`: a search catalog without any replica is replaced by an empty one.
    uint64_t timeout_us = 0;  // How long to wait without progress.
};

// What was, or would be, done with one range. It is one line of the command's output.
struct RangeOutcome {
    std::string table;
    std::string silent;            // The nodes that do not respond, separated by commas.
    std::string left;              // The nodes that still have the range's data, separated by commas.
    std::string survivor;          // The node on which the range continues. Empty: it was not recovered.
    std::string problem;           // Why the range does not work. Empty: it does, or would.
    std::string adoption;          // What was, or would be, changed in the root group's records.
    bool is_dead = false;          // The range had no majority.
    bool lacks_documents = false;  // The range is a shard, and no data replica had all documents.
    std::string loss;              // What the shard has lost; in a dry run, what its replicas lack.
    std::string caveat;            // Why the surviving replica may lack acknowledged writes.
};
using RangeOutcomes = std::map<uint32_t, RangeOutcome>;  // By group id.

// Returns why the procedure could not be finished, or "". In both cases `outcomes` has what it found and did.
std::string recover_tables(RecoveryCluster& cluster, const TableRecoveryOptions& options, RangeOutcomes* outcomes);

}  // namespace sandstore
