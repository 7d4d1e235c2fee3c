// Causality among the writes to one key of a paired bucket (docs/design/two-way-replication.md).
//
// A write is identified by its site and its sequence. A site's writes to a key form a chain with rising sequences, so a
// version vector with one write for each site says which writes another one follows.
//
// A version that is older than the pairing has no stored ancestry. It counts as a write of the bucket's `first_site`,
// and such an object is also known by a fingerprint of its content and metadata. So an object that both sites had
// before they were paired is one write, and neither a conflict nor sent.
#pragma once

#include <cstdint>
#include <string>

#include "messages/objects.pb.h"

namespace sandstore {

inline constexpr int kPairSitesMax = 16;  // A version vector forgets the site with the lowest sequence.
inline constexpr uint64_t kPairSequenceMax = uint64_t{1} << 62;

using VersionVector = google::protobuf::RepeatedPtrField<pb::SiteWrite>;

bool is_same_write(const pb::SiteWrite& one, const pb::SiteWrite& other);
// A total order that extends causality: by sequence, and then by site.
bool is_later_write(const pb::SiteWrite& one, const pb::SiteWrite& other);

bool covers(const VersionVector& vector, const pb::SiteWrite& write);
void join(const pb::SiteWrite& write, VersionVector* vector);
void join(const VersionVector& other, VersionVector* vector);
uint64_t highest_sequence(const VersionVector& vector);  // 0 if it is empty.

// Equal for objects with the same data and metadata, whatever their tags. It needs the object's headers.
std::string fingerprint_of(const pb::ObjectVersion& object);
bool has_same_tags(const pb::ObjectVersion& one, const pb::ObjectVersion& other);

// Whether the version was written while its bucket was paired, or has arrived from the other site.
inline bool has_ancestry(const pb::ObjectVersion& version) {
    return version.paired().ancestry().write().site() != 0;
}
pb::Ancestry ancestry_of(const pb::ObjectVersion& version, uint64_t first_site);
// Call this before a listing drops the headers of a version, so that ancestry_of() works on the summary.
void keep_fingerprint(pb::ObjectVersion* version);

// Whether a rule may send it: it names a write, and is within the limits above.
bool is_valid_arrival(const pb::PairStep::Arrival& arrival);

}  // namespace sandstore
