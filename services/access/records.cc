#include "services/access/records.h"

#include <arpa/inet.h>

#include <algorithm>

#include "actors/fs/limits.h"
#include "actors/fs/path.h"
#include "runtime/json/strict_json.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "services/access/claim_rules.h"
#include "services/access/people.h"
#include "services/access/provider_record.h"
#include "services/policy/policy.h"
#include "services/policy/roles.h"

namespace sandstore {
namespace {

using Type = RecordField::Type;

constexpr size_t kRecordNameBytesMax = 64;
constexpr size_t kExportBytesMax = 512;

constexpr RecordField kUserFields[] = {{"role", Type::kRole},
                                       {"uid", Type::kId},
                                       {"gid", Type::kId},
                                       {"groups", Type::kNames},
                                       {"policies", Type::kNames},
                                       {"exports", Type::kExports},
                                       {"root_squash", Type::kSwitch},
                                       {"trusted_host", Type::kSwitch},
                                       {"ignore_acls", Type::kSwitch},
                                       {"owns_nobody", Type::kSwitch},
                                       {"login", Type::kClaim},
                                       {"issuer", Type::kClaim},
                                       {"subject", Type::kClaim},
                                       {"expires", Type::kClaim},
                                       {"disabled", Type::kSwitch}};
constexpr RecordField kGroupFields[] = {
    {"role", Type::kRole}, {"gid", Type::kId}, {"policies", Type::kNames}, {"exports", Type::kExports}};
constexpr RecordField kKeyFields[] = {
    {"user", Type::kUser}, {"disabled", Type::kSwitch}, {"expires", Type::kTime}, {"policy", Type::kBoundary}};
constexpr RecordField kProviderFields[] = {
    {"issuer", Type::kText},      {"audiences", Type::kTexts},   {"rules", Type::kRules},
    {"client_id", Type::kText},   {"display_name", Type::kText}, {"scopes", Type::kTexts},
    {"redirect_url", Type::kUrl}, {"lifetime", Type::kLifetime}, {"discovery_url", Type::kUrl},
    {"jwks_url", Type::kUrl},     {"jwks", Type::kKeySet},       {"ca", Type::kCertificates},
    {"token_file", Type::kText},  {"allow_http", Type::kSwitch}, {"owns_nobody", Type::kSwitch},
    {"disabled", Type::kSwitch},
};
constexpr RecordField kPolicyFields[] = {{"document", Type::kDocument}};
constexpr RecordField kLimitFields[] = {
    {"requests", Type::kAmount}, {"bytes", Type::kAmount}, {"in_flight", Type::kAmount}};

constexpr RecordKind kKinds[] = {
    {"users", "user", "User", kUserFields},     {"groups", "group", "Group", kGroupFields},
    {"keys", "key", "AccessKey", kKeyFields},   {"policies", "policy", "Policy", kPolicyFields},
    {"limits", "limit", "Limit", kLimitFields}, {"providers", "provider", "Provider", kProviderFields},
};

bool is_name(std::string_view name) {
    const auto is_letter = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
    };
    const auto is_allowed = [&](char c) { return is_letter(c) || c == '-' || c == '_' || c == '.' || c == '@'; };
    return !name.empty() && name.size() <= kRecordNameBytesMax && is_letter(name[0]) &&
           std::ranges::all_of(name, is_allowed);
}

// As a node writes it: another spelling would never match.
bool is_address(const std::string& text) {
    const int family = text.find(':') == std::string::npos ? AF_INET : AF_INET6;
    in6_addr address{};
    char again[INET6_ADDRSTRLEN];
    return inet_pton(family, text.c_str(), &address) == 1 && text == inet_ntop(family, &address, again, sizeof(again));
}

bool is_limit_name(std::string_view name) {
    if (name == "user" || name == "source") return true;
    const std::string_view whose = name.substr(name.find(':') + 1);
    if (name.starts_with("api:"))
        return whose == "fs" || whose == "kv" || whose == "s3" || whose == "search" || whose == "cluster" ||
               whose == "iam";
    return (name.starts_with("user:") && (is_name(whose) || is_person_name(whose))) ||
           (name.starts_with("source:") && is_address(std::string(whose)));
}

bool is_list_of(const Json::Value& list, bool (*is_good)(std::string_view)) {
    return list.isArray() && list.size() <= kCallerListMax &&
           std::all_of(list.begin(), list.end(),
                       [&](const Json::Value& one) { return one.isString() && is_good(one.asString()); });
}

std::string problem_with_document(const Json::Value& document) {
    const std::string text = json_line(document);
    std::string error;
    if (!parse_policy(text, PolicyKind::kIdentity, &error)) return error;
    // A Deny that never applies is worse than none.
    if (text.find("\"arn:aws:fs:") == std::string::npos) return "";
    return "files have no ARNs: exports and file modes control access to them; use the resource \"*\" with fs:Read and "
           "fs:Write";
}

// Stored records may have direction marks, as names in right-to-left scripts do, and must stay readable.
bool is_field_text(std::string_view text) {
    constexpr size_t kTextBytesMax = 1024;
    for (std::string_view rest = text; !rest.empty(); rest.remove_prefix(1)) {
        const std::string_view start = rest.substr(0, rest.starts_with('\xc2') ? 2 : 1);
        if (one_line(start) != start) return false;
    }
    return !text.empty() && text.size() <= kTextBytesMax;
}

bool is_public_key_set(const Json::Value& set) {
    if (!set.isObject() || !set["keys"].isArray() || set["keys"].empty()) return false;
    return std::all_of(set["keys"].begin(), set["keys"].end(), [](const Json::Value& key) {
        return key.isObject() && !key.isMember("d") && !key.isMember("k");
    });
}

std::string problem_with_value(Type type, const Json::Value& value) {
    const std::string word = value.isString() ? value.asString() : "";
    switch (type) {
        case Type::kRole: {
            const bool is_known = word == "none" || std::ranges::count(cluster_roles(), word, &ClusterRole::name) > 0;
            return is_known ? "" : "expected admin, operator, reader or none";
        }
        case Type::kId:
            return value.isUInt() && value.asUInt() != UINT32_MAX ? "" : "expected a number from 0 to 4294967294";
        case Type::kAmount:
            return value.isUInt64() ? "" : "expected a whole number; 0 means unlimited";
        case Type::kSwitch:
            return value.isBool() ? "" : "expected true or false";
        case Type::kNames:
            return is_list_of(value, is_name) ? "" : "expected a list of at most 64 names";
        case Type::kUser:
            if (is_person_name(word)) return "a provider's user can have only temporary keys";
            return value.isString() && is_name(value.asString()) ? "" : "expected a user name";
        case Type::kExports:
            if (is_list_of(value, [](std::string_view text) { return parse_export(text).has_value(); })) return "";
            return "expected a list of at most 64 exports, such as /users/ada:rw, /pub:ro or /drop:rw:squash";
        case Type::kDocument:
        case Type::kBoundary:
            return problem_with_document(value);
        case Type::kTime:
            if (word.find('-') != std::string::npos && parse_moment(word) > Quantity()) return "";
            return "expected a date or time such as 2030-01-31 or 2030-01-31T12:00:00Z";
        case Type::kLifetime:
            if (value.isUInt() && value.asUInt() >= 1 && value.asUInt() <= kTemporaryKeyMaxUs / 1'000'000) return "";
            return "expected 1 to 43200 seconds (12h)";
        case Type::kText:
            return is_field_text(word) ? "" : "expected one line of at most 1024 bytes";
        case Type::kClaim:
            return value.isString() ? "" : "expected a string";
        case Type::kTexts:
            return is_list_of(value, is_field_text) ? "" : "expected a list of at most 64 strings";
        case Type::kUrl:
            return is_web_url(word) ? "" : "expected an http:// or https:// URL";
        case Type::kRules:
            if (is_list_of(value, [](std::string_view text) { return ClaimRule::parse(text).has_value(); })) return "";
            return "expected a list of at most 64 rules, such as 'groups=/eng => group:engineers' or 'sub=1234 => "
                   "user:ada'";
        case Type::kCertificates:
            if (word.find("BEGIN CERTIFICATE") != std::string::npos && word.find("PRIVATE KEY") == std::string::npos)
                return "";
            return "expected PEM certificates without a private key";
        case Type::kKeySet:
            return is_public_key_set(value) ? "" : R"(expected a JSON Web Key Set, {"keys": [...]}, of public keys)";
    }
    return "";
}

}  // namespace

const RecordKind* find_record_kind(std::string_view collection) {
    const auto* found = std::ranges::find(kKinds, collection, &RecordKind::collection);
    return found == std::end(kKinds) ? nullptr : found;
}

std::string problem_with_name(const RecordKind& kind, std::string_view name) {
    if (kind.collection == "limits") {
        if (is_limit_name(name)) return "";
        return "a rate limit must be named user (each user), user:NAME, source (each address), source:ADDRESS, api:fs, "
               "api:kv, api:s3, api:search, api:cluster or api:iam";
    }
    if (kind.collection == "users" && name == kRootUser) return "root is a built-in user and cannot be changed";
    if (kind.collection == "users" && is_person_name(name)) return "";
    return is_name(name)
               ? ""
               : "a name must have 1 to 64 letters, digits, '-', '_', '.' or '@', and start with a letter or digit";
}

std::string problem_with_record(const RecordKind& kind, const Json::Value& record) {
    if (!record.isObject()) return "expected a JSON object";
    std::string known;
    size_t found = 0;
    for (const RecordField& field : kind.fields) {
        str_append(&known, known.empty() ? "" : ", ", field.name);
        const bool is_needed = field.type == Type::kUser || field.type == Type::kDocument;
        if (!record.isMember(field.name)) {
            if (is_needed) return str_cat("a ", kind.noun, " requires the field ", field.name);
            continue;
        }
        ++found;
        const std::string problem = problem_with_value(field.type, record[field.name]);
        if (!problem.empty()) return str_cat(field.name, ": ", one_line(problem));
    }
    if (found != record.size()) return str_cat("a ", kind.noun, " accepts only these fields: ", known);
    return kind.collection == "providers" ? problem_with_provider(record) : "";
}

bool is_record_name(std::string_view name) {
    return is_name(name);
}

std::optional<pb::Export> parse_export(std::string_view text) {
    const auto take = [&text](std::string_view end) {
        const bool is_there = text.ends_with(end);
        if (is_there) text.remove_suffix(end.size());
        return is_there;
    };
    pb::Export rule;
    rule.set_squash(take(":squash"));
    rule.set_writable(take(":rw"));
    if (!rule.writable() && !take(":ro")) return std::nullopt;
    ParsedPath path;
    if (!text.starts_with('/') || text.size() > kExportBytesMax || !parse_path(text, &path).ok()) return std::nullopt;
    rule.set_path(std::string(text));
    return rule;
}

}  // namespace sandstore
