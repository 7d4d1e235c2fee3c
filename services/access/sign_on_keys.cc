#include "services/access/sign_on_keys.h"

#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "services/access/audit_chain.h"

namespace sandstore {

AccessPlan plan_sign_on_key(const pb::AccessCall& call, const TemporaryKeys& keys, std::string_view access_key) {
    if (call.method() != "POST") return {access_error(405, "method not allowed; use POST"), {}};
    const TemporaryKeys::Key* own = keys.find(access_key);
    if (own == nullptr || own->grant.subject.empty() || own->grant.is_from_sts) {
        const std::string why = "this requires a session or token of an identity provider";
        return {access_error(403, "permission denied: " + why), {}, why};
    }
    // An ignored field could have been meant to restrict the key.
    if (std::string ignored;
        !call.json().empty() && parse_json(call.json(), &ignored) != Json::Value(Json::objectValue))
        return {access_error(400, "this request takes no fields"), {}};
    KeyGrant grant = own->grant;
    grant.is_from_sts = true;
    const TemporaryKeys::Key* key = keys.find(keys.issue(grant));
    if (key == nullptr) return {access_error(400, "the token matches too many groups"), {}};
    Json::Value json;
    json["name"] = std::string(key_id_of(key->token));
    json["secret"] = key->secret;
    json["session_token"] = key->token;
    json["expires_at_ms"] = Json::UInt64{grant.expires_us / 1000};
    AccessPlan plan;
    plan.reply.set_code(201);
    plan.reply.set_json(json_line(json) + "\n");
    plan.subject = str_cat(key_id_of(key->token), " until ", iso_time(grant.expires_us));
    return plan;
}

}  // namespace sandstore
