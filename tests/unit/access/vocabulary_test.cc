// Statements that can never match, the internal action, and names that have passed to another user.
#include "services/policy/vocabulary.h"

#include "services/policy/named_users.h"
#include "services/policy/roles.h"
#include "tests/unit/access/access_kit.h"

namespace sandstore {
namespace {

Policy any_policy(std::string_view document) {
    return policy_of(document, PolicyKind::kEither);
}

std::string vocabulary_problem(std::string_view action, std::string_view resource, std::string_view more = "",
                               std::string_view effect = "Deny") {
    return problem_with_vocabulary(any_policy(document_of(str_cat(
        R"({"Effect": ")", effect, R"(", "Action": ")", action, R"(", "Resource": ")", resource, "\"", more, "}"))));
}

std::string key_problem(std::string_view key, std::string_view value = "a") {
    return vocabulary_problem("s3:*", "*",
                              str_cat(R"(, "Condition": {"StringEquals": {")", key, R"(": ")", value, "\"}}"));
}

TEST(Vocabulary, actions_must_be_known_to_sandstore_or_aws) {
    for (const char* action :
         {"*", "*:Get*", "kv:Write", "KV:read", "fs:*", "cluster:Internal", "cluster:Get*", "iam:PutUser",
          "iam:CreateRole", "s3:RestoreObject", "s3:PutBucketConsistency", "kms:Decrypt", "ec2:*"}) {
        EXPECT_EQ(vocabulary_problem(action, "*"), "") << action;
    }
    for (const char* action : {"kv:Put", "kv:Get*", "fs:Delete", "cluster:Drain", "iam:PutUsers", "s3:GetObjects",
                               "s3:DeleteObjects", "s3:Upload*", "s4:GetObject", "table:*"}) {
        EXPECT_NE(vocabulary_problem(action, "*").find(str_cat("unknown action \"", action)), std::string::npos)
            << action;
    }
    EXPECT_NE(problem_with_vocabulary(
                  any_policy(document_of(R"({"Effect": "Allow", "NotAction": "kv:Put", "Resource": "*"})"))),
              "");
    for (const ClusterRole& role : cluster_roles()) EXPECT_EQ(problem_with_vocabulary(any_policy(role.document)), "");
}

TEST(Vocabulary, resources_must_have_a_known_form) {
    for (const char* resource :
         {"arn:aws:s3:::*", "arn:aws:s3:::a/${aws:username}/*", "arn:aws:s3:::${aws:username}", "arn:*:s3:*:*:photos",
          "arn:aws:s3:us-east-1:123456789012:accesspoint/a", "arn:aws:kv:::team-*", "arn:aws:iam:::limit/user",
          "arn:aws:iam::123456789012:role/a", "arn:aws:cluster:::node/*", "arn:aws:kms:us-east-1:123456789012:key/a"}) {
        EXPECT_EQ(vocabulary_problem("*", resource), "") << resource;
    }
    for (const char* resource :
         {"arn:aws:kv:::config/secret/*", "arn:aws:kv:us-east-1::config", "arn:aws:fs:::home", "arn:aws:s3:::/photos",
          "arn:aws:s3:us-east-1:123456789012:photos/*", "arn:aws:s3:::s3://photos", "arn:aws:iam:::users/ada",
          "arn:aws:cluster:::node-1", "arn:asw:s3:::photos", "arn:aws:table:::config"}) {
        EXPECT_NE(vocabulary_problem("*", resource).find("no resource has the form"), std::string::npos) << resource;
    }
}

TEST(Vocabulary, some_action_must_apply_to_some_resource) {
    EXPECT_NE(vocabulary_problem("kv:Write", "arn:aws:s3:::config"), "");
    EXPECT_NE(vocabulary_problem("fs:Write", "arn:aws:kv:::home"), "");
    EXPECT_NE(vocabulary_problem("cluster:Backup", "arn:aws:cluster:::node/a"), "");
    EXPECT_NE(vocabulary_problem("s3:DeleteObject", "arn:aws:s3:::photos"), "");
    EXPECT_NE(vocabulary_problem("s3:DeleteBucket", "arn:aws:s3:::photos/*"), "");
    EXPECT_EQ(vocabulary_problem("s3:DeleteObject", "arn:aws:s3:::photos*"), "");
    EXPECT_EQ(vocabulary_problem("s3:PutObjectLegalHold", "arn:aws:s3:::photos/*"), "");
    EXPECT_EQ(vocabulary_problem("s3:PutBucketObjectLockConfiguration", "arn:aws:s3:::photos"), "");
    EXPECT_EQ(vocabulary_problem("s3:PutObject", "arn:aws:s3:::photos", "", "Allow"), "");
}

TEST(Vocabulary, condition_keys_variables_and_principals_must_be_known) {
    for (const char* key :
         {"aws:SourceIp", "AWS:USERNAME", "aws:PrincipalTag/team", "s3:VersionId", "s3:ExistingObjectTag/a",
          "s3:x-amz-server-side-encryption-aws-kms-key-id", "kms:ViaService"}) {
        EXPECT_EQ(key_problem(key), "") << key;
    }
    for (const char* key : {"aws:SourceAddress", "s3:prefixes", "s3:ExistingObjectTag", "kv:key", "fs:path"})
        EXPECT_NE(key_problem(key), "") << key;
    EXPECT_NE(key_problem("s3:prefix", "${aws:user}/"), "");
    EXPECT_NE(vocabulary_problem("s3:*", "arn:aws:s3:::home/${username}/*"), "");
    EXPECT_EQ(vocabulary_problem("s3:*", "*", R"(, "Principal": {"AWS": ["arn:aws:iam:::user/ada", "123456789012"]})"),
              "");
    EXPECT_NE(vocabulary_problem("s3:*", "*", R"(, "Principal": {"AWS": "arn:aws:iam:::group/interns"})"), "");
}

TEST(InternalAction, only_its_full_name_allows_it) {
    for (const char* actions : {R"("Action": "*")", R"("Action": "cluster:*")", R"("Action": "cluster:Interna?")",
                                R"("NotAction": "s3:*")"}) {
        EXPECT_FALSE(applies(str_cat(actions, R"(, "Resource": "*")"), kInternalAction, "*")) << actions;
    }
    EXPECT_TRUE(applies(R"("Action": "cluster:internal", "Resource": "*")", kInternalAction, "*"));
    const Policy policy = any_policy(document_of(R"({"Effect": "Allow", "Action": "cluster:Internal", "Resource": "*"},
                                                   {"Effect": "Deny", "Action": "cluster:*", "Resource": "*"})"));
    const Policy* const policies[] = {&policy};
    EXPECT_EQ(decide(access_request(kAda, kInternalAction, "*"), policies).result, Decision::kExplicitDeny);
}

TEST(Deny, a_second_value_of_a_key_does_not_avoid_it) {
    const Policy policy = any_policy(document_of(R"({"Effect": "Deny", "Action": "*", "Resource": "*",
        "Condition": {"StringEquals": {"s3:RequestObjectTag/level": "public"}}})"));
    const Policy* const policies[] = {&policy};
    AccessRequest request = access_request(kAda, "s3:PutObject", "arn:aws:s3:::a/b");
    add_context("s3:RequestObjectTag/level=public; s3:RequestObjectTag/LEVEL=other", &request.context);
    EXPECT_EQ(decide(request, policies).result, Decision::kExplicitDeny);
}

TEST(DecideForPrefix, refuses_only_what_no_resource_or_condition_could_allow) {
    const Policy policy = any_policy(document_of(R"(
        {"Effect": "Allow", "Action": "s3:*", "Resource": ["arn:aws:s3:::home/${aws:username}/*", "arn:aws:s3:::logs"],
         "Condition": {"Bool": {"aws:SecureTransport": true}}},
        {"Effect": "Deny", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::home/ada/locked/*"},
        {"Effect": "Deny", "Action": "s3:DeleteObject", "Resource": "arn:aws:s3:::home/*"})"));
    const Policy* const policies[] = {&policy};
    const auto result = [&policies](std::string_view action, std::string_view prefix) {
        return decide_for_prefix(access_request(kAda, action, str_cat("arn:aws:s3:::", prefix)), policies, nullptr);
    };
    EXPECT_EQ(result("s3:PutObject", "home/"), Decision::kAllow);
    EXPECT_EQ(result("s3:PutObject", "home/ada/locked/a"), Decision::kExplicitDeny);
    EXPECT_EQ(result("s3:DeleteObject", "home/"), Decision::kExplicitDeny);
    EXPECT_EQ(result("s3:PutObject", "homes/"), Decision::kDefaultDeny);
    EXPECT_EQ(result("s3:PutObject", "logs/"), Decision::kDefaultDeny);
}

TEST(LaterUser, loses_the_grants_and_exemptions_of_the_name) {
    const std::string for_all = R"({"Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "*"},)";
    const std::string rest = R"(, "Action": "*", "Resource": "*"})";
    const std::string ada = R"({"AWS": "arn:aws:iam:::user/ada"})";
    const auto allows = [](const Policy& policy) {
        return decide(access_request(kAda, "s3:GetObject", "arn:aws:s3:::a/b"), {}, &policy).is_allowed();
    };
    for (const std::string& statements :
         {str_cat(R"({"Effect": "Allow", "Principal": )", ada, rest),
          str_cat(R"({"Effect": "Allow", "Principal": "*", "Condition": {"StringEquals": {"aws:username": "ada"}})",
                  rest),
          str_cat(for_all, R"({"Effect": "Deny", "NotPrincipal": )", ada, rest),
          str_cat(for_all, R"({"Effect": "Deny", "Principal": "*",
                  "Condition": {"ArnNotEquals": {"aws:PrincipalArn": "arn:aws:iam:::user/ada"}})",
                  rest)}) {
        const Policy policy = any_policy(document_of(statements));
        EXPECT_EQ(users_named_in(policy), std::set<std::string>{"ada"}) << statements;
        EXPECT_TRUE(allows(for_later_user(policy, "bob"))) << statements;
        EXPECT_FALSE(allows(for_later_user(policy, "ada"))) << statements;
    }
    const Policy denied = any_policy(document_of(str_cat(for_all, R"({"Effect": "Deny", "Principal": )", ada, rest)));
    EXPECT_FALSE(allows(for_later_user(denied, "ada")));
}

}  // namespace
}  // namespace sandstore
