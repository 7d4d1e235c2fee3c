// Policies name users by text, and a name can pass to a new user after its holder was removed. These functions find
// the names in a policy, and take back what the policy gave to a name's earlier holder.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "services/policy/policy.h"

namespace sandstore {

// Returns the users that the policy names without wildcards or variables: as a principal, or in a condition on
// aws:username or aws:PrincipalArn.
std::set<std::string> users_named_in(const Policy& policy);

// Returns the policy as it applies to a later user called `name`: without the grants to that name, and without the
// name's exemptions from a Deny. A Deny that names it still applies.
Policy for_later_user(Policy policy, std::string_view name);

}  // namespace sandstore
