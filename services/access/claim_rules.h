// The rules by which the claims of a provider's token select local groups, policies or a user:
//
//   groups=/eng => group:engineers                   the claim is this value, or is a list that has it
//   sub=system:serviceaccount:etl:* => user:loader   a final * matches any rest
//   realm_access.roles=store-* => group:*            dots descend into objects; the rest names the group
#pragma once

#include <json/value.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore {

struct ClaimRule {
    static std::optional<ClaimRule> parse(std::string_view text);
    static std::vector<ClaimRule> all_of(const Json::Value& provider);  // Of a valid record; none for other kinds.

    // Returns the names in `collection` that the claims select. They need not exist.
    std::vector<std::string> select(const Json::Value& claims) const;
    bool can_decide(const Json::Value& claims) const;  // Whether all claims are present that select() reads.
    std::string digest() const;                        // Short, and the same on every node.
    // Returns the name under which logouts.h records the removal of this rule from a provider.
    std::string revocation_name(std::string_view provider) const;

    std::string claim;
    std::string value;
    std::string collection;  // "groups", "policies" or "users".
    std::string name;        // "*": what the value's wildcard has matched.
};

}  // namespace sandstore
