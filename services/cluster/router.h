// The front ends' way to the cluster: table and row -> key range -> Raft group -> its GroupClient. The ranges are
// cached, and looked up again when a group fails or reports that a row is not its own. Requests to the root group go
// through the client library, which also moves file data. For the event loop; it must outlive its tasks.
#pragma once

#include "messages/buckets.pb.h"
#include "runtime/task_owner.h"
#include "services/cluster/error.h"
#include "services/cluster/group_client.h"
#include "services/cluster/local_reads.h"

namespace sandstore::cluster {

// How long a request waits for a group that can be expected to recover: to elect a leader, or to start a replica.
inline constexpr uint64_t kElectionWaitUs = 10'000'000;
inline constexpr uint64_t kElectionPollUs = 100'000;

// How one request reads, and the result of that. Where none is given, reads are linearizable.
struct Reading {
    pb::Consistency level = pb::CONSISTENCY_QUORUM;
    // Of ONE: the reads have seen all that was acknowledged this long ago. Nothing: unknown.
    std::optional<uint64_t> staleness_us = 0;
};

inline bool is_at(const Reading* reading, pb::Consistency level) {
    return reading != nullptr && reading->level == level;
}

// Adds the result of a stale query to `reading`.
void note_staleness(const pb::QueryResult& result, Reading* reading);

// Where the data replicas of a table with one range are.
struct Location {
    GroupPointer group;              // Null: unknown so far.
    std::vector<std::string> nodes;  // In the order that was asked for.
    uint32_t reachable = 0;          // Of the nodes, without those that are joining.
    // A failure is likely to pass: a data replica and a majority are reachable, or the lookup has yet to end.
    bool can_recover = false;
};

class Router final : public AsyncClock, public TaskOwner {
 public:
    explicit Router(World world) : TaskOwner("Router"), world_(std::move(world)), local_reads_(world_.dispatcher) {}

    const World& world() const { return world_; }
    uint64_t now_us() const override { return world_.dispatcher.now_us(); }
    uint64_t wall_us() const { return world_.dispatcher.wall_us(); }
    Task<> sleep(uint64_t delay_us) const override { return world_.sleep(delay_us); }

    // --- Requests. A `timeout_us` of 0 stands for the World's.

    // A request of the ClientActor, for the root group. Throws unless its status is OK or `tolerated`.
    Task<Message> ask_root(Message request, pb::StatusCode tolerated = pb::STATUS_OK, uint64_t timeout_us = 0);
    // A Mutation or Query, for the group that has the row. Throws unless it is OK, kNoSuchTable for a missing table.
    Task<Message> ask_table(std::string table, std::string row, Message request, Reading* reading = nullptr);
    // A request for one group; an empty `group` is the root group. Throws nothing: see status_of().
    Task<Message> ask_group(const pb::Group& group, Message request, uint64_t timeout_us = 0);
    // One attempt, at any actor of any node. It throws nothing: the reply may be RequestFailed.
    Task<Message> ask_node(std::string node, pb::ActorKind actor, uint32_t group, Message request);
    Task<> create_table(std::string table, uint64_t timeout_us = 0);  // Unless it exists.

    // --- Finding groups

    // Returns the group that has `row`, or null if there is no such table. Throws if it needs a lookup that fails.
    Task<GroupPointer> find(std::string table, std::string row, Deadline deadline, bool stale = false);
    // Waits only for this node's own copy of the root group, so it works without a majority there. If that copy does
    // not know the table, the leader is asked in the background: try again. It throws nothing.
    Task<Location> locate(std::string table, GroupClient::Order order);
    // Never cached. An empty `table` stands for all tables.
    Task<std::vector<pb::Group>> groups(std::string table, bool stale = false, uint64_t timeout_us = 0);
    // Makes the next request to `table` look up its groups again.
    void expire_routes(const std::string& table);
    // Returns the rows at which `table` was split when its groups were last looked up, in order.
    std::vector<std::string> known_split_rows(const std::string& table) const;
    // The size of the rows of those ranges from which objects were read lately.
    uint64_t row_bytes() const { return row_bytes_; }

    // --- Nodes

    Task<pb::ClusterStatus> status(bool local);
    // Returns the status of all nodes, after waiting out an election in the root group. The result has no leader if
    // this node reaches no majority, or after kElectionWaitUs.
    Task<pb::ClusterStatus> status_with_leader();
    // Whether `node` is this node or is known to be connected.
    bool reaches(const std::string& node) const;
    // Whether this node reaches more than half of `nodes`. A group of them that has no leader is about to elect one.
    bool reaches_majority(const std::vector<std::string>& nodes) const;
    // The same for the replicas of the first range of `table`, or for all nodes if those have never been looked up.
    bool reaches_majority_of_table(const std::string& table) const;
    // In a cluster of two voters, returns the other one if it is unreachable, so that nothing can be changed.
    // Otherwise it is empty. Throws if this node cannot even read.
    Task<std::string> lost_partner();

 private:
    struct Table {
        std::map<std::string, GroupPointer> ranges;  // By their first rows. Empty: the table is missing or unknown.
        std::map<uint32_t, GroupPointer> groups;     // Also those that had a range earlier.
        uint64_t epoch = 0;                          // The newest of the ranges.
        uint64_t asked_us = 0;
        uint64_t next_lookup_us = 0;  // In the background.
        bool is_stale = false;        // Good only for stale reads.
        bool is_missing = false;      // According to the root group's leader.
    };

    Task<Message> ask_client(Message request, uint64_t timeout_us);
    Task<std::optional<Message>> read_locally(uint32_t group, const Message& request);
    GroupPointer client_of(const std::string& table, const pb::Group& record);
    Task<> learn(std::string table, bool stale, uint64_t timeout_us);
    void store_ranges(const std::string& table, const std::vector<pb::Group>& found, bool stale);
    void learn_in_background(const std::string& table, bool stale);
    Task<> try_to_learn(std::string table, bool stale);
    void forget_idle();

    const World world_;
    LocalReads local_reads_;
    std::map<std::string, Table> tables_;
    std::optional<std::map<std::string, std::string>> client_nodes_;  // Those that the ClientActor was started with.
    uint64_t client_view_ = 0;  // The version of the PeerTable that the ClientActor has.
    uint64_t row_bytes_ = 0;
    uint64_t forgot_us_ = 0;
    Errands lookups_;
};

}  // namespace sandstore::cluster
