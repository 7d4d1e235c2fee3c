#include <gtest/gtest.h>

#include "runtime/json/strict_json.h"
#include "tests/unit/gates/api_kit.h"

namespace sandstore {
namespace {

struct AccessApi : testing::Test, ApiKit {};

TEST_F(AccessApi, a_user_has_what_their_groups_have) {
    ASSERT_EQ(call("POST", "groups/staff", R"({"gid": 50, "role": "reader", "exports": ["/pub:ro"]})"), 201u);
    ASSERT_EQ(call("POST", "users/ada", R"({"uid": 7, "groups": ["staff"], "exports": ["/a:b:rw:squash"]})"), 201u);
    EXPECT_EQ(directory.account("ada")->caller.ShortDebugString(),
              R"(name: "ada" uid: 7 gid: 7 groups: 50 exports { path: "/a:b" writable: true squash: true } )"
              R"(exports { path: "/pub" })");
    EXPECT_EQ(call("DELETE", "groups/staff"), 409u);
    ASSERT_EQ(call("PATCH", "users/ada", R"({"groups": null, "exports": null, "uid": null})"), 200u);
    EXPECT_EQ(directory.account("ada")->caller.uid(), 65534u);
    EXPECT_TRUE(directory.account("ada")->policies.empty());
    EXPECT_EQ(call("DELETE", "groups/staff"), 200u);
}

TEST_F(AccessApi, a_secret_is_told_once_and_opens_for_its_own_key_and_user_alone) {
    call("POST", "users/ada");
    ASSERT_EQ(call("POST", "keys", R"({"user": "ada"})"), 201u);
    EXPECT_EQ(need.rights[0].resource, "arn:aws:iam:::user/ada");
    std::string error;
    const Json::Value told = parse_json(plan.reply.json(), &error).value();
    const std::string id = told["name"].asString(), secret = told["secret"].asString();
    EXPECT_EQ((plan.change.SerializeAsString() + plan.subject).find(secret), std::string::npos);
    ASSERT_EQ(call("PATCH", "keys/" + id, R"({"disabled": true})"), 200u);
    call("GET", "keys");
    EXPECT_EQ(plan.reply.json(), R"([{"disabled":true,"name":")" + id + "\",\"user\":\"ada\"}]\n");
    const std::string sealed = directory.find("keys", id)->sealed;
    EXPECT_EQ(key.open_secret(id, "ada", sealed), secret);
    EXPECT_FALSE(key.open_secret(id, "bob", sealed));
    EXPECT_FALSE(ClusterKey("another").open_secret(id, "ada", sealed));
    call("POST", "users/bob");
    EXPECT_EQ(call("PATCH", "keys/" + id, R"({"user": "bob"})"), 400u);
}

TEST_F(AccessApi, a_later_user_of_the_same_name_inherits_nothing) {
    call("POST", "users/ada");
    call("POST", "keys", R"({"user": "ada"})");
    call("POST", "limits/user:ada");
    ASSERT_EQ(directory.records().size(), 3u);
    EXPECT_EQ(call("DELETE", "users/ada"), 200u);
    EXPECT_TRUE(directory.records().empty());
}

TEST_F(AccessApi, what_is_wrong_is_named_and_changes_nothing) {
    const char* const kCases[][3] = {
        {"users/root", "", "cannot be changed"},
        {"users/a*", "", "a name must have"},
        {"users/a", "[]", "error"},
        {"users/a", R"({"uid": -1})", "uid: expected"},
        {"users/a", R"({"role": "king"})", "role: expected"},
        {"users/a", R"({"uuid": 1})", "only these fields"},
        {"users/a", R"({"groups": ["g"]})", "no such group: g"},
        {"users/a", R"({"exports": ["/a/../b:rw"]})", "exports: expected"},
        {"keys", R"({"user": "root"})", "no such user: root"},
        {"limits/source:10.0.0.0/8", "", "a rate limit must be named"},
        {"policies/p", "", "requires the field document"},
        {"policies/p", R"({"document": {"Version": "2012-10-17",
            "Statement": {"Effect": "Deny", "Action": "fs:*", "Resource": "arn:aws:fs:::a"}}})",
         "files have no ARNs"},
    };
    for (const auto& [path, json, said] : kCases) {
        EXPECT_EQ(call("POST", path, json), 400u) << path << json;
        EXPECT_NE(plan.reply.json().find(said), std::string::npos) << plan.reply.json();
    }
    EXPECT_TRUE(directory.records().empty());
}

TEST_F(AccessApi, a_record_of_a_newer_version_lets_nobody_in_who_depends_on_it) {
    call("POST", "groups/g");
    call("POST", "users/ada", R"({"groups": ["g"]})");
    EXPECT_EQ(directory.account("ada")->problem, "");
    pb::ChangeIdentities change;
    change.set_version(table.version());
    change.add_records()->set_path("groups/g");
    change.mutable_records(0)->set_json(R"({"only_on_sundays": true})");
    commit(change);
    EXPECT_NE(directory.account("ada")->problem, "");
}

}  // namespace
}  // namespace sandstore
