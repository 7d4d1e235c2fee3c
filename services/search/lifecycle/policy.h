// Lifecycle policies, in the JSON of OpenSearch's Index State Management (ISM). A policy has states. An index runs the
// actions of its state in order, and then waits for the condition of one of the state's transitions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "search/index/metadata.h"
#include "services/search/core/call.h"

namespace sandstore::search {

// Checks the body of a PUT, and returns the policy as a GET shows it. Throws 400.
Json parse_lifecycle_policy(const std::string& id, const Json& body, int64_t now_ms);
// Throws 400 if another policy has an ism_template of the same priority that can match the same index.
void check_policy_templates(const Metadata& metadata, const Json& policy);

// These take parts of a policy that parse_lifecycle_policy() has returned.
const Json& policy_state(const Json& policy, std::string_view name);  // A null value if there is none.
const Json::Member& action_of(const Json& action);                    // Its type and its options.
FlatSettings settings_of_action(const Json& action);                  // Empty unless the action changes settings.

Json caller_to_json(const Caller& caller);
Caller caller_of_json(const Json& json);

}  // namespace sandstore::search
