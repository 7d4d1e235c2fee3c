#include "services/api/single_sign_on.h"

#include "runtime/text/base64.h"
#include "runtime/text/percent.h"
#include "services/access/provider_record.h"
#include "services/api/calls.h"
#include "services/s3/protocol/words.h"
#include "services/s3/protocol/xml.h"

namespace sandstore::api {
namespace {

constexpr std::string_view kProvidersPath = "/session/providers";
constexpr std::string_view kAttemptCookie = "sandstore-login";
constexpr size_t kAttemptCookiesBytesMax = 3000;  // Proxies limit a header to 8 KiB, and the session needs up to half.
constexpr uint64_t kAttemptLifetimeS = 900;
constexpr size_t kReturnPageBytesMax = 1024;
constexpr size_t kCookieTokenBytesMax = 3900;  // Browsers drop cookies over 4096 bytes.
constexpr size_t kProviderErrorBytesMax = 200;

std::string attempt_key(const ClusterKey& key) {
    return Signer(key.for_sessions()).sign("login attempts");
}

// Each attempt has its own cookie, so that several tabs can log in. A node of release 0.5 finds only the plain name.
std::string attempt_cookie_name(const RequestAccess& access, std::string_view state) {
    constexpr size_t kStateBytes = 8;
    if (!access.keeper->cache().directory().has_own_uids()) return std::string(kAttemptCookie);
    return str_cat(kAttemptCookie, "-", state.substr(0, kStateBytes));
}

// The provider's redirect comes from another site, so SameSite=Strict would withhold the cookie.
std::string attempt_cookie(std::string_view name, std::string_view value, bool is_secure) {
    return str_cat("Set-Cookie: ", name, "=", value, "; Path=/; Max-Age=", value.empty() ? 0 : kAttemptLifetimeS,
                   "; HttpOnly; SameSite=Lax", is_secure ? "; Secure" : "", "\r\n");
}

// Deletes the oldest attempts, which browsers send first, until a cookie of `bytes` fits beside the others.
std::string drop_old_attempts(const RequestHead& head, size_t bytes, bool is_secure) {
    const auto cookies = s3::list_in(head.header("cookie"), ";");
    std::string lines;
    for (auto cookie = cookies.rbegin(); cookie != cookies.rend(); ++cookie) {
        if (!cookie->starts_with(str_cat(kAttemptCookie, "-"))) continue;
        bytes += cookie->size();
        if (bytes > kAttemptCookiesBytesMax)
            lines += attempt_cookie(cookie->substr(0, cookie->find('=')), "", is_secure);
    }
    return lines;
}

// Returns null unless the browser has an attempt with this state that has not expired.
Json::Value attempt_in(const RequestAccess& access, const RequestHead& head, const std::string& state) {
    for (const std::string_view cookie : s3::list_in(head.header("cookie"), ";")) {
        if (!cookie.starts_with(kAttemptCookie)) continue;
        const std::string sealed = base64url_decode(cookie.substr(cookie.find('=') + 1)).value_or("");
        for (const ClusterKey& key : access.keeper->options().key.accepted()) {  // Two during a key rotation.
            std::string ignored;
            const auto fields = parse_json(unseal(attempt_key(key), "state " + state, sealed).value_or(""), &ignored);
            if (fields && access.keeper->dispatcher().wall_us() < (*fields)["until_us"].asUInt64()) return *fields;
        }
    }
    return {};
}

std::string callback_parameter(const RequestHead& head, std::string_view name) {
    for (std::string_view pair : s3::list_in(head.query(), "&")) {
        if (s3::take_until(&pair, "=") == name) return percent_decode(pair, true).value_or("");
    }
    return "";
}

HttpAnswerText failure_page(const pb::Status& status) {
    HttpAnswerText answer = refusal_of(status);
    answer.type = "text/html; charset=utf-8";
    answer.headers +=
        "Content-Security-Policy: default-src 'none'; style-src 'self'; img-src data:\r\nReferrer-Policy: "
        "no-referrer\r\n";
    answer.body = str_cat(
        R"(<!doctype html><html lang="en"><title>Login failed</title><link rel="icon" href="data:,">)",
        R"(<link rel="stylesheet" href="console/console.css"><body class="logged-out">)",
        R"(<main><div class="card login stack"><h1>Login failed</h1>)",
        s3::XmlWriter().add("p", status.message()).finish(), R"(<a href="./">Back to the login</a></div></main>)");
    return answer;
}

Task<HttpAnswerText> list_providers(Gatekeeper& keeper) {
    constexpr std::string_view kPrefix = "providers/";
    if (!keeper.cache().is_fresh() && !keeper.cache().is_cut_off()) {
        const Awaited<bool> renewed;
        keeper.cache().renew(0, renewed.callback());
        co_await renewed;
    }
    Json::Value list(Json::arrayValue);
    const Directory::Records& records = keeper.cache().directory().records();
    for (auto at = records.lower_bound(kPrefix); at != records.end() && at->first.starts_with(kPrefix); ++at) {
        const Json::Value& provider = at->second.fields;
        if (!provider.isMember("client_id") || provider["disabled"].asBool()) continue;
        Json::Value& entry = list.append(Json::objectValue);
        entry["name"] = at->first.substr(kPrefix.size());
        entry["display_name"] = provider.get("display_name", entry["name"]);
    }
    co_return HttpAnswerText{200, kJsonType, json_line(list) + "\n"};
}

// Only the page knows its URL in front of a proxy. The provider accepts only redirect URLs that are registered there.
Task<HttpAnswerText> begin_sign_on(RequestAccess& access, const RequestHead& head, const std::string& body) {
    if (head.header("x-csrf-token").empty())
        co_return error_answer(403, "a login requires an X-CSRF-Token header (any value)");
    std::string error;
    const Json::Value asked = parse_json(body, &error).value_or(Json::Value());
    const auto text = [&asked](const char* name) {
        return asked.isObject() ? json_string(asked, name).value_or("") : "";
    };
    LoginAttempt attempt;
    attempt.provider = text("provider");
    attempt.redirect_url = text("redirect_url");
    if (!is_web_url(attempt.redirect_url) || !attempt.redirect_url.ends_with(kLoginCallbackPath))
        co_return error_answer(400, str_cat("expected provider, and a redirect_url that ends in ", kLoginCallbackPath));
    std::string url;
    const pb::Status status = co_await access.keeper->providers()->begin_login(&attempt, &url);
    if (status.code() != pb::STATUS_OK) co_return refusal_of(access.refuse(status));
    Json::Value kept, result;
    kept["provider"] = attempt.provider;
    kept["redirect_url"] = attempt.redirect_url;
    kept["nonce"] = attempt.nonce;
    kept["verifier"] = attempt.verifier;
    kept["until_us"] = access.keeper->dispatcher().wall_us() + kAttemptLifetimeS * s3::kSecondUs;
    const std::string page = percent_encode(text("page"), "-._~/?=&%+");
    if (!page.empty() && page.size() <= kReturnPageBytesMax) kept["page"] = "#" + page;
    const std::string sealed =
        base64url_encode(seal(attempt_key(access.keeper->options().key), "state " + attempt.state, json_line(kept)));
    result["url"] = url;
    const bool is_secure = attempt.redirect_url.starts_with("https://");
    co_return HttpAnswerText{200, kJsonType, json_line(result) + "\n",
                             attempt_cookie(attempt_cookie_name(access, attempt.state), sealed, is_secure) +
                                 drop_old_attempts(head, sealed.size(), is_secure)};
}

Task<HttpAnswerText> finish_sign_on(RequestAccess& access, WebSessions& sessions, const RequestHead& head) {
    const auto refuse = [&access](std::string_view why) {
        return failure_page(access.refuse(make_status(pb::STATUS_EPERM, why)));
    };
    const std::string state = callback_parameter(head, "state"), code = callback_parameter(head, "code");
    const Json::Value kept = attempt_in(access, head, state);
    if (kept.isNull())
        co_return refuse("this login has expired, or was started in another browser or under another host name");
    if (code.empty()) {
        const std::string error = callback_parameter(head, "error").substr(0, kProviderErrorBytesMax);
        co_return refuse("the provider refused the login: " + percent_encode(error, "_ "));
    }
    const LoginAttempt attempt{kept["provider"].asString(), kept["redirect_url"].asString(), state,
                               kept["nonce"].asString(), kept["verifier"].asString()};
    WebIdentity identity = co_await access.keeper->providers()->finish_login(attempt, code);
    access.guest.subject = identity.grant.label;
    if (identity.status.code() != pb::STATUS_OK) co_return failure_page(access.refuse(identity.status));
    identity.grant.expires_us =
        access.keeper->dispatcher().wall_us() + (identity.lifetime_us == 0 ? kWebSessionUs : identity.lifetime_us);
    access.guest.access_key = access.keeper->temporary_keys().issue(identity.grant);
    if (access.guest.access_key.size() > kCookieTokenBytesMax)
        co_return refuse("the token matches too many groups for a cookie");
    Need need;
    need.changes = true;
    need.door = "cluster";
    const pb::Status status = co_await access.authorize(need);
    if (status.code() != pb::STATUS_OK) co_return failure_page(status);
    const bool is_secure = attempt.redirect_url.starts_with("https://");
    co_return HttpAnswerText{303, kTextType, "",
                             str_cat("Location: ./", kept["page"].asString(), "\r\nReferrer-Policy: no-referrer\r\n",
                                     sessions.open(access.guest.access_key, is_secure, &access.csrf_token),
                                     attempt_cookie(attempt_cookie_name(access, state), "", is_secure))};
}

}  // namespace

bool is_sign_on_path(std::string_view path) {
    return path == kProvidersPath || path == kLoginCallbackPath;
}

Task<HttpAnswerText> serve_sign_on(RequestAccess& access, WebSessions& sessions, const RequestHead& head,
                                   const std::string& body) {
    access.operation = "login";
    const bool is_callback = head.path() == kLoginCallbackPath;
    if (is_callback && head.method == "GET") co_return co_await finish_sign_on(access, sessions, head);
    if (!is_callback && head.only_reads()) co_return co_await list_providers(*access.keeper);
    if (!is_callback && head.method == "POST") co_return co_await begin_sign_on(access, head, body);
    HttpAnswerText answer = error_answer(405, "method not allowed");
    answer.headers = is_callback ? "Allow: GET\r\n" : "Allow: GET, POST\r\n";
    co_return answer;
}

}  // namespace sandstore::api
