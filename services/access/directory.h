// The identities as one node knows them: the records of the first group's state (records.h), and what follows from them
// for each user. A plain object; directory_cache.h keeps it fresh.
#pragma once

#include <json/value.h>

#include <cstdint>
#include <map>
#include <memory>
#include <ranges>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "messages/access.pb.h"
#include "services/policy/policy.h"

namespace sandstore {

// A user with all that their groups and roles add.
struct Account {
    pb::Caller caller;
    std::string principal;  // Their ARN.
    std::vector<const Policy*> policies;
    bool has_own_policies = false;  // Beside those of roles.
    std::string problem;            // Why they are let in for nothing. Empty: they are.
    uint64_t epoch = 0;             // Tells this user from earlier ones of the same name (user_epochs.h).
    size_t caller_hash = 0;         // Changes when `caller` does.
    std::vector<std::shared_ptr<const Policy>> edited_policies;  // Owns those in `policies` that named an earlier user.
    uint64_t expires_us = UINT64_MAX;                            // Of the caller's key, by the wall clock.
    bool is_temporary = false;                                   // The caller has a key of temporary_keys.h,
    bool is_from_sts = false;                                    // which STS has handed out.
    bool ignores_acls = false;  // S3 neither stores the user's ACLs nor grants the user anything by an ACL.

    bool is_root() const;  // Not with a temporary key.
    bool has_boundary() const { return !policies.empty() && policies.back()->is_boundary; }
    // The caller's key is weaker than a new key of their user would be.
    bool has_restricted_key() const { return expires_us != UINT64_MAX || has_boundary(); }
    void restrict(const Policy* boundary, uint64_t until_us);  // `boundary` may be null, and is not owned.
    // Returns the caller for a request that names files by path. An administrator whose key has an inline policy is
    // root there, but cannot reach the content of S3 objects unless that policy allows backups.
    pb::Caller file_system_caller() const;
};

std::string arn_of(std::string_view noun, std::string_view name);  // "arn:aws:iam:::user/ada"

// What it hands out is good until the next update().
class Directory {
 public:
    struct Record {
        std::string text;
        Json::Value fields;  // Null: this version cannot read it, and lets nobody in who depends on it.
        std::string sealed;  // Of a key or provider: its secret.
        uint64_t stamp = 0;  // Changes whenever that is sealed, so it tells the record from an earlier one of its name.
        std::shared_ptr<const Policy> policy;  // Of a key: its boundary.
        Json::Value retired;                   // The content of a record of user_epochs.h or logouts.h.
    };
    using Records = std::map<std::string, Record, std::less<>>;

    // With the answer to question(). Only the records that have changed are read anew.
    void update(const pb::Identities& identities);
    pb::ReadIdentities question() const;

    uint64_t version() const { return version_; }
    const Records& records() const { return records_; }
    const Records& retired() const { return retired_; }  // Of user_epochs.h and logouts.h; not in records().
    std::ranges::subrange<Records::const_iterator> records_in(std::string_view collection) const;  // Also "retired".
    std::vector<std::string> paths_of_user(const std::string& user) const;  // Of the records whose `user` this is.
    const Record* find(std::string_view collection, std::string_view name) const;  // Null: there is none,
    const Account* account(std::string_view user) const;                           // here too,
    const std::string* table_of(uint32_t group) const;                             // and here.
    // As find(), but falls back to the policies readwrite, readonly, writeonly and search.
    const Record* find_named(std::string_view collection, std::string_view name) const;
    const Account* account_of_key(const Record& key) const;  // Its user's, within its expiry and inline policy.
    Account make_account(std::string_view name, const Json::Value& user) const;  // From a record that is not stored.

    bool has_own_uids() const { return has_own_uids_; }  // Users that are stored without a uid have one in `fields`.
    // The paths of such users whose uid depends on another user, because their first choice was taken.
    const std::vector<std::string>& displaced_users() const { return displaced_users_; }
    const Records::value_type* find_person(std::string_view key) const;  // By person_key() of people.h, or null.
    bool has_expiring_people() const { return has_expiring_people_; }    // Every member can read such a record.

 private:
    void set_record(const std::string& path, const std::string& text);  // An empty text removes it.
    void add_rights(const Json::Value& holder, Account* account) const;
    void derive_uids();

    uint64_t version_ = 0;
    uint64_t groups_version_ = 0;
    Records records_;
    Records retired_;
    std::set<std::pair<std::string, std::string>> paths_by_user_;
    std::map<std::string, std::string, std::less<>> paths_by_person_;
    bool has_own_uids_ = false;
    bool has_expiring_people_ = false;
    std::set<std::string> users_without_uid_;  // Their paths.
    bool must_derive_uids_ = false;
    std::vector<std::string> displaced_users_;
    std::map<uint32_t, std::string> tables_;
    mutable std::map<std::string, Account, std::less<>> accounts_;  // Of those who have come since the last change.
    mutable std::map<const Record*, Account> key_accounts_;         // Likewise.
};

}  // namespace sandstore
