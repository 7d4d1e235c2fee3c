// Decides a request for all objects below a prefix at once, without looking at any of them (decision.cc).
#pragma once

#include "services/policy/decision.h"

namespace sandstore {

// Returns true only if decide() would allow the action on every resource that starts with `request.resource`, whatever
// tags the object has. One statement must allow them all, and none may be able to deny any.
bool allows_whole_prefix(const AccessRequest& request, std::span<const Policy* const> identity_policies,
                         const Policy* resource_policy);

}  // namespace sandstore
