// Granting, renewing and recalling delegations, and the files that are created under them (docs/design/write-paths.md).
#include <algorithm>
#include <set>

#include "actors/root/dropped_tables.h"
#include "actors/root/file_state.h"
#include "actors/root/grant_conflicts.h"
#include "runtime/crc32c.h"
#include "runtime/planted.h"

namespace sandstore {
namespace {

// Longer than a lease, so that the waiting request gets its turn before the next grant.
constexpr uint64_t kRecallUs = kDelegationUs + 2'000'000;
// A delegation that nobody recalls outlasts its lease by this long, so that an outage alone fences no create.
constexpr uint64_t kUnrecalledUs = uint64_t{3600} * 1'000'000;
// After an outage, the holder has this long from a recall to commit its files.
constexpr uint64_t kRecallGraceUs = 2'000'000;
constexpr uint64_t kReservedInodesUs = uint64_t{24} * 3600 * 1'000'000;
constexpr uint32_t kInodesPerRecord = 64;
constexpr uint32_t kInodeRecordsPerGrant = 4;
constexpr uint64_t kGrantedNamesMax = 1000;
constexpr uint32_t kOwnerAccess = 0700;
// Nearer to a quota, a create must learn at once that it is refused.
constexpr TreeAmount kQuotaMargin{uint64_t{1} << 30, 16 * kDeferredFilesMax};

GrantTable::Grant new_delegation(uint64_t holder, uint64_t clock_us, uint32_t level) {
    const uint64_t lease_end_us = clock_us + kDelegationUs;
    if (level < feature::kFencedCreates) return {holder, lease_end_us, 0, {}};
    return {holder, lease_end_us + kUnrecalledUs, lease_end_us, {}};
}

// Lets the selected delegations end with their leases, but not before the grace period is over.
template <typename Selector>
void end_with_lease(GrantTable* grants, uint64_t clock_us, const Selector& is_selected) {
    const GrantTable::Grants before = grants->all(GrantTable::kDelegation);
    for (auto at = before.begin(); at.valid(); at.next()) {
        GrantTable::Grant grant = at.value();
        const uint64_t ends_us = std::max(grant.value, clock_us + kRecallGraceUs);
        if (grant.value == 0 || grant.ends_us <= ends_us || !is_selected(at.key(), grant)) continue;
        grant.ends_us = ends_us;
        grants->set(GrantTable::kDelegation, at.key(), std::move(grant));
    }
}

}  // namespace

Outcome FileState::check_turn(const pb::Mutation& mutation) {
    if (Outcome outcome = check_dropped_tables(mutation, leader_notes_); !outcome.ok()) return outcome;
    const auto conflict = GrantConflicts(namespace_, grants_, mutation.delegation().holder()).of(mutation);
    if (!conflict) return {};
    if (conflict->has_recall()) recall(conflict->recall());
    return {pb::STATUS_RESOURCE_EXHAUSTED, kGrantConflict};
}

void FileState::recall(const pb::Recall& request) {
    const bool recalls_all = grants_.is_full(GrantTable::kRecall);
    const uint64_t directory = recalls_all ? kRootInode : request.directory();
    const GrantTable::Grant* earlier = grants_.find(GrantTable::kRecall, directory);
    const bool subtree = recalls_all || request.subtree() || (earlier != nullptr && earlier->value != 0);
    grants_.set(GrantTable::kRecall, directory, {0, clock_us_ + kRecallUs, subtree ? 1U : 0U, {}});
    const GrantConflicts conflicts(namespace_, grants_, 0);
    std::set<uint64_t> silent_holders;
    end_with_lease(&grants_, clock_us_, [&](uint64_t delegated, const GrantTable::Grant& grant) {
        if (!conflicts.is_recalled(delegated)) return false;
        if (grant.value <= clock_us_) silent_holders.insert(grant.holder);
        return true;
    });
    // Otherwise a client that walks the directories of a dead mount would wait in each of them.
    end_with_lease(&grants_, clock_us_,
                   [&](uint64_t, const GrantTable::Grant& grant) { return silent_holders.contains(grant.holder); });
}

void FileState::fill_recalled(uint64_t holder, pb::Changes* changes) const {
    if (holder == 0 || grants_.all(GrantTable::kRecall).empty()) return;
    const GrantConflicts conflicts(namespace_, grants_, holder);
    for (auto at = grants_.all(GrantTable::kDelegation).begin(); at.valid(); at.next()) {
        if (at.value().holder == holder && conflicts.is_recalled(at.key())) changes->add_recalled(at.key());
    }
}

Outcome FileState::perform_for_mount(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result) {
    const pb::DelegationRequest& request = mutation.delegation();
    take_back(request.holder(), mutation.keep_files());
    const bool is_deferred = mutation.commit_extents().has_deferred();
    const Outcome outcome =
        is_deferred ? commit_deferred(mutation, when, result) : perform_checked(mutation, when, result);
    if (!outcome.ok()) return outcome;
    uint64_t directory = 0;
    if (is_deferred) {
        directory = mutation.commit_extents().at().inode();
        if (!grants_.is_delegated_to(request.holder(), directory)) {
            if (when.level >= feature::kFencedCreates) result->mutable_delegation()->set_lost(true);
            return {};
        }
    } else if (request.wants_directory() && result->has_directory()) {
        if (mutation.has_make_directory()) directory = result->attributes().inode();
        if (mutation.has_create_file()) directory = result->directory().inode();
        const bool is_own = !mutation.has_caller() || mutation.caller().unchecked() || mutation.has_make_directory() ||
                            result->directory().uid() == result->attributes().uid();
        if (directory == 0 || !is_own) return {};
        if (grants_.is_full(GrantTable::kDelegation)) {
            end_with_lease(&grants_, clock_us_,
                           [this](uint64_t, const GrantTable::Grant& grant) { return grant.value <= clock_us_; });
            return {};
        }
        if (namespace_.inodes().at(directory).entries > kGrantedNamesMax) return {};
    }
    if (directory == 0 || !may_delegate(directory, request.holder(), when)) return {};
    grants_.set(GrantTable::kDelegation, directory, new_delegation(request.holder(), clock_us_, when.level));
    pb::DelegationGrant* grant = result->mutable_delegation();
    grant->set_directory(directory);
    if (request.wants_inodes()) reserve_inodes(request.holder(), grant);
    if (is_deferred) return {};
    namespace_.inodes().for_each_entry(directory, "", [grant](const std::string& name, uint64_t) {
        grant->add_names(crc32c(name));
        return true;
    });
    return {};
}

// The mount must be able to tell that a create will succeed, and which attributes the file will get.
// An S3 DELETE prunes the implicit directories above its key without a recall.
bool FileState::may_delegate(uint64_t directory, uint64_t holder, const Occasion& when) const {
    const GrantTable::Grant* held = grants_.find(GrantTable::kDelegation, directory);
    return (held != nullptr ? held->holder == holder : namespace_.depth_of(directory) < kDelegatedDepthMax) &&
           (namespace_.inodes().at(directory).mode & kOwnerAccess) == kOwnerAccess &&
           namespace_.attributes().find(directory, AttributeTable::kDefaultAcl) == nullptr &&
           namespace_.attributes().find(directory, AttributeTable::kImplicitDirectory) == nullptr &&
           namespace_.inode_count() + kQuotaMargin.names < inodes_max(when.level) &&
           namespace_.check_room(directory, kQuotaMargin, {}, when).ok() &&
           !GrantConflicts(namespace_, grants_, holder).is_recalled(directory);
}

void FileState::take_back(uint64_t holder, const pb::KeepFiles& request) {
    const auto erase = [&](GrantTable::Kind kind, uint64_t id) {
        const GrantTable::Grant* grant = grants_.find(kind, id);
        if (grant != nullptr && grant->holder == holder) grants_.erase(kind, id);
    };
    for (const uint64_t directory : request.returned()) erase(GrantTable::kDelegation, directory);
    if (!request.leave()) return;
    for (const GrantTable::Kind kind : {GrantTable::kDelegation, GrantTable::kInodes}) {
        const GrantTable::Grants before = grants_.all(kind);
        for (auto at = before.begin(); at.valid(); at.next()) erase(kind, at.key());
    }
}

// --- Inode numbers. They outlast the delegation, so that a file that was created before an outage is not lost.

void FileState::reserve_inodes(uint64_t holder, pb::DelegationGrant* grant) {
    const GrantTable::Grants& reserved = grants_.all(GrantTable::kInodes);
    for (uint32_t i = 0; i < 2 * kInodeRecordsPerGrant && !reserved.empty(); ++i) {
        if (reserved.begin().value().ends_us <= clock_us_) grants_.erase(GrantTable::kInodes, reserved.begin().key());
    }
    grant->set_first_inode(namespace_.inodes().next_id());
    for (uint32_t i = 0; i < kInodeRecordsPerGrant && !grants_.is_full(GrantTable::kInodes); ++i) {
        grants_.set(GrantTable::kInodes, namespace_.inodes_.reserve_ids(kInodesPerRecord),
                    {holder, clock_us_ + kReservedInodesUs, UINT64_MAX, {}});
        grant->set_inodes(grant->inodes() + kInodesPerRecord);
    }
}

Outcome FileState::create_deferred(const pb::Mutation& mutation, Occasion when, pb::MutationResult* result) {
    constexpr std::string_view kNotReserved = "the new file's inode number is no longer reserved for this mount";
    const pb::DeferredCreate& file = mutation.commit_extents().deferred();
    auto record = grants_.all(GrantTable::kInodes).upper_bound(file.inode());
    record.previous();
    if (!record.valid() || file.inode() - record.key() >= kInodesPerRecord) return {pb::STATUS_EIO, kNotReserved};
    const uint64_t first = record.key();
    const uint64_t bit = uint64_t{1} << (file.inode() - first);
    GrantTable::Grant numbers = record.value();
    if (numbers.holder != mutation.delegation().holder() || (numbers.value & bit) == 0)
        return {pb::STATUS_EIO, kNotReserved};

    pb::Mutation create;
    create.set_uid(mutation.uid());
    create.set_gid(mutation.gid());
    create.set_storage_access(mutation.storage_access());
    if (mutation.has_caller()) *create.mutable_caller() = mutation.caller();
    *create.mutable_create_file()->mutable_at() = mutation.commit_extents().at();
    create.mutable_create_file()->set_mode(file.mode());
    create.mutable_create_file()->set_exclusive(true);
    when.new_inode = file.inode();
    // The mount has shown this time to the program.
    if (file.time_us() < when.time_us && when.time_us - file.time_us() < kDelegationUs) when.time_us = file.time_us();
    if (Outcome outcome = perform_checked(create, when, result); !outcome.ok()) return outcome;
    result->clear_directory();
    numbers.value &= ~bit;
    numbers.value == 0 ? grants_.erase(GrantTable::kInodes, first) : grants_.set(GrantTable::kInodes, first, numbers);
    return {};
}

// The create and the write pass the same checks as if they had come one after the other.
Outcome FileState::commit_deferred(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result) {
    const pb::CommitExtents& commit = mutation.commit_extents();
    const uint64_t existing = namespace_.inodes().find_entry(commit.at().inode(), commit.at().path());
    if (existing == 0) {
        // Another client may have found the name free, or have used it and freed it again.
        if (commit.deferred().fenced() && !planted("late-create-not-fenced") &&
            !grants_.is_delegated_to(mutation.delegation().holder(), commit.at().inode())) {
            return {pb::STATUS_EIO,
                    "this mount was unreachable, and lost the directory before it had created the file"};
        }
        // The client library stores such content again, and the file must not be seen empty until then.
        if (Outcome outcome = namespace_.check_chunks(commit.extents(), when); !outcome.ok()) return outcome;
        if (Outcome outcome = create_deferred(mutation, when, result); !outcome.ok()) return outcome;
        if (commit.extents().empty() && !commit.has_then()) return {};
    } else if (existing != commit.deferred().inode() && !planted("dead-mount-not-fenced")) {
        return {pb::STATUS_EIO, "another client created a file with this name while this mount was unreachable"};
    }
    pb::Mutation write = mutation;
    pb::CommitExtents& by_inode = *write.mutable_commit_extents();
    by_inode.clear_create();
    by_inode.clear_mode();
    by_inode.clear_at();
    by_inode.mutable_at()->set_inode(existing != 0 ? existing : commit.deferred().inode());
    return perform_checked(write, when, result);
}

}  // namespace sandstore
