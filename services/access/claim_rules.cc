#include "services/access/claim_rules.h"

#include <sstream>

#include "runtime/input_text.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/access/records.h"
#include "services/crypto/crypto.h"

namespace sandstore {
namespace {

// A claim's own name may have dots, as "kubernetes.io" does.
const Json::Value* find_claim(const Json::Value& claims, const std::string& path) {
    if (!claims.isObject()) return nullptr;
    if (claims.isMember(path)) return &claims[path];
    for (size_t dot = path.find('.'); dot != std::string::npos; dot = path.find('.', dot + 1)) {
        if (const Json::Value* found = find_claim(claims[path.substr(0, dot)], path.substr(dot + 1))) return found;
    }
    return nullptr;
}

// Some providers send the Boolean as a string.
bool has_verified_email(const Json::Value& claims) {
    return claims["email_verified"] == true || claims["email_verified"] == "true";
}

}  // namespace

std::optional<ClaimRule> ClaimRule::parse(std::string_view text) {
    const size_t equals = text.find('='), arrow = text.rfind("=>"), colon = text.find(':', arrow);
    if (colon == std::string_view::npos || equals == arrow || text.find("=>") != arrow) return std::nullopt;
    const auto part = [text](size_t from, size_t to) { return std::string(trim_blanks(text.substr(from, to - from))); };
    const std::string noun = part(arrow + 2, colon);
    if (noun != "group" && noun != "policy" && noun != "user") return std::nullopt;
    ClaimRule rule{part(0, equals), part(equals + 1, arrow), noun == "policy" ? "policies" : noun + "s",
                   part(colon + 1, text.size())};
    if (rule.claim.empty() || rule.value.empty() || rule.value.find('*') < rule.value.size() - 1) return std::nullopt;
    const bool is_named = is_record_name(rule.name) && !(noun == "user" && rule.name == kRootUser);
    const bool is_wildcard = rule.name == "*" && rule.value.ends_with('*') && noun != "user";
    return is_named || is_wildcard ? std::optional(std::move(rule)) : std::nullopt;
}

std::vector<ClaimRule> ClaimRule::all_of(const Json::Value& provider) {
    std::vector<ClaimRule> rules;
    for (const Json::Value& text : provider["rules"]) rules.push_back(parse(text.asString()).value());
    return rules;
}

std::vector<std::string> ClaimRule::select(const Json::Value& claims) const {
    const Json::Value* found = find_claim(claims, claim);
    // Many providers let their users enter any address.
    if (found == nullptr || (claim == "email" && !has_verified_email(claims))) return {};
    std::vector<std::string> names;
    const auto consider = [&](std::string_view text) {
        const std::string_view prefix(value.data(), value.size() - 1);
        if (value.ends_with('*') ? text.starts_with(prefix) : text == value)
            names.emplace_back(name == "*" ? text.substr(prefix.size()) : std::string_view(name));
    };
    if (found->isArray()) {
        for (const Json::Value& each : *found) {
            if (each.isString()) consider(each.asString());
        }
    } else if (found->isString() && collection == "policies" && name == "*") {  // MinIO's "readonly,reports".
        std::istringstream list(found->asString());
        for (std::string each; std::getline(list, each, ',');) consider(trim_blanks(each));
    } else if (found->isString() || found->isBool() || found->isInt64()) {
        consider(found->asString());
    }
    return names;
}

bool ClaimRule::can_decide(const Json::Value& claims) const {
    return find_claim(claims, claim) != nullptr && (claim != "email" || claims.isMember("email_verified"));
}

std::string ClaimRule::digest() const {
    constexpr size_t kDigestBytes = 6;
    return base64url_encode(Signer(claim).sign(str_cat(collection, "/", name, " ", value)).substr(0, kDigestBytes));
}

std::string ClaimRule::revocation_name(std::string_view provider) const {
    return str_cat("rule ", provider, " ", digest());
}

}  // namespace sandstore
