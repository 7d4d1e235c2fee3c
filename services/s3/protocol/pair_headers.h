// The S3 extensions through which the two rules of a pair talk (docs/design/two-way-replication.md). Both need
// kReplicateAction (lineage_header.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "messages/objects.pb.h"

namespace sandstore::s3 {

// Makes PutObject, CompleteMultipartUpload, DeleteObject or PutObjectTagging bring a write from the other site. The
// response is 412 if the key has had that write. The x-amz- prefix makes every signature cover the header, and makes an
// earlier release refuse the request.
inline constexpr const char* kArrivalHeader = "x-amz-sandstore-arrival";
// Turns ListObjectVersions into a request of the other site's rule (services/feed/jobs/pair_peer.h). The response has
// the header too.
inline constexpr const char* kPairHeader = "x-sandstore-pair";

// The value is PAIR.ARRIVAL, with the message in base64url.
struct ArrivalHeader {
    static std::optional<ArrivalHeader> parse(std::string_view text);  // Returns nothing for an invalid value.
    std::string text() const;

    uint64_t pair = 0;  // pb::BucketPairing::id
    pb::PairStep::Arrival arrival = {};
};

}  // namespace sandstore::s3
