// Names the object and the outcome of a native request, for the audit log and the request log.
#pragma once

#include <string>

#include "messages/envelope.pb.h"

namespace sandstore {

// Returns the paths, row keys, nodes, chunk, job or lease that the request is about. Never includes content or a row's
// value. Returns an empty string for a request about the whole cluster.
std::string audit_subject_of(const pb::Envelope& request);

// Returns OK for a reply that has no status. The result lives as long as `reply`.
const pb::Status& outcome_of_reply(const pb::Envelope& reply);

}  // namespace sandstore
