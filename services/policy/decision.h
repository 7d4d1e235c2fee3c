// Whether a request is allowed, by all the policies that concern it. The one rule for files, objects, search and the
// cluster itself:
//
//   1. A statement that applies and denies: denied, whatever else there is.
//   2. Otherwise one that applies and allows, be it in a policy of the principal or of the resource: allowed.
//   3. Otherwise: denied.
//
// A boundary (Policy::is_boundary) that does not allow the request counts as such a Deny.
// A wildcard can deny the internal action (roles.h), but cannot allow it.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "services/policy/policy.h"
#include "services/policy/request_context.h"

namespace sandstore {

struct AccessRequest {
    std::string principal;  // "arn:aws:iam:::user/ada" (principal.h). Empty: somebody who did not say who they are.
    std::string action;     // "s3:GetObject", "cluster:AddNode"
    std::string resource;   // "arn:aws:s3:::photos/a.jpg"; "*" for what concerns none in particular.
    RequestContext context;
};

// With the keys that follow from the principal: aws:PrincipalArn, and aws:username of a user. The others, such as
// aws:SourceIp, aws:CurrentTime and aws:SecureTransport, are for whoever took the request to add.
AccessRequest access_request(std::string_view principal, std::string_view action, std::string_view resource);

struct Decision {
    enum Result : uint8_t { kAllow, kExplicitDeny, kDefaultDeny };
    Result result = kDefaultDeny;
    // Which statement decided it, for audit; they live as long as the policies. Null when none did.
    const Policy* policy = nullptr;
    const PolicyStatement* statement = nullptr;

    bool is_allowed() const { return result == kAllow; }
    std::string why() const;  // `denied by statement 2 ("NoDeletes") of office-hours`
};

// The outcome of all the rules of a front end, in a form that outlives the policies.
struct PolicyVerdict {
    Decision::Result result = Decision::kDefaultDeny;
    std::string why;
    bool quotes_resource_policy = false;  // `why` names a statement of the resource's own policy.
};

// Returns the condition keys, in lower case, of the statements that cover the request's action and resource.
std::vector<std::string> condition_keys_for(const AccessRequest& request, const Policy& policy);

// The policies of the principal (its own, its groups' and its role's), and that of the resource if it has one.
Decision decide(const AccessRequest& request, std::span<const Policy* const> identity_policies,
                const Policy* resource_policy = nullptr);

// A test that needs neither the conditions' values nor the full resource, for use before a request's body is parsed.
// Returns kAllow if the action may be allowed on some resource that starts with `request.resource`, kExplicitDeny if it
// is denied on all of them, and kDefaultDeny if no statement can allow it.
Decision::Result decide_for_prefix(const AccessRequest& request, std::span<const Policy* const> identity_policies,
                                   const Policy* resource_policy);

}  // namespace sandstore
