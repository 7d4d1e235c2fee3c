// Checks the parts that CompleteMultipartUpload lists against the parts that were uploaded. All functions throw Error.
#pragma once

#include "messages/objects.pb.h"
#include "services/s3/protocol/xml.h"

namespace sandstore::s3 {

// Throws InvalidPart, with the number and ETag of the Part element `listed`.
[[noreturn]] void fail_invalid_part(const Element& listed);

// Throws InvalidPart unless every checksum in `listed` is one of `uploaded`, whose own checksum is of kind `kept`. Then
// clears the part's sent checksum, which a completed object does not need.
void check_listed_part(const Element& listed, pb::ChecksumKind kept, pb::ObjectPart* uploaded);

// Throws EntityTooSmall if a part of `object`, other than the last, is below 5 MiB.
void check_part_sizes(const pb::ObjectVersion& object);

}  // namespace sandstore::s3
