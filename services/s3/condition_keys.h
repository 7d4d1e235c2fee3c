// The values that policy conditions see for one permission of an S3 request.
//
// A key has a value only where the operation acts on it. A header, parameter or form field that the operation ignores
// can neither satisfy an Allow nor avoid a Deny, and an empty header counts as absent.
#pragma once

#include <cstdint>
#include <string_view>

#include "messages/objects.pb.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/signature.h"

namespace sandstore::s3 {

struct CheckedAction {
    const Request& request;
    std::string_view operation;         // "CopyObject"
    std::string_view action;            // "s3:GetObjectVersion"
    const Claim* claim;                 // Null: the request is anonymous.
    const pb::ObjectVersion* existing;  // The object that the action is on, if the request has read it.
    uint64_t wall_us;
};

// Returns every key except those of the caller, the connection and the time. Throws Error for malformed tags.
RequestContext condition_values_of(const CheckedAction& checked);

}  // namespace sandstore::s3
