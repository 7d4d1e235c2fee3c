// Mutations through the log, each exactly once. They share one session, which is opened when the first one needs it,
// and carry a sequence each; a repeated attempt carries the same session and sequence, so that the state machine
// answers it instead of applying it again. When the session is unknown there, a mutation that cannot have been applied
// moves to a new session; one that may have been is reported as of unknown outcome.
//
// A node of feature level 0 ignores fields that it does not know: it would delete a file that is meant for the trash.
// On such a cluster these mutations end with INVALID_ARGUMENT and kNotAtLevel0 (actors/state/level_0.h).
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <unordered_map>
#include <vector>

#include "client/calls.h"
#include "client/inline_limit.h"
#include "messages/fs.pb.h"

namespace sandstore {

// The numbers of one session. Sequences rise by one; a sequence is needed until its result, or the end of its time.
class Session {
 public:
    static constexpr uint64_t kWindow = 1000;

    explicit Session(uint64_t id = 0, std::string ticket = {}, uint64_t next_sequence = 1)
        : id_(id), ticket_(std::move(ticket)), next_sequence_(next_sequence) {}
    uint64_t id() const { return id_; }
    const std::string& ticket() const { return ticket_; }  // Empty: the cluster wants none.
    bool is_open() const { return id_ != 0; }
    uint64_t next_sequence() const { return next_sequence_; }
    uint64_t take_sequence();
    void finished(uint64_t sequence) { needed_.erase(sequence); }
    uint64_t oldest_needed() const { return needed_.empty() ? next_sequence_ : *needed_.begin(); }
    // The state machine keeps a bounded number of results for a session: a sequence too far ahead of the oldest needed
    // could push out a result that is still asked for.
    bool has_room() const { return next_sequence_ - oldest_needed() < kWindow; }

 private:
    uint64_t id_;
    std::string ticket_;
    uint64_t next_sequence_;
    std::set<uint64_t> needed_;
};

class Mutations {
 public:
    static constexpr uint32_t kTimerTag = 2;  // TimerFired with this tag goes to on_timer().

    explicit Mutations(InlineLimit inline_limit) : inline_limit_(inline_limit) {}

    void set_detects_level_0(bool detects) { detects_level_0_ = detects; }
    void begin(pb::Mutation mutation, CallOwner owner, uint64_t until_us, Calls& calls, Context& context);
    // For ends whose owner is a mutation or the session. Appends what that ends for the operations.
    void on_call_ended(CallEnd end, Calls& calls, Context& context, std::vector<CallEnd>* ended);
    // A mutation waited for the session until its time was over.
    std::optional<CallEnd> on_timer(uint64_t mutation_id, std::string_view session_error = {});
    // The mutation that ends the session, for the last call; none when there is nothing to end.
    std::optional<pb::Mutation> close_session();
    const Session& session() const { return session_; }
    // Continues a session that another client no longer uses. Only before the first mutation.
    void adopt_session(Session session) { session_ = std::move(session); }
    // Of the content of CommitExtents. One that turns out to bring too much, when the session is opened, ends with
    // ESTALE without having been sent.
    InlineLimit& inline_limit() { return inline_limit_; }

 private:
    static constexpr unsigned kSessionRenewalsMax = 3;  // Of one mutation.
    static constexpr uint64_t kOpenSessionUs = 10'000'000;
    static constexpr uint64_t kProbeTag = 1;  // CallOwner::tag of probe_level(); that of open_session() is 0.

    struct Pending {
        pb::Mutation mutation;
        CallOwner owner;
        uint64_t until_us = 0;
        unsigned renewals = 0;
        bool sent = false;
        bool beyond_level_0 = false;  // It was sent without its operation, for the server to refuse.
        TimerId timer = 0;            // While it waits for a session.
    };

    void wait_for_session(uint64_t id, Calls& calls, Context& context);
    void send_waiting(Calls& calls, Context& context, std::vector<CallEnd>* ended);
    bool is_taken(const pb::Mutation& mutation, const Context& context) const;
    void send(uint64_t id, Calls& calls, Context& context);
    void on_session_call_ended(CallEnd end, Calls& calls, Context& context, std::vector<CallEnd>* ended);
    void open_session(Calls& calls, Context& context);
    void probe_level(Calls& calls, Context& context);
    bool is_ready() const { return session_.is_open() && session_.has_room() && !probing_; }
    CallEnd finish(uint64_t id, CallEnd end);

    InlineLimit inline_limit_;
    Session session_;
    bool opening_ = false;
    bool detects_level_0_ = false;
    bool level_0_ = false;  // As last seen.
    bool probing_ = false;
    uint64_t next_id_ = 1;
    std::unordered_map<uint64_t, Pending> pending_;  // Looked up only, never walked.
    std::deque<uint64_t> waiting_;  // For the session to open or to have room, oldest first; may name ended ones.
};

}  // namespace sandstore
