// The actions, resource forms and condition keys that Sandstore or AWS knows. A statement that uses anything else can
// never match, so a misspelled Deny would leave open what its author believes closed.
//
// Call this wherever a policy is written, but not where a stored one is read: stored policies must keep working.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "services/policy/policy.h"

namespace sandstore {

// Returns a sentence that names the first statement with an unknown action, resource form, principal form, condition
// key or variable, or whose actions apply to none of its resources. Returns an empty string if there is none.
std::string problem_with_vocabulary(const Policy& policy);

// Returns the usual spelling of an action that is given in any letter case, or nothing if it is unknown.
std::optional<std::string> canonical_action(std::string_view action);

// Returns false if `action`, in its usual spelling, is known and never concerns a resource of this form.
bool applies_to_resource(std::string_view action, const std::string& resource);

}  // namespace sandstore
