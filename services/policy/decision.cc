#include "services/policy/decision.h"

#include <algorithm>

#include "runtime/one_line.h"
#include "runtime/text.h"
#include "services/policy/arn.h"
#include "services/policy/principal.h"

namespace sandstore {

namespace {

constexpr std::string_view kUser = "user/";

bool covers(const PatternList& list, std::string_view text, const RequestContext& context) {
    const auto matches = [&](const TextPattern& pattern) { return pattern.matches(text, context); };
    return std::ranges::any_of(list.patterns, matches) != list.negated;
}

// A statement that names nobody is for whom its policy is attached to; in one of a resource it is for nobody.
bool concerns(const PolicyStatement& statement, const std::string& principal, bool is_resource_policy) {
    if (statement.principals.empty()) return !is_resource_policy;
    // Who is exempt from a Deny is exempt by name, not because the account is.
    const bool with_account = statement.denies && !statement.not_principals;
    return std::ranges::any_of(statement.principals, [&](const std::string& named) {
               return names_principal(named, principal, with_account);
           }) != statement.not_principals;
}

bool applies(const PolicyStatement& statement, const AccessRequest& request) {
    return covers(statement.actions, request.action, request.context) &&
           covers(statement.resources, request.resource, request.context) &&
           std::ranges::all_of(statement.conditions,
                               [&](const Condition& condition) { return condition.holds(request.context); });
}

// Changes the decision if a statement of this policy does.
void ask(const Policy& policy, const AccessRequest& request, bool is_resource_policy, Decision* decision) {
    for (const PolicyStatement& statement : policy.statements) {
        if (decision->result == Decision::kExplicitDeny) return;
        if (decision->result == Decision::kAllow && !statement.denies) continue;
        if (!concerns(statement, request.principal, is_resource_policy) || !applies(statement, request)) continue;
        *decision = {statement.denies ? Decision::kExplicitDeny : Decision::kAllow, &policy, &statement};
    }
}

}  // namespace

AccessRequest access_request(std::string_view principal, std::string_view action, std::string_view resource) {
    AccessRequest request = {std::string(principal), std::string(action), std::string(resource), {}};
    if (principal.empty()) return request;
    request.context.add("aws:PrincipalArn", request.principal);
    const std::string_view name = arn_parts(principal, false).back();
    if (name.starts_with(kUser)) request.context.add("aws:username", std::string(name.substr(name.rfind('/') + 1)));
    return request;
}

std::string Decision::why() const {
    if (statement == nullptr) return "denied: no statement allows it";
    return str_cat(is_allowed() ? "allowed by " : "denied by ", statement->label(),
                   policy->name.empty() ? "" : str_cat(" of ", one_line(policy->name)));
}

Decision decide(const AccessRequest& request, std::span<const Policy* const> identity_policies,
                const Policy* resource_policy) {
    Decision decision;
    for (const Policy* policy : identity_policies) ask(*policy, request, false, &decision);
    if (resource_policy != nullptr) ask(*resource_policy, request, true, &decision);
    return decision;
}

}  // namespace sandstore
