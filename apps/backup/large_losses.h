// Decides what counts as a large loss of data between two backups, and which of the backups before such losses `prune`
// keeps. These functions do no I/O. content_sampler.h defines collections and items.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "apps/backup/content_sampler.h"

namespace sandstore {

// Compares the content that `later` has received with the samples of the backup `earlier`, which it was constructed
// with. `samples` are later.samples(), and receive their shares of lost data. Returns the large losses, the largest
// first, without their time. It leaves out the collections in which that much turnover has become usual.
std::vector<pb::BackupLoss> find_large_losses(const pb::BackupHeader& earlier, const ContentSampler& later,
                                              BackupSamples* samples);

// Likewise for a backup further back, but only by how much each collection has shrunk. This finds a deletion that is
// spread over several backups.
std::vector<pb::BackupLoss> find_large_decreases(const pb::BackupHeader& earlier, const BackupSamples& samples);

// Returns the losses whose backups `prune` keeps, one for each backup: the few largest, and the latest of the 30 days
// before `newest_us`. Without these bounds, a cluster that deletes much every day would fill its destination.
std::vector<pb::BackupLoss> losses_to_keep(std::vector<pb::BackupLoss> losses, uint64_t newest_us);

// "bucket photos lost about 120 of 120 items (1.0 KiB of 1.0 KiB)"
std::string loss_in_words(const pb::BackupLoss& loss);

}  // namespace sandstore
