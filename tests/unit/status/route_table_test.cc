#include "services/http/route_table.h"

#include <gtest/gtest.h>

namespace sandstore {
namespace {

struct TestRoute {
    std::string_view methods;
    std::string_view paths;
};

constexpr TestRoute kTestRoutes[] = {
    {"GET HEAD", "/{name} /{name}/rows"}, {"DELETE", "/{name}"}, {"POST", "/fixed"}, {"GET", "/rest/*"}};

// The number of the route and its value, or the allowed methods.
std::string routed(std::string_view method, std::string_view path) {
    const auto match = RouteTable<TestRoute>(kTestRoutes).match(method, path);
    return match.route == nullptr ? match.allowed : str_cat(match.route - kTestRoutes, ":", match.value);
}

TEST(RouteTable, a_literal_wins_whatever_the_method) {
    EXPECT_EQ(routed("GET", "/a/rows"), "0:a");
    EXPECT_EQ(routed("DELETE", "/a"), "1:a");
    EXPECT_EQ(routed("POST", "/fixed"), "2:");
    EXPECT_EQ(routed("GET", "/fixed"), "POST");
    EXPECT_EQ(routed("PUT", "/a"), "GET, DELETE, HEAD");
    EXPECT_EQ(routed("GET", "/rest/rows"), "3:");
}

TEST(RouteTable, only_a_star_matches_empty_or_further_segments) {
    for (const char* path : {"", "a", "/", "/a/", "//rows", "/a/rows/"}) EXPECT_EQ(routed("GET", path), "") << path;
    for (const char* path : {"/rest/", "/rest/1/2/3/4/5/6/7/8/9/"}) EXPECT_EQ(routed("GET", path), "3:") << path;
}

}  // namespace
}  // namespace sandstore
