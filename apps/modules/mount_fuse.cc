// MOUNT=fuse: the cluster's files as a directory, through the kernel's FUSE.
#include "actors/mount/mount_actor.h"
#include "apps/common/commands.h"
#include "apps/common/modules.h"

namespace sandstore {

const Module& mount_module() {
    static const Module kModule = {
        .option = "MOUNT",
        .value = "fuse",
        .commands = {{"mount", mount_command, "mount the cluster's file system with FUSE"},
                     {"umount", umount_command, "unmount the cluster's file system"}},
        .replayable = {{"MountActor", pb::ACTOR_MOUNT, [] { return std::make_unique<MountActor>(); }}},
    };
    return kModule;
}

}  // namespace sandstore
