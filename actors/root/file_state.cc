#include "actors/root/file_state.h"

#include <set>

#include "actors/directory_bucket/object_changes.h"
#include "actors/directory_bucket/object_reads.h"
#include "actors/fs/file_condition.h"
#include "actors/fs/file_state_format.h"
#include "actors/fs/limits.h"
#include "actors/fs/moved_files.h"
#include "actors/fs/permissions.h"
#include "actors/fs/range_clone.h"
#include "actors/fs/read_recorder.h"
#include "actors/journal/subscriptions.h"
#include "actors/root/blob_registry.h"
#include "actors/root/cluster_dialect.h"
#include "actors/root/dropped_tables.h"
#include "actors/root/file_journal.h"
#include "actors/root/file_state_restorer.h"
#include "actors/root/file_state_writer.h"
#include "actors/root/grant_conflicts.h"
#include "actors/root/mount_registry.h"
#include "actors/root/storage_guard.h"
#include "actors/root/validate.h"
#include "actors/state/change_feed.h"
#include "actors/state/state_hasher.h"
#include "runtime/check.h"
#include "runtime/features/membership.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

bool is_checked(const auto& request) {
    return request.has_caller() && !request.caller().unchecked();
}

// Checks the caller's permissions. If the query asks for read leases, adds their conditions to the result.
Outcome authorize_query(const pb::Query& query, const Namespace& files, pb::QueryResult* result) {
    const bool wants_leases = query.has_read_lease() && (query.has_stat() || query.has_list_directory());
    if (!is_checked(query) && !wants_leases) return {};
    // The leases of an unchecked caller depend on the directories above, as those of root do: they can be removed.
    pb::Caller root;
    if (!is_checked(query)) root.add_exports()->set_path("/");
    Permissions permissions(files, is_checked(query) ? query.caller() : root, query.session_id());
    const Outcome outcome = permissions.check(query);
    if (wants_leases && outcome.ok()) {
        permissions.add_conditions(result->mutable_lease_conditions());
    } else if (wants_leases) {
        result->mutable_lease_conditions()->set_is_unleasable(true);
    }
    return is_checked(query) ? outcome : Outcome();
}

// Only a client that could write to a moved file may bring it back.
Outcome keep_files(const pb::Mutation& mutation, const Occasion& when, Namespace* files) {
    if (Outcome outcome = files->keep_files(mutation.keep_files(), when); !outcome.ok()) return outcome;
    for (const uint64_t inode : mutation.keep_files().writing()) {
        pb::Mutation write;
        write.mutable_change_range()->mutable_at()->set_inode(inode);
        Occasion as_caller = when;
        if (!is_checked(mutation) || Permissions(*files, mutation.caller(), when.session).check(write, &as_caller).ok())
            MovedFiles(files).restore(inode, when);
    }
    return {};
}

void tell_coding(const AppliedCoding& coding, pb::QueryResult* result) {
    if (is_coded(coding.scheme)) *result->mutable_coding() = to_message(coding);
    result->set_coding_is_auto(coding.is_auto);
}

void describe_new_data(const Namespace& files, const pb::Query& query, pb::QueryResult* result) {
    const pb::CopiesAt& asked = query.copies_at();
    const StorageDefaults defaults = defaults_of(query);
    result->set_copies(files.copies_for_new(asked.at(), defaults));
    tell_coding(asked.has_coded_like() ? files.coding_for_file(asked.coded_like(), defaults)
                                       : files.coding_for_new(asked.at(), defaults),
                result);
}

// The FileService computes the usable space from this.
void describe_redundancy(const Namespace& files, const pb::Query& query, pb::QueryResult* result) {
    pb::At directory;
    directory.set_inode(result->quotas().empty() ? kRootInode : result->quotas(0).inode());
    result->set_usable_copies(files.copies_at(directory, defaults_of(query)));
    tell_coding(files.coding_for_new(directory, defaults_of(query)), result);
}

// Empty fields are left out, so a cluster without outages stores nothing.
std::string updated_notes(const std::string& stored, const pb::LeaderNotes& change) {
    pb::LeaderNotes before;
    if (!before.ParseFromString(stored)) before.Clear();
    const auto& down = (change.has_down() ? change : before).down();
    const auto& without_disk = (change.has_without_disk() ? change : before).without_disk();
    const auto& repair = (change.has_repair() ? change : before).repair();
    const auto& coding = (change.has_coding() ? change : before).coding();
    const auto& stable_members = (change.has_stable_members() ? change : before).stable_members();
    pb::LeaderNotes after;
    if (stable_members.ByteSizeLong() > 0) *after.mutable_stable_members() = stable_members;
    if (down.ByteSizeLong() > 0) *after.mutable_down() = down;
    if (without_disk.ByteSizeLong() > 0) *after.mutable_without_disk() = without_disk;
    if (repair.ByteSizeLong() > 0) *after.mutable_repair() = repair;
    if (coding.ByteSizeLong() > 0) *after.mutable_coding() = coding;
    const std::set<uint64_t> fenced(change.fenced().begin(), change.fenced().end());
    for (const pb::LeaderNotes::DroppedTable& table : before.dropped()) {
        if (!fenced.contains(table.index())) *after.add_dropped() = table;
    }
    return after.SerializeAsString();
}

}  // namespace

void FileState::configure(const pb::StartStateMachine& settings) {
    SessionedState::configure(settings);
    if (settings.reads_level_0()) namespace_.enter_level_0();
}

void FileState::go_on() {
    const uint64_t moved_before = namespace_.extents_moved();
    namespace_.go_on_copying();
    namespace_.journal_.is_full = false;  // It is not stored, and the replicas must agree.
    FileJournal(&namespace_).record({}, {}, nullptr);
    work_ += namespace_.extents_moved() - moved_before;
}

// --- Each entry of the log -------------------------------------------------------------------------------------------

void FileState::begin_entry(uint64_t index) {
    SANDSTORE_CHECK(!is_unfinished(), "entry ", index - 1, " is not complete");
    moved_before_ = namespace_.extents_moved();
    read_set_.clear();
    namespace_.set_index(index);
    groups_.begin_entry();
}

// Returns false if the work was left out because of damage.
template <typename Work>
bool FileState::try_cleanup(const Work& work) {
    constexpr uint64_t kPauseAfterDamageUs = 5'000'000;
    if (applied_index_ != careful_index_) {
        work(namespace_);
        return true;
    }
    try {
        Namespace files = namespace_;
        work(files);
        namespace_ = std::move(files);
        return true;
    } catch (const PageMiss& miss) {
        if (!miss.is_damaged) throw;
        cleanup_after_us_ = clock_us_ + kPauseAfterDamageUs;
        return false;
    }
}

void FileState::end_entry() {
    if (!namespace_.events_.empty()) FileJournal(&namespace_).record({}, {}, nullptr);
    if (!try_cleanup([](Namespace& files) { files.reclaim(kExtentsReclaimedPerCommand); })) {
        auto& detached = namespace_.detached_;
        std::vector<std::pair<uint64_t, Namespace::Detached>> damaged;
        for (size_t step = 0; step < kExtentsReclaimedPerCommand; ++step) {
            const bool is_done = try_cleanup(
                [](Namespace& files) { files.reclaim(files.detached_.empty() ? kExtentsReclaimedPerCommand : 1); });
            if (detached.empty()) break;
            if (!is_done) detached.erase(damaged.emplace_back(detached.begin().key(), detached.begin().value()).first);
        }
        for (auto& [id, content] : damaged) detached.insert(id, std::move(content));
    }
    work_ += namespace_.extents_moved() - moved_before_;
    namespace_.take_collected(&collected_);
    groups_.end_entry();
}

void FileState::begin_life(uint64_t life) {
    JournalStore& store = namespace_.journal_;
    store.is_full = false;
    journal::despite_damage(&store, applied_index_, [&] { journal::begin_life(&store, life); });
}

bool FileState::has_news(const pb::Query& query) const {
    return journal::has_news(namespace_.journal_, query.read_journal());
}

void FileState::avoid_damage() {
    namespace_.journal_.careful_index = careful_index_ = applied_index_ + 1;
}

void FileState::pass_time() {
    namespace_.set_clock(clock_us_, chunk_commit_window_us_);
    namespace_.begin_collecting();
    namespace_.expire_holds(clock_us_);
    namespace_.expire_leases(clock_us_);
    const size_t clients = namespace_.open_files().client_count();
    namespace_.expire_clients(clock_us_);
    if (namespace_.open_files().client_count() < clients) forget_ended_mounts(namespace_, &grants_);
    grants_.expire(clock_us_);
    groups_.remove_gone(applied_index_, clock_us_);
}

void FileState::note_level(uint32_t level) {
    entry_level_ = level;
    if (level >= feature::kCensus) namespace_.chunks_.store_census();
}

void FileState::keep_house() {
    FileJournal(&namespace_).record_quiet_files();
    try_cleanup([](Namespace& files) { files.empty_trash(kFilesForgottenPerCommand); });
    size_t names = kNamesRemovedPerHousekeeping;
    const auto remove_names = [&names](Namespace& files) { files.take_removed_apart(names); };
    if (!try_cleanup(remove_names)) {
        while ((names /= 2) > 0) try_cleanup(remove_names);
        // The damaged tree goes to the end of the queue, behind the names that are inode numbers.
        try_cleanup([this](Namespace& files) {
            const auto first = files.inodes_.entries().lower_bound(EntryView{files.removed_trees_, ""});
            if (!first.valid() || first.key().directory != files.removed_trees_) return;
            const uint64_t tree = first.value();
            files.remove_name(files.removed_trees_, std::string(first.key().name), tree, {});
            files.add_name(files.removed_trees_, str_format("z%020lu-%lu", ++postponed_trees_, tree), tree, {});
        });
    } else if (applied_index_ != careful_index_) {
        cleanup_after_us_ = 0;
    }
    try_cleanup([](Namespace& files) { files.forget_removed_files(kNamesRemovedPerHousekeeping); });
    try_cleanup([](Namespace& files) { files.chunks_.build_census(kChunksCountedPerHousekeeping); });
}

void FileState::end_session(uint64_t session) {
    namespace_.end_leases_of(session);
    namespace_.end_client(session);
    grants_.erase(GrantTable::kMount, session);
}

uint64_t FileState::work_due_us() const {
    uint64_t first_us = 0;
    for (const uint64_t due_us :
         {namespace_.work_due_us(), groups_.work_due_us(), grants_.due_us(), FileJournal::due_us(namespace_)}) {
        if (due_us != 0 && (first_us == 0 || due_us < first_us)) first_us = due_us;
    }
    return first_us == 0 ? 0 : std::max(first_us, cleanup_after_us_);
}

// --- What commands do ------------------------------------------------------------------------------------------------

Outcome FileState::check(const pb::Mutation& mutation) const {
    // Level 0 allows more extents in a commit, and the leader has checked them.
    if (is_at_level_0() && mutation.commit_extents().extents_size() > kExtentsPerCommandMax) return {};
    // The Mover's own. A FileService lets no client's through without a session.
    const bool is_automatic = mutation.session_id() == 0 && mutation.start_job().kind() == pb::JOB_REBALANCE;
    if (is_automatic && entry_level_ >= feature::kCensus) return {};
    return check_mutation(mutation);
}

Outcome FileState::remove_table(const pb::RemoveTable& request, const Occasion& when) {
    if (when.level >= feature::kDroppedTables && !request.name().empty()) {
        pb::ListGroups query;
        query.set_table(request.name());
        pb::QueryResult table;
        if (groups_.list(query, &table).ok()) note_dropped_table(table.groups(), when.index, &leader_notes_);
    }
    return groups_.remove_table(request, when.index);
}

bool FileState::perform_for_cluster(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result) {
    if (mutation.has_move_chunks()) {
        namespace_.move_chunks(mutation.move_chunks(), result);
    } else if (mutation.has_code_range()) {
        fill_status(namespace_.code_range(mutation.code_range(), when), result->mutable_status());
    } else if (mutation.has_recall()) {
        recall(mutation.recall());
    } else if (mutation.has_leader_notes()) {
        pb::LeaderNotes change = mutation.leader_notes();
        // The Coder knows only the clock of the last entry, which may be old, or 0 in a new cluster.
        if (change.has_stable_members()) change.mutable_stable_members()->set_since_us(when.clock_us);
        leader_notes_ = updated_notes(leader_notes_, change);
    } else if (mutation.has_change_group()) {
        fill_status(groups_.change(mutation.change_group(), when.index, result), result->mutable_status());
    } else if (mutation.has_split_group()) {
        fill_status(groups_.split(mutation.split_group(), when.index, result), result->mutable_status());
    } else if (mutation.has_merge_group()) {
        fill_status(groups_.merge(mutation.merge_group(), when.index, when.clock_us, result), result->mutable_status());
    } else if (mutation.has_change_identities()) {
        fill_status(identities_.change(mutation.change_identities(), when.index), result->mutable_status());
    } else if (mutation.has_start_job() && mutation.session_id() == 0) {
        fill_status(namespace_.start_job(mutation.start_job(), when, result), result->mutable_status());
    } else if (mutation.has_end_job() && mutation.session_id() == 0) {
        fill_status(namespace_.end_job(mutation.end_job()), result->mutable_status());
    } else {
        return false;
    }
    return true;
}

// A repeated mutation does not get here, so what its remembered result reveals stays unknown.
Outcome FileState::perform(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result) {
    if (!is_watched() || mutation.has_lock_file() || mutation.has_keep_files() || mutation.has_change_blobs())
        return perform_journaled(mutation, when, result);
    const ReadRecorder recorder(namespace_.inodes());
    const Outcome outcome = perform_journaled(mutation, when, result);
    // A copy reads its tree in later steps.
    const bool reads_tree = is_unfinished() || mutation.has_copy_tree() || mutation.has_snapshot_directory();
    if (std::optional<pb::ReadSet> reads = recorder.read_set(); reads && !reads_tree) {
        pb::MutationResult addition;
        *addition.mutable_read_set() = std::move(*reads);
        read_set_ = addition.SerializeAsString();
    }
    return outcome;
}

Outcome FileState::perform_journaled(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result) {
    namespace_.journal_.is_full = when.journal_full;
    if (mutation.has_change_journal())
        return FileJournal(&namespace_).change(mutation.change_journal(), result->mutable_journal());
    if (mutation.has_change_blobs()) {
        if (is_checked(mutation) || mutation.storage_access() == pb::STORAGE_ACCESS_GUARDED) return pb::STATUS_EPERM;
        return BlobRegistry(&namespace_, &grants_, when, result).apply(mutation.change_blobs());
    }
    FileJournal changes(&namespace_);
    changes.note_ownership(mutation, when);
    const bool adds_buckets = mutation.has_first_dialect() && !groups_.has_table(kBucketsTable);
    Outcome outcome =
        mutation.has_delegation() ? perform_for_mount(mutation, when, result) : perform_checked(mutation, when, result);
    if (outcome.code == pb::STATUS_EEXIST && mutation.first_dialect().has_restored()) outcome = {};
    if (outcome.ok() && mutation.has_first_dialect())
        outcome = store_first_dialect(mutation.first_dialect(), adds_buckets, when.index, &identities_, result);
    if (outcome.ok()) note_mount(mutation, namespace_, &grants_);
    changes.record(mutation, when, outcome.ok() ? result : nullptr);
    return outcome;
}

Outcome FileState::perform_checked(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result) {
    if (mutation.fenced() && !planted("lost-lock-not-fenced")) {
        if (Outcome outcome = namespace_.check_registered(when.session); !outcome.ok()) return outcome;
    }
    if (changes_file_object(mutation)) {
        // It names its own caller, which only a gateway may do.
        if (is_checked(mutation) || mutation.storage_access() == pb::STORAGE_ACCESS_GUARDED) return pb::STATUS_EPERM;
        return change_file_object(mutation, when, &namespace_, result);
    }
    if (!is_checked(mutation)) return perform_guarded(mutation, when, result);
    Occasion as_caller = when;
    Permissions permissions(namespace_, mutation.caller(), when.session);
    Outcome outcome = permissions.check(mutation, &as_caller);
    if (outcome.ok()) outcome = perform_guarded(mutation, as_caller, result);
    if (!outcome.ok() || permissions.loses_set_id() == 0) return outcome;
    pb::SetAttributes drop;
    drop.mutable_at()->set_inode(permissions.loses_set_id());
    drop.set_drop_set_id(true);
    return namespace_.set_attributes(drop, as_caller, result);
}

Outcome FileState::perform_guarded(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result) {
    if (mutation.storage_access() != pb::STORAGE_ACCESS_GUARDED) return perform_allowed(mutation, when, result);
    const StorageGuard guard(namespace_, groups_);
    if (Outcome outcome = guard.check(mutation); !outcome.ok()) return outcome;
    const auto kept = guard.settings_to_keep(mutation.set_attributes(), defaults_of(when));
    const Outcome outcome = perform_allowed(mutation, when, result);
    if (outcome.ok() && kept) {
        pb::MutationResult unused;
        return namespace_.set_attributes(*kept, when, &unused);
    }
    if (const uint64_t copied = namespace_.copied_directory(); copied != 0) {
        namespace_.leave_out_of_copy(guard.hidden_in(copied));
    }
    return outcome;
}

Outcome FileState::perform_allowed(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result) {
    if (mutation.has_condition()) {  // After the permissions, because the outcome reveals attributes.
        if (Outcome outcome = check_condition(mutation, namespace_); !outcome.ok()) return outcome;
    }
    if (Outcome guard = FileJournal(&namespace_).check_guards(mutation, when, result); !guard.ok()) return guard;
    switch (mutation.operation_case()) {
        case pb::Mutation::kMakeDirectory:
            return namespace_.make_directory(mutation.make_directory(), when, result);
        case pb::Mutation::kCreateFile:
            return namespace_.create_file(mutation.create_file(), when, result);
        case pb::Mutation::kRemoveFile:
            return namespace_.remove_file(mutation.remove_file(), when, result);
        case pb::Mutation::kRemoveDirectory:
            return namespace_.remove_directory(mutation.remove_directory(), when, result);
        case pb::Mutation::kRename:
            return namespace_.rename(mutation.rename(), when, result);
        case pb::Mutation::kSetAttributes:
            return namespace_.set_attributes(mutation.set_attributes(), when, result);
        case pb::Mutation::kCommitExtents:
            return namespace_.commit_extents(mutation.commit_extents(), when, result);
        case pb::Mutation::kReplaceExtents:
            return namespace_.replace_extents(mutation.replace_extents(), when, result);
        case pb::Mutation::kAbandonChunks:
            return namespace_.abandon_chunks(mutation.abandon_chunks(), when);
        case pb::Mutation::kHoldChunks:
            return namespace_.hold_chunks(mutation.hold_chunks(), when, result);
        case pb::Mutation::kReleaseHold:
            if (mutation.release_hold().has_good_backup_age_us())
                return namespace_.note_good_backup(mutation.release_hold().good_backup_age_us(), when);
            return namespace_.release_hold(mutation.release_hold());
        case pb::Mutation::kLeaseFile:
            return namespace_.lease_file(mutation.lease_file(), when, result);
        case pb::Mutation::kEndLease:
            return namespace_.end_lease(mutation.end_lease());
        case pb::Mutation::kPublishFile:
            return namespace_.publish_file(mutation.publish_file(), when, result);
        case pb::Mutation::kStartJob:
            return namespace_.start_job(mutation.start_job(), when, result);
        case pb::Mutation::kEndJob:
            return namespace_.end_job(mutation.end_job());
        case pb::Mutation::kMakeNode:
            return namespace_.make_node(mutation.make_node(), when, result);
        case pb::Mutation::kLinkFile:
            return namespace_.link_file(mutation.link_file(), when, result);
        case pb::Mutation::kSetExtendedAttribute:
            return namespace_.set_extended_attribute(mutation.set_extended_attribute(), when);
        case pb::Mutation::kChangeRange:
            return namespace_.change_range(mutation.change_range(), when, result);
        case pb::Mutation::kCloneRange:
            return RangeClone::apply(mutation.clone_range(), when, &namespace_, result);
        case pb::Mutation::kEvictMount:
            return evict_mount(mutation.evict_mount().id(), &namespace_, &grants_);
        case pb::Mutation::kKeepFiles:
            return keep_files(mutation, when, &namespace_);
        case pb::Mutation::kLockFile:
            return namespace_.lock_file(mutation.lock_file(), when, result);
        case pb::Mutation::kRemoveTree:
            return namespace_.remove_tree(mutation.remove_tree(), when);
        case pb::Mutation::kCopyTree:
            return namespace_.copy_tree(mutation.copy_tree(), when, result);
        case pb::Mutation::kSnapshotDirectory:
            return namespace_.snapshot_directory(mutation.snapshot_directory(), when, result);
        case pb::Mutation::kMakeTable:
            return groups_.make_table(mutation.make_table(), when.index, result);
        case pb::Mutation::kRemoveTable:
            return remove_table(mutation.remove_table(), when);
        case pb::Mutation::kPlaceShards:
            return groups_.place_shards(mutation.place_shards(), when.index);
        case pb::Mutation::kRecoverGroup:
            if (mutation.recover_group().has_adopt()) {
                return groups_.adopt(mutation.recover_group().adopt(), when.index, when.clock_us, result);
            }
            return groups_.recover(mutation.recover_group(), when.index, result);
        case pb::Mutation::kOpenSession:
        case pb::Mutation::kCloseSession:
        case pb::Mutation::kChangeKeyspace:
        case pb::Mutation::kChangeObject:
        case pb::Mutation::kChangeFileObject:
        case pb::Mutation::kChangeBlobs:
        case pb::Mutation::kRecall:
        case pb::Mutation::kLeaderNotes:
        case pb::Mutation::kChangeRows:
        case pb::Mutation::kChangeShardRows:
        case pb::Mutation::kChangeJournal:
        case pb::Mutation::kLeaseRows:
        case pb::Mutation::kMoveChunks:
        case pb::Mutation::kCodeRange:
        case pb::Mutation::kChangeGroup:
        case pb::Mutation::kSplitGroup:
        case pb::Mutation::kDivideRows:
        case pb::Mutation::kMergeGroup:
        case pb::Mutation::kCloseRows:
        case pb::Mutation::kTakeRows:
        case pb::Mutation::kChangeIdentities:
        case pb::Mutation::OPERATION_NOT_SET:
            break;
    }
    SANDSTORE_CHECK(false, "operation ", mutation.operation_case(), " was not checked");
    return pb::STATUS_INTERNAL;
}

// Chunks with the same places share one list, and a cluster with a standby has only a few.
static uint64_t chunks_absent_from(const ChunkTable& chunks, const std::string& node) {
    uint64_t absent = 0;
    for (auto list = chunks.replica_lists().begin(); list.valid(); list.next()) {
        if (std::ranges::count(list.value().nodes, node) == 0) absent += list.value().chunks;
    }
    return absent;
}

uint64_t FileState::answer(const pb::Query& query, pb::QueryResult* result) const {
    Outcome outcome = check_query(query);
    if (outcome.ok()) outcome = authorize_query(query, namespace_, result);
    if (outcome.ok()) {
        switch (query.operation_case()) {
            case pb::Query::kStat:
                outcome = StorageGuard(namespace_, groups_).stat(query.stat(), result);
                break;
            case pb::Query::kListDirectory:
                outcome = StorageGuard(namespace_, groups_).list_directory(query.list_directory(), result);
                break;
            case pb::Query::kReadExtents:
                outcome = query.read_extents().mismatches() ? namespace_.find_mismatches(query, result)
                                                            : namespace_.read_extents(query.read_extents(), result);
                break;
            case pb::Query::kStatFileSystem:
                outcome = namespace_.stat_file_system(query.stat_file_system(), result);
                if (outcome.ok()) describe_redundancy(namespace_, query, result);
                break;
            case pb::Query::kChunksOfNode:
                if (query.chunks_of_node().has_mismatches_from()) {
                    outcome = namespace_.find_mismatches(query, result);
                } else {
                    if (!query.chunks_of_node().only_blocks())
                        namespace_.chunks_of_node(query.chunks_of_node(), result);
                    if (const std::string& node = query.chunks_of_node().count_absent_from(); !node.empty())
                        result->set_absent_chunks(chunks_absent_from(namespace_.chunks(), node));
                    add_open_blocks(grants_, query.chunks_of_node(), result);
                }
                break;
            case pb::Query::kCopiesAt:
                describe_new_data(namespace_, query, result);
                break;
            case pb::Query::kRangesToCode:
                namespace_.ranges_to_code(query, result);
                break;
            case pb::Query::kReadLink:
                outcome = namespace_.read_link(query.read_link(), result);
                break;
            case pb::Query::kGetExtendedAttribute:
                outcome = namespace_.get_extended_attribute(query.get_extended_attribute(), result);
                break;
            case pb::Query::kListExtendedAttributes:
                outcome = namespace_.list_extended_attributes(query.list_extended_attributes(), result);
                break;
            case pb::Query::kListMounts:
                list_mounts(query.list_mounts(), namespace_, grants_, clock_us_, result);
                break;
            case pb::Query::kTestLock:
                outcome = namespace_.test_lock(query.test_lock(), result);
                break;
            case pb::Query::kWatchChanges:
                namespace_.watch_changes(query.watch_changes(), applied_index_, result);
                break;
            case pb::Query::kReadFileObjects:
                outcome = read_file_objects(namespace_, query.read_file_objects(), result->mutable_objects());
                break;
            case pb::Query::kReadJournal:
                FileJournal::read(namespace_, query.read_journal(), result->mutable_journal());
                break;
            case pb::Query::kListGroups:
                outcome = groups_.list(query.list_groups(), result);
                if (const uint64_t drop = outcome.ok() ? 0 : unfenced_drop(query.list_groups().table(), leader_notes_))
                    result->set_groups_epoch(drop);
                break;
            case pb::Query::kReadIdentities:
                read_identities(query.read_identities(), result->mutable_identities());
                break;
            case pb::Query::kReadKeyspace:
            case pb::Query::kReadObjects:
            case pb::Query::kReadRows:  // Of another group.
            case pb::Query::kWatchRows:
            case pb::Query::kDigestRows:
            case pb::Query::kExportState:  // The state machine's own affair.
            case pb::Query::OPERATION_NOT_SET:
                outcome = {pb::STATUS_INVALID_ARGUMENT, "unsupported query for the root group"};
                break;
        }
    }
    if (auto conflict = GrantConflicts(namespace_, grants_, query.holder()).of(query, outcome.code)) {
        *result->mutable_conflict() = std::move(*conflict);
    }
    if ((query.has_stat() || query.has_list_directory()) && query.has_with_changes()) {
        namespace_.watch_changes(query.with_changes(), applied_index_, result);
    }
    if (result->has_changes()) fill_recalled(query.holder(), result->mutable_changes());
    fill_status(outcome, result->mutable_status());
    return kWorkOfCommand +
           static_cast<uint64_t>(result->entries_size() + result->extents_size() + result->chunks_size() +
                                 result->objects().entries_size() + result->journal().records_size());
}

// A mount's queries follow no paths.
uint64_t FileState::answer_with_read_set(const pb::Query& query, pb::QueryResult* result) const {
    if (!is_watched() || query.has_read_lease() || query.has_watch_changes()) return answer(query, result);
    const ReadRecorder recorder(namespace_.inodes());
    const uint64_t work = answer(query, result);
    if (std::optional<pb::ReadSet> reads = recorder.read_set()) *result->mutable_read_set() = std::move(*reads);
    return work;
}

void FileState::conceal(const pb::Query& query, pb::Changes* changes) const {
    if (!is_checked(query)) return;
    Permissions permissions(namespace_, query.caller(), query.session_id());
    if (query.with_changes().session_id() == kChangeFeedSession) permissions.keep_exported(changes);
    permissions.conceal(changes);
}

void FileState::read_identities(const pb::ReadIdentities& known, pb::Identities* identities) const {
    identities_.fill(known, identities);
    identities->set_groups_version(groups_.epoch());
    if (known.groups_version() == groups_.epoch()) return;
    if (pb::GroupChanges changes;
        known.takes_table_changes() && groups_.fill_changes(known.groups_version(), &changes)) {
        identities->set_only_table_changes(true);
        *identities->mutable_removed_groups() = changes.removed();
        for (const pb::Group& group : changes.groups()) {
            pb::Identities::Table& table = *identities->add_tables();
            table.set_group(group.id());
            table.set_name(group.name());
        }
        return;
    }
    for (auto at = groups_.groups().begin(); at.valid(); at.next()) {
        pb::Identities::Table& table = *identities->add_tables();
        table.set_group(at.key());
        table.set_name(at.value().name);
    }
}

uint64_t FileState::notes_hash() const {
    return leader_notes_.empty() ? 0 : StateHasher(StateHasher::Kind::kGrant).add(leader_notes_).value();
}

uint64_t FileState::format_version() const {
    if (!leader_notes_.empty()) return kStateFormatVersionWithNotes;
    if (!namespace_.journal_.empty()) return kStateFormatVersionWithJournal;
    if (!grants_.empty()) return kStateFormatVersionWithGrants;
    if (identities_.version() != 0) return kStateFormatVersionWithIdentities;
    if (groups_.has_merged()) return kStateFormatVersionWithMerges;
    return groups_.epoch() == 0 ? namespace_.format_version() : kStateFormatVersionOfLevel6;
}

std::unique_ptr<ReplicatedState> FileState::copy() const {
    return std::make_unique<FileState>(*this);
}

void FileState::persist(PageEncoder& archive) {
    archive(applied_index_, clock_us_, sessions_, namespace_, groups_, identities_);
    const bool has_census = namespace_.chunks_.census().is_stored();
    const bool ends_with_grants = namespace_.journal_.empty() && leader_notes_.empty() && !has_census;
    grants_.persist(archive, ends_with_grants);
    if (!ends_with_grants) archive(namespace_.journal_.entries);
    if (!leader_notes_.empty() || has_census) archive(leader_notes_);
    if (has_census) namespace_.chunks_.persist_census(archive);
}

void FileState::persist(PageDecoder& archive) {
    archive(applied_index_, clock_us_, sessions_, namespace_, groups_, identities_);
    if (archive.version() >= 2) archive(grants_);
    namespace_.journal_ = {};
    if (!archive.at_end()) archive(namespace_.journal_.entries);
    leader_notes_.clear();
    if (!archive.at_end()) archive(leader_notes_);
    namespace_.chunks_.drop_census();
    if (!archive.at_end()) namespace_.chunks_.persist_census(archive);
}

void FileState::persist(NodeLister& archive) {
    archive(applied_index_, clock_us_, sessions_, namespace_, groups_, identities_, grants_,
            namespace_.journal_.entries);
    if (namespace_.chunks_.census().is_stored()) namespace_.chunks_.persist_census(archive);
}

std::unique_ptr<StateWriter> FileState::freeze() const {
    return std::make_unique<FileStateWriter>(*this);
}

// Without the grants, the `backup` commands of earlier releases can read it.
std::unique_ptr<StateWriter> FileState::freeze_for_export(bool oldest_format) const {
    FileState exported = *this;
    exported.grants_ = {};
    exported.leader_notes_.clear();
    exported.namespace_.journal_ = {};
    if (oldest_format && exported.format_version() <= kStateFormatVersionWithHolds)
        exported.namespace_.drop_retained_data();
    return exported.freeze();
}

std::unique_ptr<StateRestorer> FileState::restorer(const pb::StartStateMachine& settings) const {
    return std::make_unique<FileStateRestorer>(settings);
}

}  // namespace sandstore
