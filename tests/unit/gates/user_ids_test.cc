// Automatic uids, and the records of people who sign on.
#include "services/access/user_ids.h"

#include <gtest/gtest.h>

#include "actors/fs/acting_user.h"
#include "runtime/text.h"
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
