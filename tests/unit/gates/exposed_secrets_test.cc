// Which stored secrets are listed after a key rotation.
#include "services/access/exposed_secrets.h"

#include <gtest/gtest.h>

#include "runtime/text.h"
#include "tests/unit/gates/api_kit.h"

namespace sandstore {
namespace {

TEST(ExposedSecrets, are_those_of_earlier_keys_over_all_pages) {
    ApiKit kit;
    const auto add_provider = [&](std::string_view name, std::string_view rest) {
        const std::string json = str_cat(R"({"issuer":"https://id.test","client_id":"s3")", rest, "}");
        EXPECT_LT(kit.call("PUT", str_cat("providers/", name), json), 300U) << kit.plan.reply.json();
    };
    for (int i = 0; i < 120; ++i) {
        ASSERT_LT(kit.call("PUT", str_cat("users/u", i), "{}"), 300U);
        ASSERT_LT(kit.call("POST", "keys", str_cat(R"({"user":"u)", i, "\"}")), 300U);
    }
    add_provider("public", "");
    add_provider("sso", R"(,"secret":"the-client-secret")");
    const ClusterKey copy = kit.key;
    kit.key.replace(ClusterKey("the next key of the same cluster").with(kit.key, 1));
    ASSERT_LT(kit.call("POST", "keys", R"({"user":"u0"})"), 300U);

    std::vector<std::string> paths;
    Json::Value page;
    do {
        page = exposed_secrets(kit.directory, copy, page["after"].asString());
        for (const Json::Value& secret : page["secrets"]) paths.push_back(secret["path"].asString());
    } while (page.isMember("after"));
    ASSERT_EQ(paths.size(), 121U);
    EXPECT_EQ(paths.back(), "providers/sso");
    EXPECT_EQ(copy.open_secret("sso", "", kit.directory.find("providers", "sso")->sealed), "the-client-secret");
}

}  // namespace
}  // namespace sandstore
