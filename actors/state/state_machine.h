// StateMachine: a replicated state, as the log makes it. Which kind of state is up to whoever makes the actor
// (actors/root/file_state_machine.h).
//
// In:  StartStateMachine (once, before all else), Apply (from RaftNode: committed entries, in order and without gaps),
//      Query and StateHashRequest (requests; held until minimum_index is applied).
//      TakeSnapshot, DropSnapshot, RestoreSnapshot (from RaftNode), ReadState (from SnapshotStore); SnapshotSection
//      (its reply), Flush (to itself: a turn was too short), TimerFired (exports that nobody reads any more, and how
//      busy a table's group is), HandRows (from GroupHost: what goes to another group?).
// Out: StateMachineReady to RaftNode at the start; Applied for each Apply; QueryResult, StateHash; SnapshotTaken,
//      StatePiece, SnapshotRestored; ReadSection to SnapshotStore. UnfinishedWork to FileService, ChunksCollected to
//      Repairer, GroupsChanged, GroupShape, GroupFigures and HandRows to GroupHost.
//
// With a paged state also: PageJob to PORT_STATE, CacheShare to and from ResourceMonitor, PagesInUse from
// SnapshotStore, and to RaftNode StateDamaged, and an Applied without an index when only the size has changed.
//
// All of the same instance. Log and snapshots are the truth: pages count only once a snapshot refers to them. Never
// looks at a clock for what it keeps: times come with the commands. A gap in the entries, an entry that cannot be
// decoded, or one that comes while a snapshot is being restored breaks an invariant and stops the node. No turn grows
// with the size of the state or of a batch: entries are applied a few at a time, in order with snapshots taken and
// restored, and questions are answered in between; a snapshot is a copy that shares everything, is read and restored in
// pieces, and is let go in portions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "actors/log/record.h"
#include "actors/state/change_log.h"
#include "actors/state/pager.h"
#include "actors/state/range_load.h"
#include "actors/state/replicated_state.h"
#include "actors/state/state_restorer.h"
#include "actors/state/state_writer.h"
#include "messages/raft.pb.h"
#include "messages/snapshot.pb.h"
#include "runtime/actor.h"
#include "runtime/ring_queue.h"

namespace sandstore {

class StateMachine final : public Actor {
 public:
    // Queries and hash requests that wait for their index; beyond: RESOURCE_EXHAUSTED.
    static constexpr size_t kHeldMax = 10'000;
    // A turn ends with the entry, or with the held question, that brings it to this much work (ReplicatedState::work):
    // about two milliseconds.
    static constexpr uint64_t kWorkPerTurn = 2048;
    static constexpr uint64_t kWorkOfMiss = 128;  // A guess: how far the request got is unknown.
    // Of a state's maps, freed in one turn: takes about half a millisecond.
    static constexpr size_t kNodesFreedPerTurn = 200;
    static constexpr uint64_t kSectionTimeoutUs = 60'000'000;
    static constexpr uint64_t kClockToldEveryUs = 10'000'000;  // By the cluster's clock.
    // Namespaces that clients are reading whole, and how long one is kept when its client does not come back.
    static constexpr size_t kExportsMax = 4;
    static constexpr uint64_t kExportIdleUs = 60'000'000;
    static constexpr uint64_t kCacheBytesMin = uint64_t{256} << 10;  // A replica may use this much without asking.

    explicit StateMachine(std::unique_ptr<ReplicatedState> state) : state_(std::move(state)) {}  // New.

    void receive(Message message, Context& context) override;

    const ReplicatedState& state() const { return *state_; }
    Pager* pager() const { return pager_.get(); }  // For checkers. Null while all of the state is in memory.

 private:
    enum TimerTag : uint32_t { kExportTimer = 0, kLoadTimer = 1, kRetryTimer = 2, kIdleTimer = 3 };
    struct Held {
        Message request;
        ReplyTo asker;
        PageWait wait = {};
    };
    // Entries being applied.
    struct Batch {
        RecordReader reader;
        uint32_t announced = 0;
        uint32_t records = 0;  // So far.
        bool want_results = false;
        pb::Applied applied;
        pb::ChunksCollected collected;
        std::optional<Record> next = {};  // Read, but not applied yet.
        bool may_refuse = false;          // As in Apply. The rest is for that.
        uint64_t spared_index = 0;        // This entry is being tried again after avoid_damage().
        std::unique_ptr<ReplicatedState> before_unfinished = {};  // The state before an entry that takes several turns,
        int collected_before = 0;                                 // and the size of `collected` then.
    };

    void dispatch(Message message, Context& context);
    void on_start_state_machine(const pb::StartStateMachine& start, Context& context);
    // What changes the state, or must find it between two batches.
    void in_order(Message message, Context& context);
    void work_off_orders(Context& context);
    void begin_batch(const Message& message);
    void apply_some(uint64_t* work, Context& context);
    void apply_entry(const Record& record, Context& context);
    void repeat(const std::optional<Record>& step);
    void end_batch(Context& context);
    void go_on_later(Context& context);
    uint64_t serve(Held request, Context& context);  // Answers it or makes it wait. Returns how much work it was.

    // --- Snapshots (state_machine_snapshots.cc)

    // What TakeSnapshot has frozen, being read.
    // The last piece given is kept: its reader may ask again.
    struct Frozen {
        uint64_t index = 0;
        uint64_t next_piece = 0;
        std::unique_ptr<StateWriter> writer;  // Null after the last piece.
        Payload last_given;
        PageBase base;            // Of its state.
        uint64_t first_page = 0;  // Not 0: it becomes a checkpoint (Pager::Store).
    };
    // A snapshot being restored beside the state in use.
    struct Restoring {
        pb::SnapshotMeta meta;
        ReplyTo asker;
        RequestId section = 0;  // The request under way.
        std::unique_ptr<StateRestorer> restorer;
    };

    // The piece that comes next, or once more the last one; false: neither is asked for.
    bool give_piece(Frozen* frozen, uint64_t piece, Context& context);
    Frozen* frozen_for(const Message& message);
    void on_take_snapshot(const Message& message, Context& context);
    void on_read_state(const Message& message, Context& context);
    void on_restore_snapshot(const Message& message, Context& context);
    void on_snapshot_section(const Message& message, Context& context);
    void on_request_failed(const Message& message, Context& context);
    void on_flush(Context& context);

    void drop_frozen(Context& context);
    void ask_section(uint64_t offset, Context& context);
    void use_restored(std::unique_ptr<ReplicatedState> state, std::unique_ptr<Pager> pager, Context& context);
    void end_restoring(pb::StatusCode code, std::string_view why, Context& context);
    void let_go(std::unique_ptr<ReplicatedState> state, Context& context);
    void let_go_some(Context& context);

    // --- Exports (state_machine_exports.cc)

    // A frozen state that a client reads; its writer ends with the last piece.
    struct Export {
        Frozen frozen;
        uint64_t used_at_us = 0;
        std::shared_ptr<pb::Checkpoint> checkpoint;  // Once it has a page, the export needs only the pages below that.
    };
    void answer_export(pb::ExportState& query, const ReplyTo& asker, Context& context);
    void store_export(Export* read, Context& context);
    void answer_export_pages(const pb::ExportState& query, const ReplyTo& asker, Context& context);
    void end_export(Export* read, Context& context);
    void forget_export_read_to_its_end();
    void on_timer_fired(Context& context);
    void watch_exports(Context& context);

    bool ready_for(uint64_t minimum_index) const {
        if (!started_ || is_discarded_) return false;
        return minimum_index + state_->is_unfinished() <= state_->applied_index() ||
               (is_stuck_ && is_alone_ && settings_.reads_damaged());
    }
    uint64_t index_needed(const pb::Query& query) const;
    void go_on_with_entry();
    void hold(uint64_t minimum_index, Held request, Context& context);
    uint64_t answer(Message& request, const ReplyTo& asker, Context& context);  // How much work it was.
    void refuse(const Message& request, const ReplyTo& asker, pb::StatusCode code, std::string_view why,
                Context& context);
    void answer_held(Context& context);
    void drop_overdue(Context& context);
    void report(Context& context);  // The next three, now or when their pages are there.
    void tell_unfinished(Context& context);
    void tell_groups(Context& context);
    void tell_leader_notes(Context& context);
    void tell_shape(Context& context);
    void note_changes(uint64_t index);    // Of the step that was just applied.
    void tell_changes(Context& context);  // Before any result or answer that depends on them.

    // --- Of a table's group (state_machine_load.cc)
    void watch_load(Context& context);
    void note_read(const pb::Query& query, Context& context);
    void on_load_timer(Context& context);
    void on_hand_rows(const Message& message, Context& context);

    // --- State on disk (state_machine_pages.cc)

    // Returns false after a cache miss. The operation must then have had no effect that cannot be repeated.
    template <typename Operation>
    bool attempt(PageWait* wait, bool loads, Operation operation) {
        if (pager_ != nullptr) return pager_->attempt(wait, loads, operation);
        operation();
        return true;
    }
    bool can_miss() const { return pager_ != nullptr && pager_->cache().can_miss(); }
    void note_configuration(const pb::RaftConfiguration& configuration);
    uint64_t dirty_bytes_max() const;
    bool waits_for_disk() const;
    void fill_size(pb::StateSize* size) const;
    void tell_size(Context& context);
    void note_growth(Context& context);
    void note_activity(Context& context);
    void on_idle_timer(Context& context);
    void on_cache_share(const pb::CacheShare& share, Context& context);
    void end_turn(Context& context);
    void store_some(Context& context);
    void prefetch_entries();
    bool may_load() const;
    void wait_for_pages(Held request, Context& context);
    void resume_requests(Context& context);
    void on_page_reply(const Message& message, Context& context);
    void note_damage(uint64_t database, std::string_view why, Context& context);
    void keep_state_before_last_entry(const ReplicatedState& before, std::span<const std::optional<Record>> steps);
    bool avoid_damage(Context& context);
    bool is_ready_to_split(bool is_wanted);
    void refuse_for_damage(const Held& request, Context& context);
    void retry_later(Context& context);
    void on_retry_timer(Context& context);
    void open_checkpoint(Context& context);
    void on_checkpoint_opened(const Message& message, Context& context);
    void retire_pager(Context& context);
    void on_pages_in_use(const Message& message, Context& context);

    // Before all copies of the state, which are then destroyed first.
    std::unique_ptr<Pager> pager_;
    uint32_t feature_level_ = 0;                          // Of the last applied configuration.
    std::vector<std::unique_ptr<Pager>> retired_pagers_;  // Until their states have been discarded.
    bool may_page_ = false;
    uint64_t cache_bytes_ = UINT64_MAX;  // The limit.
    uint64_t whole_bytes_ = 0;           // The memory that the whole state would take.
    pb::CacheShare told_demand_;
    bool was_active_ = false;
    TimerId idle_timer_ = 0;
    TimerId retry_timer_ = 0;
    PageWait apply_wait_;
    PageWait report_wait_;
    std::vector<Held> loading_;  // Their pages are being read.
    RingQueue<Held> unloaded_;   // They wait for a place among those.
    bool is_alone_ = false;      // The group has no other voter.
    bool is_stuck_ = false;      // Damage keeps the next entry from being applied.
    uint64_t damaged_database_ = 0;
    std::string damage_;
    std::optional<uint64_t> stores_before_split_;  // Present while a split is wanted.

    bool started_ = false;
    pb::StartStateMachine settings_;
    std::unique_ptr<ReplicatedState> state_;
    uint64_t told_due_us_ = 0;    // In the last UnfinishedWork.
    uint64_t told_clock_us_ = 0;  // Likewise.
    uint64_t applied_at_us_ = 0;  // Local time of the newest command or snapshot.
    uint64_t told_backup_s_ = 0;
    bool told_own_copies_ = false;
    uint64_t told_groups_ = 0;  // Their epoch.
    bool told_maintenance_ = false;
    std::string told_notes_;
    pb::GroupShape told_shape_;
    RangeLoad load_;
    bool watching_load_ = false;  // A timer is armed.
    pb::GroupFigures told_figures_;
    std::unique_ptr<Frozen> frozen_;
    std::unique_ptr<Frozen> given_;  // Another group's first state, being read.
    std::map<uint64_t, Export> exports_;
    std::map<RequestId, ReplyTo> exported_pages_;  // READ jobs for clients.
    bool watching_exports_ = false;                // A timer is armed.
    std::unique_ptr<Restoring> restoring_;
    bool is_discarded_ = false;  // state_ is an empty placeholder until a snapshot has been restored.
    RingQueue<std::unique_ptr<ReplicatedState>> discarded_;
    RingQueue<Message> orders_;           // Apply, TakeSnapshot and RestoreSnapshot as they came, not begun yet.
    std::unique_ptr<Batch> batch_;        // Under way.
    bool goes_on_ = false;                // A Flush to ourselves is on its way.
    std::multimap<uint64_t, Held> held_;  // By minimum_index.
    ChangeLog changes_;
    pb::AppliedChanges applied_changes_;  // Until tell_changes().
    uint64_t feed_until_us_ = 0;          // Until then a change feed needs `changes_` (change_feed.h).
};

}  // namespace sandstore
