// The documents that come with Sandstore.
#include "services/policy/roles.h"

#include <gtest/gtest.h>

#include "services/policy/decision.h"

namespace sandstore {
namespace {

Policy policy_of(std::string_view role) {
    for (const ClusterRole& known : cluster_roles()) {
        if (known.name != role) continue;
        std::string error;
        std::optional<Policy> policy = parse_policy(known.document, PolicyKind::kIdentity, &error);
        EXPECT_TRUE(policy) << error;
        return policy.value_or(Policy());
    }
    ADD_FAILURE() << role;
    return {};
}

bool may(std::string_view role, std::string_view action) {
    const Policy policy = policy_of(role);
    const Policy* const policies[] = {&policy};
    return decide(access_request("arn:aws:iam:::user/ada", action, "arn:aws:cluster:::node/node-1"), policies)
        .is_allowed();
}

TEST(Roles, each_may_what_the_one_below_it_may_and_more) {
    size_t readers = 0;
    size_t operators = 0;
    for (const ClusterAction& action : cluster_actions()) {
        EXPECT_TRUE(may("admin", action.name)) << action.name;
        EXPECT_TRUE(may("operator", action.name) || !may("reader", action.name)) << action.name;
        readers += may("reader", action.name);
        operators += may("operator", action.name);
    }
    EXPECT_LT(0u, readers);
    EXPECT_LT(readers, operators);
    EXPECT_LT(operators, cluster_actions().size());
}

TEST(Roles, readers_change_nothing_and_operators_lose_nothing) {
    EXPECT_TRUE(may("reader", "cluster:GetStatus"));
    EXPECT_FALSE(may("reader", "cluster:AddNode"));
    EXPECT_FALSE(may("reader", "cluster:SetQuota"));
    EXPECT_TRUE(may("operator", "cluster:AddNode"));
    for (const char* action : {"cluster:RemoveNode", "cluster:RecoverTables", "cluster:AllowDeletions",
                               "cluster:RaiseFeatures", "cluster:SomethingNew"}) {
        EXPECT_FALSE(may("operator", action)) << action;
    }
}

TEST(Roles, they_are_for_the_cluster_alone) {
    for (const ClusterRole& role : cluster_roles()) EXPECT_FALSE(may(role.name, "s3:GetObject")) << role.name;
}

}  // namespace
}  // namespace sandstore
