#include "services/policy/named_users.h"

#include <algorithm>
#include <vector>

#include "services/policy/arn.h"

namespace sandstore {
namespace {

// Empty if the ARN is not that of a user.
std::string_view user_in_arn(std::string_view arn) {
    constexpr std::string_view kUserType = "user/";
    const std::string_view name = arn_parts(arn, false).back();
    return name.starts_with(kUserType) ? name.substr(kUserType.size()) : std::string_view();
}

std::set<std::string> users_in_condition(const Condition& condition) {
    std::set<std::string> users;
    for (const std::string& value : condition.user_values()) {
        const std::string_view name = condition.key() == "aws:username" ? std::string_view(value) : user_in_arn(value);
        if (!name.empty() && name.find_first_of("*?$") == std::string_view::npos) users.emplace(name);
    }
    return users;
}

// Returns false if nothing is left of the statement.
bool take_back(std::string_view name, PolicyStatement* statement) {
    const auto names_user = [name](const Condition& condition) {
        return users_in_condition(condition).contains(std::string(name));
    };
    const bool grants = !statement->denies;
    if (grants && std::ranges::any_of(statement->conditions, names_user)) return false;
    std::erase_if(statement->conditions,
                  [&](const Condition& condition) { return condition.is_negated() && names_user(condition); });
    if (statement->principals.empty() || (!grants && !statement->not_principals)) return true;
    std::erase_if(statement->principals, [name](const std::string& arn) { return user_in_arn(arn) == name; });
    if (!statement->principals.empty()) return true;
    statement->principals = {"*"};  // Nobody is exempt from the Deny any more.
    statement->not_principals = false;
    return !grants;
}

}  // namespace

std::set<std::string> users_named_in(const Policy& policy) {
    std::set<std::string> users;
    for (const PolicyStatement& statement : policy.statements) {
        for (const std::string& principal : statement.principals) users.emplace(user_in_arn(principal));
        for (const Condition& condition : statement.conditions) users.merge(users_in_condition(condition));
    }
    users.erase("");
    return users;
}

Policy for_later_user(Policy policy, std::string_view name) {
    std::vector<PolicyStatement> kept;
    for (PolicyStatement& statement : policy.statements) {
        if (take_back(name, &statement)) kept.push_back(std::move(statement));
    }
    policy.statements = std::move(kept);
    return policy;
}

}  // namespace sandstore
