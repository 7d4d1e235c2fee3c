// Tries stored or draft policies against a request, like `sandstore policy check`. ACLs and file modes are left out.
#include "services/console/handlers.h"
#include "services/policy/decision.h"
#include "services/policy/named_users.h"
#include "services/policy/vocabulary.h"

namespace sandstore::console {
namespace {

constexpr size_t kCheckedTextBytesMax = 2048;
constexpr Json::ArrayIndex kCheckedValuesMax = 64;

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
            fail(s3::kInvalidArgument, str_cat(field, " must be at most ", kCheckedValuesMax, " strings of at most ",
                                               kCheckedTextBytesMax, " bytes"));
        }
        strings.push_back(one.asString());
    };
    if (!value.isArray() && !value.isNull()) add(value);
    for (const Json::Value& one : value) add(one);
    return strings;
}

AccessRequest request_in(const Json::Value& body, const std::string& user) {
    const std::string action = text_field(body, "action");
    const std::string resource = body.isMember("resource") ? text_field(body, "resource") : "*";
    if (action.empty() || resource.empty() || std::max(action.size(), resource.size()) > kCheckedTextBytesMax)
        fail(s3::kInvalidArgument, str_cat("action and resource must have 1 to ", kCheckedTextBytesMax, " bytes"));
    AccessRequest request = access_request(user.empty() ? "" : arn_of("user", user), action, resource);
    const Json::Value& context = body["context"];
    if ((!context.isObject() && !context.isNull()) || context.size() > kCheckedValuesMax)
        fail(s3::kInvalidArgument, str_cat("context must be an object with at most ", kCheckedValuesMax, " keys"));
    for (const std::string& key : context.getMemberNames()) {
        for (std::string& value : strings_in(context[key], key)) request.context.add(key, std::move(value));
    }
    return request;
}

// Returns the bucket that the resource is in, or null if there is none or the caller may not read its policy.
Task<s3::BucketPointer> bucket_with_policy(Call& call, std::string_view resource) {
    const bool is_in_s3 = s3::take_until(&resource, ":::") == "arn:aws:s3";
    const std::string name(s3::take_until(&resource, "/"));
    if (!is_in_s3 || !s3::is_bucket_name(name)) co_return nullptr;
    if (!call.obstacle_to(Area::kBuckets).why.empty() || !call.may("s3:GetBucketPolicy", "arn:aws:s3:::" + name)) {
        call.result["bucket_policy"] = "not_permitted";
        co_return nullptr;
    }
    try {
        co_return co_await call.api.gateway.store().buckets().find(name);
    } catch (const s3::Error& error) {
        if (error.code != s3::kNoSuchBucket) throw;
    }
    co_return nullptr;
}

void decide_check(Call& call, const Json::Value& body, const AccessRequest& request, const s3::Bucket* bucket) {
    const Directory& directory = call.api.gateway.directory();
    const std::optional<Policy> draft = draft_in(body, "document", PolicyKind::kIdentity);
    std::optional<Policy> bucket_policy = draft_in(body, "bucket_policy", PolicyKind::kResource);
    if (bucket_policy) call.result["bucket_policy"] = "draft";
    std::vector<const Policy*> policies;
    const std::string user = text_field(body, "user");
    const Account* account = user.empty() ? nullptr : directory.account(user);
    if (!user.empty() && account == nullptr) fail(kNotFound, "no such user: " + user);
    if (account != nullptr) policies = account->policies;
    if (account != nullptr && bucket != nullptr && bucket->policy) {
        const auto& epochs = bucket->settings.policy_user_epochs();
        const bool is_later_user = account->epoch > (epochs.contains(user) ? epochs.at(user) : 0);
        bucket_policy = is_later_user ? for_later_user(*bucket->policy, user) : *bucket->policy;
        bucket_policy->name = "the bucket policy";
        call.result["bucket_policy"] = "stored";
    }
    for (const std::string& name : strings_in(body["policies"], "policies")) {
        const Directory::Record* record = directory.find("policies", name);
        if (record == nullptr || !record->policy) fail(kNotFound, "no such policy: " + name);
        policies.push_back(record->policy.get());
    }
    if (draft) policies.push_back(&*draft);
    const Decision decision = decide(request, policies, bucket_policy ? &*bucket_policy : nullptr);
    const bool is_locked_out = account != nullptr && !account->problem.empty();
    call.result["allowed"] = decision.is_allowed() && !is_locked_out;
    call.result["decision"] = is_locked_out || decision.result == Decision::kExplicitDeny ? "explicit_deny"
                              : decision.is_allowed()                                     ? "allow"
                                                                                          : "default_deny";
    call.result["reason"] = is_locked_out ? str_cat("denied: user ", user, " ", account->problem) : decision.why();
}

}  // namespace

Task<> check_policy(Call& call) {
    Need need;
    need.door = "iam";
    co_await call.authorize(need);
    const Json::Value body = co_await call.read_json("action resource user policies document bucket_policy context");
    const std::string user = text_field(body, "user");
    const AccessRequest request = request_in(body, user);
    for (const std::string& name : strings_in(body["policies"], "policies"))
        need.rights.push_back({"iam:GetPolicy", arn_of("policy", name)});
    const Account* caller = call.account();
    if (!user.empty() && (caller == nullptr || caller->caller.name() != user))
        need.rights.push_back({"iam:GetUser", request.principal});
    if (caller == nullptr && !need.rights.empty()) {
        fail(call.keeper == nullptr ? s3::kInvalidArgument : kUnauthorized,
             "stored users and policies require authentication; only drafts can be tried without it");
    }
    co_await call.authorize(need);
    call.result["bucket_policy"] = "none";
    s3::BucketPointer bucket;
    if (!user.empty() && !body.isMember("bucket_policy")) bucket = co_await bucket_with_policy(call, request.resource);
    decide_check(call, body, request, bucket.get());
}

}  // namespace sandstore::console
