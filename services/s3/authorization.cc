#include "services/s3/authorization.h"

#include <set>
#include <utility>

#include "runtime/planted.h"
#include "runtime/text.h"
#include "services/access/records.h"
#include "services/access/user_epochs.h"
#include "services/http/request_access.h"
#include "services/policy/decision.h"
#include "services/policy/named_users.h"

namespace sandstore::s3 {
namespace {

bool is_granted_by_acl(std::string_view action, const pb::Bucket& bucket, std::optional<pb::CannedAcl> object_acl,
                       bool is_user) {
    if (!honours_acls(bucket)) return false;
    const auto lets_read = [is_user](pb::CannedAcl acl) {
        return acl == pb::ACL_AUTHENTICATED_READ ? is_user : acl != pb::ACL_PRIVATE;
    };
    if (action == "s3:GetObject" || action == "s3:GetObjectVersion") return object_acl && lets_read(*object_acl);
    if (action.starts_with("s3:ListBucket")) return lets_read(bucket.acl());
    return (action == "s3:PutObject" || action == "s3:DeleteObject") && bucket.acl() == pb::ACL_PUBLIC_READ_WRITE;
}

uint64_t epoch_in_policy(const pb::Bucket& settings, const std::string& user) {
    const auto found = settings.policy_user_epochs().find(user);
    return found == settings.policy_user_epochs().end() ? 0 : found->second;
}

}  // namespace

bool honours_acls(const pb::Bucket& bucket) {
    return !bucket.acls_disabled() && !bucket.ignore_public_acls() && bucket.dialect() == pb::DIALECT_AWS;
}

void Authorization::set_user(std::string user) {
    user_ = std::move(user);
    const Account* caller = account();
    is_root_ = user_ == kRootUser && caller != nullptr && !caller->has_boundary();
    ignores_acls_ = caller != nullptr && caller->ignores_acls;
    key_expires_us_ = caller == nullptr ? 0 : caller->expires_us;
    user_checked_at_ = gateway_.directory().version();
}

const Account* Authorization::account() const {
    static const Account kAnonymous;
    if (user_.empty()) return &kAnonymous;
    const Gatekeeper* keeper = gateway_.options().keeper.get();
    if (keeper == nullptr || (user_ == kRootUser && !is_session_token(guest_.access_key)))
        return gateway_.directory().account(user_);
    std::string ignored;
    return keeper->account_of(guest_, &ignored);
}

// Null if the bucket has none. The result may point into `edited`.
const Policy* Authorization::policy_of(const Bucket& bucket, const Account& account,
                                       std::optional<Policy>* edited) const {
    if (!bucket.policy) return nullptr;
    const bool is_later_user = account.epoch != 0 && account.epoch > epoch_in_policy(bucket.settings, user_);
    return is_later_user ? &edited->emplace(for_later_user(*bucket.policy, user_)) : &*bucket.policy;
}

bool Authorization::is_unrestricted(std::string_view action, const Bucket* in) const {
    // A policy that shuts everybody out can be taken back.
    return is_root_ && (in == nullptr || !in->policy || action.ends_with("BucketPolicy"));
}

bool Authorization::allows(const Permission& permission, const Bucket* in) const {
    if (is_unrestricted(permission.action, in)) return true;
    if (planted("anyone-bypasses-governance") && permission.action == "s3:BypassGovernanceRetention") return true;
    const Account* caller = account();
    return caller != nullptr && allows(*caller, permission, in, nullptr);
}

bool Authorization::allows(const Account& caller, const Permission& permission, const Bucket* in,
                           PolicyVerdict* verdict) const {
    const auto conclude = [verdict](Decision::Result result, const char* why) {
        if (verdict != nullptr) *verdict = {result, why};
        return result == Decision::kAllow;
    };
    if (is_unrestricted(permission.action, in)) return conclude(Decision::kAllow, "allowed: the user is root");
    std::optional<Policy> edited;
    const Policy* policy = in == nullptr ? nullptr : policy_of(*in, caller, &edited);
    AccessRequest asked = access_request(caller.principal, permission.action, permission.resource);
    if (policy != nullptr || caller.has_own_policies) {
        asked.context.add_all(permission.facts);
        add_circumstances(guest_, gateway_.store().router().wall_us(), &asked.context);
    }
    const Decision decision = decide(asked, caller.policies, policy);
    if (verdict != nullptr)
        *verdict = {decision.result, decision.why(), decision.statement != nullptr && decision.policy == policy};
    if (decision.result == Decision::kExplicitDeny || in == nullptr) return decision.is_allowed();
    if (decision.is_allowed() && !(user_.empty() && in->settings.restrict_public())) return true;
    if (!caller.ignores_acls &&
        is_granted_by_acl(permission.action, in->settings, permission.object_acl, !user_.empty()))
        return conclude(Decision::kAllow, "allowed by a canned ACL");
    return decision.is_allowed() && conclude(Decision::kExplicitDeny, "denied by the bucket's public access block");
}

bool Authorization::may_allow(std::string_view action, std::string_view prefix, const Bucket& in) const {
    if (is_unrestricted(action, &in)) return true;
    const Account* caller = account();
    if (caller == nullptr) return false;
    std::optional<Policy> edited;
    const Decision::Result result = decide_for_prefix(access_request(caller->principal, action, prefix),
                                                      caller->policies, policy_of(in, *caller, &edited));
    if (result != Decision::kDefaultDeny) return result == Decision::kAllow;
    return !caller->ignores_acls && is_granted_by_acl(action, in.settings, std::nullopt, !user_.empty());
}

FileCaller Authorization::file_caller(bool writes) const {
    pb::Caller caller;
    if (user_.empty()) {  // The bucket's policy or ACL takes the place of an export.
        pb::Export& all = *caller.add_exports();
        all.set_path("/");
        all.set_writable(true);
        all.set_squash(true);
        caller.set_anonymous(true);
        return caller;
    }
    if (!gateway_.options().keeper) return std::nullopt;
    if (writes) gateway_.options().keeper->keep_user(guest_);
    const Account* user = account();
    const Permission permission{writes ? "fs:Write" : "fs:Read", "*", {}, std::nullopt};
    const bool has_file_access = user != nullptr && allows(*user, permission, nullptr, nullptr);
    // An inline policy selects objects by their S3 actions. It need not allow the file action, but can deny it.
    const auto has_object_access = [&] {
        if (user == nullptr || !user->has_boundary()) return false;
        Account parent = *user;
        std::erase_if(parent.policies, std::mem_fn(&Policy::is_boundary));
        Need need;
        need.not_denied.push_back({permission.action, permission.resource});
        AuditEvent unused;
        return allows(parent, permission, nullptr, nullptr) &&
               check_permissions(guest_, *user, need, gateway_.store().router().wall_us(), &unused).code() ==
                   pb::STATUS_OK;
    };
    if (!has_file_access && !has_object_access()) {
        fail(kAccessDenied, str_cat("User ", user_, " is not authorized to perform ", permission.action,
                                    ". A directory bucket also requires an export of its directory."));
    }
    caller = user->caller;
    caller.clear_trusted_host();  // No kernel checks the modes for an S3 client.
    // Such a key of an administrator must not serve other directories, or set owners and modes.
    if (caller.unchecked()) caller.set_root_squash(!has_file_access);
    return caller;
}

pb::ChangeOrigin Authorization::origin() const {
    pb::ChangeOrigin origin;
    origin.set_principal(user_);
    origin.set_address(guest_.source);
    if (lineage.has_origin()) *origin.mutable_lineage() = lineage;
    if (operation == "PostObject") origin.set_cause(pb::ChangeOrigin::FORM);
    if (operation == "CopyObject") origin.set_cause(pb::ChangeOrigin::COPY);
    if (operation == "CompleteMultipartUpload") origin.set_cause(pb::ChangeOrigin::MULTIPART);
    return origin;
}

// --- The second check

Authorization::Basis Authorization::basis_of(const Bucket* in) const {
    constexpr uint64_t kBasisStepUs = 1'000'000;  // Conditions see the time in whole seconds.
    return {gateway_.directory().version(), in == nullptr ? 0 : in->version,
            gateway_.store().router().wall_us() / kBasisStepUs};
}

void Authorization::remember(Permission permission, const Bucket* in, std::string_view key) {
    Grant grant{std::move(permission), "", "", basis_of(in)};
    if (in != nullptr) {
        grant.bucket_name = in->settings.name();
        grant.bucket_id = in->settings.id();
    }
    grants_.emplace(key, std::move(grant));
}

// It waits out an election, as the transfer itself does.
Task<> Authorization::confirm_user() {
    Gatekeeper& keeper = *gateway_.options().keeper;
    const Need need;
    const bool has_expired = key_expires_us_ != UINT64_MAX && keeper.dispatcher().wall_us() >= key_expires_us_;
    if (!has_expired && keeper.can_decide(guest_, need) && gateway_.directory().version() == user_checked_at_)
        co_return;
    RequestAccess access(&keeper, guest_);
    access.patience_us = gateway_.store().router().world().timeout_us;
    const pb::Status status = co_await access.confirm(need);
    if (status.code() == pb::STATUS_EPERM) fail_for_key(status.message());
    demand(status);
    user_checked_at_ = gateway_.directory().version();
}

Task<> Authorization::confirm_grant(Grant* grant) {
    BucketPointer in;
    if (!grant->bucket_name.empty()) {
        if (stale_settings_) co_return;
        in = co_await gateway_.store().buckets().find(grant->bucket_name);
        if (in->settings.id() != grant->bucket_id) fail_without_bucket();
    }
    const Basis basis = basis_of(in.get());
    if (basis == grant->basis) co_return;
    if (!allows(grant->permission, in.get())) {
        fail(kAccessDenied, str_cat("The permission to perform ", grant->permission.action, " on ",
                                    grant->permission.resource, " ended while the request was in progress."));
    }
    grant->basis = basis;
}

Task<> Authorization::confirm(std::string key) {
    if (planted("revoked-key-finishes-its-request")) co_return;
    const bool can_end =
        !user_.empty() && (user_ != kRootUser || guest_.session != 0 || is_session_token(guest_.access_key));
    if (gateway_.options().keeper && can_end) co_await confirm_user();
    // Other tasks of the request may add grants during a wait, which leaves the iterator valid.
    for (auto at = independent_keys_ ? grants_.lower_bound(key) : grants_.begin(); at != grants_.end(); ++at) {
        if (independent_keys_ && at->first != key) break;
        co_await confirm_grant(&at->second);
    }
}

void fail_for_key(std::string_view why) {
    if (why == kKeyExpired) fail({400, "ExpiredToken"}, why);
    if (why == kBadSessionToken) fail({403, "InvalidToken"}, why);
    fail({403, "InvalidAccessKeyId"}, why);
}

// A name that is carried over from the previous policy while it is unused still means the user who was removed.
void bind_policy_users(const Directory& directory, const Policy* before, pb::Bucket* settings) {
    std::string error;
    const std::optional<Policy> policy =
        parse_policy(settings->documents().at("policy"), PolicyKind::kResource, &error);
    if (!policy) fail(kInternalError, error);
    const std::set<std::string> named_before = before == nullptr ? std::set<std::string>() : users_named_in(*before);
    std::map<std::string, uint64_t> epochs;
    for (const std::string& user : users_named_in(*policy)) {
        const bool is_carried_over = named_before.contains(user) && directory.find("users", user) == nullptr;
        const uint64_t epoch = is_carried_over ? epoch_in_policy(*settings, user) : epoch_of_user(directory, user);
        if (epoch != 0) epochs.emplace(user, epoch);
    }
    settings->clear_policy_user_epochs();
    settings->mutable_policy_user_epochs()->insert(epochs.begin(), epochs.end());
}

}  // namespace sandstore::s3
