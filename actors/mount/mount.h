// The state of a MountActor. Each part owns its fields, and uses the others through their public functions.
//
// Invariants, apart from those that the parts state:
// - Every call of the kernel is answered once (MountCalls), and only MountCalls::answer() gives the kernel a timeout.
// - A query acknowledges the changes up to MountWatch::seen_index(). Before it is sent, these are gone from the
//   mount's caches, and the kernel can use what it has of them only after another call (MountLeases::ask()).
// - An open keeps cached pages only if no change up to its own stat has yet to drop them (MountFiles).
// - Bytes that write(2) has accepted are dropped only when they are stored, or an error is noted (MountWrites).
#pragma once

#include "actors/mount/directory_locks.h"
#include "actors/mount/kernel_attributes.h"
#include "actors/mount/kernel_cache.h"
#include "actors/mount/kernel_moves.h"
#include "actors/mount/kernel_names.h"
#include "actors/mount/kernel_sizes.h"
#include "actors/mount/mount_attributes.h"
#include "actors/mount/mount_calls.h"
#include "actors/mount/mount_delegations.h"
#include "actors/mount/mount_files.h"
#include "actors/mount/mount_handover.h"
#include "actors/mount/mount_leases.h"
#include "actors/mount/mount_listing.h"
#include "actors/mount/mount_locks.h"
#include "actors/mount/mount_lookups.h"
#include "actors/mount/mount_reads.h"
#include "actors/mount/mount_registration.h"
#include "actors/mount/mount_requests.h"
#include "actors/mount/mount_watch.h"
#include "actors/mount/mount_writes.h"
#include "actors/mount/offline_root.h"

namespace sandstore {

struct Mount {
    pb::StartMount settings;
    KernelCache kernel;
    RecentChanges changes;

    MountRequests requests{*this};
    MountCalls calls{*this};
    MountLeases leases{*this};
    MountLookups lookups{*this};
    MountAttributes attributes{*this};
    MountFiles files{*this};
    MountDelegations delegations{*this};
    MountReads reads{*this};
    MountWrites writes{*this};
    MountListing listing{*this};
    MountRegistration registration{*this};
    MountWatch watch{*this};
    MountLocks locks{*this};
    KernelAttributes kernel_attributes{*this};
    KernelNames names{*this};
    KernelMoves moves{*this};
    DirectoryLocks directory_locks{*this};
    OfflineRoot offline_root{*this};
    KernelSizes sizes{*this};
    MountHandover handover{*this};
};

}  // namespace sandstore
