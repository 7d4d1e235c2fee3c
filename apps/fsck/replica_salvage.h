// Copies what is readable of a damaged replica into a new page database. The damaged one stays in use until the copy is
// durable and verified and the losses are on record, so the work can be interrupted at any time and repeated
// (tests/sim/recovery).
#pragma once

#include <cstdint>
#include <functional>

#include "apps/node/offline_directory.h"
#include "apps/salvage/damaged_pages.h"

namespace sandstore {

struct SalvageOptions {
    bool force = false;  // False: a dry run, which names the losses and changes nothing.
    OnLoss on_loss;
    // Called before the damaged pages are given up. Returns whether all losses so far have reached the operator.
    std::function<bool()> keep_losses;
};

// Returns whether a replica may continue without some of its data. It may not if there is another replica, from which
// it would then differ. `root` is the root group's configuration in this node's log, `group` the replica's record, and
// `is_alone_in_snapshot` says that its own snapshot names no other member. No I/O.
bool may_lose_data(const pb::RaftConfiguration& root, const pb::Group& group, bool is_alone_in_snapshot);

// Salvages the replica of `group` (0: the file metadata), and returns whether it was damaged. Throws a ClientStatus or
// a PageFailure if that fails or is refused; see thrown_by().
bool salvage_replica(OfflineDirectory& directory, uint32_t group, const SalvageOptions& options);

}  // namespace sandstore
