// Mover: sees to it that each chunk has as many intact copies as promised, on nodes that are there to stay. Runs on
// every node, and works where its node leads.
//
// In    StartMover              from Bootstrap
//       RoleChanged, ConfigurationChanged    from RaftNode: who leads, who is a member, who is leaving
//       ClusterView, PeerUp, PeerDown, ChunkStats    for the choice of new homes, and who is away
//       EarlierChunks    from the FileService: the count does not know all
//       LeaderNotes      from the StateMachine
//       ReadIndexReply, QueryResult, ChunkListReply, StatusReply, ProposeReply, RequestFailed    to its own requests
//       TimerFired
// Out   ReadIndex and Propose (MoveChunks, StartJob, EndJob) to RaftNode; Query to the StateMachine; ChunkList and
//       ChunkFetch to the ChunkServices of all nodes that are up; CopiesReport to the StatusService of its node
//       ChunkStats with only the labels that a node reports, to the Balancer of its node
//       Mutation (LeaderNotes) to the FileService of its node
// Disk  nothing
//
// A round reads the census (actors/state/chunk_census.h), and compares each node's digests with the namespace's
// (chunk_survey.h). It then lists, page by page, the ids where a node differs or where the census shows work
// (census_plan.h). Without a census it lists all ids. For each page all nodes are asked what they hold, each node that
// lacks one of its replicas is made to fetch it, and then the places of the page are changed through the log where they
// must be (copy_plan.h), until there is nothing left to do on that page. All that counts is in the log and on the
// nodes: a round that is broken off has done no harm, and the next leader goes on from what is there. The log also has
// how long each node has been down (outages.h) and how far a long repair has come (repair_bookmark.h).
//
// The first round after a change among the nodes leaves long work to the next one, so that health need not wait for it.
// If a node lacks many chunks, that round estimates their number and assumes that the node holds none (chunk_count.h).
//
// The most endangered chunks come first, over the whole namespace and without a list of them: a round leaves those
// alone that have more intact copies than it is for, and the next round is for the least of what was left. Work that
// fits on one page needs one round for all. When nothing is to be done, counting takes a tenth of the time at most,
// however many chunks there are. A count of several pages that left nothing to do is not repeated while the namespace's
// chunks, the nodes and what they hold stay the same, except once in kRecountUs.
//
// A place is added before the copy is made, so that the new home's own audit wants it from then on; it is taken away
// after the copies that remain have been seen on disk. So it is, too, when a job moves chunks from fuller to emptier
// nodes (balance_plan.h): the chunk has one copy more for a while, never one less. Jobs stand in the log, and each page
// tells which there are.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "actors/chunk/chunk_key.h"
#include "actors/fs/limits.h"
#include "actors/placement/balance_plan.h"
#include "actors/placement/census_plan.h"
#include "actors/placement/chunk_count.h"
#include "actors/placement/chunk_nodes.h"
#include "actors/placement/chunk_survey.h"
#include "actors/placement/copy_plan.h"
#include "actors/placement/copy_queue.h"
#include "actors/placement/outages.h"
#include "actors/placement/placement.h"
#include "actors/placement/repair_bookmark.h"
#include "actors/placement/standby_poll.h"
#include "messages/envelope.pb.h"
#include "runtime/actor.h"
#include "runtime/metrics.h"

namespace sandstore {

class Mover final : public Actor {
 public:
    // A turn of a millisecond or two. All of them can be moved by one command, with the rest of a stripe.
    static constexpr uint32_t kPageChunks = kMovesPerCommandMax - (kCodedDataMax + kCodedParityMax);
    static constexpr size_t kBatchChunksMin = kPageChunks * 3 / 4;  // With work, before copying begins,
    static constexpr int kBatchPagesMax = 10;                       // unless so many pages have been listed for it.
    static constexpr uint64_t kUncountedMaxUs = 10'000'000;         // A longer round gives way to a count that is due.
    static constexpr uint64_t kRefillMaxS = 3600;  // A node that would need longer shares its refill with the others.
    static constexpr int kPageStepsMax = 8;        // Rounds of copying and moving on one page, before the next one.
    static constexpr uint64_t kEarlyRoundUs = 1'000'000;  // From a change among the nodes to the round that it causes,
    static constexpr uint64_t kSoonUs = 200'000;          // from a round that changed something to the next,
    static constexpr uint64_t kRetryUs = 2'000'000;       // and from one that could not, or has leavers to wait for.
    static constexpr uint64_t kPagePauseUs = 2'000;       // After a page with nothing to do, at least,
    static constexpr uint64_t kPagePauseTimes = 2;        // and so many times as long as the page took.
    static constexpr uint64_t kPageTookMaxUs = 50'000;    // More was spent waiting.
    static constexpr uint64_t kRestTimes = 9;             // After a round with nothing to do, as long as it took.
    static constexpr uint64_t kTellEveryUs = 1'000'000;   // While copies are made.
    static constexpr uint64_t kRecountUs = 3'600'000'000;
    static constexpr uint64_t kNotesEveryUs = 1'000'000;    // At most, and only if they have changed.
    static constexpr uint64_t kStandbyBatchUs = 5'000'000;  // Of copying, before the copies get their places.
    static constexpr size_t kNodesKeptMax = 4096;
    static constexpr uint64_t kRaftTimeoutUs = 10'000'000;
    static constexpr uint64_t kListTimeoutUs = 10'000'000;
    // A round waits for its copies, but not for long for those of a node that is silent.
    static constexpr uint64_t kFetchTimeoutUs = 20'000'000;
    static constexpr uint64_t kFetchTimeoutPerMibUs = 1'000'000;

    void receive(Message message, Context& context) override;

 private:
    enum TimerTag : uint32_t { kRoundTimer = 1, kPageTimer = 2, kRateTimer = 3, kNotesTimer = 4, kStandbyTimer = 5 };
    enum class Step { kIndex, kFirstPage, kPage, kCensus, kMoreCensus, kList, kFetch, kMove };
    struct Asked {
        Step step = Step::kIndex;
        std::string node = {};      // kList
        CopyQueue::Copy copy = {};  // kFetch
        uint64_t round = 0;
    };
    // What a round with a census has beyond one that walks.
    struct CensusRound {
        enum class Stage : uint8_t { kComparing, kPlanning, kLocating, kListing };
        struct Lack {
            uint64_t chunks = 0;  // At least.
            uint64_t bytes = 0;   // At their average size.
        };
        Stage stage = Stage::kComparing;
        pb::Census first_page;  // From before the survey.
        ChunkSurvey survey;
        CensusPlan plan;
        bool only_counts = false;           // The plan and the nodes in `lacks` are left to the next round.
        std::map<std::string, Lack> lacks;  // Of the nodes that lack too much to list it first.
        IdRanges to_list;
        ChunkPage batch;  // The chunks with work from the last `batch_pages` pages.
        int batch_pages = 0;
        bool had_batch = false;
    };
    struct Round {
        uint64_t index = 0;
        CopyHomes nodes;
        std::set<std::string> relieved;  // Nodes whose missing chunks get new homes, except for their own share.
        std::optional<CensusRound> census;
        uint64_t began_us = 0;
        uint64_t inputs = 0;        // fingerprint() at the first page.
        bool misses_blobs = false;  // A block from before the last change among the nodes is still open.
        size_t intact_max = 1;      // Chunks with more intact copies are left for later.
        size_t least_left = 0;      // The least of those that were left; 0: none was.
        bool is_resumed = false;    // It began at the bookmark, and yields no count.
        bool balancing = false;     // It follows a plan,
        uint64_t balanced = 0;      // and began to move so many chunks.
        ChunkKey after;             // Everything up to here has been looked at.
        ChunkPage page;
        ChunkKey last;
        bool done = false;                        // The page is the last one.
        std::map<std::string, ChunkKey> listing;  // Nodes that have yet to tell what they hold of the page; up to where
                                                  // they have.
        uint64_t page_began_us = 0;
        uint64_t copies_began_us = 0;
        int steps = 0;  // On this page.
        bool page_changed = false;
        bool telling = false;        // The page's moves are about to be proposed.
        uint64_t moved = 0;          // Chunks whose places the round has changed.
        uint64_t changed = 0;        // Copies made and chunks moved.
        uint64_t copies = 0;         // That were made,
        uint64_t copied = 0;         // and their bytes.
        uint64_t clock_us = 0;       // The cluster's clock when the page was read.
        bool told = false;           // That copies are being made.
        bool skips_standby = false;  // It is full, or does not respond.
        ChunkCount count;
    };

    void on_start_mover(const pb::StartMover& start, Context& context);
    void on_role_changed(const pb::RoleChanged& role, Context& context);
    void on_configuration_changed(const pb::ConfigurationChanged& change, Context& context);
    void on_cluster_view(const pb::ClusterView& view, Context& context);
    void on_chunk_stats(const pb::ChunkStats& stats, Context& context);
    void on_peer(const std::string& node, bool up, Context& context);
    void on_earlier_chunks(Context& context);
    void on_timer_fired(const pb::TimerFired& fired, Context& context);
    void on_read_index_reply(const Message& message, Context& context);
    void on_query_result(const Message& message, Context& context);
    void on_first_page(const pb::QueryResult& result, Context& context);
    void on_page(const pb::QueryResult& result, Context& context);
    void note_labels(const pb::ChunkStats& before, const pb::ChunkStats& stats, Context& context);
    void recount_if_relabeled(Context& context);
    void on_chunk_list_reply(const Message& message, Context& context);
    void on_status(const Message& message, const pb::Status& status, Context& context);
    void on_propose_reply(const Message& message, Context& context);
    void on_request_failed(const Message& message, Context& context);

    // The round at hand is over, what it knew is not true any more; another one begins soon.
    void begin_anew(uint64_t delay_us, Context& context);
    void drop_round(Context& context);
    void plan_round(uint64_t delay_us, Context& context);
    void begin_round(Context& context);
    void know_nodes(Round& round, Context& context);
    // Of everything but Round::nodes that a count depends on. 0: unknown, or the namespace fits on one page.
    uint64_t fingerprint(const pb::QueryResult& first_page) const;
    bool is_count_current(const Round& round, Context& context) const;
    void ask_page(Context& context);
    void ask_lists(Context& context);
    void ask_list(const std::string& node, ChunkKey after, Context& context);
    void end_listing(const std::string& node, Context& context);
    void end_page(Context& context);
    void end_round(Context& context);
    void fail_round(std::string_view doing, const pb::Status& status, Context& context);

    // --- mover_copies.cc: copies, and then places
    PageReview review(const ChunkPage& page) const { return {page, round_->nodes, nodes_, placement_}; }
    bool is_for_later(const PageChunk& chunk) const;
    bool relieve(const ChunkKey& key, PageChunk& chunk);
    void make_copies(Context& context);
    void fetch_next(Context& context);
    void end_fetch(const CopyQueue::Copy& copy, const pb::Status& status, Context& context);
    void change_places(Context& context);
    void move_chunks(Context& context);
    std::vector<std::string> places_for(const ChunkKey& key, PageChunk& chunk, Context& context);
    void spread(const ChunkKey& key, PageChunk& chunk, std::vector<std::string>* places, Context& context);
    void propose(pb::Mutation mutation, Context& context);
    void count_page();
    void plan_standby_poll(Context& context);
    void poll_standby_backlog(Context& context);
    void on_standby_backlog(uint64_t absent_chunks, Context& context);
    bool takes_standby_copy(const PageChunk& chunk);
    void on_standby_copy_made(const PageChunk& chunk, Context& context);
    void on_standby_copy_failed(const pb::Status& status);

    // --- mover_census.cc
    static bool is_large(const pb::Census& census);
    void begin_survey(const pb::Census& first_page, Context& context);
    void on_survey_answer(Context& context);
    void end_comparison(Context& context);
    void restart_count();
    void ask_census(const pb::Census::Row& after, Context& context);
    void on_census_page(const pb::Census& page, Context& context);
    void locate_work(Context& context);
    void begin_listing(Context& context);
    void gather_page(Context& context);
    bool yields_to_count(Context& context);
    void end_census_round(Context& context);

    // --- mover_jobs.cc: rebalancing, reports, and notes for the next leader
    void note_jobs(const pb::QueryResult& page, Context& context);
    void balance(const ChunkKey& key, PageChunk& chunk, std::vector<std::string>* places);
    std::optional<BalancePlan> shares_of(const Round& round) const;
    void plan_balance(const Round& round, const pb::CopiesReport& report, Context& context);
    bool may_start_rebalance(const Round& round) const;
    void start_rebalance_when_due(const Round& round, const pb::CopiesReport& report, Context& context);
    void export_counts(const pb::CopiesReport& report, uint64_t to_drain) const;
    void report(Context& context);
    void on_leader_notes(const pb::LeaderNotes& notes, Context& context);
    RepairDelays repair_delays() const { return {settings_.repair_delay_us(), settings_.host_repair_delay_us()}; }
    void observe_nodes(Context& context);
    void plan_notes(Context& context);
    void write_notes(Context& context);
    void resume_at_bookmark(Round& round);
    void advance_bookmark(const Round& round, bool is_last_page, Context& context);

    Address chunks_of(const std::string& node) const;
    std::optional<Asked> take_asked(const Message& message);
    void ask(const Address& to, Message message, uint64_t timeout_us, Asked asked, Context& context);

    pb::StartMover settings_;
    bool started_ = false;
    bool leads_ = false;
    ChunkNodes nodes_;
    Placement placement_{nodes_};
    uint64_t labels_version_ = 0;  // Of nodes_, as the round at hand knows them.
    pb::ConfigurationChanged configuration_;
    std::set<std::string> listed_;                 // By discovery: the members, where there is no configuration.
    std::map<std::string, pb::ChunkStats> stats_;  // Of members.
    std::set<std::string> up_;

    Outages down_;
    Outages without_disk_;
    RepairBookmark bookmark_;
    bool has_current_notes_ = false;  // The state machine has applied the entries of earlier leaders.
    TimerId notes_timer_ = 0;
    RequestId notes_request_ = 0;
    bool starts_census_ = false;  // The next notes are written even if empty: any command starts the census.
    StandbyPoll standby_poll_{kStandbyTimer};
    bool has_refused_move_ = false;  // Since the last complete round. Copies that need no new place still work then.
    bool has_counted_ = false;       // A round has ended since the last change among the nodes.

    TimerId timer_ = 0;
    uint64_t timer_due_us_ = 0;
    TimerId page_timer_ = 0;
    uint64_t round_number_ = 0;
    std::optional<Round> round_;
    size_t next_intact_max_ = 1;
    CopyHomes counted_;            // The nodes as the last complete round knew them.
    uint64_t rests_until_us_ = 0;  // Nothing was to be done then.
    bool count_again_ = false;     // The round at hand may have missed chunks that came into use, or copies that went.
    uint64_t changed_index_ = 0;   // The read index of the first round after the last change among the nodes.
    uint64_t settled_inputs_ = 0;  // Round::inputs of the last count, if it left nothing to do; otherwise 0.
    uint64_t recount_at_us_ = 0;   // When such a count is repeated anyway.
    bool has_losses_ = false;      // A node has found a chunk damaged or missing since the last count began.
    std::map<RequestId, Asked> asked_;
    pb::CopiesReport report_;  // Of the last complete round.

    CopyQueue copies_;  // Of the page at hand.
    TimerId rate_timer_ = 0;
    RecentRate rate_;
    uint64_t copied_bytes_ = 0;  // Since this node leads.
    uint64_t told_at_us_ = 0;
    std::optional<pb::Job> job_;  // The rebalancing that is under way.
    bool maintenance_ = false;
    std::optional<BalancePlan> plan_;
    uint64_t balanced_bytes_ = 0;                  // For the job at hand.
    std::optional<uint64_t> unbalanced_since_us_;  // Every count since then has found that a rebalance would help.

    struct {
        Gauge* too_few = nullptr;
        Gauge* none = nullptr;
        Gauge* exposed_chunks = nullptr;
        Gauge* exposed_stripes = nullptr;
        Counter* moved = nullptr;
        Counter* listed = nullptr;
        Counter* made = nullptr;
        Counter* copied = nullptr;
        Gauge* to_make = nullptr;
        Gauge* to_copy = nullptr;
        Gauge* to_balance = nullptr;
        Gauge* to_drain = nullptr;
    } metrics_;  // From the start on.
};

}  // namespace sandstore
