// Getting, keeping and returning the delegations of directories.
#include "actors/mount/mount_delegations.h"

#include <algorithm>

#include "actors/fs/limits.h"
#include "actors/mount/mount.h"
#include "runtime/planted.h"

namespace sandstore {
namespace {

constexpr uint64_t kDelegationIdleUs = 1'000'000;
constexpr uint64_t kDelegationTickUs = 10'000;
constexpr uint64_t kDeferredUs = 100'000;  // After it, a file is created although it is still open.
constexpr uint64_t kInodeNumbersKeptUs = 3'600'000'000;
constexpr size_t kInodeNumbersMin = 256;
constexpr size_t kDelegationsMax = 256;
constexpr size_t kNamesPerDelegationMax = 100'000;

static_assert(4 * kDelegationIdleUs <= kDelegationUs);

}  // namespace

Delegation* MountDelegations::held_delegation(uint64_t directory, const Context& context) {
    const auto found = delegations_.find(directory);
    if (found == delegations_.end() || found->second.phase != Delegation::Phase::kHeld) return nullptr;
    return context.now_us() < found->second.until_us || planted("delegation-outlives-lease") ? &found->second : nullptr;
}

bool MountDelegations::wants_inode_numbers(const Context& context) {
    if (context.now_us() - inode_numbers_us_ > kInodeNumbersKeptUs) inode_numbers_.clear();
    if (inode_numbers_.size() >= kInodeNumbersMin || context.now_us() < inode_request_ends_us_) return false;
    inode_request_ends_us_ = context.now_us() + kDeferredUs;
    return true;
}

void MountDelegations::ask_for_delegation(pb::Mutation* mutation, Context& context) {
    if (mount_.watch.feature_level() < kDelegationLevel || mount_.settings.remember_ms() == 0 ||
        delegations_.size() >= kDelegationsMax)
        return;
    const uint64_t directory = mutation->create_file().at().inode();
    const bool is_own = own_directories_.contains(directory) && !delegations_.contains(directory);
    if (!is_own && !mutation->has_make_directory()) return;
    if (holder_ == 0) holder_ = context.random() | 1;
    mutation->mutable_delegation()->set_wants_directory(true);
    mutation->mutable_delegation()->set_wants_inodes(wants_inode_numbers(context));
}

void MountDelegations::take_delegation(const Call& call, const pb::Mutation& mutation, const pb::MutationResult& result,
                                       Context& context) {
    if (mutation.has_make_directory()) {
        own_directories_.insert(result.attributes().inode());
        if (own_directories_.size() > kRememberedMax) own_directories_.erase(own_directories_.begin());
    }
    const pb::DelegationGrant& grant = result.delegation();
    if (grant.directory() == 0 || delegations_.contains(grant.directory())) return;
    Delegation& delegation = delegations_[grant.directory()];
    delegation.caller_uid = call.uid;
    delegation.caller_gid = call.gid;
    delegation.owner_uid = result.attributes().uid();
    delegation.owner_gid = result.attributes().gid();
    delegation.name_hashes.insert(grant.names().begin(), grant.names().end());
    renew_delegation(grant, call.since_us, context);
    if (!std::exchange(is_tending_delegations_, true)) tend_delegations(context);
}

// `asked_us` precedes the start of the cluster's lease.
void MountDelegations::renew_delegation(const pb::DelegationGrant& grant, uint64_t asked_us, const Context& context) {
    Delegation& delegation = delegations_.at(grant.directory());
    delegation.until_us = std::max(delegation.until_us, asked_us + kDelegationIdleUs);
    if (grant.inodes() == 0) return;
    for (uint32_t i = 0; i < grant.inodes(); ++i) inode_numbers_.push_back(grant.first_inode() + i);
    inode_numbers_us_ = context.now_us();
    inode_request_ends_us_ = 0;
}

void MountDelegations::end_delegation(uint64_t directory) {
    const auto found = delegations_.find(directory);
    if (found != delegations_.end()) found->second.phase = std::max(found->second.phase, Delegation::Phase::kEnding);
}

void MountDelegations::end_all_delegations() {
    for (const auto& [directory, delegation] : delegations_) end_delegation(directory);
}

// A directory that other clients use is not requested again.
void MountDelegations::disown_directory(uint64_t directory) {
    own_directories_.erase(directory);
    end_delegation(directory);
}

bool MountDelegations::is_known_missing(const EntryName& name, const Context& context) {
    const Delegation* delegation = held_delegation(name.first, context);
    return delegation != nullptr && name.second.size() <= kNameBytesMax && !delegation->may_have(name.second);
}

uint64_t MountDelegations::deferred_at(const EntryName& name, const Context& context) {
    const Delegation* delegation = held_delegation(name.first, context);
    if (delegation == nullptr) return 0;
    const auto found = delegation->deferred.find(name.second);
    return found == delegation->deferred.end() ? 0 : found->second;
}

void MountDelegations::tend_delegations(Context& context) {
    bool returns_some = false;
    for (auto& [directory, delegation] : delegations_) {
        if (held_delegation(directory, context) == nullptr || delegation.name_hashes.size() > kNamesPerDelegationMax) {
            end_delegation(directory);
        }
        const bool is_ending = delegation.phase == Delegation::Phase::kEnding;
        for (const auto& [name, inode] : delegation.deferred) {
            const File::Deferred& file = *mount_.files.at(inode).deferred;
            // A program may still rename the file that it has closed last, and set its attributes.
            const bool is_finished = file.is_closed && inode != last_deferred_;
            if (is_ending || is_finished || context.now_us() >= file.since_us + kDeferredUs)
                hasten_create(inode, context);
        }
        if (!is_ending || !delegation.deferred.empty()) continue;
        delegation.phase = Delegation::Phase::kReturning;
        mount_.attributes.note_own_change(directory);  // Its cached times are predictions.
        returns_some = true;
    }
    if (returns_some) mount_.registration.keep_files(context);
    is_tending_delegations_ = std::ranges::any_of(
        delegations_, [](const auto& other) { return other.second.phase != Delegation::Phase::kReturning; });
    if (!is_tending_delegations_) return;
    mount_.requests.after(
        kDelegationTickUs, [this](Context& turn) { tend_delegations(turn); }, context);
}

void MountDelegations::add_returned(pb::KeepFiles* request) const {
    for (const auto& [directory, delegation] : delegations_) {
        if (delegation.phase == Delegation::Phase::kReturning) request->add_returned(directory);
    }
}

// After a failure the lease ends the delegation. The request could still be applied, and would end a new one too.
void MountDelegations::on_returned(const pb::KeepFiles& request, const pb::Status& status) {
    for (const uint64_t directory : request.returned()) {
        delegations_.erase(directory);
        if (status.code() != pb::STATUS_OK) own_directories_.erase(directory);
    }
}

void MountDelegations::note_name(const EntryName& name) {
    if (const auto held = delegations_.find(name.first); held != delegations_.end()) held->second.add_name(name.second);
}

bool MountDelegations::has_deferred_files(uint64_t directory) const {
    const auto held = delegations_.find(directory);
    return held != delegations_.end() && !held->second.deferred.empty();
}

pb::Status MountDelegations::take_directory_error(uint64_t directory) {
    const auto error = directory_errors_.extract(directory);
    return error ? error.mapped() : pb::Status();
}

void MountDelegations::save(SavedState* state) const {
    state->set_holder(holder_);
    for (const auto& [directory, status] : directory_errors_) {
        SavedState::InodeError& saved = *state->add_directory_errors();
        saved.set_inode(directory);
        *saved.mutable_error()->mutable_status() = status;
    }
}

void MountDelegations::restore(const SavedState& state) {
    holder_ = state.holder();
    for (const SavedState::InodeError& saved : state.directory_errors())
        directory_errors_[saved.inode()] = saved.error().status();
}

}  // namespace sandstore
