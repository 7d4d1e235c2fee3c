#include "net/curl/response_policy.h"

#include <gtest/gtest.h>

#include <string>

namespace sandstore {
namespace {

TEST(ResponsePolicy, statuses_have_one_meaning) {
    const auto kind_of = [](int code) { return classify_response(code, {}, 0).kind; };
    for (const int code : {408, 429, 509}) EXPECT_EQ(kind_of(code), ResponseClass::kThrottled) << code;
    for (const int code : {0, 502, 503, 504, 522}) EXPECT_EQ(kind_of(code), ResponseClass::kUnavailable) << code;
    for (const int code : {304, 400, 403, 404, 501, 507}) EXPECT_EQ(kind_of(code), ResponseClass::kRefused) << code;
    EXPECT_EQ(kind_of(500), ResponseClass::kServerError);
    EXPECT_EQ(kind_of(204), ResponseClass::kSuccess);
}

TEST(ResponsePolicy, retry_after_has_two_forms_and_a_bound) {
    constexpr uint64_t kNowUs = uint64_t{784'111'777} * 1'000'000;  // Sun, 06 Nov 1994 08:49:37 GMT
    const auto pause_us = [](const ServiceHeaders& headers) {
        return classify_response(503, headers, kNowUs).retry_after_us;
    };
    EXPECT_EQ(pause_us({{"retry-after", "7"}}), 7'000'000U);
    EXPECT_EQ(pause_us({{"retry-after", "Sun, 06 Nov 1994 08:49:47 GMT"}}), 10'000'000U);
    EXPECT_EQ(pause_us({{"retry-after", "Mon, 07 Nov 1994 00:00:05 GMT"}, {"date", "Mon, 07 Nov 1994 00:00:00 GMT"}}),
              5'000'000U);
    EXPECT_EQ(pause_us({{"retry-after", std::string(400, '9')}}), kRetryAfterMaxUs);
    for (const char* none : {"", "-1", "soon", "Sun, 06 Nov 1994 08:00:00 GMT"})
        EXPECT_EQ(pause_us({{"retry-after", none}}), 0U) << none;
    EXPECT_EQ(classify_response(404, {{"retry-after", "7"}}, kNowUs).retry_after_us, 0U);
}

TEST(ResponsePolicy, a_redirect_never_weakens_tls_or_takes_a_secret_elsewhere) {
    const auto target = [](const ServiceRequest& request, int code, const char* location) {
        return redirect_target(request, {.code = code, .headers = {{"location", location}}}).value_or("none");
    };
    const ServiceRequest get{.url = "https://a.test/x/y"}, post{.method = "POST", .url = "http://a.test/x"};
    const ServiceRequest with_token{.url = get.url, .headers = {{"authorization", "Bearer t"}}};
    EXPECT_EQ(target(get, 301, "../z"), "https://a.test/z");
    EXPECT_EQ(target(get, 302, "https://b.test/"), "https://b.test/");
    EXPECT_EQ(target(with_token, 302, "/z"), "https://a.test/z");
    EXPECT_EQ(target(post, 308, "https://a.test/x"), "https://a.test/x");
    for (const char* location : {"http://a.test/", "ftp://a.test/", "https://u:p@b.test/", ""})
        EXPECT_EQ(target(get, 302, location), "none") << location;
    for (const char* location : {"https://b.test/", "https://a.test:444/"})
        EXPECT_EQ(target(with_token, 307, location), "none");
    EXPECT_EQ(target({.url = post.url}, 302, "http://b.test/"), "none");
    EXPECT_EQ(target(post, 302, "/login"), "none");
    EXPECT_EQ(target(post, 307, "https://b.test/"), "none");
    EXPECT_EQ(describe_failure({.code = 302, .headers = {{"location", "/login?key=1"}}}),
              "HTTP status 302 (not following the redirect to /login)");
}

}  // namespace
}  // namespace sandstore
