// How a version's lineage (actors/objects/lineage.h) travels between Sandstore clusters.
//
// A replication rule sends the header with PutObject, CopyObject and CompleteMultipartUpload, to make the new version a
// replica. HeadObject and GetObject return it only to a request that has it, with any value, so a client that copies
// an object with all its headers never passes it on. Both need kReplicateAction. Without it the header is
// ignored rather than refused, so that a rule whose key lacks it continues, and goes by stamps as at other services.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "messages/objects.pb.h"

namespace sandstore::s3 {

inline constexpr const char* kLineageHeader = "x-sandstore-lineage";
inline constexpr const char* kReplicateAction = "s3:ReplicateObject";
// The header's value in the response to a rule's probe whose key lacks that permission.
inline constexpr const char* kLineageDenied = "denied";

// The value is SEQUENCE.LINEAGE, with the message in base64url.
struct LineageHeader {
    static std::optional<LineageHeader> parse(std::string_view text);  // Returns nothing for an invalid value.
    std::string text() const;

    uint64_t sequence = 0;  // In a response, write_sequence_of() the version. A request has 0.
    pb::Lineage lineage = {};
};

// The lineage that a request gives to the version that it writes. It is empty for an ordinary client's request, and
// for any operation but the three above. Throws InvalidArgument.
pb::Lineage requested_lineage(std::string_view operation, std::string_view header);

}  // namespace sandstore::s3
