#include "services/oidc/jwt.h"

#include <cjose/cjose.h>
#include <openssl/err.h>

#include <algorithm>

#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/access/identity_providers.h"

namespace sandstore::oidc {
namespace {

constexpr std::string_view kAlgorithms[] = {"RS256", "RS384", "RS512", "PS256", "PS384",
                                            "PS512", "ES256", "ES384", "ES512"};
constexpr size_t kKeysMax = 64;
constexpr size_t kTriedKeysMax = 4;  // For a token without a key ID. Each try runs on the event loop.
constexpr size_t kRsaBitsMin = 2048, kRsaBitsMax = 8192;
constexpr size_t kSubjectBytesMax = 255;  // OpenID Connect Core, section 2.
constexpr uint64_t kClockSkewUs = 60'000'000;

Json::Value object_in(std::string_view encoded) {
    std::string ignored;
    const std::optional<Json::Value> value = parse_json(base64url_decode(encoded).value_or(""), &ignored);
    return value && value->isObject() ? *value : Json::Value();
}

std::optional<uint64_t> time_us_in(const Json::Value& seconds) {
    constexpr double kYear10000 = 253'402'300'800;
    if (!seconds.isNumeric() || seconds.asDouble() < 0 || seconds.asDouble() >= kYear10000) return std::nullopt;
    return static_cast<uint64_t>(seconds.asDouble()) * 1'000'000;
}

// `_claim_names` lists aggregated and distributed claims (OpenID Connect Core, section 5.6.2), which are not fetched.
// Entra ID uses it, or one of its own two markers, for a user who has too many groups.
std::set<std::string> omitted_in(const Json::Value& claims) {
    std::set<std::string> names;
    if (const Json::Value& listed = claims["_claim_names"]; listed.isObject()) {
        for (const std::string& name : listed.getMemberNames()) names.insert(name);
    }
    if (claims["hasgroups"] == true || claims["hasgroups"] == "true" || claims.isMember("groups:src1"))
        names.insert("groups");
    return names;
}

std::string algorithms_of(const Json::Value& key) {
    std::string all;
    if (key["kty"] == "RSA") all = "RS256 RS384 RS512 PS256 PS384 PS512";
    for (const auto& [curve, algorithm] : {std::pair("P-256", "ES256"), {"P-384", "ES384"}, {"P-521", "ES512"}}) {
        if (key["kty"] == "EC" && key["crv"] == curve) all = algorithm;
    }
    if (!key.isMember("alg")) return all;
    const std::string only = json_string(key, "alg").value_or("");
    return all.find(only) == std::string::npos ? "" : only;
}

// libcjose sees only the public parameters, and only if all are present.
std::shared_ptr<cjose_jwk_t> import_key(const Json::Value& key) {
    const bool is_rsa = key["kty"] == "RSA";
    Json::Value parameters;
    for (const char* name : is_rsa ? std::vector{"kty", "n", "e"} : std::vector{"kty", "crv", "x", "y"}) {
        if (json_string(key, name).value_or("").empty()) return nullptr;
        parameters[name] = key[name];
    }
    const std::string text = json_line(parameters);
    cjose_err error{};
    cjose_jwk_t* imported = cjose_jwk_import(text.data(), text.size(), &error);
    ERR_clear_error();  // TLS connections read the same error queue.
    if (imported == nullptr) return nullptr;
    const std::shared_ptr<cjose_jwk_t> handle(imported, cjose_jwk_release);
    const size_t bits = cjose_jwk_get_keysize(imported, &error);
    return !is_rsa || (bits >= kRsaBitsMin && bits <= kRsaBitsMax) ? handle : nullptr;
}

}  // namespace

std::optional<Jwt> Jwt::parse(const std::string& text, std::string* error) {
    *error = str_cat("the token is not a signed JSON Web Token of at most ", kJwtBytesMax, " bytes");
    if (text.size() > kJwtBytesMax || std::ranges::count(text, '.') != 2) return std::nullopt;
    const size_t first = text.find('.'), last = text.rfind('.');
    const Json::Value header = object_in(text.substr(0, first));
    const Json::Value claims = object_in(text.substr(first + 1, last - first - 1));
    if (header.isNull() || claims.isNull() || !base64url_decode(text.substr(last + 1))) return std::nullopt;
    Jwt token{text, json_string(header, "alg").value_or(""), json_string(header, "kid").value_or(""), claims,
              omitted_in(claims)};
    if (std::ranges::count(kAlgorithms, token.algorithm) == 0) {
        *error = "the token's algorithm is not accepted: use RS, PS or ES with 256, 384 or 512";
    } else if (header.isMember("crit")) {
        *error = "the token requires an unsupported extension (crit)";
    } else if (last + 1 < text.size()) {
        return token;
    }
    return std::nullopt;
}

std::string Jwt::text_claim(const char* name) const {
    return json_string(claims, name).value_or("");
}

uint64_t Jwt::expires_us() const {
    return time_us_in(claims["exp"]).value_or(0);
}

bool Jwt::has_audience(const Json::Value& audience) const {
    if (!audience.isString()) return false;
    const Json::Value& named = claims["aud"];
    const auto names = [&named](const Json::Value& one) {
        return named.isArray() ? std::find(named.begin(), named.end(), one) != named.end() : named == one;
    };
    // Keycloak's access tokens name their client only as the authorized party.
    return names(audience) || ((named.isNull() || names("account")) && claims["azp"] == audience);
}

bool Jwt::has_expired(uint64_t wall_us) const {
    return time_us_in(claims["exp"]) && wall_us >= expires_us();
}

std::string Jwt::problem_with_claims(uint64_t wall_us) const {
    if (!time_us_in(claims["exp"])) return "the token has no valid expiry (exp)";
    if (has_expired(wall_us)) return "the token has expired";
    if (time_us_in(claims.get("nbf", 0)).value_or(UINT64_MAX) > wall_us + kClockSkewUs)
        return "the token is not valid yet (nbf): check the clocks";
    const std::string subject = text_claim("sub");
    if (subject.empty() || subject.size() > kSubjectBytesMax) return "the token has no valid subject (sub)";
    const bool is_other = claims.isMember("events") || claims["typ"] == "Refresh" || claims["typ"] == "Offline";
    return is_other ? "the token is neither an ID token nor an access token" : "";
}

bool Jwt::omits(std::string_view path) const {
    return std::ranges::any_of(omitted, [path](const std::string& name) {
        return path.starts_with(name) && (path.size() == name.size() || path[name.size()] == '.');
    });
}

void Jwt::add_user_info(Json::Value info) {
    for (const std::string& name : omitted_in(info)) {
        info.removeMember(name);
        if (!claims.isMember(name)) omitted.insert(name);
    }
    for (const char* name : {"iss", "aud", "azp", "exp", "nbf", "typ", "events"}) info.removeMember(name);
    // Each source can vouch only for its own address.
    if (!claims.isMember("email")) {
        claims.removeMember("email_verified");
    } else if (claims["email"] != info.get("email", {})) {
        info.removeMember("email_verified");
    }
    for (const std::string& name : info.getMemberNames()) {
        const bool replaces_omitted = !info[name].isNull() && omitted.erase(name) > 0;
        if (replaces_omitted || !claims.isMember(name)) claims[name] = info[name];
    }
}

KeySet::KeySet(const Json::Value& set) {
    if (!set.isObject()) return;
    for (const Json::Value& key : set["keys"]) {
        if (keys_.size() == kKeysMax) break;
        if (!key.isObject() || key.get("use", "sig") != "sig" || algorithms_of(key).empty()) continue;
        if (std::shared_ptr<cjose_jwk_t> handle = import_key(key))
            keys_.push_back({json_string(key, "kid").value_or(""), algorithms_of(key), std::move(handle)});
    }
}

bool KeySet::has_key(std::string_view id) const {
    return std::ranges::count(keys_, id, &Key::id) > 0;
}

bool KeySet::verifies(const Jwt& token) const {
    size_t tried = 0;
    for (const Key& key : keys_) {
        if (!token.key_id.empty() && key.id != token.key_id) continue;
        if (key.algorithms.find(token.algorithm) == std::string::npos || ++tried > kTriedKeysMax) continue;
        cjose_err error{};
        const std::unique_ptr<cjose_jws_t, void (*)(cjose_jws_t*)> signature(
            cjose_jws_import(token.text.data(), token.text.size(), &error), cjose_jws_release);
        const bool is_valid =
            signature && cjose_jws_verify(signature.get(), static_cast<cjose_jwk_t*>(key.handle.get()), &error);
        ERR_clear_error();
        if (is_valid) return true;
    }
    return false;
}

}  // namespace sandstore::oidc
