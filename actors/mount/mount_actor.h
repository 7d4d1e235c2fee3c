// MountActor: a file system that a kernel has mounted, in front of the client library's actor.
//
// In    StartMount (a request)        from the program: answered when this client is registered with the cluster
//       KernelCall (a request)        from the FUSE adapter
//       Drain (a request)             from the program: stores what was written, and ends the registration. Fails if
//                                     data was lost and no call has reported that.
//       MutationResult, QueryResult, ClientWriteReply, ClientReadReply, StatusReply, RequestFailed    to its requests
//       TimerFired
// Out   Mutation, Query, ClientWrite, ClientRead (requests) to the ClientActor
//       ForgetCached (a request) to the FUSE adapter
//
// Persists nothing. Writes are answered before they are stored, and are retried until the cluster accepts or refuses
// them. A refusal is reported to every open file description, as Linux reports writeback errors. Every open, lookup
// and lock grant first catches up with what other clients have changed, which gives close-to-open consistency; other
// changes arrive through a watch. Removed files stay while the kernel knows them, and locks are held, as long as the
// client renews its registration (KeepFiles). Changes that rely on a lock are refused once it has ended.
//
// mount_actor.cc      dispatch, timeouts and interrupts      mount_reads.cc    reads and read-ahead
// mount_lookups.cc    lookups and other queries              mount_writes.cc   accepting writes, writeback errors
// mount_attributes.cc changes of names and attributes        mount_stores.cc   storing writes in the cluster
// mount_open.cc       open, create and close                 mount_locks.cc    locks and their loss
// mount_listing.cc    directories and holes                  mount_watch.cc    registration and invalidation
// mount_delegations.cc delegated directories                 mount_deferred.cc files that are created in them
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "actors/mount/delegation.h"
#include "actors/mount/held_locks.h"
#include "actors/mount/kernel_cache.h"
#include "actors/mount/open_file.h"
#include "actors/mount/recent_changes.h"
#include "messages/envelope.pb.h"
#include "runtime/actor.h"
#include "runtime/metrics.h"
#include "runtime/request_metrics.h"

namespace sandstore {

class MountActor final : public Actor {
 public:
    static constexpr size_t kStoresInParallel = 4;  // Of one file.
    static constexpr size_t kStoresMax = 256;       // Of all files.
    static constexpr uint64_t kStoringBytesMax = uint64_t{256} << 20;
    static constexpr size_t kPiecesPerStore = 256;
    static constexpr size_t kPiecesPerFileMax = 65'536;  // Buffered.
    static constexpr size_t kShortBytes = size_t{64} << 10;
    static constexpr uint64_t kStoredAfterUs = 1'000'000;           // Without anybody asking for it.
    static constexpr uint64_t kAheadBytesMax = uint64_t{64} << 20;  // Of all files.
    static constexpr uint64_t kWatchUs = 10'000'000;                // How long one query for changes may wait.
    static constexpr uint64_t kWatchPauseUs = 20'000;               // From its answer to the next query.
    static constexpr uint64_t kRetryUs = 250'000;                   // After a request has failed temporarily.
    static constexpr uint64_t kKeepDelayUs = 50'000;                // Removals are acknowledged in batches.
    static constexpr uint64_t kRenewUs = 15'000'000;
    static constexpr uint64_t kReadAgeMs = 1'000;      // How long the locations of bytes may be cached.
    static constexpr size_t kRememberedMax = 100'000;  // Cached attributes, and errors of closed files.
    // Few programs expect EINTR from file operations, so a signal ends a call only when it has taken this long.
    static constexpr uint64_t kPatienceUs = 3'000'000;
    // The kernel has adopted a file's new size within this time after the answer to its truncation.
    static constexpr uint64_t kTruncationSettlesUs = 100'000;
    static constexpr size_t kDoubtsInParallel = 32;
    static constexpr uint64_t kNoTimeoutUs = uint64_t{365} * 24 * 3600 * 1'000'000;

    void receive(Message message, Context& context) override;

 private:
    using Call = MountCall;
    using File = OpenFile;
    using Then = std::function<void(Message reply, Context& context)>;
    using Next = std::function<void(Context& context)>;
    using ThenStat = std::function<void(const Call& call, const Message& reply, Context& context)>;
    using By = RecentChanges::By;

    struct Handle {
        uint64_t inode = 0;
        bool writes = false;
        uint64_t errors_at_open = 0;  // WritebackError::count at these times:
        uint64_t errors_synced = 0;   // when fsync last returned,
        uint64_t errors_refused = 0;  // and when a write was last refused.
    };
    struct HeldWrite {
        Call call;
        pb::WriteFile request;
        Payload bytes;
    };
    struct CachedAttributes {
        pb::Attributes attributes;
        uint64_t until_us = 0;
    };
    // A cookie stands for a name, so it means the same position however the directory changes.
    struct Listing {
        uint64_t inode = 0;
        std::map<std::string, uint64_t> cookies;
        std::vector<const std::string*> names;  // By cookie, from 1.
        std::vector<pb::DirectoryEntry> page;   // As last fetched,
        std::string page_after;                 // following this name.
        bool has_page = false;
        bool is_last_page = false;
        RecentChanges::Moment page_known;
        uint64_t page_until_us = 0;
    };
    // Truncations of a file through this mount, while the kernel may still go by the old size.
    struct Truncation {
        uint64_t old_size = 0;  // Or more.
        size_t in_flight = 0;
        uint64_t answered_call = 0;  // The latest one.
        std::vector<Next> short_reads;
    };
    struct Removals {
        uint64_t index = 0;    // All removals up to this entry are in this batch or in earlier ones.
        uint64_t barrier = 0;  // Calls before this one may still give the kernel one of these inodes.
        std::vector<uint64_t> inodes;
    };
    using OwnerKey = std::pair<uint64_t, bool>;  // Lock.owner and Lock.whole_file.
    struct LockOwner {
        HeldLocks held;
        uint64_t handle = 0;   // Through which it last took a lock.
        bool is_lost = false;  // The cluster has released what it holds.
    };
    struct LockStep {
        enum class Kind : uint8_t { kAcquire, kRelease, kCancel, kRestore };
        Kind kind = Kind::kAcquire;
        Call call;
        pb::Lock lock;
        bool wait = false;
        uint64_t waiting = 0;     // kCancel: the cluster's number of the wait.
        bool has_waited = false;  // kAcquire: the cluster may have granted the lock already.
        bool has_renewed = false;
        uint64_t closed_handle = 0;  // kRelease: see unlock_all().
        Next done;                   // kRelease.
    };
    // The steps of one file run one after the other, so that the owners' ranges are what the cluster has.
    struct FileLocks {
        std::map<OwnerKey, LockOwner> owners;
        std::deque<LockStep> steps;
        bool is_busy = false;
    };

    // --- mount_actor.cc
    void on_start_mount(const Message& message, Context& context);
    void on_kernel_call(Message message, Context& context);
    void dispatch(const Call& call, Message message, Context& context);
    void on_reply(Message message, Context& context);
    void on_drain(const Message& message, Context& context);
    void ask(Message request, Then then, Context& context, uint64_t timeout_us = 0);
    void after(uint64_t delay_us, Next next, Context& context);
    // Only the first answer to a call is sent.
    void answer(const Call& call, pb::KernelReply reply, Context& context, Payload bytes = {});
    void answer(const Call& call, const pb::Status& status, Context& context);
    bool has_ended(const Call& call) const { return !calls_.contains(call.number); }
    // The call waits for something that has no timeout of its own, so it gets one, and signals can end it.
    void stall(const Call& call, Context& context);
    void check_stalled(Context& context);
    void interrupt(uint64_t call, Context& context);

    // --- mount_lookups.cc
    void question(const Call& call, pb::Query query, Context& context);
    bool answer_from_memory(const Call& call, const pb::Query& query, Context& context);
    // Runs `then` when all changes up to the answer have been taken in, with a call whose `known` says so.
    void stat(const Call& call, const pb::At& at, ThenStat then, Context& context);
    void look_up(const Call& call, const pb::At& at, Context& context);
    void answer_missing(const Call& call, const EntryName& name, bool had_entry, Context& context);
    void get_attributes(const Call& call, const pb::At& at, Context& context);
    // Fills in the reply, and notes that the kernel has the attributes, and with a name the entry.
    void give_attributes(const Call& call, const pb::Attributes& attributes, const EntryName* name,
                         pb::KernelReply* reply);
    void answer_attributes(const Call& call, const pb::Attributes& attributes, const EntryName* name, Context& context);
    void release_inodes(const pb::ReleaseInodes& request, Context& context);

    // --- mount_attributes.cc
    void change(const Call& call, pb::Mutation mutation, Context& context);
    void send_change(const Call& call, pb::Mutation mutation, Then then, Context& context);
    void on_changed(const Call& call, const pb::Mutation& mutation, const Message& reply, Context& context);
    void note_rename(const Call& call, const pb::Rename& rename, uint64_t inode, Context& context);
    void note_unlinked(const EntryName& name);
    void note_resized(const pb::Mutation& mutation, const pb::Attributes& attributes);
    // Notes a change by this mount, and caches the attributes unless another change has overtaken them.
    void note_own_change(const pb::Attributes& attributes, RecentChanges::Moment known, Context& context);
    void note_own_change(uint64_t inode);
    void cache_attributes(const pb::Attributes& attributes, Context& context);
    const pb::Attributes* cached_attributes(uint64_t inode, const Context& context) const;
    bool put_off(const Call& call, const pb::SetAttributes& set, Context& context);
    bool foretell(const Call& call, uint64_t inode, Context& context);

    // --- mount_open.cc
    void open(const Call& call, const pb::OpenFile& request, Context& context);
    void on_open_stat(const Call& call, uint64_t handle, const pb::OpenFile& request, const Message& reply,
                      Context& context);
    void create(const Call& call, const pb::OpenFile& request, Context& context);
    void open_existing(const Call& call, const pb::OpenFile& request, Context& context);
    void truncate_opened(const Call& call, uint64_t handle, const std::optional<EntryName>& name, Context& context);
    void finish_open(const Call& call, uint64_t handle, const pb::Attributes& attributes,
                     const std::optional<EntryName>& name, Context& context);
    void fail_open(const Call& call, uint64_t handle, const pb::Status& status, Context& context);
    void close(const Call& call, const pb::CloseFile& request, Context& context);
    uint64_t make_handle(uint64_t inode, bool writes, Context& context);
    void drop_handle(uint64_t handle, Context& context);
    File* find_file(uint64_t inode);
    Handle* find_handle(const Call& call, uint64_t handle, Context& context);

    // --- mount_delegations.cc
    Delegation* held_delegation(uint64_t directory, const Context& context);  // Null unless it may be relied on.
    bool wants_inode_numbers(const Context& context);
    void ask_for_delegation(pb::Mutation* mutation, Context& context);
    void take_delegation(const Call& call, const pb::Mutation& mutation, const pb::MutationResult& result,
                         Context& context);
    void renew_delegation(const pb::DelegationGrant& grant, uint64_t asked_us, const Context& context);
    void end_delegation(uint64_t directory);
    void end_all_delegations();
    void disown_directory(uint64_t directory);
    bool knows_path_to(uint64_t directory, const Context& context);
    bool is_known_missing(const EntryName& name, const Context& context);
    void tend_delegations(Context& context);
    void add_returned(pb::KeepFiles* request) const;
    void on_returned(const pb::KeepFiles& request, const pb::Status& status);

    // --- mount_deferred.cc. The first four return false if the call must take the ordinary way.
    bool create_deferred(const Call& call, const pb::OpenFile& request, Context& context);
    bool open_deferred(const Call& call, const pb::OpenFile& request, Context& context);
    bool close_deferred(uint64_t inode, Context& context);
    bool rename_deferred(const Call& call, const pb::Rename& rename, Context& context);
    void note_deferred_name(const EntryName& name, uint64_t inode, uint64_t added, const Context& context);
    void add_deferred_at(const pb::At& at, std::vector<uint64_t>* inodes);
    std::vector<uint64_t> deferred_before(const pb::KernelCall& request);
    bool changes_directory(const pb::Mutation& mutation) const;
    bool intercept(const Call& call, Message& message, Context& context);
    void hasten_create(uint64_t inode, Context& context);
    void add_create(File& file, pb::ClientWrite* request, const Context& context);
    std::vector<Next> on_create_ended(uint64_t inode, const Message& reply, Context& context);

    // --- mount_reads.cc
    void read(const Call& call, const pb::ReadFile& request, Context& context);
    void read_on(File& file, uint64_t inode, File::Read read, Context& context);
    void read_directly(uint64_t inode, const File::Read& read, Context& context);
    void read_block(uint64_t inode, uint64_t offset, Context& context);
    void on_block(uint64_t inode, uint64_t offset, uint64_t generation, Message reply, Context& context);
    void answer_read(uint64_t inode, const File::Read& read, Payload bytes, Context& context);
    void begin_truncation(uint64_t inode);
    void end_truncation(uint64_t inode, uint64_t call, Context& context);
    void settle_truncation(uint64_t inode, Context& context);  // The kernel has the new size.
    Message read_request(uint64_t inode, uint64_t offset, uint64_t length, const Context& context) const;
    void note_read(uint64_t inode, Context& context);
    void forget_ahead(File& file);

    // --- mount_writes.cc
    void write(const Call& call, const pb::WriteFile& request, const Payload& bytes, Context& context);
    bool try_write(const HeldWrite& write, Context& context);  // False: there is no room in the buffer.
    pb::Status refusal_of(const HeldWrite& write, Handle& handle, File& file);
    void await_rest_of_append(uint64_t inode, uint64_t call, Context& context);
    void end_append(uint64_t inode, Context& context);
    void admit_held_writes(Context& context);
    void flush(const Call& call, const pb::FlushFile& request, Context& context);
    void sync(const Call& call, uint64_t handle, Context& context);
    void write_back_pages(const Call& call, Context& context);
    // Records a writeback error and drops the bytes that are not in flight.
    void fail_writes(uint64_t inode, const pb::Status& status, Context& context);
    // Returns the file's writeback error if no call has returned it yet, and counts it as reported.
    pb::Status take_unreported_error(uint64_t inode);
    pb::Status unreported_loss() const;

    // --- mount_stores.cc
    // Runs `next` when all that was written so far is stored or has failed. The call may have ended by then.
    void after_stored(uint64_t inode, const Call& call, Next next, Context& context);
    void after_stored(uint64_t inode, Next next, Context& context);
    void note_dirty(uint64_t inode, Context& context);
    void store_everything(Context& context);
    void store(uint64_t inode, Context& context);
    void form_store(uint64_t inode, File& file, Context& context);
    void send_store(uint64_t inode, uint64_t id, Context& context);
    void on_stored(uint64_t inode, uint64_t id, RecentChanges::Moment known, const Message& reply, Context& context);
    void end_store(File& file, uint64_t id);
    void drop_store(uint64_t inode, uint64_t id, Context& context);
    void retry_stores(uint64_t inode, Context& context);
    void continue_storing(uint64_t inode, Context& context);
    bool has_store_slot() const { return store_count_ < kStoresMax && storing_bytes_ < kStoringBytesMax; }

    // --- mount_listing.cc
    void list(const Call& call, const pb::ListEntries& request, Context& context);
    void fetch_page(const Call& call, const pb::ListEntries& request, const std::string& after, Context& context);
    void give_entries(const Call& call, const pb::ListEntries& request, Listing& listing, size_t first,
                      Context& context);
    void seek(const Call& call, const pb::SeekFile& request, Context& context);
    void seek_from(const Call& call, uint64_t inode, uint64_t offset, bool hole, Context& context);

    // --- mount_watch.cc
    void renew(Context& context);
    void keep_files(Context& context);
    void keep_files_soon(uint64_t delay_us, Context& context);
    void on_kept(const pb::KeepFiles& request, const Message& reply, Context& context);
    void release_if_unused(uint64_t inode, Context& context);
    void lose_registration(Context& context);
    void watch(Context& context);
    // Takes in the changes after `after_index`, then runs `then` with the reply. Waits if there is no later entry.
    void ask_for_changes(uint64_t after_index, uint64_t timeout_us, Then then, Context& context);
    void hear(uint64_t after_index, const pb::Changes& changes, Context& context);
    // The one path by which cached state is dropped: the kernel's pages, attributes and entries, this actor's
    // attributes and read-ahead, and the client library's extents. send_invalidations() must follow.
    void invalidate(uint64_t inode, Context& context);
    void invalidate(const EntryName& name, Context& context);
    void invalidate_everything(Context& context);
    void send_invalidations(Context& context);
    void resolve_doubts(Context& context);
    void resolve_doubt(const KernelCache::Doubt& doubt, const Next& next, Context& context);
    void end_batch(Context& context);
    void after_invalidated(Next next, Context& context);
    void find_moved_directory(Context& context);
    // `root_path`: of the mounted directory, without a final slash; nothing if it is unknown.
    void follow_moved_directory(const std::optional<std::string>& root_path, Context& context);
    void set_traits(const pb::KernelTraits& traits, Context& context);

    // --- mount_locks.cc
    void lock(const Call& call, const pb::KernelLock& request, Context& context);
    void unlock_all(uint64_t inode, OwnerKey owner, uint64_t handle, Next next, Context& context);
    void add_lock_step(LockStep step, Context& context);
    void run_lock_steps(uint64_t inode, Context& context);
    void send_lock_step(LockStep step, Context& context);
    void on_lock_reply(LockStep step, uint64_t registration, const Message& reply, Context& context);
    void on_lock_granted(const LockStep& step, uint64_t registration, uint64_t index, Context& context);
    void end_lock_step(const LockStep& step, Context& context);
    void undo_lock(const pb::Lock& lock);
    void end_waits(const pb::Changes& changes, Context& context);
    bool cancel_wait(uint64_t call, Context& context);
    void lose_locks(uint64_t inode, Context& context);
    bool needs_fence(uint64_t inode) const;
    // Whether a lock on the file was lost, and the handle has not taken a new one.
    bool is_fenced_off(uint64_t inode, uint64_t handle) const;
    bool has_lost_lock(uint64_t inode, uint64_t handle) const;  // Whether one was taken through this handle.

    pb::StartMount settings_;
    std::map<RequestId, Then> pending_;
    std::map<uint64_t, Next> timers_;
    uint64_t next_timer_ = 1;
    std::map<uint64_t, Call> calls_;  // Without an answer.
    std::set<uint64_t> stalled_;      // Of these: see stall();
    std::set<uint64_t> interrupted_;  // their threads got a signal;
    std::set<uint64_t> finding_;      // they may give the kernel an inode.
    uint64_t next_call_ = 1;          // Numbers of calls rise.
    bool is_checking_stalled_ = false;
    bool leaving_ = false;
    std::optional<RequestMetrics> metrics_;  // From the start on.
    Gauge* unstored_bytes_ = nullptr;

    std::map<uint64_t, File> files_;
    std::map<uint64_t, Handle> handles_;
    std::map<uint64_t, Listing> listings_;
    uint64_t next_handle_ = 1;
    uint64_t ahead_bytes_ = 0;
    std::map<uint64_t, Truncation> truncations_;  // By inode.

    std::set<uint64_t> written_to_;  // Files that are not clean.
    uint64_t written_bytes_ = 0;     // And not stored.
    std::deque<HeldWrite> held_writes_;
    std::deque<uint64_t> waiting_for_slot_;
    size_t store_count_ = 0;
    uint64_t storing_bytes_ = 0;
    size_t fenced_stores_ = 0;  // In flight.
    uint64_t next_store_ = 1;   // Also numbers streams.
    uint64_t progress_us_ = 0;  // When a store last succeeded.
    bool storing_soon_ = false;
    bool takes_attributes_ = false;  // The cluster takes them together with bytes.
    bool may_set_owner_ = false;     // The cluster has let this client give a file to another user.
    std::map<uint64_t, WritebackError> errors_of_closed_;  // That no fsync has returned.
    bool has_forgotten_loss_ = false;                      // One that was never reported has left that table.

    KernelCache kernel_;
    RecentChanges changes_;
    std::unordered_map<uint64_t, CachedAttributes> attributes_;  // From opens and own changes. Never iterated.
    std::deque<std::pair<uint64_t, Next>> after_invalidated_;    // With the number of the invalidation.
    std::deque<std::pair<uint64_t, EntryName>> moved_;           // Directories and their former entries.
    uint64_t seen_index_ = 0;                                    // What others changed is known up to here.
    uint32_t feature_level_ = 0;

    ReplyTo starter_;  // Waits for the first KeepFiles.
    bool is_registered_ = false;
    uint64_t registration_ = 0;  // Rises when a registration is lost.
    uint64_t renewed_clock_us_ = 0;
    bool keeping_ = false;  // One KeepFiles at a time: a later one must not be applied before an earlier one.
    bool keep_again_ = false;
    bool keeping_soon_ = false;
    bool keeps_singly_ = false;     // One of to_keep_ is gone, which fails a whole request.
    std::vector<Next> after_kept_;  // Run when the next KeepFiles has succeeded.
    std::deque<Removals> removals_;
    uint64_t acknowledged_index_ = 0;
    std::set<uint64_t> kept_;        // Removed files that the kernel still knows.
    std::set<uint64_t> to_keep_;     // The cluster has yet to be told of these,
    std::set<uint64_t> to_release_;  // and that these are no longer needed.

    uint64_t holder_ = 0;  // DelegationRequest.holder; 0 until the first request.
    std::map<uint64_t, Delegation> delegations_;
    std::set<uint64_t> own_directories_;  // Created by this mount, and not known to be used by others.
    std::set<uint64_t> followed_links_;   // The symbolic links whose targets the kernel has cached.
    uint64_t delegations_granted_ = 0;
    uint64_t delegations_caught_up_ = 0;  // The changes that preceded this many grants are known.
    bool is_tending_delegations_ = false;
    std::deque<uint64_t> inode_numbers_;  // Reserved and unused.
    uint64_t inode_numbers_us_ = 0;       // When the last of them arrived.
    uint64_t inode_request_ends_us_ = 0;  // No more are requested until then.
    size_t deferred_count_ = 0;
    uint64_t last_deferred_ = 0;
    std::map<uint64_t, pb::Status> directory_errors_;  // Of deferred files, for fsync of the directory.

    std::map<uint64_t, FileLocks> locks_;
    std::map<uint64_t, LockStep> waits_;  // By the cluster's number.
};

pb::Status status_of_answer(const Message& reply);
// Whether a request that failed with this status may succeed if it is sent again.
bool is_temporary(const pb::Status& status);
// Whether the call may be part of a path walk.
bool is_walk_step(const MountCall& call);
pb::At at_inode(uint64_t inode);
EntryName name_of(const pb::At& at);
uint64_t inode_changed_by(const pb::Mutation& mutation);  // 0: it changes only names.
std::vector<EntryName> entries_changed_by(const pb::Mutation& mutation);
pb::Status lost_lock_status();

}  // namespace sandstore
