// Reused user names, and policies that were stored before their vocabulary was checked.
#include "services/access/user_epochs.h"

#include <gtest/gtest.h>

#include "runtime/text.h"
#include "services/policy/decision.h"
#include "tests/unit/gates/api_kit.h"

namespace sandstore {
namespace {

bool may_read_tables(const ApiKit& kit, std::string_view user) {
    const Account& account = *kit.directory.account(user);
    return account.problem.empty() &&
           decide(access_request(account.principal, "kv:Read", "arn:aws:kv:::a"), account.policies).is_allowed();
}

TEST(UserEpochs, a_shared_policy_applies_to_a_later_user_only_when_it_is_written_again) {
    constexpr std::string_view kOnlySam = R"({"document": {"Statement": {"Effect": "Allow", "Action": "kv:Read",
        "Resource": "*", "Condition": {"StringEquals": {"aws:username": "sam"}}}}})";
    ApiKit kit;
    ASSERT_EQ(kit.call("PUT", "policies/team", kOnlySam), 201u);
    ASSERT_EQ(kit.call("PUT", "users/sam", R"({"policies": ["team"]})"), 201u);
    EXPECT_TRUE(may_read_tables(kit, "sam"));
    EXPECT_EQ(epoch_of_user(kit.directory, "sam"), 0u);

    ASSERT_EQ(kit.call("DELETE", "users/sam"), 200u);
    ASSERT_EQ(kit.call("PUT", "policies/team", kOnlySam), 200u);
    ASSERT_EQ(kit.call("PUT", "users/sam", R"({"policies": ["team"]})"), 201u);
    EXPECT_FALSE(may_read_tables(kit, "sam"));
    EXPECT_GT(kit.directory.account("sam")->epoch, 0u);

    ASSERT_EQ(kit.call("PUT", "policies/team", kOnlySam), 200u);
    EXPECT_TRUE(may_read_tables(kit, "sam"));
}

TEST(UserEpochs, a_forgotten_name_keeps_its_epoch_and_others_are_unaffected) {
    ApiKit kit;
    pb::ChangeIdentities retired;
    for (size_t i = 1; i <= kRetiredNamesMax; ++i) {
        pb::IdentityRecord& record = *retired.add_records();
        record.set_path(str_cat("retired/user", i));
        record.set_json(str_cat(R"({"epoch":)", 100 + i, "}"));
    }
    kit.commit(retired);
    ASSERT_EQ(kit.call("PUT", "users/ada"), 201u);
    ASSERT_EQ(kit.call("PUT", "users/sam"), 201u);
    ASSERT_EQ(kit.call("DELETE", "users/sam"), 200u);
    EXPECT_EQ(epoch_of_user(kit.directory, "sam"), 101 + kRetiredNamesMax);
    EXPECT_FALSE(kit.directory.retired().contains("retired/user1"));
    ASSERT_EQ(kit.call("PUT", "users/user1"), 201u);
    EXPECT_EQ(kit.directory.account("user1")->epoch, 101u);
    EXPECT_EQ(kit.directory.account("ada")->epoch, 0u);
}

TEST(StoredPolicies, keep_working_with_names_that_a_new_one_may_not_use) {
    const std::string record = R"({"document": {"Statement": [{"Effect": "Allow", "Action": "kv:*", "Resource": "*"},
        {"Effect": "Deny", "Action": "kv:Put", "Resource": "*"}]}})";
    ApiKit kit;
    EXPECT_EQ(kit.call("PUT", "policies/old", record), 400u);
    pb::ChangeIdentities stored;
    stored.set_version(kit.table.version());
    stored.add_records()->set_path("policies/old");
    stored.mutable_records(0)->set_json(record);
    kit.commit(stored);
    ASSERT_EQ(kit.call("PUT", "users/ada", R"({"policies": ["old"]})"), 201u);
    EXPECT_TRUE(may_read_tables(kit, "ada"));
}

}  // namespace
}  // namespace sandstore
