// Automatic uids, and the records of people who sign on.
#include "services/access/user_ids.h"

#include <gtest/gtest.h>

#include "actors/fs/acting_user.h"
#include "runtime/text.h"
#include "services/access/identity_space.h"
#include "services/access/people.h"
#include "tests/unit/gates/api_kit.h"

namespace sandstore {
namespace {

class UserIds : public testing::Test, public ApiKit {
 protected:
    static constexpr uint32_t kUidOfBoth = 2'098'112'465;  // The first choice of u11258 and of u20203.

    void raise_level() {
        has_own_uids = true;
        call("GET", "whoami");
    }
    pb::Caller caller(std::string_view name) const { return directory.account(name)->caller; }

    static void add_person(const std::string& provider, const std::string& subject,
                           std::map<std::string, Json::Value>* people) {
        Json::Value record;
        record["issuer"] = "https://id.test";
        record["subject"] = subject;
        (*people)[str_cat(provider, "-", person_key(record))] = record;
    }
};

TEST_F(UserIds, a_new_user_gets_a_free_uid_and_keeps_it) {
    raise_level();
    call("POST", "users/u11258");
    call("POST", "users/u20203");
    EXPECT_EQ(caller("u11258").uid(), kUidOfBoth);
    call("DELETE", "users/u11258");
    call("PUT", "users/u20203", R"({"role": "reader"})");
    EXPECT_EQ(caller("u20203").uid(), kUidOfBoth + 1);
    EXPECT_FALSE(caller("u20203").owns_nobody());
    call("POST", "users/u11258");
    EXPECT_NE(caller("u11258").uid(), kUidOfBoth);
    call("POST", "users/admin", R"({"role": "admin"})");
    EXPECT_EQ(caller("admin").uid(), kNobody);
}

TEST_F(UserIds, an_earlier_user_gets_a_stable_uid_and_keeps_the_files_of_nobody) {
    call("POST", "users/u11258");
    call("POST", "users/u20203");
    EXPECT_EQ(caller("u11258").uid(), kNobody);
    EXPECT_EQ(call("PATCH", "users/u11258", R"({"owns_nobody": false})"), 400u);
    raise_level();
    EXPECT_EQ(caller("u11258").uid(), kUidOfBoth);
    EXPECT_EQ(caller("u20203").uid(), kUidOfBoth + 1);
    call("DELETE", "users/u11258");
    call("PUT", "users/u20203");
    EXPECT_EQ(caller("u20203").uid(), kUidOfBoth + 1);
    EXPECT_TRUE(ActingUser(caller("u20203"), false).has_rights(6, kNobody, 0, 0600, nullptr));
    EXPECT_TRUE(ActingUser(caller("u20203"), false).has_rights(6, 0, kNobody, 0060, nullptr));
    call("PATCH", "users/u20203", R"({"owns_nobody": false})");
    EXPECT_FALSE(ActingUser(caller("u20203"), false).has_rights(4, kNobody, kNobody, 0660, nullptr));
}

TEST_F(UserIds, only_a_restored_user_keeps_the_files_of_nobody) {
    raise_level();
    for (int repeat = 0; repeat < 2; ++repeat) {
        EXPECT_EQ(call("POST", "import", R"({"records": {"users/old": {}}, "dry_run": false})"), 200u);
        EXPECT_EQ(call("POST", "import", R"({"records": {"users/u11258": {}, "users/u20203": {}},
                                             "dry_run": false, "new_users": true})"),
                  200u);
    }
    EXPECT_TRUE(caller("old").owns_nobody());
    EXPECT_FALSE(caller("u11258").owns_nobody());
    EXPECT_NE(caller("u11258").uid(), caller("u20203").uid());
}

TEST_F(UserIds, two_providers_of_one_issuer_share_a_record) {
    raise_level();
    std::map<std::string, Json::Value> people;
    for (const char* provider : {"one", "two"}) add_person(provider, "ann", &people);
    EXPECT_EQ(plan_people(directory, people).records_size(), 1);
}

TEST_F(UserIds, jobs_displace_only_their_own_expiring_records) {
    raise_level();
    const auto enroll = [this](const std::string& provider, int from, int to) {
        std::map<std::string, Json::Value> people;
        for (int i = from; i < to; ++i) add_person(provider, str_cat(provider, i, std::string(200, 'a')), &people);
        for (auto& [name, record] : people)
            record["expires"] = expiry_text(kPersonLifetimeUs + uint64_t{1'000'000} * from);
        commit(plan_people(directory, people));
        for (const auto& [name, record] : people) ASSERT_TRUE(is_enrolled(directory, record)) << name;
    };
    enroll("staff", 0, 3);
    const std::string limited = directory.records().begin()->first;
    ASSERT_EQ(call("POST", "limits/user:" + limited.substr(limited.find('/') + 1), R"({"requests": 1})"), 201U);
    for (int from = 0; from < 5000; from += 500) enroll("jobs", from, from + 500);
    EXPECT_LE(IdentitySpace(directory).expiring_bytes, IdentityTable::kBytesMax / 4);
    EXPECT_EQ(IdentitySpace(directory).warning(), "");
    call("GET", "providers/staff/users");
    EXPECT_EQ(plan.reply.json(), "{\"kept\":1,\"removable\":2}\n");

    EXPECT_EQ(plan_expiry(directory, kPersonLifetimeUs - 1).records_size(), 0);
    EXPECT_EQ(plan_expiry(directory, kPersonLifetimeUs).records_size(), 2);
    for (int page = 0; page < 4; ++page) commit(plan_expiry(directory, 2 * kPersonLifetimeUs));
    EXPECT_EQ(std::ranges::distance(directory.records_in("users")), 1);
    EXPECT_TRUE(directory.records().contains(limited));
}

// This text is stored in users' clusters, and must never be edited.
TEST_F(UserIds, a_stored_expiring_record_is_read) {
    raise_level();
    pb::ChangeIdentities change;
    change.set_version(directory.version());
    change.add_records()->set_path("users/sso-f4eb02b0:1234");
    change.mutable_records(0)->set_json(
        R"({"expires":"2027-01-12T17:47:06Z","issuer":"http://127.0.0.1:25974","login":"erin","subject":"1234",)"
        R"("uid":2120894753})");
    commit(change);
    EXPECT_NE(directory.find_person("f4eb02b0:1234"), nullptr);
    constexpr uint64_t kExpiresUs = uint64_t{1'799'776'026} * 1'000'000;
    EXPECT_EQ(plan_expiry(directory, kExpiresUs - 1).records_size(), 0);
    EXPECT_EQ(plan_expiry(directory, kExpiresUs).records_size(), 1);
}

TEST_F(UserIds, the_largest_provider_leaves_space_for_the_others) {
    raise_level();
    for (const char* name : {"providers/jobs", "providers/staff"})
        ASSERT_EQ(call("POST", name, R"({"issuer": "https://id.test", "audiences": ["a"]})"), 201U);
    std::map<std::string, Json::Value> jobs, staff;
    add_person("jobs", "first", &jobs);
    commit(plan_people(directory, jobs));
    for (int i = 0; i < 5000; ++i) add_person("jobs", str_cat(std::string(250, 'a'), i), &jobs);
    commit(plan_people(directory, jobs));
    EXPECT_EQ(plan_people(directory, jobs).records_size(), 0);
    EXPECT_NE(IdentitySpace(directory).warning().find("the provider jobs take 83 %"), std::string::npos);
    for (int i = 0; i < 1000; ++i) add_person("staff", str_cat(i), &staff);
    EXPECT_EQ(plan_people(directory, staff).records_size(), 1000);
    for (int page = 0; page < 4; ++page) call("DELETE", "providers/jobs/users");
    EXPECT_EQ(IdentitySpace(directory).lasting_bytes_by_provider.size(), 0U);
}

TEST_F(UserIds, a_stored_name_may_have_a_direction_mark) {
    const auto add = [this](const char* name) {
        return call("PUT", "providers/a",
                    str_cat(R"({"issuer": "https://id.test", "audiences": ["a"], "display_name": ")", name, "\"}"));
    };
    EXPECT_EQ(add(R"(a\u200f)"), 201U);
    EXPECT_EQ(add(R"(a\u009b)"), 400U);
}

TEST_F(UserIds, people_leave_space_for_administrators) {
    raise_level();
    std::map<std::string, Json::Value> people;
    for (int i = 0; i < 5000; ++i) add_person("sso", str_cat(std::string(250, 'a'), i), &people);
    commit(plan_people(directory, people));
    EXPECT_GT(directory.records().size(), 3000u);
    EXPECT_LT(directory.records().size(), people.size());
    EXPECT_EQ(plan_people(directory, people).records_size(), 0);
    call("POST", "users/ada");
    EXPECT_NE(directory.account("ada"), nullptr);
}

}  // namespace
}  // namespace sandstore
