// A replicated state whose commands are pb::Commands of clients with sessions (sessions.h): each is carried out once,
// however often it is sent. A kind of state derives from this one, and says what its operations do.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "actors/state/occasion.h"
#include "actors/state/outcome.h"
#include "actors/state/replicated_state.h"
#include "actors/state/sessions.h"
#include "messages/fs.pb.h"

namespace sandstore {

class SessionedState : public ReplicatedState {
 public:
    static constexpr size_t kSessionsExpiredPerCommand = 2;

    void configure(const pb::StartStateMachine& settings) override;
    std::string apply(uint64_t index, std::string_view command_bytes, uint64_t term = 0) final;
    void skip(uint64_t index) final;
    uint64_t hash() const final { return combine(tables_hash(), sessions_.hash()); }
    std::unique_ptr<StateWriter> freeze_given() const override;

    const Sessions& sessions() const { return sessions_; }
    uint64_t walk_hash() const { return combine(walk_tables_hash(), sessions_.walk_hash()); }  // Computed from scratch.

 protected:
    // Every entry of the log begins and ends with these, whatever it is: what earlier ones left to be done goes on.
    virtual void begin_entry(uint64_t index) = 0;
    virtual void end_entry() = 0;
    virtual void begin_life(uint64_t) {}  // Of the group, by the entry's term: 0 is the first (kTermsOfALife).
    virtual void note_level(uint32_t) {}  // The feature level by whose rules the entry's command is carried out.
    // Of a session that this entry opens: never given twice.
    virtual uint64_t session_number(uint64_t index) const { return index; }
    virtual void pass_time() = 0;  // The clock may be later: what is over ends.
    virtual void keep_house() = 0;
    virtual Outcome check(const pb::Mutation& mutation) const = 0;  // Of what does not depend on the state.
    // Of the cluster itself. False: the mutation belongs to a session.
    virtual bool perform_for_cluster(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result);
    // A refusal from here is not remembered, so the client can repeat the mutation under the same sequence number.
    virtual Outcome check_turn(const pb::Mutation&) { return {}; }
    virtual Outcome perform(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result) = 0;
    virtual void end_session(uint64_t) {}
    virtual uint64_t tables_hash() const = 0;
    virtual uint64_t walk_tables_hash() const = 0;

    uint64_t chunk_commit_window_us_ = 0;
    uint64_t session_timeout_us_ = 0;
    uint64_t sessions_max_ = 0;
    Sessions sessions_;

 private:
    void advance(uint64_t index);
    void set_clock(const pb::Command& command);
    std::string carry_out(const pb::Command& command, uint64_t index, uint64_t term);
    std::string apply_in_session(const pb::Mutation& mutation, const Occasion& when);
    uint64_t combine(uint64_t tables_hash, uint64_t sessions_hash) const;
};

}  // namespace sandstore
