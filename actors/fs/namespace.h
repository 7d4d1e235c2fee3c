// The POSIX namespace: directories, files, their attributes and where their bytes are. A plain object without I/O,
// clock or randomness: the same operations in the same order give the same state, to the byte, on every replica.
//
// Operations are checked (actors/root/validate.h) before they come here. Each either takes effect whole or leaves
// everything as it was. A file's chunks are released in small portions after it is gone: reclaim(). Copying a namespace
// costs nothing (cow_map.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/fs/attribute_table.h"
#include "actors/fs/content_move.h"
#include "actors/fs/extent_table.h"
#include "actors/fs/inline_table.h"
#include "actors/fs/inode.h"
#include "actors/fs/job_table.h"
#include "actors/fs/limits.h"
#include "actors/fs/lock_table.h"
#include "actors/fs/open_files.h"
#include "actors/fs/protection.h"
#include "actors/fs/trash.h"
#include "actors/fs/tree_copy.h"
#include "actors/fs/tree_usage.h"
#include "actors/state/chunk_table.h"
#include "actors/state/cow_map.h"
#include "actors/state/journal_store.h"
#include "actors/state/occasion.h"
#include "actors/state/outcome.h"
#include "messages/fs.pb.h"
#include "runtime/features.h"

namespace sandstore {

inline constexpr uint32_t kDirectoryBucketsLevel = feature::kDirectoryBuckets;
inline constexpr std::string_view kSnapshots = ".snapshots";
inline constexpr std::string_view kObjectData = ".objects";  // In the root: the content of S3 objects.
inline constexpr std::string_view kHasSnapshots = "the directory contains snapshots; remove them first";

class Namespace {
 public:
    Namespace();  // With an empty root.

    // --- Changes ----------------------------------------------------------------------------------------------------
    Outcome make_directory(const pb::MakeDirectory& request, const Occasion& when, pb::MutationResult* result);
    Outcome create_file(const pb::CreateFile& request, const Occasion& when, pb::MutationResult* result);
    Outcome remove_file(const pb::RemoveFile& request, const Occasion& when, pb::MutationResult* result);
    Outcome remove_directory(const pb::RemoveDirectory& request, const Occasion& when, pb::MutationResult* result);
    Outcome rename(const pb::Rename& request, const Occasion& when, pb::MutationResult* result);
    Outcome set_attributes(const pb::SetAttributes& request, const Occasion& when, pb::MutationResult* result);
    Outcome commit_extents(const pb::CommitExtents& request, const Occasion& when, pb::MutationResult* result);

    // From feature level 4 on (namespace_posix.cc).
    Outcome make_node(const pb::MakeNode& request, const Occasion& when, pb::MutationResult* result);
    Outcome link_file(const pb::LinkFile& request, const Occasion& when, pb::MutationResult* result);
    Outcome set_extended_attribute(const pb::SetExtendedAttribute& request, const Occasion& when);
    Outcome change_range(const pb::ChangeRange& request, const Occasion& when, pb::MutationResult* result);

    // From feature level 5 on (namespace_trees.cc).
    Outcome remove_tree(const pb::RemoveTree& request, const Occasion& when);
    Outcome copy_tree(const pb::CopyTree& request, const Occasion& when, pb::MutationResult* result);
    Outcome snapshot_directory(const pb::SnapshotDirectory& request, const Occasion& when, pb::MutationResult* result);
    // A copy, ContentMove or ProtectionWalk is incomplete: until then nothing else may change or look at the whole.
    bool is_copying() const { return copying_.has_value() || moving_.has_value() || !raising_.stack.empty(); }
    void go_on_copying();
    // Right after copy_tree() or snapshot_directory(): the directory that is being copied, or 0 for a file, and an
    // entry of it that the copy leaves out.
    uint64_t copied_directory() const;
    void leave_out_of_copy(uint64_t inode);
    // Takes at most so many names out of trees that were removed.
    void take_removed_apart(size_t names_max);
    void empty_trash(size_t names_max);  // Of what was kept for long enough.

    // Files that are open though they are removed, and locks (namespace_open_files.cc).
    Outcome keep_files(const pb::KeepFiles& request, const Occasion& when);
    Outcome lock_file(const pb::LockFile& request, const Occasion& when, pb::MutationResult* result);
    Outcome check_registered(uint64_t session) const;  // ENOLCK if the session's registration and locks have ended.
    void end_client(uint64_t session);
    void expire_clients(uint64_t clock_us);
    void forget_removed_files(size_t files_max);  // Those that nobody can have open any more.

    // Chunks are on other nodes from now on: those that are still where the request says. Counts them.
    void move_chunks(const pb::MoveChunks& request, pb::MutationResult* result);
    // The bytes stay as they are.
    Outcome replace_extents(const pb::ReplaceExtents& request, const Occasion& when,
                            pb::MutationResult* result = nullptr);
    Outcome code_range(const pb::CodeRange& request, const Occasion& when);

    // Chunks that no commit will name are collected, and from now on none can.
    Outcome abandon_chunks(const pb::AbandonChunks& request, const Occasion& when);

    // While there is a hold, no chunk that is in use now or later disappears (messages/fs.proto).
    Outcome hold_chunks(const pb::HoldChunks& request, const Occasion& when, pb::MutationResult* result);
    Outcome release_hold(const pb::ReleaseHold& request);
    Outcome note_good_backup(uint64_t age_us, const Occasion& when);
    uint64_t last_backup_us() const;  // When the last good backup began, by the leader's wall clock. 0: there is none.
    void expire_holds(uint64_t clock_us);
    // For an exported copy without stripes: removes all holds and leases, and the chunks that no file uses. It takes
    // time in proportion to what it removes.
    void drop_retained_data();

    // What a client keeps while it reads or uploads a long file (messages/fs.proto).
    Outcome lease_file(const pb::LeaseFile& request, const Occasion& when, pb::MutationResult* result);
    Outcome end_lease(const pb::EndLease& request);
    Outcome publish_file(const pb::PublishFile& request, const Occasion& when, pb::MutationResult* result);
    // Ends some of the leases whose time is over. Those that are left count as ended all the same.
    void expire_leases(uint64_t clock_us);
    void end_leases_of(uint64_t session);

    // What the cluster does in the background (job_table.h).
    Outcome start_job(const pb::StartJob& request, const Occasion& when, pb::MutationResult* result);
    Outcome end_job(const pb::EndJob& request) { return jobs_.end(request.job_id()); }

    // At feature level 0 every change has exactly the effect, internal numbering included, that it has on a node of
    // that level, so that the replicas of a mixed cluster stay identical (actors/raft/feature_level.h).
    bool is_at_level_0() const { return level_0_; }
    void enter_level_0() { level_0_ = true; }
    void leave_level_0();

    // What is released from here on is released by this entry,
    void set_index(uint64_t index) { index_ = index; }
    // and at this time. The first one is when the namespace began, which its root remembers.
    void set_clock(uint64_t clock_us, uint64_t chunk_commit_window_us);
    // Releases at most this many extents of files that were removed or cut, and collects as many chunks that are kept
    // no longer.
    void reclaim(size_t extents_max);
    bool reclaiming() const { return !detached_.empty(); }
    // What was collected since begin_collecting(). Nothing is left here.
    void begin_collecting() { collected_.clear(); }
    void take_collected(std::vector<ChunkKey>* collected) {
        collected->clear();
        collected->swap(collected_);
    }
    // When reclaim() will have something to do, by the cluster's clock: 0: nothing is left; 1: it has now.
    uint64_t work_due_us() const;
    uint64_t began_us() const { return inodes_.at(kRootInode).birth_time_us; }
    uint64_t extents_moved() const { return extents_moved_; }  // Or chunks: counts what changes cost.

    // --- Questions --------------------------------------------------------------------------------------------------
    Outcome stat(const pb::Stat& query, pb::QueryResult* result) const;
    Outcome list_directory(const pb::ListDirectory& query, pb::QueryResult* result) const;
    Outcome read_extents(const pb::ReadExtents& query, pb::QueryResult* result) const;
    Outcome stat_file_system(const pb::StatFileSystem& query, pb::QueryResult* result) const;
    Outcome read_link(const pb::ReadLink& query, pb::QueryResult* result) const;
    Outcome get_extended_attribute(const pb::GetExtendedAttribute& query, pb::QueryResult* result) const;
    Outcome list_extended_attributes(const pb::ListExtendedAttributes& query, pb::QueryResult* result) const;
    Outcome test_lock(const pb::TestLock& query, pb::QueryResult* result) const;
    // Of Changes what stands in the state: removed and waiting, and the index.
    void watch_changes(const pb::WatchChanges& query, uint64_t applied_index, pb::QueryResult* result) const;
    // How many copies the chunks of a file at this place shall have, there or not. 0: as many as of each chunk.
    // With `defaults`, all names of an existing file count.
    uint32_t copies_at(const pb::At& at, const StorageDefaults& defaults = {}) const;
    // The same, but missing directories on the way count as if they had been created.
    uint32_t copies_for_new(const pb::At& at, const StorageDefaults& defaults) const;
    // The erasure coding for new data of a file. Neither it nor its directories need exist.
    AppliedCoding coding_for_file(const pb::At& at, const StorageDefaults& defaults) const;
    AppliedCoding coding_for_new(const pb::At& directory, const StorageDefaults& defaults) const;
    // Fills in one page of pb::Mismatches for a ReadExtents or ChunksOfNode query (namespace_protection.cc).
    Outcome find_mismatches(const pb::Query& query, pb::QueryResult* result) const;
    bool has_own_copies() const { return !inodes_.wishes().empty(); }
    void chunks_of_node(const pb::ChunksOfNode& query, pb::QueryResult* result) const;
    // What directories want coded, and is not yet. Looks at no more than a short turn allows.
    void ranges_to_code(const pb::Query& request, pb::QueryResult* result) const;

    // --- The tables, to be read
    const InodeTable& inodes() const { return inodes_; }
    const ChunkTable& chunks() const { return chunks_; }
    const ExtentTable& extents() const { return extents_; }
    const InlineTable& inline_contents() const { return inline_; }
    size_t hold_count() const { return holds_.size(); }
    size_t lease_count() const { return leases_.size(); }
    const JobTable& jobs() const { return jobs_; }

    const AttributeTable& attributes() const { return attributes_; }
    const OpenFiles& open_files() const { return open_files_; }
    const LockTable& locks() const { return locks_; }
    // What is changed from now on is noted, or not; no part of the state.
    void note_changes(bool wanted) { inodes_.begin_noting(wanted); }
    std::vector<StateChange> take_changes() { return std::move(inodes_.notes()); }

    size_t inode_count() const { return inodes_.size(); }
    size_t chunk_count() const { return chunks_.size() - chunks_.unused().size(); }  // That files use.
    // Estimates, without the tables that have small fixed limits.
    uint64_t memory_bytes() const;
    uint64_t snapshot_bytes() const;
    // The first version of snapshots that has all that is here (actors/fs/file_state_format.h).
    uint64_t format_version() const;
    uint64_t hash() const;
    uint64_t walk_hash() const;     // The same, computed from scratch: for tests.
    void check_invariants() const;  // Walks everything: for tests and simulation.

    void persist(auto& archive) {
        archive(inodes_, chunks_, extents_, inline_, detached_, holds_, leases_, kept_, jobs_, attributes_, open_files_,
                locks_, usage_, trash_, removed_trees_, no_lease_ends_before_us_, level_0_, index_, clock_us_,
                chunk_commit_window_us_, next_content_, file_bytes_, extents_hash_);
    }
    // Takes it apart: see CowMap::discard().
    bool discard(size_t* nodes) {
        return inodes_.discard(nodes) && chunks_.discard(nodes) && extents_.discard(nodes) && discard_detached(nodes) &&
               holds_.discard(nodes) && leases_.discard(nodes) && kept_.discard(nodes) && jobs_.discard(nodes) &&
               inline_.discard(nodes) && attributes_.discard(nodes) && open_files_.discard(nodes) &&
               locks_.discard(nodes) && usage_.discard(nodes) && trash_.discard(nodes);
    }

 private:
    friend class FileStateWriter;  // Snapshots hold everything that is here.
    friend class FileStateRestorer;
    friend class FileSalvage;
    friend class Permissions;   // It finds things exactly as the operations will.
    friend class StorageGuard;  // Likewise.
    friend class ServedTree;    // These two serve directories as buckets (actors/directory_bucket/).
    friend class FileObjectChange;
    friend class MovedFiles;  // These three are operations of mounts.
    friend class RangeClone;
    friend class FileHandles;
    friend class FileEvents;  // These two keep the change journal.
    friend class FileJournal;
    friend class BlobRegistry;  // These three manage delegations and blocks (actors/root/grant_table.h).
    friend class GrantConflicts;
    friend class FileState;

    // The session of a read lease that a write in place ends.
    static constexpr uint64_t kObjectReader = UINT64_MAX;

    // Where a path leads. Its last part may be missing.
    struct Located {
        uint64_t parent = 0;    // Directory of the last part; 0: the path is just its starting inode.
        std::string_view name;  // The last part; into the request, or
        std::string own_name;   // here, when it is from a symbolic link.
        uint64_t inode = 0;     // 0: not there.
        bool wants_directory = false;
        bool ends_in_dot = false;
        std::vector<uint64_t>* searched = nullptr;  // Not null: gets each directory in which a name was looked for.

        Located() = default;
        Located(const Located&) = delete;
        Located& operator=(const Located&) = delete;
    };
    enum class AtEnd { kFollow, kStay };  // At a symbolic link. Before the end of a path it is always followed.
    // What a file holds: the part of its inode that extents are counted in.
    struct Content {
        uint64_t id = 0;  // 0: nothing.
        uint64_t extents = 0;
        uint64_t stored_bytes = 0;
        uint64_t size = 0;  // Of the file when this was taken from it.
    };

    // Extents that no file has any more, still counted in chunks_ and extents_hash_ until reclaim() has released them.
    struct Detached {
        uint64_t inode = 0;  // That had them.
        ExtentTable::Runs runs;
    };

    struct Lease {
        uint64_t session = 0;
        uint64_t ends_us = 0;  // By the cluster's clock.
        uint64_t inode = 0;
        uint64_t content = 0;  // That is read; 0: the inode is an upload.
    };

    // A content that no file has any more and that a lease keeps readable.
    struct Kept {
        uint64_t inode = 0;  // That had it.
        uint64_t extents = 0;
        uint64_t size = 0;  // Of the file when it lost it.
    };

    static Content content_of(const Inode& inode) {
        return {inode.content, inode.extents, inode.stored_bytes, inode.size};
    }
    // `kept_bytes`: the file has the same bytes as before up to this offset.
    static void store(const Content& content, InodeTable::Edit& edit, uint64_t kept_bytes = 0);

    Outcome locate(const pb::At& at, Located* located, AtEnd at_end = AtEnd::kStay) const;
    Outcome follow(uint64_t link, std::vector<std::string_view>* parts, size_t next, uint64_t* current,
                   Located* located) const;
    Outcome locate_existing(const pb::At& at, uint64_t* inode) const;  // Something that is there, of the wanted kind.
    Outcome locate_file(const pb::At& at, uint64_t* inode) const;      // A regular file.

    Outcome make_missing_directories(const pb::MakeDirectory& request, const Occasion& when, uint64_t* made);
    enum class Counted { kNow, kAlready };  // In what the directories above take.
    uint64_t add_child(uint64_t parent, std::string_view name, InodeKind kind, uint32_t mode, const Occasion& when,
                       Counted counted = Counted::kNow);
    void inherit_acl(uint64_t parent, uint64_t child, bool directory, uint32_t mode);
    void add_name(uint64_t parent, std::string_view name, uint64_t child, const Occasion& when,
                  Counted counted = Counted::kNow);
    void remove_name(uint64_t parent, std::string_view name, uint64_t child, const Occasion& when,
                     Counted counted = Counted::kNow);
    void remove_child(uint64_t parent, std::string_view name, uint64_t child, const Occasion& when);
    void remove_inode(uint64_t id);
    Outcome check_rename(const Located& from, const Located& to, const pb::Rename& request) const;
    void exchange(const Located& from, const Located& to, const Occasion& when);
    void change_acl_mode(uint64_t id, uint32_t mode);
    static Outcome check_is_file(const Inode& inode);
    Outcome set_acl(uint64_t id, std::string_view name, const std::string& value, const Occasion& when);
    bool is_inside(uint64_t directory, uint64_t ancestor) const;

    // Trees (namespace_trees.cc).
    Outcome check_changeable(uint64_t id) const;
    bool is_removed(uint64_t id) const;
    uint64_t add_apart(uint64_t parent, std::string_view name, uint32_t mode, uint64_t time_us);
    void move_to_removed(uint64_t parent, std::string_view name, uint64_t tree, const Occasion& when);
    // Trash (namespace_trash.cc).
    bool is_apart(uint64_t directory) const;
    uint64_t trash_of(uint64_t directory) const;  // 0: there is none.
    bool is_empty(uint64_t directory) const;
    Outcome remove_or_trash(uint64_t parent, std::string_view name, uint64_t child, uint64_t keep_us,
                            const Occasion& when);
    void drop_if_empty(uint64_t trash);
    void remove_for_good(uint64_t parent, std::string_view name, uint64_t child, const Occasion& when);
    // Places that no quota counts (namespace_reserved.cc).
    bool is_trash(uint64_t directory) const;
    TreeAmount trashed_with(uint64_t directory) const;
    void count_trashed(uint64_t directory, TreeAmount more);
    Outcome check_takes_names(uint64_t directory, const Occasion& when) const;  // Before any new directory entry.
    Outcome check_uncounted_size(uint64_t id, uint64_t size) const;
    Outcome check_trash_has_room(uint64_t directory) const;

    Outcome check_room_to_copy(uint64_t from, uint64_t to_parent, const Occasion& when) const;
    uint64_t memory_to_copy(const Inode& top, uint64_t names_below) const;
    void begin_copy(TreeCopy copy, uint64_t from, const Occasion& when, pb::MutationResult* result);
    uint64_t copy_inode(uint64_t from, uint64_t parent);
    uint64_t copy_child(uint64_t from);
    void copy_some_entries();
    void copy_some_sorted_children();
    void copy_some_extents();

    // The protection of chunks with several owners (namespace_protection.cc).
    bool has_protection_settings(const StorageDefaults& defaults) const;
    Protection protection_in(uint64_t directory, uint32_t own_copies, const StorageDefaults& defaults) const;
    std::optional<Protection> protection_of(uint64_t id, const StorageDefaults& defaults) const;
    uint32_t factor_for(const ChunkKey& key, const Protection& wanted) const;
    bool raise_chunk(const ChunkKey& key, const Protection& wanted);
    bool protect_extents(uint64_t id, const google::protobuf::RepeatedPtrField<pb::Extent>& extents,
                         const Occasion& when);
    uint32_t agreed_factor(uint64_t id, const pb::ReplaceExtents& request, const StorageDefaults& defaults) const;
    std::optional<Protection> protection_before_move(uint64_t id, const Occasion& when) const;
    void protect_moved(uint64_t id, const std::optional<Protection>& before, const Occasion& when,
                       pb::MutationResult* result);
    void protect_clone(uint64_t from, uint64_t clone, uint64_t parent, const Occasion& when,
                       pb::MutationResult* result);
    void drop_factor_below_links(uint64_t id, const StorageDefaults& defaults);
    void protect_tree(uint64_t id, const StorageDefaults& defaults);
    void raise_some_chunks();
    bool add_mismatches(uint64_t id, const pb::Query& query, uint64_t* offset, uint32_t* looked_at,
                        pb::Mismatches* page) const;

    // What trees take, and may take (namespace_usage.cc).
    TreeAmount amount_at(uint64_t id, uint64_t directory) const;
    void count_above(uint64_t directory, TreeAmount more);
    uint64_t home_of(uint64_t id) const;
    uint64_t home_after_move(uint64_t id, uint64_t from, uint64_t to) const;
    void add_home(uint64_t id, uint64_t directory);
    void remove_home(uint64_t id, uint64_t directory);
    void count_name(uint64_t directory, uint64_t child);
    void uncount_name(uint64_t directory, uint64_t child);
    void count_exchange(uint64_t one, uint64_t one_in, uint64_t other, uint64_t other_in);
    void move_bytes(uint64_t bytes, uint64_t from, uint64_t to);
    void count_size(uint64_t id, uint64_t size_before);
    void restore_name(uint64_t directory, uint64_t child);
    bool sum_usage();
    void learn_bounds(uint64_t directory);
    static Outcome check_bound(const Inode& inode, std::string_view name, std::string_view value);
    uint64_t depth_of(uint64_t directory) const;
    uint64_t shared_directory(uint64_t one, uint64_t other) const;
    Outcome check_room(uint64_t directory, TreeAmount more, TreeAmount less, const Occasion& when,
                       uint64_t end = 0) const;
    Outcome check_size(uint64_t id, uint64_t size, const Occasion& when) const;
    Outcome check_room_to_link(uint64_t id, uint64_t directory, const Occasion& when) const;
    Outcome check_room_for(uint64_t id, uint64_t from, uint64_t to, uint64_t replaced, const Occasion& when) const;
    Outcome check_room_to_move(const Located& from, const Located& to, bool exchange, const Occasion& when) const;
    Outcome fill_quotas(const pb::At& at, pb::QueryResult* result) const;
    void check_usage() const;

    Outcome locate_to_write(const pb::CommitExtents& request, Located* place) const;
    using RequestedExtents = google::protobuf::RepeatedPtrField<pb::Extent>;
    Outcome check_chunks(const RequestedExtents& extents, const Occasion& when) const;
    Outcome check_new_stripes(const RequestedExtents& extents, const Occasion& when) const;
    void add_new_stripe(const pb::Extent& extent);
    bool are_the_extents(const Content& content, uint64_t offset, uint64_t length, uint64_t digest) const;
    ChunkKey take_content(const pb::Extent& extent);
    void fill_extent(const FileExtent& extent, pb::Extent* added) const;
    size_t extents_in_stripe(const Content& content, uint64_t stripe) const;
    void report_crowding(const Content& content, uint64_t base, const pb::CommitExtents& request, const Occasion& when,
                         pb::MutationResult* result) const;
    void cut(uint64_t inode, uint64_t size, Content* content);
    void add_extent(uint64_t inode, uint64_t base, const pb::Extent& extent, Content* content);
    void account(uint64_t inode, ExtentTable::Changes changes, Content* content);
    void release(uint64_t inode, const FileExtent& extent);
    static uint64_t hash_of(uint64_t inode, const FileExtent& extent);
    static uint64_t hash_of_detached(uint64_t id, uint64_t inode);
    uint64_t combine(uint64_t inodes_hash, uint64_t chunks_hash, uint64_t extents_hash, uint64_t posix_hash) const;
    uint64_t posix_hash() const { return attributes_.hash() + open_files_.hash() + locks_.hash(); }
    void check_posix() const;
    bool discard_detached(size_t* nodes);
    void check_holds() const;
    uint64_t chunks_due_us() const;
    void keep(uint64_t inode, Content* content);
    Outcome make_upload(const pb::At& target, const Occasion& when, uint64_t* inode);
    void take_rights_of_place(uint64_t upload, const Located& place, const Occasion& when);
    Outcome publish_in_place(const pb::PublishFile& request, uint64_t upload, const Occasion& when,
                             pb::MutationResult* result);
    Content give_up_content(uint64_t id);
    void adopt_content(const Content& content, uint64_t from, uint64_t to, const Occasion& when);
    void note_write(uint64_t id, const Inode& before, uint64_t offset, const Occasion& when);
    void rehash_moved_extents();
    const Lease* find_lease(uint64_t id, uint64_t clock_us) const;
    bool is_leased(uint64_t content) const;
    void end_lease(uint64_t id);
    uint64_t leases_hash() const;  // 0 without any.
    size_t check_leases() const;   // How many uploads there are.
    static uint64_t hash_of_kept(uint64_t content, const Kept& kept);
    Outcome read_content(const pb::ReadExtents& query, pb::QueryResult* result, uint64_t* content) const;
    void fill_attributes(uint64_t id, pb::Attributes* attributes) const;
    std::string path_of(uint64_t directory) const;  // Empty if it cannot be found within one turn.
    void tell_directory(uint64_t id, const Occasion& when, pb::MutationResult* result) const;
    uint32_t copies_of_first_chunk(const Inode& file) const;
    AppliedCoding coding_at(uint64_t directory, const StorageDefaults& defaults) const;
    bool may_have_coding(const StorageDefaults& defaults) const {
        return has_own_copies() || defaults.coding.is_default;
    }
    bool accepts_coding(uint64_t id, const AppliedCoding& coding, const StorageDefaults& defaults) const;
    // Writes extents of unknown chunks to a file, whose size stays. With `data_fragments` they form a stripe. Returns
    // whether they need more replicas than they were given.
    bool add_new_chunks(uint64_t id, RequestedExtents extents, uint32_t data_fragments, const Occasion& when);
    void describe_settings(const StorageDefaults& defaults, pb::QueryResult* result) const;
    void ranges_of_files(const pb::Query& request, pb::QueryResult* result) const;
    bool add_ranges(uint64_t id, const AppliedCoding& coding, const pb::Query& request, uint64_t* offset,
                    uint32_t* looked_at, pb::QueryResult* result) const;
    void fill_jobs(pb::QueryResult* result) const;
    pb::ChunkVerdict verdict_of(const pb::ChunkStatus& candidate, std::string_view node_id) const;

    InodeTable inodes_;
    ChunkTable chunks_;
    ExtentTable extents_;
    InlineTable inline_;
    CowMap<uint64_t, Detached> detached_;  // By a number like a content's.
    CowMap<uint64_t, uint64_t> holds_;     // The entry that made it -> the cluster's clock when it ends.
    CowMap<uint64_t, Lease> leases_;       // By the entry that made it.
    CowMap<uint64_t, Kept> kept_;          // By content.
    JobTable jobs_;
    AttributeTable attributes_;
    OpenFiles open_files_;
    LockTable locks_;
    TreeUsage usage_;
    TrashTable trash_;
    JournalStore journal_;           // FileState stores and hashes it.
    std::vector<FileEvent> events_;  // Of the operation in progress.
    uint64_t removed_trees_ = 0;     // The directory that they are in; 0: there are none. Follows from the entries.
    std::optional<TreeCopy> copying_;
    std::optional<ContentMove> moving_;
    ProtectionWalk raising_;
    uint64_t no_lease_ends_before_us_ = 0;  // Saves looking at them all; follows from leases_.
    bool level_0_ = false;                  // Follows from the Raft configuration.
    uint64_t index_ = 0;
    uint64_t clock_us_ = 0;
    uint64_t chunk_commit_window_us_ = 0;
    std::vector<ChunkKey> collected_;  // No part of the state.
    uint64_t next_content_ = 1;
    uint64_t file_bytes_ = 0;    // Sum of stored_bytes over all files.
    uint64_t extents_hash_ = 0;  // Of all extents, of detached_ and of kept_.
    uint64_t extents_moved_ = 0;
};

}  // namespace sandstore
