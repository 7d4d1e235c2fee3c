// A gateway's connection to the keyspace's Raft group. It creates the table on first use, follows the leader, and
// retries a write within one session, so that the write is applied at most once and takes one commit.
//
// It does not use the ClientActor, which cannot withdraw a write whose key was removed, and which notices a new leader
// only after an attempt has timed out. It reaches the world only through the Router's World, so the simulator runs it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "services/etcd/error.h"
#include "services/objects/router.h"

namespace sandstore::etcd {

using Etcd = pb::Etcd;

uint64_t member_id_of(std::string_view node_id);

// It must outlive the tasks that it returns. They throw Error, and return the keyspace's refusals in their results.
class KeyspaceClient {
 public:
    static constexpr uint64_t kTimeoutUs = 7'000'000;  // Of one call; etcd's default.
    using Guard = std::function<Task<>()>;             // Runs before every attempt, and throws to end the call.

    explicit KeyspaceClient(s3::Router& router) : router_(router), world_(router.world()) {}

    // After the error kTimedOut the change may or may not have been applied. After any other, it was not.
    Task<pb::KeyspaceResult> change(pb::ChangeKeyspace request, Guard guard = nullptr);
    // Is linearizable. With `allow_stale`, this node's replica may answer if it has every revision that this client has
    // seen. KeyspaceResult.lease_left_us is as of the reply.
    Task<pb::KeyspaceResult> read(pb::ReadKeyspace request, bool allow_stale = false, Guard guard = nullptr);
    // One attempt, at this node's replica if it has one. Returns nothing if it fails or no event comes in `wait_us`.
    Task<std::optional<pb::KeyspaceResult>> read_events(pb::ReadKeyspace::Events events, uint64_t wait_us);
    void avoid_local_replica();  // For some seconds, because it lags.

    Etcd::Header header(int64_t revision) const;
    uint32_t group() const { return group_; }  // 0 until the table is found. It changes if the table is dropped.
    const std::string& leader() const { return leader_; }  // The best guess.
    const s3::World& world() const { return world_; }
    uint64_t now_us() const { return router_.now_us(); }

 private:
    struct Session {
        uint32_t group = 0;
        uint64_t id = 0;
        uint64_t next_sequence = 1;
        std::set<uint64_t> unfinished;
    };
    struct Retries {
        uint64_t until_us = 0;
        Guard guard;
        bool outcome_unknown = false;  // An attempt to write got no answer.
        uint64_t pause_us = 0;
        std::string last_error = {};
    };
    struct Attempt {
        std::string node;
        uint64_t since_us = 0;
        std::function<void(Message)> end;
    };

    Task<Message> ask_leader(Message request, uint32_t session_group, Retries& retries);
    Task<Message> attempt(std::string node, Message request, uint64_t timeout_us);
    Task<> pause(Retries& retries);
    Task<> run_guard(Retries& retries);
    Task<std::shared_ptr<Session>> session(Retries& retries);
    Task<> open_session();
    void refresh_route();
    Task<> find_route();
    void use_route(const pb::Group& group);
    void try_another_node(const std::string& failed);
    Task<> supervise();
    Task<> ask_who_leads(std::string node);
    bool uses_local_replica() const;
    void note(const pb::KeyspaceResult& result);

    s3::Router& router_;
    const s3::World& world_;
    uint32_t group_ = 0;
    uint64_t cluster_id_ = 0;
    std::vector<std::string> replicas_;
    std::string leader_;
    uint64_t leader_term_ = 0;
    int64_t revision_seen_ = 0;
    uint64_t term_seen_ = 0;
    uint64_t avoid_local_until_us_ = 0;
    uint64_t next_lookup_us_ = 0;
    std::optional<Error> route_error_;    // Why the last lookup failed, if retrying does not help.
    std::optional<Error> session_error_;  // Likewise.
    std::shared_ptr<Session> session_;
    std::map<uint64_t, Attempt> attempts_;  // In flight, oldest first.
    uint64_t next_attempt_ = 0;
    std::optional<Task<>> lookup_;
    std::optional<Task<>> opening_;
    std::optional<Task<>> supervisor_;
    Errands probes_;
};

}  // namespace sandstore::etcd
