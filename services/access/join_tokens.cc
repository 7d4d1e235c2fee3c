#include "services/access/join_tokens.h"

#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "services/access/audit_chain.h"

namespace sandstore {
namespace {

constexpr std::string_view kJoinTokens = "tokens";
constexpr std::string_view kJoinTokenPrefix = "tokens/";
constexpr size_t kJoinTokensMax = 100;
// A token would hand the new keys to a holder of the old ones.
constexpr const char* kRotationUnfinished =
    "a key rotation is unfinished; wait for it, or end it sooner with `sandstore cluster rotate-keys`";

// A record that cannot be read counts as expired.
struct StoredJoinToken {
    explicit StoredJoinToken(const Directory::Record& record) {
        std::string ignored;
        const Json::Value json = parse_json(record.text, &ignored).value_or(Json::Value());
        if (!json.isObject() || !json["expires_us"].isUInt64()) return;
        expires_us = json["expires_us"].asUInt64();
        sealed = json_string(json, "sealed").value_or("");
    }

    // Only the current cluster key counts.
    std::optional<std::string> secret(const ClusterKey& key, std::string_view id) const {
        return key.accepted().front().open_secret(id, kJoinTokenPrefix, sealed);
    }

    uint64_t expires_us = 0;
    std::string sealed;
};

AccessPlan join_token_reply(uint32_t code, const Json::Value& json) {
    AccessPlan plan;
    plan.reply.set_code(code);
    plan.reply.set_json(json_line(json) + "\n");
    return plan;
}

Json::Value shown_join_token(const std::string& id, uint64_t expires_us) {
    Json::Value json;
    json["id"] = id;
    json["expires"] = iso_time(expires_us);
    return json;
}

Json::Value valid_join_tokens(const Directory& directory, const ClusterKey& key, uint64_t wall_us) {
    Json::Value all(Json::arrayValue);
    for (const auto& [path, record] : directory.records()) {
        if (!path.starts_with(kJoinTokenPrefix)) continue;
        const std::string id = path.substr(kJoinTokenPrefix.size());
        const StoredJoinToken stored(record);
        if (stored.expires_us > wall_us && stored.secret(key, id)) all.append(shown_join_token(id, stored.expires_us));
    }
    return all;
}

// It also deletes the expired ones.
AccessPlan create_join_token(const pb::AccessCall& call, const Directory& directory, const ClusterKey& key,
                             uint64_t wall_us) {
    std::string ignored;
    const Json::Value body = parse_json(call.json(), &ignored).value_or(Json::Value());
    const bool has_ttl = body.isObject() && body.size() == 1 && body["ttl_seconds"].isUInt64();
    const uint64_t ttl_s = has_ttl ? body["ttl_seconds"].asUInt64() : 0;
    if (ttl_s == 0 || ttl_s > kJoinTokenTtlMaxS)
        return {access_error(400, str_cat("expected only the field ttl_seconds, from 1 to ", kJoinTokenTtlMaxS)), {}};
    if (valid_join_tokens(directory, key, wall_us).size() >= kJoinTokensMax)
        return {access_error(409, str_cat("there are already ", kJoinTokensMax, " join tokens; revoke some")), {}};
    if (key.accepted().size() > 1) return {access_error(409, kRotationUnfinished), {}};
    const std::string id = to_hex(random_bytes(kJoinTokenIdBytes));
    const std::string secret = to_hex(random_bytes(kJoinTokenSecretBytes));
    const uint64_t expires_us = wall_us + ttl_s * 1'000'000;
    Json::Value shown = shown_join_token(id, expires_us);
    shown["secret"] = secret;
    AccessPlan plan = join_token_reply(201, shown);
    plan.subject = str_cat(kJoinTokenPrefix, id, " until ", iso_time(expires_us));
    for (const auto& [path, record] : directory.records()) {
        if (path.starts_with(kJoinTokenPrefix) && StoredJoinToken(record).expires_us <= wall_us)
            plan.change.add_records()->set_path(path);
    }
    Json::Value stored;
    stored["expires_us"] = Json::UInt64{expires_us};
    stored["sealed"] = key.seal_secret({id, secret}, kJoinTokenPrefix);
    pb::IdentityRecord& record = *plan.change.add_records();
    record.set_path(str_cat(kJoinTokenPrefix, id));
    record.set_json(json_line(stored));
    return plan;
}

}  // namespace

bool is_join_token_call(const pb::AccessCall& call) {
    return call.path() == kJoinTokens || call.path().starts_with(kJoinTokenPrefix);
}

AccessPlan plan_join_token_call(const pb::AccessCall& call, const Account& caller, const Directory& directory,
                                const ClusterKey& key, uint64_t wall_us) {
    const bool names_one = call.path() != kJoinTokens;
    if (call.method() == "GET" && !names_one) return join_token_reply(200, valid_join_tokens(directory, key, wall_us));
    if (call.method() == "POST" && !names_one) {
        if (caller.is_root()) return create_join_token(call, directory, key, wall_us);
        return {access_error(403, "permission denied: only root may create a join token; run the command on a node"),
                {}};
    }
    if (call.method() != "DELETE" || !names_one)
        return {access_error(405, "method not allowed; use GET or POST tokens, or DELETE tokens/ID"), {}};
    if (!directory.records().contains(call.path())) return {access_error(404, "no such join token"), {}};
    AccessPlan plan = join_token_reply(200, Json::objectValue);
    plan.subject = call.path();
    plan.change.add_records()->set_path(call.path());
    return plan;
}

std::string problem_with_join_token(const Directory& directory, const ClusterKey& key, std::string_view id,
                                    const Gatekeeper::Proof& proof, uint64_t wall_us) {
    constexpr const char* kUnknownToken = "the join token is wrong, was revoked or has expired";
    if (key.accepted().size() > 1) return kRotationUnfinished;
    const Directory::Record* record = directory.find(kJoinTokens, id);
    if (record == nullptr) return kUnknownToken;
    const StoredJoinToken stored(*record);
    const std::optional<std::string> secret = stored.secret(key, id);
    if (!secret || !proof(*secret)) return kUnknownToken;
    return stored.expires_us > wall_us ? "" : str_cat("the join token expired at ", iso_time(stored.expires_us));
}

}  // namespace sandstore
