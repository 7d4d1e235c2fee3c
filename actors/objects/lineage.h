// The ancestry of a version across sites (docs/design/change-feed.md).
//
// A version that a replication rule writes has an origin: the client's write at another site that it is a replica of.
// Any other version has none, and instead follows all that the version before it followed, and that version's origin.
// The state machine derives this when it applies the write, so a client that copies an object cannot copy its lineage.
#pragma once

#include <cstddef>
#include <cstdint>

#include "messages/objects.pb.h"

namespace sandstore {

inline constexpr int kSeenSitesMax = 4;  // A lineage forgets the site that it has not heard of for longest.
inline constexpr size_t kLineageEtagBytesMax = 64;

// Whether a rule may send it: it has an origin, and is within the limits above.
bool is_valid_replica_lineage(const pb::Lineage& lineage);

// Sets the lineage of `next`, which the change by `writer` puts in the place of `current`. That is null if the key has
// no version.
void set_lineage(const pb::ChangeOrigin& writer, const pb::ObjectVersion* current, pb::ObjectVersion* next);

uint64_t write_sequence_of(const pb::ObjectVersion& version);  // As in SiteWrite.

// Whether a version with this lineage is a replica of `write`, or has replaced one. It compares for equality and
// ignores the site, so the result also holds after a restore, which gives old writes a new site and forks the history.
bool has_seen(const pb::Lineage& lineage, const pb::SiteWrite& write);

}  // namespace sandstore
