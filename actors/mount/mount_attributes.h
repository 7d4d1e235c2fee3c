// The mount's changes of names and attributes, and its cache of attributes.
#pragma once

#include <map>
#include <tuple>
#include <unordered_map>

#include "actors/mount/mount_part.h"

namespace sandstore {

class MountAttributes : public MountPart {
 public:
    using MountPart::MountPart;

    void change(const Call& call, pb::Mutation mutation, Context& context);
    // See kMoveAttribute. Returns false if the cluster does not support it.
    bool expect_move(const Call& call, const pb::GetExtendedAttribute& query);
    void clone(const Call& call, uint64_t source_handle, const pb::Mutation& mutation, Context& context);
    void send_change(const Call& call, pb::Mutation mutation, Then then, Context& context);
    // Notes a change by this mount, and caches the attributes unless another change has overtaken them.
    void note_own_change(const pb::Attributes& attributes, RecentChanges::Moment known, Context& context);
    void note_own_change(uint64_t inode);
    void cache_attributes(const pb::Attributes& attributes, Context& context);
    const pb::Attributes* cached_attributes(uint64_t inode, const Context& context) const;
    // `name`: the reply also gives the kernel this entry.
    bool foretell(const Call& call, uint64_t inode, const EntryName* name, Context& context);

    void predict_new_entry(uint64_t inode, const Context& context);  // In this directory's cached attributes.
    void forget(uint64_t inode) { attributes_.erase(inode); }
    void forget_all() { attributes_.clear(); }

    void save(SavedState* state) const;
    void restore(const SavedState& state);

 private:
    struct CachedAttributes {
        pb::Attributes attributes;
        uint64_t until_us = 0;
    };

    void on_changed(const Call& call, const pb::Mutation& mutation, const Message& reply, Context& context);
    bool change_removed_directory(const Call& call, const pb::SetAttributes& set, Context& context);
    void note_rename(const pb::Rename& rename);
    void note_kernel_size(const pb::Mutation& mutation, const Message& reply, Context& context);
    void mark_move(const Call& call, pb::Mutation* mutation);
    void note_unlinked(const EntryName& name);
    void note_resized(const pb::Mutation& mutation, const pb::Attributes& attributes);
    bool put_off(const Call& call, const pb::SetAttributes& set, Context& context);

    std::unordered_map<uint64_t, CachedAttributes> attributes_;  // From opens and own changes. Never iterated.
    bool takes_attributes_ = false;                              // The cluster takes them together with bytes.
    bool may_set_owner_ = false;  // The cluster has let this client give a file to another user.
    std::map<std::tuple<uint64_t, uint32_t, uint32_t>, uint64_t> expected_moves_;  // By inode, user and thread.
};

}  // namespace sandstore
