// Builds a FileState from a snapshot's content (state_restorer.h). Bounds, order, references and counts are checked
// record by record, and in the end the hash of what was built must be the one that was written.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "actors/fs/file_state_format.h"
#include "actors/root/file_state.h"
#include "actors/state/session_records.h"
#include "actors/state/state_restorer.h"

namespace sandstore {

class FileStateRestorer final : public StateRestorer {
 public:
    explicit FileStateRestorer(const pb::StartStateMachine& settings);

    // Leaves the usage totals of directories invalid, and saves a pass over all inodes.
    void skip_usage() { sums_usage_ = false; }
    FileState& state() { return state_; }  // After finish(): may be taken.
    std::unique_ptr<ReplicatedState> take() override { return std::make_unique<FileState>(std::move(state_)); }

 private:
    Problem read_record(uint8_t kind, StateDecoder& in) override;
    std::string check_whole(uint64_t index) override;

    Problem begin_record(StateRecord kind);
    // Each reads one record, and gives what is wrong with it or nothing. Fields that are cut short read as 0.
    Problem read_fields(StateRecord kind, StateDecoder& in);
    Problem read_header(StateDecoder& in);
    Problem read_replica_list(StateDecoder& in);
    Problem read_chunk(StateDecoder& in);
    Problem read_stripe(StateDecoder& in);
    Problem read_inline_bytes(StateDecoder& in);
    Problem read_inode(StateDecoder& in);
    Problem read_extent(StateDecoder& in);
    Problem read_entry(StateDecoder& in);
    Problem read_detached(StateDecoder& in);
    Problem read_hold(StateDecoder& in);
    Problem read_unused_chunk(StateDecoder& in);
    Problem read_lease(StateDecoder& in);
    Problem read_kept(StateDecoder& in);
    Problem read_collected_chunk(StateDecoder& in);
    Problem read_wish(StateDecoder& in);
    Problem read_chunk_copies(StateDecoder& in);
    Problem read_job(StateDecoder& in);
    // Those of version 6 (file_state_restorer_posix.cc).
    Problem read_attribute(StateDecoder& in);
    Problem read_client(StateDecoder& in);
    Problem read_removed_file(StateDecoder& in);
    Problem read_file_use(StateDecoder& in);
    Problem read_lock(StateDecoder& in);
    Problem read_waiting_lock(StateDecoder& in);
    Problem read_group(StateDecoder& in);
    Problem read_identity(StateDecoder& in);
    Problem read_grant(StateDecoder& in);
    Problem read_lock_fields(StateDecoder& in, LockTable::Lock* lock) const;
    Problem read_trailer(StateDecoder& in);

    Problem begin_extents(uint64_t content, uint64_t count, uint64_t end_max);
    Problem refer(const FileExtent& extent);
    Problem end_content();  // The inode or detached content whose extents have been read goes into the state.
    Problem end_directory();

    FileState state_;
    StateRecord last_ = StateRecord::kHeader;
    bool sums_usage_ = true;
    bool has_header_ = false;
    bool has_trailer_ = false;
    uint64_t written_hash_ = 0;
    uint64_t last_list_ = 0;
    ChunkKey last_chunk_;
    ChunkKey last_stripe_end_;
    uint64_t last_inline_ = 0;
    uint64_t chunks_unused_ = 0;  // No extent so far refers to them; contents in the state itself among them.
    uint64_t lists_unused_ = 0;

    // The inode or the detached content that extents belong to.
    uint64_t inode_id_ = 0;
    Inode inode_;
    uint64_t content_ = 0;
    uint64_t last_detached_ = 0;
    uint64_t extents_left_ = 0;
    uint64_t extents_read_ = 0;
    uint64_t extent_end_ = 0;
    uint64_t extent_end_max_ = 0;
    uint64_t stored_bytes_ = 0;

    // Entries come directory by directory.
    EntryKey last_entry_;
    uint64_t directory_entries_ = 0;
    uint64_t directory_subdirectories_ = 0;
    uint64_t subdirectories_ = 0;           // Over all directories: as entries,
    uint64_t subdirectories_expected_ = 0;  // and as the links of directories say.

    SessionReader sessions_;

    uint64_t version_ = 0;
    uint64_t last_hold_ = 0;
    ChunkTable::Unused last_unused_;
    uint64_t last_lease_ = 0;
    uint64_t last_kept_ = 0;
    uint64_t uploads_ = 0;
    ChunkTable::Collected last_collected_;
    uint64_t last_wish_ = 0;
    ChunkKey last_chunk_copies_;
    uint64_t last_job_ = 0;

    std::map<uint64_t, uint64_t> names_missing_;  // Of files with several names: how many are still to come,
    uint64_t further_names_ = 0;                  // and names of inodes that had one already.
    uint64_t link_targets_ = 0;                   // That are still to come.
    EntryKey last_attribute_;
    uint64_t last_client_ = 0;
    uint64_t last_removed_ = 0;
    OpenFiles::Use last_use_;
    LockTable::Key last_lock_;
    uint64_t last_waiting_ = 0;
    std::pair<uint64_t, uint64_t> last_grant_;  // Kind and id.
};

}  // namespace sandstore
