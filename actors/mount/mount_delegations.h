// The directories that are delegated to the mount, and the files whose creation it defers in them. The functions that
// take a call and return a bool return false if the call must take the ordinary way.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <vector>

#include "actors/mount/delegation.h"
#include "actors/mount/mount_part.h"

namespace sandstore {

class MountDelegations : public MountPart {
 public:
    using MountPart::MountPart;

    void ask_for_delegation(pb::Mutation* mutation, Context& context);
    void take_delegation(const Call& call, const pb::Mutation& mutation, const pb::MutationResult& result,
                         Context& context);
    void end_all_delegations();
    void disown_directory(uint64_t directory);
    bool is_known_missing(const EntryName& name, const Context& context);
    uint64_t deferred_at(const EntryName& name, const Context& context);  // The file's inode, or 0.
    void add_returned(pb::KeepFiles* request) const;
    void on_returned(const pb::KeepFiles& request, const pb::Status& status);
    bool create_deferred(const Call& call, const pb::OpenFile& request, Context& context);
    bool open_deferred(const Call& call, const pb::OpenFile& request, Context& context);
    bool close_deferred(uint64_t inode, Context& context);
    bool intercept(const Call& call, Message& message, Context& context);
    void add_create(File& file, pb::ClientWrite* request, const Context& context);
    std::vector<Next> on_create_ended(uint64_t inode, const Message& reply, Context& context);

    uint64_t holder() const { return holder_; }
    bool is_delegated(uint64_t directory) const { return delegations_.contains(directory); }
    bool has_deferred_files(uint64_t directory) const;
    void note_name(const EntryName& name);  // It may exist from now on.
    pb::Status take_directory_error(uint64_t directory);
    void forget_inode_numbers() { inode_numbers_.clear(); }

    bool is_idle() const { return delegations_.empty(); }
    void save(SavedState* state) const;
    void restore(const SavedState& state);

 private:
    Delegation* held_delegation(uint64_t directory, const Context& context);  // Null unless it may be relied on.
    bool wants_inode_numbers(const Context& context);
    void renew_delegation(const pb::DelegationGrant& grant, uint64_t asked_us, const Context& context);
    void end_delegation(uint64_t directory);
    void tend_delegations(Context& context);
    bool rename_deferred(const Call& call, const pb::Rename& rename, Context& context);
    void note_deferred_name(const EntryName& name, uint64_t inode, uint64_t added, const Context& context);
    void add_deferred_at(const pb::At& at, std::vector<uint64_t>* inodes);
    std::vector<uint64_t> deferred_before(const pb::KernelCall& request);
    bool changes_directory(const pb::Mutation& mutation) const;
    void hasten_create(uint64_t inode, Context& context);

    uint64_t holder_ = 0;  // DelegationRequest.holder; 0 until the first request.
    std::map<uint64_t, Delegation> delegations_;
    std::set<uint64_t> own_directories_;  // Created by this mount, and not known to be used by others.
    bool is_tending_delegations_ = false;
    std::deque<uint64_t> inode_numbers_;  // Reserved and unused.
    uint64_t inode_numbers_us_ = 0;       // When the last of them arrived.
    uint64_t inode_request_ends_us_ = 0;  // No more are requested until then.
    size_t deferred_count_ = 0;
    uint64_t last_deferred_ = 0;
    std::map<uint64_t, pb::Status> directory_errors_;  // Of deferred files, for fsync of the directory.
};

}  // namespace sandstore
