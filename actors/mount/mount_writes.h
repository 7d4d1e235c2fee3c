// Write-back: accepts writes, stores them in the cluster, and reports their errors.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "actors/mount/mount_part.h"

namespace sandstore {

class MountWrites : public MountPart {
 public:
    static constexpr size_t kStoresInParallel = 4;  // Of one file.
    static constexpr size_t kStoresMax = 256;       // Of all files.
    static constexpr uint64_t kStoringBytesMax = uint64_t{256} << 20;
    static constexpr size_t kPiecesPerStore = 256;
    static constexpr size_t kPiecesPerFileMax = 65'536;  // Buffered.
    static constexpr size_t kShortBytes = size_t{64} << 10;
    static constexpr uint64_t kStoredAfterUs = 1'000'000;  // Without anybody asking for it.

    using MountPart::MountPart;

    void write(const Call& call, const pb::WriteFile& request, const Payload& bytes, Context& context);
    void end_append(uint64_t inode, Context& context);
    void flush(const Call& call, const pb::FlushFile& request, Context& context);
    void sync(const Call& call, uint64_t handle, Context& context);
    void sync_all(const Call& call, Context& context);
    void write_back_pages(const Call& call, Context& context);
    // Records a writeback error and drops the bytes that are not in flight.
    void fail_writes(uint64_t inode, const pb::Status& status, Context& context);
    // Returns the file's writeback error if no call has returned it yet, and counts it as reported.
    pb::Status take_unreported_error(uint64_t inode);
    pb::Status unreported_loss() const;
    // Runs `next` when all that was written so far is stored or has failed. The call may have ended by then.
    void after_stored(uint64_t inode, const Call& call, Next next, Context& context);
    void after_stored(uint64_t inode, Next next, Context& context);
    void after_all_stored(uint64_t directory, Next next, Context& context);  // For its files; with 0, for all.
    void note_dirty(uint64_t inode, Context& context);
    void store(uint64_t inode, Context& context);
    void store_everything(Context& context);
    void continue_storing(uint64_t inode, Context& context);

    void drain(Next next, Context& context);  // As after_stored(), for all files.
    // An error outlasts the last close of its file until an fsync has returned it.
    void keep_error(uint64_t inode, const WritebackError& error);
    WritebackError take_kept_error(uint64_t inode);
    bool is_dirty(uint64_t inode) const { return written_to_.contains(inode); }
    uint64_t unstored_bytes() const { return written_bytes_; }
    uint64_t progress_us() const { return progress_us_; }

    bool is_idle() const { return written_to_.empty() && store_count_ == 0; }
    void save(SavedState* state) const;
    void restore(const SavedState& state);

 private:
    struct HeldWrite {
        Call call;
        pb::WriteFile request;
        Payload bytes;
    };

    bool try_write(const HeldWrite& write, Context& context);  // False: there is no room in the buffer.
    pb::Status refusal_of(const HeldWrite& write, Handle& handle, File& file);
    void await_rest_of_append(uint64_t inode, uint64_t call, Context& context);
    void admit_held_writes(Context& context);
    void form_store(uint64_t inode, File& file, Context& context);
    void send_store(uint64_t inode, uint64_t id, Context& context);
    void on_stored(uint64_t inode, uint64_t id, RecentChanges::Moment known, const Message& reply, Context& context);
    void end_store(File& file, uint64_t id);
    void drop_store(uint64_t inode, uint64_t id, Context& context);
    void retry_stores(uint64_t inode, Context& context);
    bool has_store_slot() const { return store_count_ < kStoresMax && storing_bytes_ < kStoringBytesMax; }

    std::set<uint64_t> written_to_;  // Files that are not clean.
    uint64_t written_bytes_ = 0;     // And not stored.
    std::deque<HeldWrite> held_writes_;
    std::deque<uint64_t> waiting_for_slot_;
    size_t store_count_ = 0;
    uint64_t storing_bytes_ = 0;
    uint64_t next_store_ = 1;   // Also numbers streams.
    uint64_t progress_us_ = 0;  // When a store last succeeded.
    bool storing_soon_ = false;
    std::map<uint64_t, WritebackError> errors_of_closed_;  // That no fsync has returned.
    bool has_forgotten_loss_ = false;                      // One that was never reported has left that table.
    bool has_failed_since_sync_ = false;                   // Since sync_all() last returned.
};

}  // namespace sandstore
