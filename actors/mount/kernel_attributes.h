// Decides how long the kernel may cache attributes, and when they are dropped (docs/design/read-leases.md).
//
// The kernel checks permissions against its own copy of the attributes. It ignores a reply if the inode was
// invalidated or updated since the request, and then checks against the copy that it had. So three rules hold:
// - Cached attributes are dropped before the change is acknowledged, and only if the kernel may still be using them.
// - A directory's attributes last no longer than its read lease, because a path can start there without a lookup.
// - After a change of permissions an inode is *unsettled*: its attributes are not cached, so the kernel fetches them
//   twice for each path, and invalidations are too far apart to spoil both replies.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "actors/mount/mount_part.h"

namespace sandstore {

class KernelAttributes : public MountPart {
 public:
    // An inode stays unsettled for this long after the kernel was first given its new attributes.
    static constexpr uint64_t kSettlingUs = 200'000;

    using MountPart::MountPart;

    // Shortens the time for which the reply may be cached, and notes what the kernel gets. Every reply passes here.
    void limit(const Call& call, pb::KernelReply* reply, const Context& context);
    // Whether a listing may carry the attributes. Its entries all have the same timeout.
    bool may_list(const pb::Attributes& attributes, const Context& context) const;
    bool is_unsettled(uint64_t inode, const Context& context) const;
    // What the kernel was last given. Null if the inode is no directory, or its permissions are known to have changed.
    const pb::Attributes* last_of_directory(uint64_t inode) const;

    // --- Changes. send() must follow before the next query to the cluster.
    void drop(uint64_t inode, const Context& context);
    void unsettle(uint64_t inode, const Context& context);  // Also drops the attributes.
    void drop_leased();                                     // The mount gives up its leases.
    void send(Context& context);

 private:
    uint64_t limit_directory(uint64_t inode, uint64_t remember_ms, const Context& context);

    std::map<uint64_t, uint64_t> leased_;  // Directories that were in replies under a lease, and when that lease ends.
    uint64_t swept_us_ = 0;
    bool drops_leased_ = false;
    std::vector<uint64_t> dropped_;  // Until send().
};

}  // namespace sandstore
