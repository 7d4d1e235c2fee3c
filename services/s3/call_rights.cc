// The login of a request, and its permission checks. authorization.h decides them.
#include "runtime/request_trace.h"
#include "services/access/records.h"
#include "services/access/user_epochs.h"
#include "services/http/refused_items.h"
#include "services/policy/missing_action.h"
#include "services/s3/call.h"
#include "services/s3/condition_keys.h"
#include "services/s3/operations.h"
#include "services/s3/protocol/directory_headers.h"
#include "services/s3/protocol/imports.h"
#include "services/s3/protocol/lineage_header.h"
#include "services/s3/protocol/settings.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kUnauthorizedListBytesMax = 128 << 10;  // Enough for a batch of the longest keys.

// Of a request that names a version: s3:GetObjectTagging becomes s3:GetObjectVersionTagging.
std::string action_on(std::string_view action, uint64_t version) {
    constexpr std::string_view kObject = "Object";
    std::string text(action);
    const bool has_one_form =
        action.ends_with("Retention") || action.ends_with("LegalHold") || action == kReplicateAction;
    if (version != kCurrentVersion && !has_one_form) {
        text.insert(text.find(kObject) + kObject.size(), "Version");
    }
    return text;
}

std::string resource_of(std::string_view bucket, std::string_view key) {
    return str_cat("arn:aws:s3:::", bucket.empty() ? "*" : bucket, key.empty() ? "" : "/", key);
}

}  // namespace

Task<> Call::log_in(std::optional<Claim> claim) {
    claim_ = std::move(claim);
    Gatekeeper* keeper = options.keeper.get();
    Need need;
    need.door = "s3";
    if (claim_) {
        const std::string_view token =
            claim_->place == "POST" ? std::string_view(claim_->form_token) : request.header("x-amz-security-token");
        guest_.access_key = key_with_token(claim_->access_key, token);
        pb::Status known;
        if (!access_.can_decide()) known = co_await access_.await_identities();
        if (known.code() != pb::STATUS_OK)
            fail(kUnavailable, "This node cannot reach a majority, so it cannot check permissions. Try another node.");
        if (exchange.console_caller() == nullptr) key_ = gateway_.prove(guest_, *claim_, request);
        exchange.welcome();
    }
    if (keeper == nullptr) {
        if (claim_) user_ = kRootUser;
        authorization_->set_user(user_);
        co_return;
    }
    keeper->finish(std::move(pass_), {});
    const pb::Status& status = claim_ ? access_.admit(need) : access_.admit_anonymous(need);
    if (status.code() == pb::STATUS_EPERM) fail_for_key(status.message());
    user_ = pass_.event.user;
    authorization_->set_user(user_);
    demand(status);
}

void Call::audit_key(std::string_view key, std::string_view version, std::string_view action, const Error* failure) {
    if (failure != nullptr && access_.trace != nullptr) {
        // deny() has described this key in the record of the whole request.
        RequestRecord& whole = access_.trace->record;
        const std::string why = std::exchange(whole.message, {});
        whole.missing_permission.clear();
        whole.resource.clear();
        add_refused_item(
            access_.trace,
            {str_cat("/", request.bucket, "/", key), request.bucket, std::string(failure->code.name),
             why.empty() ? failure->what() : str_cat(failure->what(), " (", why, ")"), failure->code.http});
    }
    if (!options.keeper || (user_.empty() && failure != nullptr)) return;
    Pass one;
    one.changes = true;
    one.event = {user_,
                 guest_.access_key,
                 guest_.remote,
                 std::string(operation),
                 "",
                 "",
                 str_cat(request.bucket, "/", key),
                 id_,
                 "",
                 ""};
    one.event.route = guest_.route;
    one.event.action = action;
    if (!version.empty()) str_append(&one.event.subject, "?versionId=", version.substr(0, kObjectKeyBytesMax));
    options.keeper->finish(std::move(one), failure != nullptr ? outcome_of(*failure) : pb::Status());
}

bool Call::is_private() const {
    return guest_.secure || guest_.source.starts_with("127.") || guest_.source == "::1";
}

Authorization::Permission Call::permission_for(std::string_view action, std::string resource,
                                               const pb::ObjectVersion* existing) const {
    const Claim* claim = claim_ ? &*claim_ : nullptr;
    return {std::string(action), std::move(resource),
            condition_values_of({request, operation, action, claim, existing, wall_us()}),
            existing == nullptr ? std::nullopt : std::optional(existing->acl())};
}

bool Call::has_right(std::string_view action, const Bucket* in, std::string_view key,
                     const pb::ObjectVersion* existing) {
    pass_.event.action = action;
    pass_.event.resource = resource_of(in != nullptr ? in->settings.name() : request.bucket, key);
    if (authorization_->is_unrestricted(action, in)) return true;
    Authorization::Permission permission = permission_for(action, pass_.event.resource, existing);
    pass_.event.why.clear();
    if (!authorization_->allows(permission, in)) {
        const Account anonymous;
        std::string ignored;
        const Account* caller = user_.empty()    ? &anonymous
                                : options.keeper ? options.keeper->account_of(guest_, &ignored)
                                                 : gateway_.directory().account(user_);
        PolicyVerdict verdict;
        if (caller != nullptr && access_.trace != nullptr) authorization_->allows(*caller, permission, in, &verdict);
        pass_.event.why = std::move(verdict.why);  // For deny().
        return false;
    }
    if (operation == "GetObjectAttributes" && action.starts_with("s3:GetObject")) {
        const std::string second = str_cat(action, "Attributes");
        if (!authorization_->allows(permission_for(second, permission.resource, existing), in))
            permission.facts.add(kMissingActionKey, second);
        if (!authorization_->allows(permission, in)) {
            pass_.event.action = second;
            return false;
        }
    }
    authorization_->remember(std::move(permission), in, key);
    return true;
}

// A listing with the key as its prefix would reveal the same.
bool Call::may_learn_absence(const Bucket& in, std::string_view key) {
    if (has_right("s3:ListBucket", &in, "")) return true;
    Authorization::Permission listing = permission_for("s3:ListBucket", resource_of(in.settings.name(), ""), nullptr);
    listing.facts.add("s3:prefix", std::string(key));
    if (!authorization_->allows(listing, &in)) return false;
    authorization_->remember(std::move(listing), &in, "");
    return true;
}

bool Call::may_show(std::string_view action) const {
    if (authorization_->is_unrestricted(action, bucket.get())) return true;
    const std::string resource = resource_of(request.bucket, request.key);
    return authorization_->allows(permission_for(action_on(action, version()), resource, &object), bucket.get());
}

bool Call::may_show(std::string_view action, const pb::ObjectEntry& listed) const {
    if (authorization_->is_unrestricted(action, bucket.get())) return true;
    const uint64_t named = listed.object().replaced_us() == 0 ? kCurrentVersion : version_of(listed.object());
    const std::string resource = resource_of(request.bucket, listed.key());
    return authorization_->allows(permission_for(action_on(action, named), resource, &listed.object()), bucket.get());
}

bool Call::may_identify_bucket() const {
    if (operation != "HeadBucket" || !request.headers.contains(kDirectoryHeader) || !bucket->is_directory())
        return false;
    const std::string keys = resource_of(request.bucket, "") + "/";
    return authorization_->may_allow("s3:PutObject", keys, *bucket) ||
           authorization_->may_allow("s3:GetObject", keys, *bucket);
}

bool Call::may_list_some_buckets() const {
    return operation == "ListBuckets" && gateway_.acts_as_minio(nullptr) && !user_.empty() &&
           !authorization_->allows(permission_for("s3:ListAllMyBuckets", resource_of("", ""), nullptr), nullptr);
}

// As in MinIO, only the user's own policies count.
bool Call::may_see(const Bucket& listed) const {
    const auto allows = [&](std::string_view action) {
        return authorization_->allows(permission_for(action, resource_of(listed.settings.name(), ""), nullptr),
                                      nullptr);
    };
    return has_demanded_right_ || allows("s3:ListBucket") || allows("s3:GetBucketLocation");
}

// Some operations learn only from their body what they need permission for. Before that body is read, this refuses a
// caller whom no body could help. Returns how many bytes may be read.
uint64_t Call::authorize_document(uint64_t bytes_max) {
    if (has_demanded_right_ || !bucket) return bytes_max;
    const bool names_keys = operation == "Batch" || operation == "DeleteObjects";
    const std::string resource = resource_of(request.bucket, request.key) + (names_keys ? "/" : "");
    const auto may_allow = [&](std::string_view action) {
        return authorization_->may_allow(action, resource, *bucket);
    };
    std::string action(operation_of(request).action);
    if (!request.key.empty()) action = action_on(action, version());
    if (may_allow(action)) return bytes_max;
    if (operation == "Batch" && (may_allow("s3:GetObject") || may_allow("s3:DeleteObject"))) return bytes_max;
    if (operation == "DeleteObjects" && may_allow("s3:DeleteObjectVersion")) return bytes_max;
    // A short list is still answered key by key: an object's ACL can allow a read, and DeleteObjects lists denials.
    if (names_keys && exchange.head().content_length.value_or(0) <= kUnauthorizedListBytesMax)
        return std::min(bytes_max, kUnauthorizedListBytesMax);
    has_right(action, bucket.get(), names_keys ? "*" : request.key);  // Finds the statement that denies it, if any.
    pass_.event.action = action;
    pass_.event.resource = resource + (names_keys ? "*" : "");
    deny();
}

uint64_t Call::user_epoch() const {
    return epoch_of_user(gateway_.directory(), user_);
}

// If this fails, the epochs are at worst too low, which grants nothing.
Task<> Call::renew_users() {
    if (!options.keeper || options.keeper->cache().is_fresh()) co_return;
    const Awaited<bool> renewed;
    options.keeper->cache().renew(Gatekeeper::kPatienceUs, renewed.callback());
    co_await renewed;
}

void Call::bind_policy_users(pb::Bucket* settings) const {
    s3::bind_policy_users(gateway_.directory(), bucket->policy ? &*bucket->policy : nullptr, settings);
}

void Call::deny() const {
    if (access_.trace != nullptr) {
        access_.trace->record.missing_permission = pass_.event.action;
        access_.trace->record.resource = pass_.event.resource;
        access_.trace->record.message = pass_.event.why;  // Which the client is not told.
    }
    std::string ignored;
    const Account* account = options.keeper && !user_.empty() ? options.keeper->account_of(guest_, &ignored) : nullptr;
    const char* hint =
        account != nullptr && account->has_boundary() ? " with this key, whose inline policy must allow it too" : "";
    fail(kAccessDenied, user_.empty() ? "Access Denied"
                                      : str_cat("User ", user_, " is not authorized to perform ", pass_.event.action,
                                                " on ", pass_.event.resource, hint));
}

void Call::demand_right(std::string_view action) {
    if (!has_right(action, bucket.get(), request.key)) deny();
    has_demanded_right_ = true;
    exchange.welcome();
}

Task<pb::ObjectVersion> Call::open(BucketPointer in, std::string key, uint64_t version, std::string_view action,
                                   bool with_data, std::optional<pb::PartSelection> parts) {
    pb::ReadObjects::Get wanted;
    wanted.set_version(version);
    wanted.set_without_data(!with_data);
    if (parts || !with_data) *wanted.mutable_parts() = parts.value_or(pb::PartSelection());
    pb::ObjectsRead found;
    try {
        FileCaller caller = in->is_directory() ? file_caller(false) : std::nullopt;
        found = co_await store.get(*in, key, std::move(wanted), &reading, std::move(caller));
    } catch (const Error& error) {
        // A caller whom the policy refuses learns nothing about the files.
        const bool is_about_files = in->is_directory() && error.code.http < kInternalError.http;
        if (is_about_files && !has_right(action_on(action, version), in.get(), key, &found.object())) deny();
        throw;
    }
    const bool is_there = found.has_object() && !found.object().marker();
    if (!has_right(action_on(action, version), in.get(), key, &found.object())) deny();
    if (!is_there && !follows_minio(*in) && !may_learn_absence(*in, key)) deny();
    co_await confirm_rights();  // The read may have waited, and has_right() goes by what was known before it.
    exchange.welcome();
    demand(found.refusal());
    if (is_there) co_return std::move(*found.mutable_object());
    const std::string headers =
        str_cat("x-amz-delete-marker: true\r\nx-amz-version-id: ", version_id_of(found.object()), "\r\n");
    if (version == kCurrentVersion) fail(kNoSuchKey, "The specified key does not exist.", "", headers);
    if (request.headers.contains("x-amz-copy-source")) fail(kInvalidRequest, "A delete marker cannot be copied.");
    fail(kMethodNotAllowed, "The specified version is a delete marker.", "", headers + "Allow: DELETE\r\n");
}

bool Call::bypasses_governance(std::string_view key) {
    return lower_case(request.header("x-amz-bypass-governance-retention")) == "true" &&
           has_right("s3:BypassGovernanceRetention", bucket.get(), key);
}

}  // namespace sandstore::s3
