// A front end's connection to one Raft group of a table, bucket or shard. It follows the leader, notices a new one
// before an attempt times out, and retries a write within one session, so that the write is applied at most once and
// takes one commit. The Router creates it and keeps its replicas up to date.
#pragma once

#include <vector>

#include "runtime/async/waiting.h"
#include "services/cluster/open_calls.h"

namespace sandstore::cluster {

// A node that has been cut off from a majority fails its requests after this time, so that clients try another node.
inline constexpr uint64_t kCutOffPatienceUs = 300'000;
inline constexpr std::string_view kCutOff = "this node reaches no majority, and has no leader";

// The attempts of one request, across all groups that it visits.
struct Retries {
    using Guard = std::function<Task<>()>;  // Runs before each attempt, and throws to withdraw the request.

    explicit Retries(Deadline deadline, Guard check = nullptr)
        : backoff(deadline, 1'000, 50'000), guard(std::move(check)) {}

    Backoff backoff;
    Guard guard;
    bool is_outcome_unknown = false;  // An attempt to write got no reply.
    std::string last_error;
};

class GroupClient {
 public:
    enum class Order : uint8_t {
        kStable,  // The same on every node, with joining replicas last.
        kRead,    // This node first, then its zone, and failed, slow or unreachable nodes last.
        kWrite,   // The same, but the leader first.
    };

    // `look_up` starts a lookup of the group in the background.
    GroupClient(const World& world, std::function<void()> look_up);

    // Sends a Query or Mutation, and returns a QueryResult or MutationResult. A stale query goes to any replica. The
    // status is DEADLINE_EXCEEDED at the deadline, ESTALE if the rows are elsewhere or the group was dropped, and
    // UNAVAILABLE if a refusal says nothing about an earlier attempt. It throws only what the guard throws.
    Task<Message> ask(Message& request, Retries& retries);

    const pb::Group& record() const { return record_; }
    const std::string& leader() const { return leader_; }  // The best guess.
    bool is_local() const { return is_local_; }            // This node has a replica.
    bool is_cut_off() const;  // This node has lost the majority of both this group and the root group.

    // For requests that any replica with data can serve, and that the caller sends itself.
    std::vector<std::string> data_replicas(Order order);
    void note_failure(
        const std::string& node);  // Puts its replica last for some seconds, and looks the group up again.
    void note_success(const std::string& node, const std::string& leader);

    // For the Router.
    void update(const pb::Group& record);
    uint64_t listed_us = 0;   // When update() was last called.
    bool is_dropped = false;  // The root group no longer lists it.
    uint64_t row_bytes = 0;   // As of the last read of objects.

 private:
    struct Replica {
        std::string node;
        bool is_joining = false;
        uint64_t avoided_until_us = 0;
    };
    struct Session {
        uint64_t id = 0;
        std::string ticket;
        uint64_t next_sequence = 1;
        std::set<uint64_t> unfinished;
    };

    Task<Message> change(Message& request, Retries& retries);
    Task<Message> open_session(Retries& retries);
    Task<Message> deliver(const Message& request, Retries& retries);
    bool follow_hint(const std::string& node, const pb::Status& status);
    void try_next_replica();
    void probe_replicas();
    Task<> ask_who_leads(std::string node);

    const World& world_;
    const std::function<void()> look_up_;
    pb::Group record_;
    std::vector<Replica> data_replicas_;  // In the stable order.
    bool is_local_ = false;
    std::string leader_;
    uint64_t leader_term_ = 0;
    size_t requests_ = 0;
    std::shared_ptr<Session> session_;
    bool is_opening_ = false;
    ConditionVariable session_changed_;
    OpenCalls calls_;
    Errands probes_;
};

using GroupPointer = std::shared_ptr<GroupClient>;

}  // namespace sandstore::cluster
