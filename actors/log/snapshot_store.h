// SnapshotStore: the snapshots of a Raft group, as files on the disk of the chunks, so that the log's is never held up.
//
// In:  StartSnapshots, once, from Bootstrap
//      SaveSnapshot, a request from RaftNode: writes what the state machine has frozen
//      SnapshotReceive, a request from RaftNode: bytes of a leader's snapshot, in order
//      SnapshotRead, a request from RaftNode: bytes of a snapshot's file, for a peer
//      SnapshotVerify, a request from RaftNode: is all of a snapshot as it was written?
//      ReadSection, a request from StateMachine: one piece of a snapshot, its checksum verified
//      RemoveOlderSnapshots, from RaftNode: the group is at rest, or the disk is nearly full
//      CollectPages, from RaftNode and StateMachine; CheckPages, a request from a client
//      StatePiece, DiskReply, RequestFailed, TimerFired
// Out: SnapshotsRecovered to RAFT, once; then requests are served
//      ReadState to STATE_MACHINE; SnapshotSaved, SnapshotReceived, SnapshotBytes, SnapshotVerified, SnapshotSection:
//        the replies
//      DiskRequest to PORT_CHUNK_DISK
//      For checkpoints: PageJob to PORT_STATE, PagesInUse to STATE_MACHINE, StateDamaged to RAFT
//
// Persists: the two newest snapshots, those that are being sent, and what has arrived of the one that is being
// received, in snapshots/; snapshot_format.h and docs/reference/formats.md have the layout.
//
// One snapshot is saved and one is received at a time; each has one disk request on its way, so that its writes keep
// their order in the disk's pool. At most two pieces of the state are in memory.
//
// Never: gives a file its name before all of it is synced and, when it came from a leader, read back and checked;
// touches the older snapshots when something fails; tries a failed sync again (it stops the node).
#pragma once

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "actors/log/page_upkeep.h"
#include "actors/log/snapshot_recovery.h"
#include "messages/runtime.pb.h"
#include "runtime/actor.h"
#include "runtime/disk/disk_call.h"
#include "runtime/ring_queue.h"

namespace sandstore {

class SnapshotStore final : public Actor {
 public:
    static constexpr uint64_t kSyncBytes = uint64_t{4} << 20;     // Written between two syncs, about.
    static constexpr uint64_t kReadBytesMax = uint64_t{4} << 20;  // Of one SnapshotBytes.
    static constexpr size_t kReadsMax = 32;     // SnapshotReads, -Verifies and ReadSections under way.
    static constexpr size_t kReceivesMax = 16;  // SnapshotReceives that wait.
    static constexpr uint64_t kSectionGuessBytes = uint64_t{512} << 10;
    static constexpr uint64_t kDiskTimeoutUs = 300'000'000;  // After that the node stops: a dead disk.
    static constexpr uint64_t kStateTimeoutUs = 60'000'000;
    static constexpr uint64_t kBusyRetryUs = 10'000;
    static constexpr uint64_t kOutOfSpaceRetryUs = 1'000'000;
    static constexpr uint64_t kReadAgainUs = 100'000;
    static constexpr uint64_t kCleanAfterStartUs = 5'000'000;

    SnapshotStore();
    ~SnapshotStore() override;
    void receive(Message message, Context& context) override;

 private:
    enum class State { kNew, kRecovering, kRunning, kStopped };
    // Each has one request to the disk at a time. Also the tags of the timers with which they try again.
    enum Task : uint32_t { kBoot = 0, kSave = 1, kReceive = 2, kRetire = 3, kSetAside = 4, kTasks = 5 };
    static constexpr uint32_t kReadAgain = kTasks;  // The tags of two more timers.
    static constexpr uint32_t kFirstAgain = kTasks + 1;
    struct TaskCall {
        std::unique_ptr<DiskCall> call;  // The last one.
        RequestId request = 0;
        bool waits_for_retry = false;
        bool busy() const { return request != 0 || waits_for_retry; }
    };
    struct Saving;
    struct Receiving;
    struct Arrival;
    struct Reading;

    void on_start_snapshots(const pb::StartSnapshots& start, Context& context);
    void on_disk_reply(const Message& message, Context& context);
    void on_request_failed(const Message& message, Context& context);
    void ask_task(Task task, DiskCall call, Context& context);
    void ask_again(Task task, Context& context);
    void retry_later(Task task, uint64_t delay_us, Context& context);
    void on_boot_reply(const pb::DiskReply& reply, const Payload& payload, Context& context);
    void finish_recovery(Context& context);

    // Files.
    std::string path(std::string_view name) const;
    const KeptSnapshot* find(uint64_t index, uint64_t term) const;
    void keep(KeptSnapshot snapshot, std::span<const uint64_t> pinned, Context& context);
    void retire_from(size_t place, std::span<const uint64_t> pinned, Context& context);
    void on_remove_older_snapshots(const pb::RemoveOlderSnapshots& remove, Context& context);
    void retire_next(Context& context);
    void on_retire_reply(const pb::DiskReply& reply, Context& context);

    // Saving: snapshot_store_save.cc.
    void on_save_snapshot(const Message& message, Context& context);
    void begin_save(const pb::SaveSnapshot& request, const ReplyTo& to, Context& context);
    void save_first(Context& context);
    void tell_what_is_there(Context& context);
    void on_state_piece(const Message& message, Context& context);
    void ask_piece(Context& context);
    void write_piece(Context& context);
    void end_file(DiskCall* call);
    void finish_save(Context& context);
    void on_save_reply(const pb::DiskReply& reply, Context& context);
    void fail_save(pb::Status status, Context& context);
    void reply_saved(const ReplyTo& to, const pb::Status& status, const pb::SnapshotMeta& meta, Context& context);

    // Receiving: snapshot_store_receive.cc.
    void on_snapshot_receive(Message message, Context& context);
    void take_next_arrival(Context& context);
    bool is_received(const pb::SnapshotMeta& meta) const;
    bool answer_without_taking(const Arrival& arrival, Context& context);
    void begin_receiving(const pb::SnapshotMeta& meta, DiskCall* call);
    void take_bytes(Context& context);
    void read_back(Context& context);
    void on_receive_reply(const pb::DiskReply& reply, const Payload& payload, Context& context);
    void on_read_back(const Payload& payload, Context& context);
    void finish_receiving(Context& context);
    void end_arrival(const pb::Status& status, bool complete, Context& context);
    void discard_overtaken(Context& context);
    void remove_incoming(Context& context);
    void give_up_receiving(pb::Status status, Context& context);
    void reply_received(const Arrival& arrival, const pb::Status& status, uint64_t next_offset, bool complete,
                        Context& context);

    // Reading: snapshot_store_read.cc.
    void on_snapshot_read(const Message& message, Context& context);
    void on_read_section(const Message& message, Context& context);
    void ask_read(std::unique_ptr<Reading> reading, uint64_t length, Context& context);
    void on_read_reply(std::unique_ptr<Reading> reading, const pb::DiskReply& reply, const Payload& payload,
                       Context& context);
    bool may_be_read_again(Reading& reading, int error) const;
    void read_later(std::unique_ptr<Reading> reading, Context& context);
    void read_again(Context& context);
    void on_section_bytes(std::unique_ptr<Reading> reading, const Payload& payload, Context& context);
    void reply_bytes(const Reading& reading, const pb::Status& status, Payload payload, Context& context);
    void on_snapshot_verify(const Message& message, Context& context);
    void verify_more(std::unique_ptr<Reading> reading, Context& context);
    void on_verify_bytes(std::unique_ptr<Reading> reading, const Payload& payload, Context& context);
    void set_aside(std::unique_ptr<Reading> reading, std::string problem, Context& context);
    void set_aside_next(Context& context);
    void on_set_aside_reply(const pb::DiskReply& reply, Context& context);
    void reply_verified(const Reading& reading, const pb::Status& status, Context& context);
    void fail_read(const Reading& reading, pb::StatusCode code, std::string_view why, Context& context);

    // Checkpoints: snapshot_store_pages.cc.
    bool on_page_message(const Message& message, Context& context);  // False: it is not about them.
    PageUpkeep::Checkpoints held_checkpoints() const;
    void look_after_pages(uint64_t delay_us, Context& context);
    void write_checkpoint(const std::string& temporary_file, pb::SnapshotMeta* meta, DiskCall* call) const;
    void save_checkpoint(const pb::Checkpoint& checkpoint, Context& context);
    bool may_collect() const;
    void on_collect_pages(const Message& message, Context& context);
    void on_pages_cloned(const Message& reply, Context& context);
    void export_pages(std::unique_ptr<Reading> reading, uint64_t length, Context& context);
    void import_pages(Context& context);
    void on_pages_imported(const Message& reply, Context& context);

    void stop(std::string reason, Context& context);

    State state_ = State::kNew;
    pb::StartSnapshots start_;
    std::unique_ptr<SnapshotRecovery> recovery_;
    std::array<TaskCall, kTasks> tasks_;

    std::vector<KeptSnapshot> kept_;               // Newest first.
    RingQueue<std::string> retired_;               // Files to remove.
    RingQueue<std::unique_ptr<Reading>> damaged_;  // Verified and found bad: the files to set aside, and who asked.
    std::vector<std::string> set_aside_;           // Earlier ones, under their new names: the newest is kept.

    uint64_t next_temporary_ = 1;
    std::unique_ptr<Saving> saving_;
    std::unique_ptr<Receiving> receiving_;  // There may be one without any request under way: the leader is slow.
    RingQueue<Arrival> arrivals_;           // The first one is being worked on.
    std::map<RequestId, std::unique_ptr<Reading>> reads_;
    std::vector<std::unique_ptr<Reading>> to_read_again_;  // Sections that the disk could not give just now.
    std::map<RequestId, std::unique_ptr<Reading>> page_reads_;
    bool has_pages_ = false;  // The group has had a database since the start.
    PageUpkeep upkeep_;
};

}  // namespace sandstore
