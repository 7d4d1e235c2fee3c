// Decides when the Coder recodes stripes: on command, or automatically after a while without membership changes.
// The time of the last one is recorded in the root log, so an election does not restart the wait.
#pragma once

#include <cstdint>
#include <optional>

#include "messages/fs.pb.h"
#include "messages/raft.pb.h"

namespace sandstore {

class RecodeSchedule {
 public:
    void set_members(const pb::RaftConfiguration& members);
    void set_recorded(const pb::LeaderNotes::StableMembers& recorded) { recorded_ = recorded; }

    // Takes the answer to the query for the settings, with which each round begins.
    void begin_round(const pb::QueryResult& settings, uint64_t now_us, uint64_t after_us);
    void stop();  // This node no longer leads.

    pb::RangesToCode::Recode mode() const { return mode_; }
    uint64_t job() const { return job_; }  // 0: no command is in progress.
    // The note to write to the log, if the recorded one is of other members.
    const std::optional<pb::LeaderNotes::StableMembers>& note() const { return note_; }

    // Stripes that were left alone so far may now be recoded. The census tells whether there are any.
    bool wants_census() const { return wants_census_; }
    void recheck_census() { wants_census_ = mode_ != pb::RangesToCode::RECODE_NONE; }
    void note_census() { wants_census_ = false; }

 private:
    uint64_t members_ = 0;  // A hash.
    pb::LeaderNotes::StableMembers recorded_;
    std::optional<pb::LeaderNotes::StableMembers> note_;
    uint64_t clock_us_ = 0;       // The cluster's clock, which stands still while nothing is written,
    uint64_t clock_seen_us_ = 0;  // and the local time at which it first had that value.
    pb::RangesToCode::Recode mode_ = pb::RangesToCode::RECODE_NONE;
    uint64_t job_ = 0;
    bool wants_census_ = false;
};

}  // namespace sandstore
