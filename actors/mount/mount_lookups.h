// Lookups, attributes and other queries.
#pragma once

#include "actors/mount/extended_attribute_cache.h"
#include "actors/mount/mount_part.h"

namespace sandstore {

class MountLookups : public MountPart {
 public:
    using ThenStat = std::function<void(const Call& call, const Message& reply, Context& context)>;

    using MountPart::MountPart;

    void question(const Call& call, pb::Query query, Context& context);
    bool answer_from_memory(const Call& call, const pb::Query& query, Context& context);
    // Runs `then` when all changes up to the answer have been taken in, with a call whose `known` says so.
    void stat(const Call& call, const pb::At& at, ThenStat then, Context& context);
    // The same, but at once if a read lease covers the answer.
    void find(const Call& call, const pb::At& at, ThenStat then, Context& context);
    void answer_or_ask(const Call& call, pb::Query query, ThenStat then, Context& context);  // Also for a listing.
    // Fills in the reply, and notes that the kernel has the attributes, and with a name the entry.
    void give_attributes(const Call& call, const pb::Attributes& attributes, const EntryName* name,
                         pb::KernelReply* reply);
    void answer_attributes(const Call& call, const pb::Attributes& attributes, const EntryName* name, Context& context);
    // The same without waiting for the kernel's size. `kernel_size`: as in KernelSizes::Release.
    void send_attributes(const Call& call, const pb::Attributes& attributes, const EntryName* name,
                         std::optional<uint64_t> kernel_size, Context& context);
    void release_inodes(const pb::ReleaseInodes& request, Context& context);

 private:
    void ask(const Call& call, pb::Query query, ThenStat then, Context& context);
    const pb::Attributes* usable_attributes(const Call& call, uint64_t inode, const Context& context) const;
    void keep_if_delegated(const Call& call, const pb::Attributes& attributes, Context& context);
    void look_up(const Call& call, const pb::At& at, Context& context);
    void look_up_handle(const Call& call, uint64_t inode, bool wants_parent, Context& context);
    void answer_missing(const Call& call, const EntryName& name, Context& context);
    void get_attributes(const Call& call, const pb::At& at, Context& context);

    ExtendedAttributeCache extended_;
};

}  // namespace sandstore
