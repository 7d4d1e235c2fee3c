#include "services/access/provider_record.h"

#include <algorithm>

#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kWebUrlBytesMax = 1024;

std::string_view authority_in(std::string_view url) {
    url.remove_prefix(url.find("//") + 2);
    return url.substr(0, url.find_first_of("/?"));
}

}  // namespace

bool is_web_url(std::string_view text) {
    if (text.size() > kWebUrlBytesMax || !(text.starts_with("http://") || text.starts_with("https://"))) return false;
    const std::string_view authority = authority_in(text);
    return !authority.empty() && authority.find('@') == std::string_view::npos &&
           std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~' && c != '#' && c != '\\'; });
}

bool may_fetch(const Json::Value& provider, std::string_view url) {
    if (!is_web_url(url)) return false;
    const std::string host = str_cat(authority_in(url), ":");
    return url.starts_with("https://") || provider["allow_http"].asBool() || host.starts_with("127.0.0.1:") ||
           host.starts_with("localhost:") || host.starts_with("[::1]:");
}

std::string discovery_url_of(const Json::Value& provider) {
    if (provider.isMember("discovery_url")) return provider["discovery_url"].asString();
    if ((provider.isMember("jwks") || provider.isMember("jwks_url")) && !provider.isMember("client_id")) return "";
    const std::string issuer = provider["issuer"].asString();
    return str_cat(issuer, issuer.ends_with('/') ? "" : "/", ".well-known/openid-configuration");
}

std::string problem_with_provider(const Json::Value& provider) {
    if (!provider.isMember("issuer") && !provider.isMember("discovery_url"))
        return "a provider requires the field issuer";
    if (provider["issuer"].asString().ends_with("/openid-configuration"))
        return "issuer: expected the iss claim of the tokens, without /.well-known/openid-configuration";
    if (provider["audiences"].empty() && !provider.isMember("client_id"))
        return "a provider requires audiences or client_id, so that tokens for other services are refused";
    if (provider.isMember("jwks") && provider.isMember("jwks_url")) return "set either jwks or jwks_url";
    if (provider.isMember("token_file") && !provider["token_file"].asString().starts_with('/'))
        return "token_file: expected an absolute path on the nodes";
    if (provider.isMember("redirect_url") && !provider["redirect_url"].asString().ends_with(kLoginCallbackPath))
        return str_cat("redirect_url: expected the web console's URL followed by ", kLoginCallbackPath);
    for (const std::string& url : {discovery_url_of(provider), provider["jwks_url"].asString()}) {
        if (url.empty() || may_fetch(provider, url)) continue;
        if (!is_web_url(url)) return "issuer: expected an https:// URL without spaces, unless jwks or jwks_url is set";
        return str_cat("anyone on the network could forge the keys from ", url, ": use https://, or set allow_http");
    }
    return "";
}

bool withdraws_trust(const Json::Value& before, const Json::Value& after) {
    const Json::Value& kept = after["audiences"];
    for (const Json::Value& audience : before["audiences"]) {
        if (std::find(kept.begin(), kept.end(), audience) == kept.end()) return true;
    }
    return before["issuer"] != after["issuer"] || before["discovery_url"] != after["discovery_url"] ||
           (before.isMember("client_id") && before["client_id"] != after["client_id"]) ||
           before["disabled"].asBool() != after["disabled"].asBool();
}

}  // namespace sandstore
