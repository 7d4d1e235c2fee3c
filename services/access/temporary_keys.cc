#include "services/access/temporary_keys.h"

#include <algorithm>
#include <set>

#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/access/claim_rules.h"
#include "services/access/logouts.h"
#include "services/access/people.h"
#include "services/access/records.h"
#include "services/access/user_ids.h"
#include "services/crypto/crypto.h"

namespace sandstore {
namespace {

constexpr size_t kCachedTokenBytesMax = 1 << 20;  // In each generation. A parsed key takes about ten times as much.
constexpr size_t kTokenHeadBytes = kTemporaryIdBytes + 1 + kTokenOwnerBytes;
constexpr size_t kTemporarySecretBytes = 20;
constexpr std::string_view kTokenFormat = "session token 1";

static_assert(kTemporaryKeyMaxUs <= kWebSessionUs, "logouts.h must remember a disabled parent until its keys expire");

// Tokens travel with every request, so the fields have positions instead of names.
std::string encode_grant(const KeyGrant& grant) {
    Json::Value list;
    for (const Json::Value& field : std::initializer_list<Json::Value>{
             grant.parent, grant.stamp, grant.issued_us, grant.expires_us, grant.policy, grant.is_from_sts,
             grant.subject, grant.label, grant.matches, grant.user_epoch})
        list.append(field);
    return json_line(list);
}

KeyGrant decode_grant(const Json::Value& list) {
    return {list[0].asString(),
            list[1].asUInt64(),
            list[2].asUInt64(),
            list[3].asUInt64(),
            list[4],
            list[5].asBool(),
            list[6].asString(),
            list[7].asString(),
            list[8],
            list[9].asUInt64()};
}

Account revoked_account(std::string_view why) {
    Account account;
    account.problem = str_cat("the temporary key or session has ended: ", why);
    return account;
}

Account checked_account(Account account) {
    if (!account.problem.empty()) account.problem = str_cat("user ", account.caller.name(), " ", account.problem);
    return account;
}

// Returns the fields of a person's record, and sets `*name` to its name. A key can be older than that record, reach
// this node before it, or outlast it; the person then has the name and the uid that the record gets.
Json::Value fields_of_person(const Directory& directory, const std::string& key, const Json::Value& provider,
                             std::string* name) {
    Json::Value user(Json::objectValue);
    if (const auto* stored = directory.find_person(key)) {
        *name = stored->first.substr(stored->first.find('/') + 1);
        user = stored->second.fields;
    } else if (directory.has_own_uids()) {
        *name = person_record_name(*name);
        user["uid"] = UidAllocator(directory).allocate(key);
    }
    if (!user.isMember("owns_nobody")) user["owns_nobody"] = provider.get("owns_nobody", true);
    return user;
}

}  // namespace

TemporaryKeys::TemporaryKeys(const ClusterKey& key, const Directory& directory, std::vector<AccessKey> root_keys)
    : directory_(directory) {
    replace_keys(key, std::move(root_keys));
}

void TemporaryKeys::replace_keys(const ClusterKey& key, std::vector<AccessKey> root_keys) {
    secrets_.clear();
    for (const ClusterKey& each : key.accepted()) secrets_.push_back(each.for_temporary_keys());
    root_keys_ = std::move(root_keys);
    recent_.clear();
    earlier_.clear();
    recent_bytes_ = 0;
}

std::string TemporaryKeys::derive(std::string_view use, std::string_view text, size_t secret) const {
    return Signer(secrets_.at(secret)).sign(str_cat(use, " ", text));
}

const AccessKey* TemporaryKeys::root_key(std::string_view id) const {
    const auto found = std::ranges::find(root_keys_, id, &AccessKey::id);
    return found == root_keys_.end() ? nullptr : &*found;
}

uint64_t TemporaryKeys::stamp_of(const std::string& access_key) const {
    if (const AccessKey* root = root_key(access_key))
        return from_big_endian(derive("stamp", root->secret).substr(0, sizeof(uint64_t)));
    const Directory::Record* record = directory_.find("keys", access_key);
    return record == nullptr ? 0 : record->stamp;
}

bool TemporaryKeys::has_same_parent(const KeyGrant& grant) const {
    if (stamp_of(grant.parent) == grant.stamp) return true;
    const AccessKey* root = root_key(grant.parent);
    for (size_t i = 1; root != nullptr && i < secrets_.size(); ++i) {
        for (const std::string& secret : root->accepted_secrets()) {
            if (derive("stamp", secret, i).starts_with(big_endian(grant.stamp))) return true;
        }
    }
    return false;
}

KeyGrant TemporaryKeys::grant_of(const std::string& access_key, uint64_t wall_us) const {
    KeyGrant grant;
    grant.parent = access_key;
    grant.stamp = stamp_of(access_key);
    grant.issued_us = std::max(wall_us, lowest_session_id(directory_, access_key));
    return grant;
}

// Each token has an encryption key of its own, so GCM's limit on random nonces does not bound their number.
std::string TemporaryKeys::issue(const KeyGrant& grant) const {
    const std::string owner = to_hex(derive("owner", str_cat(grant.parent, " ", grant.subject)));
    const std::string head = str_cat(kTemporaryIdPrefix, draw_access_key().id.substr(kTemporaryIdPrefix.size()), "~",
                                     owner.substr(0, kTokenOwnerBytes));
    return head + base64url_encode(seal(derive("token", head), kTokenFormat, encode_grant(grant)));
}

std::optional<TemporaryKeys::Key> TemporaryKeys::open(std::string_view token) const {
    const std::string_view head = token.substr(0, kTokenHeadBytes);
    const std::string sealed = base64url_decode(token.substr(head.size())).value_or("");
    size_t secret = 0;
    std::optional<std::string> text = unseal(derive("token", head), kTokenFormat, sealed);
    while (!text && ++secret < secrets_.size()) text = unseal(derive("token", head, secret), kTokenFormat, sealed);
    std::string error;
    const std::optional<Json::Value> fields = text ? parse_json(*text, &error) : std::nullopt;
    if (!fields) return std::nullopt;
    Key key;
    key.token = token;
    key.secret = to_hex(derive("secret", head, secret).substr(0, kTemporarySecretBytes));
    key.grant = decode_grant(*fields);
    if (key.grant.policy.isNull()) return key;
    key.boundary = parse_policy(json_line(key.grant.policy), PolicyKind::kIdentity, &error);
    if (!key.boundary) return std::nullopt;
    key.boundary->name = "the session policy";
    key.boundary->is_boundary = true;
    return key;
}

TemporaryKeys::Key* TemporaryKeys::load(std::string_view token) const {
    const std::string_view id = key_id_of(token);
    for (Cache* cache : {&recent_, &earlier_}) {
        const auto found = cache->find(id);
        if (found == cache->end()) continue;
        Key* key = &found->second;
        if (key->token != token) return nullptr;
        if (cache == &earlier_) {
            recent_bytes_ += token.size();
            recent_.insert(earlier_.extract(found));
        }
        return key;
    }
    std::optional<Key> key = open(token);
    if (!key) return nullptr;
    // One at a time, so that no turn frees a whole generation.
    for (size_t freed = 0; freed < 2 * token.size() && recent_bytes_ > kCachedTokenBytesMax / 2 && !earlier_.empty();)
        freed += earlier_.extract(earlier_.begin()).mapped().token.size();
    if (recent_bytes_ > kCachedTokenBytesMax) {
        earlier_ = std::exchange(recent_, {});
        recent_bytes_ = 0;
    }
    recent_bytes_ += token.size();
    return &recent_.emplace(id, std::move(*key)).first->second;
}

const TemporaryKeys::Key* TemporaryKeys::find(std::string_view token) const {
    Key* key = is_session_token(token) && token.size() <= kSessionTokenBytesMax ? load(token) : nullptr;
    const uint64_t version = 2 * directory_.version() + directory_.has_own_uids();  // Either changes the account.
    if (key == nullptr || key->version == version) return key;
    key->version = version;
    key->account = key->grant.subject.empty() ? account_of_child(key->grant) : account_of_subject(key->grant);
    key->account.restrict(key->boundary ? &*key->boundary : nullptr, key->grant.expires_us);
    key->account.is_temporary = true;
    key->account.is_from_sts = key->grant.is_from_sts;
    return key;
}

Account TemporaryKeys::account_of_child(const KeyGrant& grant) const {
    const Account* account = nullptr;
    if (root_key(grant.parent) != nullptr) {
        account = directory_.account(kRootUser);
    } else if (const Directory::Record* key = directory_.find("keys", grant.parent)) {
        if (!key->fields["disabled"].asBool() && grant.issued_us >= lowest_session_id(directory_, grant.parent))
            account = directory_.account_of_key(*key);
    }
    if (account == nullptr || !has_same_parent(grant))
        return revoked_account("its parent key was removed, disabled or replaced");
    return checked_account(*account);
}

// A lost rule, group or policy ends the key as a whole, because it may have contributed a Deny.
Account TemporaryKeys::account_of_subject(const KeyGrant& grant) const {
    const Directory::Record* provider = directory_.find("providers", grant.parent);
    if (provider == nullptr || provider->stamp != grant.stamp || provider->fields["disabled"].asBool())
        return revoked_account("its identity provider was removed, disabled or replaced");
    const auto has_ended = [&](std::string_view name) { return grant.issued_us < lowest_session_id(directory_, name); };
    Json::Value unseen = grant.matches, user(Json::objectValue);
    std::string name = grant.subject;
    std::set<std::pair<std::string, std::string>> memberships;
    for (const ClaimRule& rule : ClaimRule::all_of(provider->fields)) {
        Json::Value names;
        if (has_ended(rule.revocation_name(grant.parent)) || !unseen.removeMember(rule.digest(), &names)) continue;
        for (const Json::Value& each : names) {
            const Directory::Record* record = directory_.find_named(rule.collection, each.asString());
            const std::string path = str_cat(rule.collection, "/", each.asString());
            if (record == nullptr || record->fields.isNull() || has_ended(path))
                return revoked_account(path + " was removed or disabled");
            if (rule.collection == "users") {
                name = each.asString();
                user = record->fields;
            } else {
                memberships.emplace(rule.collection, each.asString());
            }
        }
    }
    if (!unseen.empty()) return revoked_account("a rule of its identity provider was removed");
    const std::string principal = arn_of("user", name);  // A person's record can have a shortened or earlier name.
    if (name == grant.subject) {
        const std::string key = name.substr(grant.parent.size() + 1);
        if (has_ended(person_revocation_name(key))) return revoked_account("its user was removed or disabled");
        user = fields_of_person(directory_, key, provider->fields, &name);
    }
    for (const auto& [collection, member] : memberships) {
        Json::Value& list = user[collection];
        if (std::find(list.begin(), list.end(), Json::Value(member)) == list.end()) list.append(member);
    }
    Account account = directory_.make_account(name, user);
    account.principal = principal;
    if (account.epoch != grant.user_epoch) return revoked_account("its user was removed");
    return checked_account(std::move(account));
}

}  // namespace sandstore
