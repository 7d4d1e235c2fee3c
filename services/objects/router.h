// A gateway's way to the cluster: table and row -> range -> group -> the ClientActor of that group, which finds the
// leader, tries again, and has each change carried out once. What is known of ranges is corrected when a group says
// that a row is not its own.
//
// All of services/objects/ reaches the world through this, so the simulator runs it as it is.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "messages/buckets.pb.h"
#include "messages/envelope.pb.h"
#include "runtime/dispatcher.h"
#include "runtime/task.h"
#include "services/objects/errors.h"
#include "services/objects/local_reads.h"

namespace sandstore::s3 {

// How long a request waits for a group that can be expected to recover: to elect a leader, or to start a replica.
inline constexpr uint64_t kElectionWaitUs = 10'000'000;
inline constexpr uint64_t kElectionPollUs = 100'000;

struct World {
    Dispatcher& dispatcher;
    const std::map<std::string, std::string>& nodes;  // Their addresses by id, as they are at any time.
    std::function<std::unique_ptr<Actor>()> make_client;
    std::function<Task<>(uint64_t delay_us)> sleep;
    std::function<std::string(size_t bytes)> random;
    uint64_t timeout_us = 15'000'000;                                // Of each step.
    std::function<bool(const std::string& node)> is_connected = {};  // Null: nobody knows.
    bool is_outside = false;  // In a client's process: it is no peer, and has the first group's ClientActor already.
};

// How one request reads, and what has come of that. Where none is given, reads are linearizable.
struct Reading {
    pb::Consistency level = pb::CONSISTENCY_QUORUM;
    std::optional<uint64_t> staleness_us =
        0;  // Of ONE: it has seen all that was acknowledged earlier. Nothing: unknown.
};

inline bool is_at(const Reading* reading, pb::Consistency level) {
    return reading != nullptr && reading->level == level;
}

class Router {
 public:
    explicit Router(World world) : world_(std::move(world)), local_reads_(world_.dispatcher) {}

    const World& world() const { return world_; }
    uint64_t now_us() const { return world_.dispatcher.now_us(); }
    uint64_t wall_us() const { return world_.dispatcher.wall_us(); }

    // A request of the ClientActor, for the first group. Throws unless its status is OK or `tolerated`.
    Task<Message> ask_root(Message request, pb::StatusCode tolerated = pb::STATUS_OK);
    // A Mutation or Query, for whoever has the row. Throws unless it is OK; NoSuchBucket when there is no such table.
    Task<Message> ask_table(std::string table, std::string row, Message request, Reading* reading = nullptr);
    // A request of the ClientActor for one group; an empty `group` is the root group. Throws nothing: see status_of().
    // A `timeout_us` of 0 stands for the World's.
    Task<Message> ask_group(const pb::Group& group, Message request, uint64_t timeout_us = 0);
    // Makes the next request to `table` look up its groups again.
    void expire_routes(const std::string& table);
    // Returns the rows at which `table` was split when its groups were last looked up, in order.
    std::vector<std::string> known_split_rows(const std::string& table) const;
    // Once, of any actor of any node. It throws nothing: the reply may be RequestFailed.
    Task<Message> ask_node(std::string node, pb::ActorKind actor, uint32_t group, Message request);

    Task<std::vector<pb::Group>> groups(std::string table, bool stale = false);  // No name: of all tables.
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
    // Of two voters, the other one when it is out of reach: then nobody can change anything. Else empty.
    // Throws when this one cannot even read.
    Task<std::string> lost_partner();

    // What the rows of the ranges take that were read lately.
    uint64_t row_bytes() const { return row_bytes_; }

 private:
    struct Route {
        uint32_t group = 0;
        std::vector<std::string> nodes;
    };
    struct Table {
        std::map<std::string, Route> ranges;  // By their first rows.
        uint64_t asked_us = 0;
        bool is_stale = false;  // Good for stale reads alone.
    };
    struct Client {
        std::vector<std::string> nodes;
        std::map<std::string, std::string> addresses;
        uint64_t used_us = 0;
        uint64_t row_bytes = 0;
    };

    Task<> learn(std::string table, bool stale);
    Task<Message> ask_range(Route route, const Message& request);
    void send(const Route& route, Message request, const Awaited<Message>& reply, uint64_t timeout_us = 0);
    void forget_idle();

    const World world_;
    LocalReads local_reads_;
    std::map<std::string, Table> tables_;
    std::map<uint32_t, Client> clients_;  // By group.
    uint64_t row_bytes_ = 0;
    uint64_t forgot_us_ = 0;
    Errands errands_;
};

const pb::Status& status_of(const Message& reply);

}  // namespace sandstore::s3
