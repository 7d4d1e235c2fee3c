#include "services/oidc/provider_client.h"

#include <openssl/sha.h>

#include <algorithm>
#include <filesystem>
#include <stdexcept>

#include "net/curl/response_policy.h"
#include "net/tls/signer.h"
#include "runtime/input_text.h"
#include "runtime/json/strict_json.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "runtime/text/percent.h"
#include "services/access/provider_record.h"

namespace sandstore::oidc {
namespace {

constexpr uint64_t kProviderTimeoutMs = 10'000;
constexpr uint64_t kProviderResponseBytesMax = 256 << 10;
constexpr size_t kQuotedErrorBytesMax = 200;

std::string form_value(std::string_view text) {
    return percent_encode(text, "-._~");
}

// Returns the JSON object of a 200 response.
Task<Json::Value> call_provider(OutsideClient& outside, const Json::Value& provider, OutsideCall call) {
    const std::string url = call.request.url;
    if (!may_fetch(provider, url))
        throw std::runtime_error(
            str_cat("the provider names \"", one_line(url), "\", which is not an https:// URL (see allow_http)"));
    call.ca = provider["ca"].asString();
    call.request.timeout_ms = kProviderTimeoutMs;
    call.request.response_bytes_max = kProviderResponseBytesMax;
    const ServiceResponse response = co_await outside.send(std::move(call));
    if (response.code == 0) throw ProviderUnavailable(str_cat(url, ": ", response.error));
    std::string ignored;
    Json::Value body = parse_json(response.body, &ignored).value_or(Json::Value());
    if (response.code == 200 && body.isObject()) co_return body;
    const ResponseClass found = classify_response(response);
    std::string detail = body.isObject() ? json_string(body, "error").value_or("") : "";
    if (!body.isObject() && found.kind == ResponseClass::kSuccess) detail = "without a JSON object";
    detail.resize(std::min(detail.size(), kQuotedErrorBytesMax));
    const std::string failure =
        str_cat(url, ": ", describe_failure(response), detail.empty() ? "" : " ", one_line(detail));
    // Kubernetes responds with 401 or 403 until the record has a token_file.
    if (found.is_transient() || response.code == 401 || response.code == 403) throw ProviderUnavailable(failure);
    throw std::runtime_error(failure);
}

// Kubernetes replaces the file while the pod runs. No other kind of file may leave the node.
void add_token_from_file(const std::string& path, OutsideCall* call) {
    std::string error = "no such regular file";
    std::optional<std::string> text;
    if (std::filesystem::is_regular_file(path)) text = read_text_file(path, kJwtBytesMax, &error);
    if (text) text = std::string(trim_blanks(*text));
    if (!text || !Jwt::parse(*text, &error))
        throw std::runtime_error(str_cat("cannot use the token_file ", path, ": ", error));
    call->request.headers.emplace("authorization", "Bearer " + *text);
}

Task<Json::Value> get_document(OutsideClient& outside, const Json::Value& provider, const std::string& url) {
    OutsideCall call;
    call.request.url = url;
    if (provider.isMember("token_file"))
        call.sign = std::bind_front(add_token_from_file, provider["token_file"].asString());
    return call_provider(outside, provider, std::move(call));
}

}  // namespace

Task<ProviderMetadata> fetch_metadata(OutsideClient& outside, const Json::Value provider) {
    ProviderMetadata metadata;
    metadata.issuer = provider["issuer"].asString();
    std::string keys_url = provider["jwks_url"].asString();
    if (const std::string url = discovery_url_of(provider); !url.empty()) {
        const Json::Value document = co_await get_document(outside, provider, url);
        const auto text = [&document](const char* name) { return json_string(document, name).value_or(""); };
        if (text("issuer").empty() || (!provider.isMember("discovery_url") && text("issuer") != metadata.issuer))
            throw std::runtime_error(str_cat(url, " describes another issuer: \"", one_line(text("issuer")), "\""));
        if (metadata.issuer.empty()) metadata.issuer = text("issuer");
        if (keys_url.empty()) keys_url = text("jwks_uri");
        if (is_web_url(text("authorization_endpoint"))) metadata.authorization_url = text("authorization_endpoint");
        metadata.token_url = text("token_endpoint");
        metadata.userinfo_url = text("userinfo_endpoint");
        const Json::Value& claims = document["claims_supported"];
        metadata.may_verify_email =
            claims.empty() || std::find(claims.begin(), claims.end(), Json::Value("email_verified")) != claims.end();
        const Json::Value& methods = document["token_endpoint_auth_methods_supported"];
        metadata.takes_basic = methods.empty() || std::find(methods.begin(), methods.end(),
                                                            Json::Value("client_secret_basic")) != methods.end();
    }
    Json::Value keys = provider["jwks"];
    if (!provider.isMember("jwks")) keys = co_await get_document(outside, provider, keys_url);
    metadata.keys = KeySet(keys);
    if (metadata.keys.is_empty())
        throw std::runtime_error("the key set has no EC key, or RSA key of 2048 bits, for signatures");
    co_return metadata;
}

Task<Json::Value> redeem_code(OutsideClient& outside, Json::Value provider, ProviderMetadata metadata,
                              std::string secret, LoginAttempt attempt, std::string code) {
    const std::string client = form_value(provider["client_id"].asString());
    std::string form = str_cat("grant_type=authorization_code&code=", form_value(code),
                               "&redirect_uri=", form_value(attempt.redirect_url), "&code_verifier=", attempt.verifier);
    OutsideCall call;
    ServiceRequest& request = call.request;
    request.method = "POST";
    request.url = metadata.token_url;
    request.headers["content-type"] = "application/x-www-form-urlencoded";
    if (!secret.empty() && metadata.takes_basic) {
        request.headers.emplace("authorization", "Basic " + base64_encode(str_cat(client, ":", form_value(secret))));
    } else {
        str_append(&form, "&client_id=", client, secret.empty() ? "" : "&client_secret=", form_value(secret));
    }
    call.body = std::move(form);
    co_return co_await call_provider(outside, provider, std::move(call));
}

Task<Json::Value> fetch_user_info(OutsideClient& outside, Json::Value provider, std::string url,
                                  std::string access_token) {
    if (one_line(access_token) != access_token) throw std::runtime_error("the access token has control characters");
    OutsideCall call;
    call.request.url = std::move(url);
    call.request.headers.emplace("authorization", "Bearer " + access_token);
    co_return co_await call_provider(outside, provider, std::move(call));
}

std::string login_url(const Json::Value& provider, const ProviderMetadata& metadata, const LoginAttempt& attempt) {
    std::string scopes = provider["scopes"].empty() ? "openid profile email" : "openid";
    for (const Json::Value& scope : provider["scopes"]) {
        if (scope != "openid") str_append(&scopes, " ", scope.asString());
    }
    std::string challenge(SHA256_DIGEST_LENGTH, '\0');
    SHA256(bytes_of(std::string_view(attempt.verifier)), attempt.verifier.size(), bytes_of(challenge));
    const std::string& page = metadata.authorization_url;
    return str_cat(page, page.find('?') == std::string::npos ? "?" : "&",
                   "response_type=code&client_id=", form_value(provider["client_id"].asString()),
                   "&redirect_uri=", form_value(attempt.redirect_url), "&scope=", form_value(scopes),
                   "&state=", attempt.state, "&nonce=", attempt.nonce,
                   "&code_challenge_method=S256&code_challenge=", base64url_encode(challenge));
}

}  // namespace sandstore::oidc
