// Coder: on the leader, has files that do not change any more kept as stripes instead of copies, where their directory
// says so (messages/chunk.proto, docs/design/architecture.md). Runs on every node, and works where its node leads.
//
// In    StartCoder                    from Bootstrap
//       RoleChanged                   from RaftNode
//       CodingPolicy                  from the FileService
//       LeaderNotes                   from the StateMachine
//       ConfigurationChanged, PeerUp, PeerDown    members come and go
//       ReadIndexReply, QueryResult, AllocateChunksReply, StatusReply, ProposeReply, RequestFailed    to its requests
//       TimerFired
// Out   ReadIndex and Propose (CodeRange) to RaftNode; Query (RangesToCode, WatchChanges) to the StateMachine;
//       AllocateChunks to the FileService of
//       its node; StripeWrite to the StripeService of a node that holds the bytes; EarlierChunks to the Mover, when
//       parts came into use whose nodes may not be what they were; ReportedProblem to the StatusService, while a
//       replication factor or scheme needs more nodes than there are, and CodingReport
// Disk  nothing
//
// A round reads the settings, and then takes pages of files from the CodingBacklog. For each range the parts get
// places, are written and read back, and only then take the place of the copies, in one step of the log; it does
// nothing when the file has changed meanwhile. What is broken off before that step has done no harm: the parts belong
// to no file, and are removed.
//
// While any directory is coded, the Coder follows the state machine's changes, so its cost follows them too. A long
// walk records its position (a Mutation to the FileService), and the next leader continues from there.
//
// Stripes are recoded by the same steps (actors/fs/recoding.h). When that becomes due (recode_schedule.h), the Coder
// reads the census, and walks the files only if it has a row of stripes that may need it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "actors/stripe/coding_backlog.h"
#include "actors/stripe/recode_schedule.h"
#include "messages/envelope.pb.h"
#include "runtime/actor.h"
#include "runtime/metrics.h"

namespace sandstore {

class Coder final : public Actor {
 public:
    static constexpr uint32_t kRangesPerQuery = 16;
    static constexpr size_t kAtOnce = 4;                 // Ranges that are being coded.
    static constexpr uint64_t kRoundMaxUs = 10'000'000;  // Then the settings are read again, and the work continues.
    // Between requests for changes. The state machine keeps ChangeLog::kChangesKept, about four for each new file.
    static constexpr uint64_t kBusyWatchUs = 100'000;
    static constexpr uint64_t kIdleWatchUs = 1'000'000;
    static constexpr uint64_t kPagePauseUs = 10'000;      // Between queries: the state machine has other things to do.
    static constexpr uint64_t kFirstRoundUs = 2'000'000;  // After an election, at most.
    static constexpr uint64_t kRecordEveryUs = 5'000'000;
    static constexpr uint64_t kRaftTimeoutUs = 10'000'000;
    static constexpr uint64_t kWriteTimeoutUs = 20'000'000;

    void receive(Message message, Context& context) override;

 private:
    enum TimerTag : uint32_t { kRoundTimer = 1, kRateTimer = 2, kWatchTimer = 3 };
    enum class Step { kIndex, kSettings, kFirstWatch, kCensus, kQuery, kAllocate, kWrite, kCode };
    struct Asked {
        Step step = Step::kIndex;
        uint64_t range = 0;  // Key in ranges_.
    };
    struct Range {
        pb::RangeToCode found;
        uint64_t offset = 0;
        uint64_t length = 0;
        pb::AllocateChunksReply parts;
        // Local time at which `parts` arrived.
        uint64_t allocated_us = 0;
        uint64_t changes = 0;  // Among the nodes, when the parts got their places.
    };

    void on_role_changed(const pb::RoleChanged& role, Context& context);
    void on_timer_fired(const pb::TimerFired& fired, Context& context);
    void on_answer(Message message, Context& context);

    void plan_round(uint64_t delay_us, Context& context);
    void drop_round(Context& context);
    void take_settings(const pb::QueryResult& result, Context& context);
    Message watch_request() const;
    void take_changes(const Message& reply, Context& context);
    void stop_watching(Context& context);
    void begin_pages(Context& context);
    void ask_census(const pb::Census::Row& after, Context& context);
    void take_census(const pb::QueryResult& result, Context& context);
    void end_job(Context& context);
    void report_coding(const pb::QueryResult& settings, Context& context);
    void record(pb::LeaderNotes notes, Context& context);
    pb::Command new_command(const Context& context) const;
    void ask_next_page(Context& context);
    void ask_ranges(pb::RangesToCode ranges, Step step, Context& context);
    void take_ranges(pb::QueryResult result, Context& context);
    CodingBacklog::Times times(const Context& context) const;
    void report_unmet_setting(Context& context);
    void go_on(Context& context);
    void record_position(Context& context);
    void allocate(uint64_t number, Context& context);
    void write(uint64_t number, const pb::AllocateChunksReply& parts, Context& context);
    void code(uint64_t number, Context& context);
    void end_range(uint64_t number, const pb::Status& status, Context& context);
    void fail_round(const pb::Status& status, Context& context);
    void tell(const pb::Status& problem, Context& context);
    void ask(const Address& to, Message message, uint64_t timeout_us, Asked asked, Context& context);

    pb::StartCoder settings_;
    bool started_ = false;
    bool leads_ = false;
    uint32_t feature_level_ = 0;
    uint32_t data_nodes_ = 0;  // That the cluster expects to have.
    pb::RedundancySetting widest_setting_;
    bool has_unmet_setting_ = false;
    pb::RaftConfiguration members_;
    std::optional<pb::CodingPolicy> policy_;  // From feature level 16 on.
    RecodeSchedule recoding_;
    google::protobuf::RepeatedPtrField<pb::Coding> schemes_;  // That any directory asks for.
    std::string reported_;                                    // The last CodingReport, serialized.
    uint64_t changes_ = 0;                                    // Among the nodes, so far.
    TimerId round_timer_ = 0;
    TimerId rate_timer_ = 0;
    CodingBacklog backlog_;
    std::optional<uint64_t> watched_index_;  // The changes up to here are in the backlog. Nothing: none are followed.
    TimerId watch_timer_ = 0;
    RequestId watch_ = 0;
    pb::FileCursor recorded_;
    uint64_t recorded_at_us_ = 0;
    bool is_first_walk_ = false;  // Of this leader.

    // The round at hand.
    uint64_t index_ = 0;
    pb::RangesToCode page_query_;
    std::optional<pb::QueryResult> page_;  // Nothing before the round's first.
    uint64_t clock_us_ = 0;                // The cluster's clock when it was asked last.
    std::map<uint64_t, Range> ranges_;
    uint64_t next_range_ = 1;
    uint64_t next_begun_ = 1;     // Those below are under way.
    uint64_t paid_until_us_ = 0;  // What was coded so far is as much as the rate allows until then.
    std::set<std::pair<uint32_t, uint32_t>> refused_;  // Codings for which there are not enough nodes.
    uint64_t began_us_ = 0;
    std::string problem_;  // That was told last.
    std::map<RequestId, Asked> asked_;

    struct {
        Counter* ranges = nullptr;
        Counter* bytes = nullptr;
        Counter* failed = nullptr;
    } metrics_;  // From the start on.
};

}  // namespace sandstore
