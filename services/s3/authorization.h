// The permissions of one S3 request. A Deny in any policy wins, then an Allow in the user's policies or the bucket's,
// then a canned ACL. As within one AWS account, creating a bucket gives no permission on it.
//
// Every permission that is granted is remembered with the condition values that it was granted for. confirm() evaluates
// them again against the current identities and bucket settings (services/objects/bucket_pointer.h).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "services/s3/gateway.h"

namespace sandstore::s3 {

class Authorization final : public RequestGuard {
 public:
    struct Permission {
        std::string action;
        std::string resource;
        RequestContext facts;                     // Without those of the caller, the connection and the time.
        std::optional<pb::CannedAcl> object_acl;  // Of the existing object, if the request has read one.
    };

    // Both must outlive every call. `guest` is the request's own, and may gain an access key until set_user().
    Authorization(Gateway& gateway, const Guest& guest) : gateway_(gateway), guest_(guest) {}

    void set_user(std::string user);  // After the login. Empty: anonymous.
    // The request consists of one independent operation per key, so a lost permission fails only its own key.
    void set_independent_keys() { independent_keys_ = true; }
    // The request is served from bucket settings that may be stale, so confirm() does not read them again.
    void set_stale_settings(bool is_stale) { stale_settings_ = is_stale; }

    // Returns true if no policy can restrict the action, which is so for root. `in` is null without a bucket.
    bool is_unrestricted(std::string_view action, const Bucket* in) const;
    bool allows(const Permission& permission, const Bucket* in) const;
    // The same for `caller`, who need not be the guest's user. `verdict` may be null, or receives the explanation.
    bool allows(const Account& caller, const Permission& permission, const Bucket* in, PolicyVerdict* verdict) const;
    // Returns false only if the action is certain to be refused on every resource that starts with `prefix`.
    bool may_allow(std::string_view action, std::string_view prefix, const Bucket& in) const;
    void remember(Permission permission, const Bucket* in, std::string_view key);  // For confirm().
    void forget(const std::string& key) { grants_.erase(key); }  // Not while a confirm() is in progress.
    bool ignores_acls() const { return ignores_acls_; }          // Account::ignores_acls at the login.

    Task<> confirm(std::string key) override;
    FileCaller file_caller(bool writes) const override;
    pb::ChangeOrigin origin() const override;

    std::string_view operation;  // The name of the request's.
    pb::Lineage lineage;         // Has an origin if a replication rule has sent the request.

 private:
    // Whatever a decision depends on besides its Permission. It is evaluated again when this changes.
    struct Basis {
        uint64_t directory_version = 0;
        uint64_t bucket_version = 0;
        uint64_t wall_s = 0;
        bool operator==(const Basis&) const = default;
    };
    struct Grant {
        Permission permission;
        std::string bucket_name;  // Empty: none.
        std::string bucket_id;
        Basis basis;
    };

    const Account* account() const;  // Null: the user or the key is no longer valid.
    const Policy* policy_of(const Bucket& bucket, const Account& account, std::optional<Policy>* edited) const;
    Basis basis_of(const Bucket* in) const;
    Task<> confirm_user();
    Task<> confirm_grant(Grant* grant);

    Gateway& gateway_;
    const Guest& guest_;
    std::string user_;
    uint64_t user_checked_at_ = 0;  // The directory's version.
    uint64_t key_expires_us_ = UINT64_MAX;
    bool is_root_ = false;  // And no inline policy restricts the key.
    bool ignores_acls_ = false;
    bool independent_keys_ = false;
    bool stale_settings_ = false;
    std::multimap<std::string, Grant> grants_;  // By object key.
};

bool honours_acls(const pb::Bucket& bucket);

// Throws the S3 error for a key that the Gatekeeper has refused with EPERM and this message.
[[noreturn]] void fail_for_key(std::string_view why);

// Records in `settings`, whose policy has just been replaced, which users its names stand for
// (services/access/user_epochs.h). `before` is the policy that it replaces, or null.
void bind_policy_users(const Directory& directory, const Policy* before, pb::Bucket* settings);

}  // namespace sandstore::s3
