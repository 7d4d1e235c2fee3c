// Tries a request without making it. The verdict comes from the functions that authorize real requests, which are given
// a copy of the user and of the bucket with the draft policies in place.
#include <algorithm>

#include "services/access/records.h"
#include "services/console/handlers.h"
#include "services/policy/version_actions.h"
#include "services/policy/vocabulary.h"
#include "services/s3/authorization.h"
#include "services/s3/condition_keys.h"
#include "services/s3/dialect.h"
#include "services/s3/protocol/imports.h"

namespace sandstore::console {
namespace {

constexpr size_t kCheckedTextBytesMax = 2048;
constexpr Json::ArrayIndex kCheckedValuesMax = 64;
constexpr std::string_view kTriedBucketArn = "arn:aws:s3:::";

struct Trial {
    std::string user;  // Empty: anonymous.
    std::string action;
    std::string resource;
    RequestContext given;  // These replace the values that the request would have.
    std::vector<std::string> stored_policies;
    std::optional<Policy> user_draft;
    std::optional<Policy> bucket_draft;
    bool is_own_request = false;  // The caller could learn the verdict by making the request.

    // Of an S3 action only.
    std::string bucket_name;
    std::string key;
    s3::Request request;
    std::optional<s3::Bucket> bucket;
    std::optional<pb::ObjectVersion> object;
    bool hides_bucket_policy = false;  // The caller may not read it,
    bool hides_tags = false;           // or the object's tags.
};

std::optional<Policy> draft_in(const Json::Value& body, const char* field, PolicyKind kind) {
    if (!body.isMember(field)) return std::nullopt;
    std::string error;
    std::optional<Policy> policy =
        parse_policy(body[field].isString() ? body[field].asString() : json_line(body[field]), kind, &error);
    if (policy) error = problem_with_vocabulary(*policy);
    if (!policy || !error.empty()) fail({400, "MalformedPolicy"}, str_cat(field, ": ", error));
    policy->name = kind == PolicyKind::kIdentity ? "the draft policy" : "the draft bucket policy";
    return policy;
}

// A string stands for a list of one.
std::vector<std::string> strings_in(const Json::Value& value, std::string_view field) {
    std::vector<std::string> strings;
    const auto add = [&](const Json::Value& one) {
        if (!one.isString() || one.asString().size() > kCheckedTextBytesMax || strings.size() == kCheckedValuesMax) {
            fail(cluster::kInvalidArgument, str_cat(field, " must be at most ", kCheckedValuesMax,
                                                    " strings of at most ", kCheckedTextBytesMax, " bytes"));
        }
        strings.push_back(one.asString());
    };
    if (!value.isArray() && !value.isNull()) add(value);
    for (const Json::Value& one : value) add(one);
    return strings;
}

Trial trial_in(const Json::Value& body) {
    Trial trial;
    trial.user = text_field(body, "user");
    trial.action = text_field(body, "action");
    trial.resource = body.isMember("resource") ? text_field(body, "resource") : "*";
    if (trial.action.empty() || trial.resource.empty() ||
        std::max(trial.action.size(), trial.resource.size()) > kCheckedTextBytesMax) {
        fail(cluster::kInvalidArgument, str_cat("action and resource must have 1 to ", kCheckedTextBytesMax, " bytes"));
    }
    trial.action = canonical_action(trial.action).value_or(trial.action);
    const Json::Value& context = body["context"];
    if ((!context.isObject() && !context.isNull()) || context.size() > kCheckedValuesMax)
        fail(cluster::kInvalidArgument, str_cat("context must be an object with at most ", kCheckedValuesMax, " keys"));
    for (const std::string& key : context.getMemberNames()) {
        for (std::string& value : strings_in(context[key], key)) trial.given.add(key, std::move(value));
    }
    trial.stored_policies = strings_in(body["policies"], "policies");
    trial.user_draft = draft_in(body, "document", PolicyKind::kIdentity);
    trial.bucket_draft = draft_in(body, "bucket_policy", PolicyKind::kResource);
    return trial;
}

// Tells the caller of something that the real request depends on and the verdict does not include.
void add_caveat(Call& call, const std::string& text) {
    call.result["caveats"].append(text);
}

// Replaces the resource by the one that the real request is authorized for.
void name_resource(Call& call, Trial* trial) {
    const std::string& action = trial->action;
    if (!canonical_action(action)) add_caveat(call, str_cat("no request needs the unknown action ", action));
    if (action.starts_with("fs:")) {
        trial->resource = "*";
        add_caveat(call, "the user's exports and the file's owner, mode and ACL must also allow it");
    } else if (action == "search:Read") {
        add_caveat(call, "if the index is attached to a folder or bucket, the user must be able to read all of that");
    } else if (action == "s3:ListAllMyBuckets") {
        trial->resource = str_cat(kTriedBucketArn, "*");
    } else if (action.starts_with("s3:") && trial->resource.starts_with(kTriedBucketArn)) {
        std::string_view rest = std::string_view(trial->resource).substr(kTriedBucketArn.size());
        trial->bucket_name = s3::take_until(&rest, "/");
        trial->key = rest;
        if (action.starts_with("s3:ListBucket") && !trial->key.empty())
            trial->request.query["prefix"] = std::exchange(trial->key, "");
        if (trial->key.empty()) trial->resource = str_cat(kTriedBucketArn, trial->bucket_name);
    }
    if (!applies_to_resource(action, trial->resource))
        add_caveat(call, str_cat("no request needs ", action, " on a resource such as ", trial->resource));
}

// Whether the real request reads the object first, so that its tags and ACL count.
bool depends_on_stored_object(std::string_view action) {
    const bool changes_attribute = action.ends_with("Acl") || action.ends_with("Tagging") ||
                                   action.ends_with("Retention") || action.ends_with("LegalHold");
    return action.starts_with("s3:GetObject") || (action.find("Object") != action.npos && changes_attribute);
}

bool caller_may(const Call& call, const Trial& trial, const char* action, std::string resource) {
    s3::Authorization authorization(call.api.gateway, call.guest);
    const Account* caller = call.account();
    authorization.set_user(caller == nullptr ? std::string(kRootUser) : caller->caller.name());
    return authorization.allows({action, std::move(resource), {}, std::nullopt}, &*trial.bucket);
}

// Drafts could be used to probe a policy or tags, so these count only if the caller may read them.
Task<> read_bucket_and_object(Call& call, Trial* trial) {
    if (!s3::is_bucket_name(trial->bucket_name) || trial->action == "s3:CreateBucket") co_return;
    if (const Obstacle obstacle = call.obstacle_to(Area::kBuckets); !obstacle.why.empty()) {
        call.result["bucket_policy"] = "not_permitted";
        co_return add_caveat(call, str_cat("the bucket's policy and ACLs are not included: ", obstacle.why));
    }
    s3::ObjectStore& store = call.api.gateway.store();
    try {
        const s3::BucketPointer found = co_await store.buckets().find(trial->bucket_name);
        trial->bucket = *found;
    } catch (const cluster::Error& error) {
        if (error.code != s3::kNoSuchBucket) throw;
    }
    if (!trial->bucket) co_return add_caveat(call, str_cat("the bucket ", trial->bucket_name, " does not exist"));
    if (!trial->key.empty() && depends_on_stored_object(trial->action)) {
        s3::check_key(trial->key);
        const RequestContext::Values* named = trial->given.find("s3:versionid");
        const uint64_t version =
            named == nullptr ? kCurrentVersion : s3::version_argument_in(trial->bucket->settings, named->front());
        trial->hides_tags = !caller_may(call, *trial, "s3:GetObjectTagging", trial->resource);
        if (trial->is_own_request || !trial->hides_tags) {
            const pb::ObjectsRead read = co_await store.get(*trial->bucket, trial->key, version, false);
            trial->object = read.object();
        } else {
            add_caveat(call, "the object's tags and ACL are not included, because you may not read them");
        }
    }
    trial->hides_bucket_policy =
        !caller_may(call, *trial, "s3:GetBucketPolicy", str_cat(kTriedBucketArn, trial->bucket_name));
    if (trial->bucket_draft) co_return;
    if (trial->hides_bucket_policy && !trial->is_own_request) {
        trial->bucket->policy.reset();
        call.result["bucket_policy"] = "not_permitted";
        add_caveat(call, "the bucket's policy is not included, because you may not read it");
    } else if (trial->bucket->policy) {
        trial->bucket->policy->name = "the bucket policy";
        call.result["bucket_policy"] = "stored";
    }
}

// The result points into the directory and into `trial`.
Account account_on_trial(const Directory& directory, const Trial& trial) {
    Account account;
    if (!trial.user.empty()) {
        const Account* stored = directory.account(trial.user);
        if (stored == nullptr) fail(kNotFound, "no such user: " + trial.user);
        account = *stored;
    }
    for (const std::string& name : trial.stored_policies) {
        const Directory::Record* record = directory.find_named("policies", name);
        if (record == nullptr || !record->policy) fail(kNotFound, "no such policy: " + name);
        account.policies.push_back(record->policy.get());
    }
    if (trial.user_draft) account.policies.push_back(&*trial.user_draft);
    account.has_own_policies = true;
    return account;
}

// The condition values of a request that is signed in its headers and has no optional ones.
RequestContext facts_of_trial(const Trial& trial, uint64_t wall_us) {
    s3::Claim claim;
    claim.place = "REST-HEADER";
    claim.scope = "console";
    const std::string_view action = trial.action;
    const std::string_view operation = action.starts_with("s3:ListBucket") ? "ListObjects" : action.substr(3);
    return s3::condition_values_of({trial.request, operation, action, trial.user.empty() ? nullptr : &claim,
                                    trial.object ? &*trial.object : nullptr, wall_us});
}

// Lists the values that the conditions of `policy` were given, since a real request can have others.
void list_condition_values(const Policy& policy, const AccessRequest& request, Json::Value* values) {
    for (const std::string& key : condition_keys_for(request, policy)) {
        Json::Value& list = (*values)[key] = Json::arrayValue;
        if (const RequestContext::Values* found = request.context.find(key)) {
            for (const std::string& value : *found) list.append(value);
        }
    }
}

void decide_trial(Call& call, Trial* trial) {
    const Account account = account_on_trial(call.api.gateway.directory(), *trial);
    const uint64_t wall_us = call.router.wall_us();
    Guest guest = call.guest;
    guest.assumed = &trial->given;
    AccessRequest request = access_request(account.principal, trial->action, trial->resource);
    PolicyVerdict verdict;
    if (trial->action.starts_with("s3:")) {
        if (trial->bucket_draft) {
            if (!trial->bucket) trial->bucket.emplace();
            trial->bucket->policy =
                s3::follows_minio(*trial->bucket) ? with_version_actions(*trial->bucket_draft) : *trial->bucket_draft;
            (*trial->bucket->settings.mutable_policy_user_epochs())[trial->user] = account.epoch;
            call.result["bucket_policy"] = "draft";
        }
        const s3::Authorization::Permission permission{
            trial->action, trial->resource, facts_of_trial(*trial, wall_us),
            trial->object ? std::optional(trial->object->acl()) : std::nullopt};
        s3::Authorization authorization(call.api.gateway, guest);
        authorization.set_user(trial->user);
        authorization.allows(account, permission, trial->bucket ? &*trial->bucket : nullptr, &verdict);
        request.context.add_all(permission.facts);
        if (verdict.result == Decision::kAllow && trial->object &&
            (trial->object->sequence() == 0 || trial->object->marker())) {
            add_caveat(call, "the object does not exist, which a user without s3:ListBucket sees as a denial");
        }
    } else {
        Need need;
        need.rights.push_back({trial->action, trial->resource});
        // As in services/s3/quota_operations.cc.
        if (trial->action.ends_with("Quota") && trial->resource.starts_with(kTriedBucketArn))
            need.rights.push_back({trial->action, str_cat(kTriedBucketArn, "*")});
        AuditEvent unused;
        check_permissions(guest, account, need, wall_us, &unused, &verdict);
    }
    add_circumstances(guest, wall_us, &request.context);
    Json::Value& values = call.result["context"] = Json::objectValue;
    for (const Policy* policy : account.policies) list_condition_values(*policy, request, &values);
    if (trial->bucket && trial->bucket->policy) {
        if (!trial->hides_bucket_policy || trial->bucket_draft) {
            list_condition_values(*trial->bucket->policy, request, &values);
        } else if (verdict.quotes_resource_policy) {
            verdict.why =
                verdict.result == Decision::kAllow ? "allowed by the bucket policy" : "denied by the bucket policy";
        }
    }
    for (const std::string& key : values.getMemberNames()) {
        if (trial->hides_tags && key.starts_with("s3:existingobjecttag/")) values.removeMember(key);
    }
    if (!account.problem.empty())
        verdict = {Decision::kExplicitDeny, str_cat("denied: user ", trial->user, " ", account.problem)};
    call.result["allowed"] = verdict.result == Decision::kAllow;
    call.result["decision"] = verdict.result == Decision::kExplicitDeny ? "explicit_deny"
                              : verdict.result == Decision::kAllow      ? "allow"
                                                                        : "default_deny";
    call.result["reason"] = verdict.why;
}

// Root's own requests do not wait for current identities, but the trial is about another user's.
Task<> renew_identities(Call& call) {
    if (call.keeper == nullptr || call.keeper->cache().is_fresh()) co_return;
    const Awaited<bool> renewed;
    call.keeper->cache().renew(Gatekeeper::kPatienceUs, renewed.callback());
    const bool is_known = co_await renewed;
    if (!is_known) fail(cluster::kUnavailable, "this node cannot reach a majority, so it cannot check permissions");
}

}  // namespace

Task<> check_policy(Call& call) {
    Need need;
    need.door = "iam";
    co_await call.authorize(need);
    const Json::Value body = co_await call.read_json("action resource user policies document bucket_policy context");
    Trial trial = trial_in(body);
    for (const std::string& name : trial.stored_policies)
        need.rights.push_back({"iam:GetPolicy", arn_of("policy", name)});
    const Account* caller = call.account();
    const bool is_caller = caller != nullptr && caller->caller.name() == trial.user;
    if (!trial.user.empty() && !is_caller) need.rights.push_back({"iam:GetUser", arn_of("user", trial.user)});
    if (caller == nullptr && !need.rights.empty()) {
        fail(call.keeper == nullptr ? cluster::kInvalidArgument : kUnauthorized,
             "stored users and policies require authentication; only drafts can be tried without it");
    }
    co_await call.authorize(need);
    const bool adds_policies = trial.user_draft || !trial.stored_policies.empty();
    trial.is_own_request = is_caller && !adds_policies && !trial.bucket_draft && body["context"].empty();
    call.result["bucket_policy"] = "none";
    call.result["caveats"] = Json::arrayValue;
    name_resource(call, &trial);
    // A user policy without a user is tried by itself.
    if (!trial.user.empty() || !adds_policies) co_await read_bucket_and_object(call, &trial);
    if (!need.rights.empty()) co_await renew_identities(call);
    decide_trial(call, &trial);
}

}  // namespace sandstore::console
