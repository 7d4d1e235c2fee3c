// Keeps the mount point a directory while the cluster is unreachable, for `mountpoint`, `[ -d DIR ]` and a listing of
// its parent: a request for the root's attributes that gets no response receives the last known ones, uncached.
//
// The kernel sends the same request to check permissions at the start of a path. So the next call of that thread in the
// root first compares those attributes with the cluster's. If the permissions differ, it fails with ESTALE, and the
// kernel repeats the system call with the new ones.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>

#include "actors/mount/mount_part.h"

namespace sandstore {

class OfflineRoot : public MountPart {
 public:
    static constexpr uint64_t kWaitUs = 1'000'000;
    static constexpr size_t kThreadsMax = 4096;  // Further requests wait for the cluster.

    using MountPart::MountPart;

    // Limits the wait of a call that asks for the root's attributes and has no answer yet.
    void limit_wait(const Call& call, Context& context);
    // Returns true if it takes the call, which it then dispatches or answers after the comparison.
    bool intercept(const Call& call, Message& message, Context& context);

 private:
    struct Given {
        pb::Attributes attributes;
        uint64_t used_us = 0;
    };

    void give(const Call& call, Context& context);
    void refuse(const Call& call, const EntryName& name, Context& context);

    std::map<uint32_t, Given> given_;  // By thread.
};

}  // namespace sandstore
