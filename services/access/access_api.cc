#include "services/access/access_api.h"

#include <algorithm>
#include <set>

#include "actors/root/cluster_dialect.h"
#include "actors/root/identity_table.h"
#include "runtime/flags.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "services/access/claim_rules.h"
#include "services/access/identity_space.h"
#include "services/access/join_tokens.h"
#include "services/access/logouts.h"
#include "services/access/people.h"
#include "services/access/provider_record.h"
#include "services/access/provider_users.h"
#include "services/access/records.h"
#include "services/access/sign_on_keys.h"
#include "services/access/user_epochs.h"
#include "services/access/user_ids.h"
#include "services/crypto/reseal.h"
#include "services/policy/vocabulary.h"

namespace sandstore {
namespace {

constexpr uint32_t kOk = 200, kCreated = 201, kBadRequest = 400, kNotFound = 404, kMethodNotAllowed = 405,
                   kConflict = 409, kRecordChanged = 412;

constexpr std::string_view kOwnKeys = "own-keys";
constexpr Json::ArrayIndex kOwnKeysMax = 5;

struct Target {
    const RecordKind* kind = nullptr;  // Null: there is no such collection.
    std::string name;                  // Empty: all of it.

    bool is_key() const { return kind->collection == "keys"; }
    bool is_provider() const { return kind->collection == "providers"; }
    bool has_secret() const { return is_key() || is_provider(); }
    std::string path() const { return str_cat(kind->collection, "/", name); }
};

Target target_of(std::string_view path) {
    const size_t slash = path.find('/');
    return {find_record_kind(path.substr(0, slash)),
            slash == std::string_view::npos ? "" : std::string(path.substr(slash + 1))};
}

std::optional<Json::Value> body_of(const pb::AccessCall& call, std::string* error) {
    *error = "expected a JSON object of at most 48 KiB";
    if (call.json().size() > kAccessCallBytesMax) return std::nullopt;
    std::optional<Json::Value> body = parse_json(call.json().empty() ? "{}" : call.json(), error);
    return body && body->isObject() ? body : std::nullopt;
}

AccessPlan answer(uint32_t code, const Json::Value& json) {
    AccessPlan plan;
    plan.reply.set_code(code);
    plan.reply.set_json(json_line(json) + "\n");
    return plan;
}

AccessPlan refusal(uint32_t code, std::string_view why) {
    return {access_error(code, why), {}};
}

AccessPlan denial(std::string_view why) {
    constexpr uint32_t kDenied = 403;
    return {access_error(kDenied, str_cat("permission denied: ", why)), {}, std::string(why)};
}

Json::Value shown(const std::string& name, Json::Value fields) {
    fields["name"] = name;
    return fields;
}

void add_record(const std::string& path, std::string json, AccessPlan* plan) {
    pb::IdentityRecord& record = *plan->change.add_records();
    record.set_path(path);
    record.set_json(std::move(json));
}

AccessPlan who_is(const Account& account) {
    const pb::Caller& caller = account.caller;
    Json::Value json;
    json["name"] = caller.name();
    json["administrator"] = caller.unchecked();
    if (caller.unchecked()) return answer(kOk, json);
    json["uid"] = caller.uid();
    json["gid"] = caller.gid();
    for (const uint32_t gid : caller.groups()) json["gids"].append(gid);
    for (const Policy* policy : account.policies) json["policies"].append(policy->name);
    for (const pb::Export& rule : caller.exports()) {
        json["exports"].append(str_cat(rule.path(), rule.writable() ? ":rw" : ":ro", rule.squash() ? ":squash" : ""));
    }
    return answer(kOk, json);
}

AccessPlan list(const Target& target, const Directory& directory) {
    Json::Value all(Json::arrayValue);
    const std::string prefix = target.path();
    for (const auto& [path, record] : directory.records_in(target.kind->collection)) {
        all.append(shown(path.substr(prefix.size()), record.fields));
    }
    return answer(kOk, all);
}

// Returns the record of a provider without the rules that name `target`, or nothing if it has none.
std::optional<Json::Value> without_rules_for(const Target& target, const Directory::Record& provider) {
    Json::Value kept(Json::arrayValue);
    for (const Json::Value& text : provider.fields["rules"]) {
        const ClaimRule rule = ClaimRule::parse(text.asString()).value();
        if (rule.collection != target.kind->collection || rule.name != target.name) kept.append(text);
    }
    if (kept.size() == provider.fields["rules"].size()) return std::nullopt;
    Json::Value record = provider.fields;
    record["rules"] = kept;
    record["sealed"] = provider.sealed;
    return record;
}

size_t provider_count(const Directory& directory) {
    return static_cast<size_t>(std::ranges::distance(directory.records_in("providers")));
}

// Adding a rule again must not revive the keys that its removal has ended.
void end_sessions_of_removed_rules(const Target& target, const Json::Value& before, const Json::Value& after,
                                   const Directory& directory, uint64_t wall_us, pb::ChangeIdentities* change) {
    std::set<std::string> removed;
    for (const ClaimRule& rule : ClaimRule::all_of(before)) removed.insert(rule.revocation_name(target.name));
    for (const ClaimRule& rule : ClaimRule::all_of(after)) removed.erase(rule.revocation_name(target.name));
    for (const std::string& name : removed) end_all_sessions(directory, name, wall_us, change);
}

// Nothing is left that a later record of the same name would inherit.
AccessPlan remove(const Target& target, const Directory& directory, uint64_t wall_us) {
    AccessPlan plan = answer(kOk, shown(target.name, {}));
    plan.subject = target.path();
    add_record(target.path(), "", &plan);
    const std::string collection(target.kind->collection);
    const Json::Value name = target.name;
    if (collection == "users") {
        for (const std::string& path : directory.paths_of_user(target.name)) add_record(path, "", &plan);
        const std::string limit = str_cat("limits/user:", target.name);
        if (directory.records().contains(limit)) add_record(limit, "", &plan);
    }
    const bool is_shared = collection == "groups" || collection == "policies";
    auto referring = directory.records_in("providers");
    if (is_shared) referring = {directory.records().begin(), directory.records().end()};
    for (const auto& [path, record] : referring) {
        const Json::Value& named = record.fields[collection];
        const std::optional<Json::Value> provider = without_rules_for(target, record);
        if (provider && collection == "users") {
            add_record(path, json_line(*provider), &plan);
        } else if (provider || std::find(named.begin(), named.end(), name) != named.end()) {
            return refusal(kConflict,
                           str_cat(path, " still refers to this ", target.kind->noun, ": remove the reference first"));
        }
    }
    if (is_shared && provider_count(directory) > 0)
        end_all_sessions(directory, target.path(), wall_us, &plan.change);  // Those that a wildcard rule has given it.
    if (const Json::Value& fields = directory.records().at(target.path()).fields; is_person(fields)) {
        end_all_sessions(directory, person_revocation_name(person_key(fields)), wall_us, &plan.change);
    } else if (collection == "users") {
        note_user_removed(directory, target.name, wall_us, &plan.change);
    }
    if (collection == "policies") note_policy_changed(directory, target.name, true, &plan.change);
    return plan;
}

// For a record that problem_with_record() accepts. That function also judges stored records, so it cannot be as strict.
std::string problem_with_new_policy(const Json::Value& record) {
    const std::string field = record.isMember("policy") ? "policy" : "document";
    if (!record.isMember(field)) return "";
    std::string error;
    const std::optional<Policy> policy = parse_policy(json_line(record[field]), PolicyKind::kIdentity, &error);
    if (policy) error = problem_with_vocabulary(*policy);
    return error.empty() ? "" : str_cat(field, ": ", error);
}

std::string problem_with_references(const Target& target, const Json::Value& record, const Directory& directory) {
    for (const RecordField& field : target.kind->fields) {
        if (field.type != RecordField::Type::kNames) continue;
        for (const Json::Value& name : record[field.name]) {
            if (directory.find_named(field.name, name.asString()) != nullptr) continue;
            return str_cat("no such ", find_record_kind(field.name)->noun, ": ", name.asString());
        }
    }
    // A set-up script may create a rule's policy later. Until then, tokens that match the rule are refused.
    for (const ClaimRule& rule : ClaimRule::all_of(record)) {
        if (rule.name != "*" && rule.collection != "policies" && directory.find(rule.collection, rule.name) == nullptr)
            return str_cat("no such ", find_record_kind(rule.collection)->noun, ": ", rule.name);
    }
    std::string user = record["user"].asString();
    if (target.name.starts_with("user:")) user = target.name.substr(target.name.find(':') + 1);
    return user.empty() || directory.find("users", user) != nullptr ? "" : str_cat("no such user: ", user);
}

// Enabling a key or user again must not revive the sessions that disabling it has cut off.
void end_sessions_of(const Target& target, const Directory& directory, uint64_t wall_us, pb::ChangeIdentities* change) {
    if (target.is_key()) return end_all_sessions(directory, target.name, wall_us, change);
    if (target.is_provider()) return;  // It has a new stamp.
    if (const Json::Value& fields = directory.records().at(target.path()).fields; is_person(fields))
        return end_all_sessions(directory, person_revocation_name(person_key(fields)), wall_us, change);
    end_all_sessions(directory, target.path(), wall_us, change);  // For logins through a provider.
    for (const std::string& path : directory.paths_of_user(target.name))
        end_all_sessions(directory, target_of(path).name, wall_us, change);
}

// `secret` is null if the request has none.
std::string problem_with_secret(const Target& target, const Json::Value& secret) {
    constexpr size_t kChosenSecretBytesMax = 512;
    const size_t bytes_min = target.is_key() ? 8 : 0;  // As in MinIO.
    if (secret.isNull()) return "";
    const std::string text = secret.isString() ? secret.asString() : "\n";
    const bool is_printable = std::ranges::none_of(text, [](unsigned char c) { return c < ' '; });
    if (is_printable && text.size() >= bytes_min && text.size() <= kChosenSecretBytesMax) return "";
    return str_cat("secret: expected ", bytes_min, " to ", kChosenSecretBytesMax, " printable characters");
}

// Sets the field "sealed". Sealing again ends all that was derived from the record, so that is done only if necessary.
// Returns an empty string, or why the change is refused.
std::string seal_record(const Target& target, const Json::Value& secret, const Directory::Record* before,
                        const ClusterKey& key, Json::Value* record) {
    const Json::Value& after = *record;
    const std::string user = after["user"].asString();
    std::optional<std::string> earlier;
    if (before != nullptr) {
        if (after["user"] != before->fields["user"]) return "the user of an access key cannot be changed";
        earlier = key.open_secret(target.name, user, before->sealed);
        const bool has_moved =
            after["issuer"] != before->fields["issuer"] || after["discovery_url"] != before->fields["discovery_url"];
        if (has_moved && secret.isNull() && earlier != "")
            return "the stored client secret is not sent to another issuer: give the secret again";
        const bool keeps_secret = secret.isNull() || earlier == secret.asString();
        if (keeps_secret && !(target.is_provider() && withdraws_trust(before->fields, after))) {
            (*record)["sealed"] = before->sealed;
            return "";
        }
    }
    (*record)["sealed"] = reseal_secret(key, {target.name, secret.isNull() ? earlier.value_or("") : secret.asString()},
                                        user, before == nullptr ? "" : before->sealed);
    return "";
}

// The nodes send the content of a provider's token_file to its URLs, so only root decides about either.
bool redirects_token_file(const pb::ChangeIdentities& change, const Directory& directory) {
    for (const pb::IdentityRecord& record : change.records()) {
        if (!record.path().starts_with("providers/")) continue;
        std::string ignored;
        const Json::Value after = parse_json(record.json(), &ignored).value_or(Json::Value());
        if (!after.isMember("token_file")) continue;
        const Directory::Record* before = directory.find("providers", target_of(record.path()).name);
        for (const char* field : {"token_file", "issuer", "discovery_url", "jwks_url", "ca", "allow_http"}) {
            if (before == nullptr || before->fields[field] != after[field]) return true;
        }
    }
    return false;
}

AccessPlan put(const pb::AccessCall& call, Target target, const Directory& directory, const ClusterKey& cluster_key,
               uint64_t wall_us) {
    std::string problem;
    std::optional<Json::Value> body = body_of(call, &problem);
    if (!body) return refusal(kBadRequest, problem);
    body->removeMember("expected");
    Json::Value secret;
    if (target.has_secret()) body->removeMember("secret", &secret);
    if (json_line(*body).size() > IdentityTable::kRecordBytesMax)
        return refusal(kBadRequest, "expected a JSON object of at most 32 KiB");
    if (body->get("name", {}) == target.name) body->removeMember("name");  // What GET gave can be put back.
    const Directory::Record* before = directory.find(target.kind->collection, target.name);
    const bool is_unstored_person = call.method() == "PATCH" && before == nullptr;
    Json::Value record(Json::objectValue);
    if (call.method() == "PATCH")
        record = is_unstored_person ? unstored_person(directory, target.name) : before->fields;
    if (record.isNull()) return refusal(kConflict, "this node cannot read the record: upgrade the node");
    for (const std::string& name : body->getMemberNames()) {
        record[name] = (*body)[name];
        if (record[name].isNull()) record.removeMember(name);
    }
    if (const std::optional<uint64_t> bytes = parse_size(json_string(record, "bytes").value_or("")))
        record["bytes"] = Json::UInt64{*bytes};
    problem = problem_with_record(*target.kind, record);
    if (problem.empty() && target.kind->collection == "users")
        problem = is_unstored_person ? keep_identity(unstored_person(directory, target.name), &record)
                                     : keep_person(directory, target.name, &record);
    if (problem.empty()) problem = problem_with_owner_fields(directory, record);
    if (problem.empty()) problem = problem_with_references(target, record, directory);
    if (problem.empty()) problem = problem_with_new_policy(record);
    if (problem.empty()) problem = problem_with_secret(target, secret);
    if (!problem.empty()) return refusal(kBadRequest, problem);
    if (target.is_provider() && before == nullptr && provider_count(directory) >= kProvidersMax)
        return refusal(kConflict, str_cat("too many providers (limit ", kProvidersMax, "): remove one first"));
    UidAllocator(directory).complete(target.kind->collection, target.name, &record);
    Json::Value told = record;
    Json::Value kept = record;
    const bool is_chosen_key = target.is_key() && !target.name.empty();
    if (target.is_key() && before == nullptr) {
        if (call.method() == "PUT" && secret.isNull()) return refusal(kNotFound, "no such key: " + target.name);
        const AccessKey drawn = draw_access_key();
        if (!is_chosen_key) target.name = drawn.id;
        if (secret.isNull()) told["secret"] = secret = drawn.secret;
    }
    if (target.has_secret()) problem = seal_record(target, secret, before, cluster_key, &kept);
    if (!problem.empty()) return refusal(kBadRequest, problem);
    AccessPlan plan = answer(before == nullptr ? kCreated : kOk, shown(target.name, std::move(told)));
    plan.subject = str_cat(target.path(), " ", json_line(record));
    add_record(target.path(), json_line(kept), &plan);
    if (before != nullptr)
        end_sessions_of_removed_rules(target, before->fields, record, directory, wall_us, &plan.change);
    // A session names its key only by the ID, which an earlier key may have had.
    const bool replaces_key = is_chosen_key && (before == nullptr || kept["sealed"] != before->sealed);
    if (replaces_key ||
        (before != nullptr && before->fields["disabled"].asBool() && !record.get("disabled", false).asBool()))
        end_sessions_of(target, directory, wall_us, &plan.change);
    if (is_unstored_person) {
        plan.reply.set_code(kOk);
        plan.reply.set_warning(
            str_cat(target.name, " had expired or has never signed on, and is stored now; check the spelling"));
    } else if (target.kind->collection == "users" && before == nullptr) {
        note_user_added(directory, target.name, &plan.change);
    }
    if (target.kind->collection == "policies") note_policy_changed(directory, target.name, false, &plan.change);
    return plan;
}

// Numbers are compared as a JavaScript client returns them, which does not tell 1.0 from 1.
bool is_same_json(const Json::Value& one, const Json::Value& other) {
    if (one.isNumeric() && other.isNumeric()) return one.asDouble() == other.asDouble();
    if (one.type() != other.type() || one.size() != other.size() || one.empty()) return one == other;
    for (auto left = one.begin(), right = other.begin(); left != one.end(); ++left, ++right) {
        if (left.key() != right.key() || !is_same_json(*left, *right)) return false;
    }
    return one.isArray() || one.isObject() || one == other;
}

// The change is committed only if the identities are still those that it was planned on, which makes this atomic.
bool is_as_expected(const pb::AccessCall& call, const Target& target, const Directory::Record* record) {
    std::string ignored;
    const std::optional<Json::Value> body = body_of(call, &ignored);
    if (!body || !body->isMember("expected")) return true;
    Json::Value expected = (*body)["expected"];
    if (record == nullptr || !expected.isObject()) return record == nullptr && expected.isNull();
    return is_same_json(shown(target.name, std::move(expected)), shown(target.name, record->fields));
}

AccessPlan plan(const pb::AccessCall& call, const Directory& directory, const ClusterKey& key, uint64_t wall_us) {
    const Target target = target_of(call.path());
    if (target.kind == nullptr)
        return refusal(
            kNotFound,
            "unknown resource; expected whoami, own-keys, users, groups, keys, policies, limits or providers");
    const std::string& method = call.method();
    if (target.name.empty()) {
        if (method == "POST" && target.is_key()) return put(call, target, directory, key, wall_us);
        return method == "GET" ? list(target, directory)
                               : refusal(kMethodNotAllowed, "this method requires a name in the path");
    }
    if (const std::string problem = problem_with_name(*target.kind, target.name); !problem.empty())
        return refusal(kBadRequest, problem);
    const Directory::Record* record = directory.find(target.kind->collection, target.name);
    if (const Directory::Record* shipped = directory.find_named(target.kind->collection, target.name);
        shipped != record) {
        if (method == "GET") return answer(kOk, shown(target.name, shipped->fields));
        if (method == "PATCH" || method == "DELETE")
            return refusal(kNotFound, str_cat("the policy ", target.name,
                                              " is built in; add a policy of that name to replace it"));
    }
    // DELETE ignores its body, but must not ignore a condition that cannot be read.
    if (std::string error; method == "DELETE" && call.json().find("expected") != std::string::npos) {
        if (!body_of(call, &error)) return refusal(kBadRequest, error);
    }
    if (method != "GET" && !is_as_expected(call, target, record)) {
        return refusal(kRecordChanged, str_cat("the ", target.kind->noun, " ", target.name,
                                               " has changed since it was read; nothing was changed"));
    }
    const bool makes = method == "POST" || method == "PUT";
    // Keys outlast the record of a provider's user, and a sign-on stores it again, so a lock-out must not need it.
    if (!makes && target.kind->collection == "users" && !unstored_person(directory, target.name).isNull()) {
        if (method == "PATCH") return put(call, target, directory, key, wall_us);
        return refusal(
            kNotFound,
            str_cat(
                "no such user: ", target.name,
                "; a provider's user who has expired can still have keys: use `sandstore user set` to disable them"));
    }
    if (record == nullptr && !makes)
        return refusal(kNotFound, str_cat("no such ", target.kind->noun, ": ", target.name));
    if (record != nullptr && method == "POST")
        return refusal(kConflict, str_cat(target.kind->noun, " ", target.name, " already exists"));
    if (method == "GET") return answer(kOk, shown(target.name, record->fields));
    if (method == "DELETE") return remove(target, directory, wall_us);
    if (method == "POST" || method == "PUT" || method == "PATCH") return put(call, target, directory, key, wall_us);
    return refusal(kMethodNotAllowed, "method not allowed; use GET, POST, PUT, PATCH or DELETE");
}

bool is_own_keys(const pb::AccessCall& call) {
    return call.path().substr(0, call.path().find('/')) == kOwnKeys;
}

// A user can neither get a first key nor lose the last one in this way.
AccessPlan plan_own_keys(const pb::AccessCall& call, const Account& caller, const Directory& directory,
                         const ClusterKey& key) {
    const std::string& user = caller.caller.name();
    const Target target{find_record_kind("keys"), target_of(call.path()).name};
    Json::Value keys(Json::arrayValue);
    bool is_found = false, has_other = false;
    for (const std::string& path : directory.paths_of_user(user)) {
        const Directory::Record& record = directory.records().at(path);
        keys.append(shown(target_of(path).name, record.fields));
        is_found |= path == target.path();
        has_other |= path != target.path() && !record.fields["disabled"].asBool();
    }
    if (call.method() == "GET" && target.name.empty()) return answer(kOk, keys);
    if (caller.has_restricted_key())
        return denial("a key with an expiry or an inline policy cannot manage its user's keys");
    if (call.method() == "DELETE" && !target.name.empty()) {
        if (!is_found) return refusal(kNotFound, "you have no such access key");
        if (!has_other) return refusal(kConflict, "this is your last enabled access key: create another one first");
        return remove(target, directory, 0);
    }
    if (call.method() != "POST" || !target.name.empty())
        return refusal(kMethodNotAllowed, "method not allowed; use GET or POST own-keys, or DELETE own-keys/ID");
    std::string problem;
    if (const std::optional<Json::Value> body = body_of(call, &problem); !body || !body->empty())
        return refusal(kBadRequest, "this request takes no fields");
    if (caller.is_root())
        return refusal(kConflict, "root's access keys come from the cluster key and the nodes' flags");
    if (!has_other) return refusal(kConflict, "you have no access key to rotate: ask an administrator for one");
    if (keys.size() >= kOwnKeysMax)
        return refusal(kConflict,
                       str_cat("you have ", keys.size(), " access keys (limit ", kOwnKeysMax, "): delete one first"));
    Json::Value record;
    record["user"] = user;
    pb::AccessCall as_administrator = call;
    as_administrator.set_json(json_line(record));
    return put(as_administrator, target, directory, key, 0);
}

// --- Import

constexpr std::string_view kImport = "import";

// Adds the record to `plan` unless the cluster has it already. Returns an empty string, or why it cannot be added.
// Unlike put(), this leaves the records of user_epochs.h as they were in the backup.
std::string import_record(const std::string& path, Json::Value fields, const Directory& directory,
                          const ClusterKey& key, uint64_t wall_us, bool is_dry_run, AccessPlan* plan) {
    if (!fields.isObject()) return "expected a JSON object";
    if (path == kDialectRecord) {  // A cluster that has chosen its dialect keeps it.
        if (!directory.records().contains(path)) add_record(path, json_line(fields), plan);
        return "";
    }
    const bool is_of_sessions = path.starts_with("retired-sessions/");
    if (is_of_sessions || path == "retired" || path.starts_with("retired/")) {
        const auto found = directory.retired().find(path);
        if (found == directory.retired().end()) {
            add_record(path, json_line(fields), plan);
        } else if (!is_of_sessions && found->second.retired["epoch"] != fields["epoch"]) {
            return "this cluster has removed another user of that name; restore into a new cluster";
        }
        return "";
    }
    const Target target = target_of(path);
    if (target.kind == nullptr) return "unknown kind of record";
    const std::string secret = json_string(fields, "secret").value_or("");
    if (target.is_key() && secret.empty()) return "an access key requires the field secret";
    if (target.has_secret()) fields.removeMember("secret");
    std::string problem = problem_with_name(*target.kind, target.name);
    if (problem.empty()) problem = problem_with_record(*target.kind, fields);
    if (problem.empty()) problem = problem_with_owner_fields(directory, fields);
    if (problem.empty() && is_person(fields)) {
        const auto* same = directory.find_person(person_key(fields));
        // A sign-on has stored the same record, or will.
        if (is_expiring(fields) && (same != nullptr || !directory.has_expiring_people())) return "";
        if (same != nullptr && is_dispensable(directory, *same)) {  // They have signed on before the restore.
            problem = is_dry_run ? "" : problem_with_references(target, fields, directory);
            if (same->first != path) add_record(same->first, "", plan);
            add_record(path, json_line(fields), plan);
            return problem;
        }
        if (same != nullptr && same->first != path) problem = str_cat("is the same person as ", same->first);
    }
    if (problem.empty() && !is_dry_run) problem = problem_with_references(target, fields, directory);
    if (!problem.empty()) return problem;
    const std::string user = json_string(fields, "user").value_or("");
    if (const Directory::Record* present = directory.find(target.kind->collection, target.name)) {
        const bool is_same = is_same_json(present->fields, fields) &&
                             (!target.has_secret() || key.open_secret(target.name, user, present->sealed) == secret);
        return is_same ? "" : "already exists with other settings; remove it first";
    }
    if (target.has_secret()) fields["sealed"] = key.seal_secret({target.name, secret}, user);
    if (target.is_key()) end_all_sessions(directory, target.name, wall_us, &plan->change);
    add_record(path, json_line(fields), plan);
    if (target.kind->collection == "users" && !is_person(fields))
        note_user_added(directory, target.name, &plan->change);
    return "";
}

AccessPlan plan_import(const pb::AccessCall& call, const Account& caller, const Directory& directory,
                       const ClusterKey& key, uint64_t wall_us) {
    if (call.method() != "POST") return refusal(kMethodNotAllowed, "method not allowed; use POST");
    if (!caller.is_root()) return denial("only root may import; use --cluster-key-file");
    std::string problem;
    const std::optional<Json::Value> body = body_of(call, &problem);
    if (!body) return refusal(kBadRequest, problem);
    const Json::Value& records = (*body)["records"];
    const Json::Value& dry_run = (*body)["dry_run"];
    if (!records.isObject() || !dry_run.isBool())
        return refusal(kBadRequest, "expected the object records and the boolean dry_run");
    AccessPlan plan = answer(kOk, Json::objectValue);
    UidAllocator uids(directory);
    for (const std::string& path : records.getMemberNames()) {
        Json::Value fields = records[path];
        // A backup's user without a uid was nobody. One who is new to Sandstore, or is here already, gets a uid.
        const Target target = target_of(path);
        if (path.starts_with("users/") && problem_with_record(*target.kind, fields).empty() &&
            ((*body)["new_users"] == true || directory.records().contains(path)))
            uids.complete("users", target.name, &fields);
        problem = import_record(path, std::move(fields), directory, key, wall_us, dry_run.asBool(), &plan);
        if (!problem.empty()) return refusal(kConflict, str_cat(path, ": ", problem));
    }
    if (dry_run.asBool()) plan.change.Clear();
    plan.subject = kImport;
    for (const pb::IdentityRecord& record : plan.change.records()) str_append(&plan.subject, " ", record.path());
    return plan;
}

}  // namespace

pb::AccessReply access_error(uint32_t code, std::string_view why) {
    Json::Value json;
    json["error"] = std::string(why);
    return answer(code, json).reply;
}

Need need_of(const pb::AccessCall& call, const Directory& directory, const Account* caller) {
    const Target target = target_of(call.path());
    const bool reads = call.method() == "GET";
    const char* verb = reads ? "Get" : call.method() == "DELETE" ? "Delete" : "Put";
    if (is_own_keys(call) && caller != nullptr)
        return {{}, !reads, false, "iam", {{str_cat("iam:", verb, "AccessKey"), caller->principal}}};
    if (call.path() == kSignOnKeysPath) return {{}, !reads, false, "iam", {{"sts:AssumeRoleWithWebIdentity", "*"}}};
    if (is_join_token_call(call)) return {{{"cluster:Internal", "*"}}, !reads};
    if (is_provider_users_call(call)) return {{{reads ? "iam:GetUser" : "iam:DeleteUser", "*"}}, !reads};
    if (call.path() == kImport) return {{{"iam:PutUser", "*"}}, true};
    if (target.kind == nullptr) return {};
    std::string resource = target.name.empty() ? "*" : arn_of(target.kind->noun, target.name);
    if (const Directory::Record* key = directory.find("keys", target.name); target.is_key() && key != nullptr) {
        resource = arn_of("user", key->fields["user"].asString());
    } else if (target.is_key() && (call.method() == "POST" || call.method() == "PUT")) {
        std::string ignored;
        const std::optional<Json::Value> body = body_of(call, &ignored);
        if (body) resource = arn_of("user", json_string(*body, "user").value_or(""));
    }
    return {{{str_cat("iam:", verb, target.kind->in_actions), std::move(resource)}}, !reads};
}

AccessPlan plan_access_call(const pb::AccessCall& call, const Account& caller, const Directory& directory,
                            const ClusterKey& key, uint64_t wall_us) {
    AccessPlan made = is_own_keys(call)              ? plan_own_keys(call, caller, directory, key)
                      : is_join_token_call(call)     ? plan_join_token_call(call, caller, directory, key, wall_us)
                      : is_provider_users_call(call) ? plan_provider_users_call(call, directory)
                      : call.path() == kImport       ? plan_import(call, caller, directory, key, wall_us)
                      : call.path() == "whoami" && call.method() == "GET" ? who_is(caller)
                                                                          : plan(call, directory, key, wall_us);
    // With a new key, user or rule, its holder could outlast the expiry.
    if (caller.is_from_sts && call.method() != "GET") made = denial("a temporary key cannot change identities");
    if (!caller.is_root() && redirects_token_file(made.change, directory))
        made = denial("only root may set a provider's token_file, or change where it is sent");
    keep_displaced_uids(directory, &made.change);
    made.change.set_version(directory.version());
    return made;
}

}  // namespace sandstore
