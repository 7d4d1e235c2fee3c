#include "services/access/directory.h"

#include "actors/fs/permissions.h"
#include "runtime/check.h"
#include "runtime/hex.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/access/people.h"
#include "services/access/records.h"
#include "services/access/user_epochs.h"
#include "services/access/user_ids.h"
#include "services/policy/decision.h"
#include "services/policy/named_users.h"
#include "services/policy/roles.h"

namespace sandstore {
namespace {

// Who may make users may give themselves anything: so administrators have it at once.
constexpr std::string_view kEverything =
    R"({"Version": "2012-10-17", "Id": "admin", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]})";
// Which files, the state decides.
constexpr std::string_view kFiles =
    R"({"Version": "2012-10-17", "Id": "exports",
        "Statement": [{"Effect": "Allow", "Action": "fs:*", "Resource": "*"}]})";

const Policy* built_in(std::string_view name) {
    static const auto kPolicies = [] {
        std::map<std::string_view, Policy> all;
        const auto add = [&all](std::string_view called, std::string_view text) {
            std::string error;
            std::optional<Policy> policy = parse_policy(text, PolicyKind::kIdentity, &error);
            SANDSTORE_CHECK(policy.has_value(), error);
            all.emplace(called, std::move(*policy));
        };
        for (const ClusterRole& role : cluster_roles()) add(role.name, role.document);
        add("everything", kEverything);
        add("files", kFiles);
        return all;
    }();
    return &kPolicies.at(name);
}

Directory::Record read_record(const std::string& path, const std::string& text) {
    Directory::Record record;
    record.text = text;
    std::string error;
    std::optional<Json::Value> fields = parse_json(text, &error);
    const RecordKind* kind = find_record_kind(path.substr(0, path.find('/')));
    if (path.starts_with("retired") && fields && fields->isObject()) record.retired = *fields;
    if (kind == nullptr || !fields || !fields->isObject()) return record;
    record.sealed = json_string(*fields, "sealed").value_or("");
    fields->removeMember("sealed");
    if (!problem_with_record(*kind, *fields).empty()) return record;
    // The sealed text starts with a random nonce.
    record.stamp = from_big_endian(base64_decode(record.sealed).value_or("").substr(0, sizeof(record.stamp)));
    const bool is_key = kind->collection == "keys";
    if (const char* field = is_key ? "policy" : "document"; fields->isMember(field)) {
        Policy policy = parse_policy(json_line((*fields)[field]), PolicyKind::kIdentity, &error).value();
        policy.name = is_key ? "the key's inline policy" : path.substr(path.find('/') + 1);
        policy.is_boundary = is_key;
        record.policy = std::make_shared<const Policy>(std::move(policy));
    }
    record.fields = std::move(*fields);
    return record;
}

constexpr std::string_view kUnreadable = "depends on a record that this node cannot read: upgrade the node";

}  // namespace

bool Account::is_root() const {
    return caller.name() == kRootUser && !is_temporary;
}

void Account::restrict(const Policy* boundary, uint64_t until_us) {
    expires_us = std::min(expires_us, until_us);
    if (boundary == nullptr) return;
    policies.push_back(boundary);
    has_own_policies = true;
}

pb::Caller Account::file_system_caller() const {
    if (!caller.unchecked()) return caller;
    const auto may = [this](std::string_view action) {
        return decide_for_prefix(access_request(principal, action, ""), policies, nullptr) == Decision::kAllow;
    };
    pb::Caller root;
    root.set_name(caller.name());
    root.set_unchecked(!has_boundary() || may("cluster:Backup") || may(kInternalAction));
    if (root.unchecked()) return root;
    root.set_trusted_host(true);
    *root.add_exports() = parse_export("/:rw").value();
    return root;
}

std::string arn_of(std::string_view noun, std::string_view name) {
    return str_cat("arn:aws:iam:::", noun, "/", name);
}

pb::ReadIdentities Directory::question() const {
    pb::ReadIdentities known;
    known.set_version(version_);
    known.set_groups_version(groups_version_);
    known.set_takes_table_changes(true);
    known.set_takes_record_changes(true);
    return known;
}

void Directory::update(const pb::Identities& identities) {
    if (identities.groups_version() != groups_version_) {
        groups_version_ = identities.groups_version();
        if (!identities.only_table_changes()) tables_.clear();
        for (const uint32_t group : identities.removed_groups()) tables_.erase(group);
        for (const pb::Identities::Table& table : identities.tables()) tables_[table.group()] = table.name();
    }
    if (std::exchange(has_own_uids_, identities.has_own_uids()) != has_own_uids_) derive_uids();
    has_expiring_people_ = identities.has_expiring_people();
    if (identities.version() == version_) return;
    version_ = identities.version();
    accounts_.clear();
    key_accounts_.clear();
    if (!identities.only_record_changes()) {
        std::set<std::string> removed;
        for (const Records* kept : {&records_, &retired_}) {
            for (const auto& [path, record] : *kept) removed.insert(removed.end(), path);
        }
        for (const pb::IdentityRecord& record : identities.records()) removed.erase(record.path());
        for (const std::string& path : removed) set_record(path, "");
    }
    for (const pb::IdentityRecord& record : identities.records()) set_record(record.path(), record.json());
    if (must_derive_uids_) derive_uids();
}

// Stored uids do not count: an administrator may give a derived uid to a second user, which must not shift it.
void Directory::derive_uids() {
    must_derive_uids_ = false;
    accounts_.clear();
    key_accounts_.clear();
    displaced_users_.clear();
    std::unordered_set<uint32_t> taken;
    for (const std::string& path : users_without_uid_) {
        Record& user = records_.at(path);
        if (!has_own_uids_) {
            if (user.fields.isMember("uid")) user = read_record(path, user.text);
            continue;
        }
        const uint32_t preferred = preferred_uid(identity_of_user(*this, path.substr(path.find('/') + 1), user.fields));
        const uint32_t uid = take_uid(preferred, &taken);
        if (uid != preferred) displaced_users_.push_back(path);
        user.fields["uid"] = uid;
        if (!user.fields.isMember("owns_nobody")) user.fields["owns_nobody"] = true;
    }
}

void Directory::set_record(const std::string& path, const std::string& text) {
    const auto user_in = [](const Record& record) { return record.fields["user"].asString(); };
    Records& kept = path.starts_with("retired") ? retired_ : records_;
    if (const auto known = kept.find(path); known != kept.end()) {
        if (known->second.text == text) return;
        paths_by_user_.erase({user_in(known->second), path});
        if (is_person(known->second.fields)) paths_by_person_.erase(person_key(known->second.fields));
        // Without displaced users, no other uid depends on this one.
        must_derive_uids_ |= users_without_uid_.erase(path) > 0 && !displaced_users_.empty();
        kept.erase(known);
    }
    if (text.empty()) return;
    const Record& added = kept.emplace(path, read_record(path, text)).first->second;
    if (const std::string user = user_in(added); !user.empty()) paths_by_user_.emplace(user, path);
    if (!path.starts_with("users/") || added.fields.isNull()) return;
    if (is_person(added.fields)) paths_by_person_[person_key(added.fields)] = path;
    if (!added.fields.isMember("uid")) must_derive_uids_ |= users_without_uid_.insert(path).second;
}

const Directory::Records::value_type* Directory::find_person(std::string_view key) const {
    const auto found = paths_by_person_.find(key);
    return found == paths_by_person_.end() ? nullptr : &*records_.find(found->second);
}

std::ranges::subrange<Directory::Records::const_iterator> Directory::records_in(std::string_view collection) const {
    const Records& kept = collection == "retired" ? retired_ : records_;
    // '0' follows '/'.
    return {kept.lower_bound(str_cat(collection, "/")), kept.lower_bound(str_cat(collection, "0"))};
}

std::vector<std::string> Directory::paths_of_user(const std::string& user) const {
    std::vector<std::string> paths;
    for (auto at = paths_by_user_.lower_bound({user, ""}); at != paths_by_user_.end() && at->first == user; ++at)
        paths.push_back(at->second);
    return paths;
}

const Directory::Record* Directory::find(std::string_view collection, std::string_view name) const {
    const auto found = records_.find(str_cat(collection, "/", name));
    return found == records_.end() ? nullptr : &found->second;
}

const std::string* Directory::table_of(uint32_t group) const {
    const auto found = tables_.find(group);
    return found == tables_.end() ? nullptr : &found->second;
}

const Account* Directory::account(std::string_view user) const {
    if (const auto known = accounts_.find(user); known != accounts_.end()) return &known->second;
    Json::Value root;
    root["role"] = "admin";
    const Record* record = find("users", user);
    if (record == nullptr && user != kRootUser) return nullptr;
    return &accounts_.emplace(user, make_account(user, user == kRootUser ? root : record->fields)).first->second;
}

const Directory::Record* Directory::find_named(std::string_view collection, std::string_view name) const {
    static const Records kShipped = [] {
        Records all;
        const auto add = [&all](const std::string& called, std::string_view actions, const char* service = "s3") {
            all[called] = read_record(
                "policies/" + called,
                str_cat(R"({"document": {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": [)",
                        actions, R"(], "Resource": ["arn:aws:)", service, R"(:::*"]}]}})"));
        };
        add("consoleAdmin", R"("s3:*")");  // Its admin: actions have no counterpart.
        add("readwrite", R"("s3:*")");
        add("readonly", R"("s3:GetBucketLocation", "s3:GetObject", "s3:GetObjectVersion")");
        add("writeonly", R"("s3:PutObject")");
        add("search", R"("search:Read")", "search");
        return all;
    }();
    if (const Record* stored = find(collection, name); stored != nullptr || collection != "policies") return stored;
    const auto shipped = kShipped.find(name);
    return shipped == kShipped.end() ? nullptr : &shipped->second;
}

const Account* Directory::account_of_key(const Record& key) const {
    const Account* user = account(key.fields["user"].asString());
    if (user == nullptr || (!key.policy && !key.fields.isMember("expires"))) return user;
    const auto [entry, is_new] = key_accounts_.try_emplace(&key, *user);
    if (is_new) {
        const std::optional<Quantity> expires = parse_moment(key.fields["expires"].asString());
        entry->second.restrict(key.policy.get(), expires ? static_cast<uint64_t>(expires->whole) : UINT64_MAX);
    }
    return &entry->second;
}

Account Directory::make_account(std::string_view name, const Json::Value& user) const {
    Account account;
    account.principal = arn_of("user", name);
    pb::Caller& caller = account.caller;
    caller.set_name(std::string(name));
    caller.set_root_squash(user["root_squash"].asBool());
    caller.set_trusted_host(user["trusted_host"].asBool());
    account.ignores_acls = user["ignore_acls"].asBool();
    add_rights(user, &account);
    for (const Json::Value& named : user["groups"]) {
        const Record* group = find("groups", named.asString());
        const Json::Value& fields = group == nullptr ? Json::Value::nullSingleton() : group->fields;
        add_rights(fields, &account);
        if (fields.isMember("gid")) caller.add_groups(fields["gid"].asUInt());
    }
    // An administrator's new files belong to root or to their directory's owner, unless somebody chose a uid.
    const uint32_t uid = user.get("uid", kNobody).asUInt();
    caller.set_uid(caller.unchecked() && is_automatic_uid(uid) ? kNobody : uid);
    caller.set_gid(user.get("gid", caller.uid()).asUInt());
    caller.set_owns_nobody(has_own_uids_ && user["owns_nobody"].asBool());
    if (!caller.exports().empty()) account.policies.push_back(built_in("files"));
    if (caller.exports_size() > kCallerListMax)
        account.problem = "has more than 64 exports, including those of its groups";
    if (caller.groups_size() > kCallerListMax) account.problem = "has more than 64 groups with a gid";
    if (user["disabled"].asBool()) account.problem = "is disabled";
    account.epoch = epoch_of_user(*this, name);
    account.caller_hash = std::hash<std::string>()(caller.SerializeAsString());
    return account;
}

void Directory::add_rights(const Json::Value& holder, Account* account) const {
    if (holder.isNull()) account->problem = kUnreadable;
    const std::string role = holder.get("role", "none").asString();
    if (role != "none") account->policies.push_back(built_in(role));
    if (role == "admin") {
        account->policies.push_back(built_in("everything"));
        account->caller.set_unchecked(true);
    }
    for (const Json::Value& text : holder["exports"])
        *account->caller.add_exports() = parse_export(text.asString()).value();
    for (const Json::Value& named : holder["policies"]) {
        const Record* record = find_named("policies", named.asString());
        if (record != nullptr && record->policy) {
            account->policies.push_back(record->policy.get());
            if (const std::string& user = account->caller.name(); names_earlier_user(*this, named.asString(), user)) {
                account->edited_policies.push_back(
                    std::make_shared<const Policy>(for_later_user(*record->policy, user)));
                account->policies.back() = account->edited_policies.back().get();
            }
            account->has_own_policies = true;
        } else {
            account->problem = kUnreadable;  // It may deny something.
        }
    }
}

}  // namespace sandstore
