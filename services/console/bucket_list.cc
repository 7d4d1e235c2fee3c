// Which buckets a user may use, and where in them. Policies cannot be inverted in general, so this takes keys and
// prefixes from their text and tries those. The result is a guide: each request is authorized when it is made.
#include <algorithm>

#include "runtime/event_runtime.h"
#include "services/access/records.h"
#include "services/console/handlers.h"
#include "services/policy/request_context.h"
#include "services/s3/authorization.h"

namespace sandstore::console {
namespace {

constexpr size_t kCandidatesMax = 64;  // Of each kind, for one bucket.
constexpr size_t kPrefixBytesMax = 1024;
constexpr uint64_t kListingTurnUs = 2'000;
constexpr std::string_view kS3Arn = "arn:aws:s3:::";
constexpr std::string_view kBucketActions =
    "s3:DeleteBucket s3:GetBucketPolicy s3:PutBucketPolicy s3:DeleteBucketPolicy s3:GetBucketVersioning "
    "s3:PutBucketVersioning s3:GetLifecycleConfiguration s3:PutLifecycleConfiguration s3:GetBucketWebsite "
    "s3:PutBucketWebsite s3:DeleteBucketWebsite s3:GetBucketNotification s3:PutBucketNotification";
constexpr std::string_view kObjectActions =
    "s3:GetObject s3:PutObject s3:DeleteObject s3:GetObjectVersion s3:DeleteObjectVersion";

struct Candidates {
    std::string_view user;
    std::string_view bucket;
    std::vector<std::string> prefixes = {""};
    std::vector<std::string> keys = {"x"};

    void add_pattern(std::string pattern, bool is_resource) {
        pattern = with_user_name(std::move(pattern), user);
        if (is_resource) {
            const size_t slash = pattern.find('/');
            if (!pattern.starts_with(kS3Arn) || slash == std::string::npos) return;
            const std::string named = pattern.substr(kS3Arn.size(), slash - kS3Arn.size());
            if (!bucket.starts_with(named.substr(0, named.find_first_of("*?")))) return;
            pattern.erase(0, slash + 1);
        }
        add(pattern.substr(0, pattern.find_first_of("*?")), &prefixes);
        for (char& letter : pattern) letter = letter == '*' || letter == '?' ? 'x' : letter;
        if (is_resource) add(std::move(pattern), &keys);
    }

    // `field` is the lower-case name under which `value` is stored.
    void add_document(const Json::Value& value, const std::string& field) {
        if (value.isString() && (field == "resource" || field == "s3:prefix"))
            add_pattern(value.asString(), field == "resource");
        for (auto at = value.begin(); at != value.end(); ++at)
            add_document(*at, value.isArray() ? field : lower_case(at.name()));
    }

    // The same names, moved into the folder `prefix`. `prefix` itself is tried too, because it may be a whole key.
    Candidates within(const std::string& prefix) const {
        Candidates moved{user, bucket, {}, {}};
        if (!prefix.empty()) moved.keys.push_back(prefix);
        for (const std::string& start : prefixes) add(prefix + start.substr(start.rfind('/') + 1), &moved.prefixes);
        for (const std::string& key : keys) add(prefix + key.substr(key.rfind('/') + 1), &moved.keys);
        return moved;
    }

    static void add(std::string text, std::vector<std::string>* all) {
        if (all->size() < kCandidatesMax && std::ranges::count(*all, text) == 0) all->push_back(std::move(text));
    }
};

Candidates candidates_for(const Call& call, const Account* account, const s3::Bucket& bucket) {
    Candidates found{"", bucket.settings.name()};
    if (account == nullptr) return found;
    found.user = account->caller.name();
    for (const Policy* policy : account->policies) {
        const Directory::Record* record = call.api.gateway.directory().find("policies", policy->name);
        if (record != nullptr) found.add_document(record->fields, "");
    }
    std::string ignored;
    if (bucket.policy) found.add_document(parse_json(bucket.document("policy"), &ignored).value_or(Json::Value()), "");
    return found;
}

// Returns null if the caller can do nothing with the bucket.
Json::Value describe_bucket(const Call& call, const s3::Bucket& bucket) {
    const Account* account = call.account();
    s3::Authorization authorization(call.api.gateway, call.guest);
    authorization.set_user(account == nullptr ? std::string(kRootUser) : account->caller.name());
    const std::string arn = str_cat(kS3Arn, bucket.settings.name());
    const auto allows = [&](std::string_view action, std::string resource, const std::string* prefix) {
        s3::Authorization::Permission permission{std::string(action), std::move(resource), {}, std::nullopt};
        permission.facts.add("s3:authType", "REST-HEADER");
        permission.facts.add("s3:signatureversion", std::string(s3::kAlgorithm));
        if (prefix != nullptr) {
            permission.facts.add("s3:prefix", *prefix);
            permission.facts.add("s3:delimiter", "/");
        }
        return authorization.allows(permission, &bucket);
    };
    const auto add_listing_actions = [&](const Candidates& tried, Json::Value* actions) {
        for (const char* action : {"s3:ListBucket", "s3:ListBucketVersions"}) {
            const auto is_allowed = [&](const std::string& prefix) { return allows(action, arn, &prefix); };
            if (!std::ranges::any_of(tried.prefixes, is_allowed)) return;
            actions->append(action);
        }
    };
    const auto add_object_actions = [&](const Candidates& tried, Json::Value* actions) {
        for (const std::string_view action : s3::list_in(kObjectActions, " ")) {
            const auto is_allowed = [&](const std::string& key) {
                return allows(action, str_cat(arn, "/", key), nullptr);
            };
            if (std::ranges::any_of(tried.keys, is_allowed)) actions->append(std::string(action));
        }
    };
    const Candidates candidates = candidates_for(call, account, bucket);
    const bool has_folder = call.query.contains("prefix");
    Json::Value json;
    Json::Value& prefixes = json["prefixes"] = Json::arrayValue;
    Json::Value& actions = json["actions"] = Json::arrayValue;
    for (const std::string& prefix : candidates.prefixes) {
        if (!allows("s3:ListBucket", arn, &prefix)) continue;
        prefixes.append(prefix);
        if (prefix.empty() && !has_folder) break;
    }
    add_listing_actions(candidates, &actions);
    for (const std::string_view action : s3::list_in(kBucketActions, " ")) {
        if (allows(action, arn, nullptr)) actions.append(std::string(action));
    }
    add_object_actions(candidates, &actions);
    if (actions.empty() && !call.may("s3:ListAllMyBuckets", str_cat(kS3Arn, "*"))) return {};
    if (has_folder) {
        const Candidates here = candidates.within(call.parameter("prefix"));
        add_listing_actions(here, &(json["prefix_actions"] = Json::arrayValue));
        add_object_actions(here, &json["prefix_actions"]);
        json["upload_prefixes"] = Json::arrayValue;
        for (const std::string& prefix : candidates.prefixes) {
            if (allows("s3:PutObject", str_cat(arn, "/", prefix, "x"), nullptr)) json["upload_prefixes"].append(prefix);
        }
    }
    const pb::Bucket& settings = bucket.settings;
    json["name"] = settings.name();
    json["created_at_ms"] = settings.created_us() / 1000;
    json["versioning"] = settings.versioning() == pb::VERSIONING_OFF       ? "off"
                         : settings.versioning() == pb::VERSIONING_ENABLED ? "enabled"
                                                                           : "suspended";
    json["object_lock"] = settings.object_lock();
    return json;
}

}  // namespace

Task<Json::Value> usable_buckets(Call& call, std::string after, size_t limit) {
    constexpr size_t kPageBucketsMax = 1000;
    std::vector<s3::BucketPointer> page;
    Json::Value found(Json::arrayValue);
    uint64_t turn_began_us = SystemClock().monotonic_us();
    for (size_t next = 0; found.size() < limit;) {
        if (next == page.size()) {
            const auto count = static_cast<uint32_t>(std::min(std::max(limit, 2 * page.size()), kPageBucketsMax));
            page = co_await call.api.gateway.store().buckets().list_page("", after, count, nullptr);
            if (page.empty()) break;
            after = page.back()->settings.name();
            next = 0;
        }
        const s3::BucketPointer& bucket = page[next++];
        if (bucket->settings.deleted()) continue;
        Json::Value json = describe_bucket(call, *bucket);
        if (!json.isNull() && bucket->is_directory()) {
            const std::string path = co_await call.api.gateway.store().directories().path_of(bucket);
            json["directory"] = displayed(path);
        }
        if (!json.isNull()) found.append(std::move(json));
        if (SystemClock().monotonic_us() - turn_began_us < kListingTurnUs) continue;
        co_await call.router.world().sleep(0);
        turn_began_us = SystemClock().monotonic_us();
    }
    co_return found;
}

Task<> list_buckets(Call& call) {
    const uint64_t limit = call.page_limit();
    if (call.parameter("prefix").size() > kPrefixBytesMax)
        fail(cluster::kInvalidArgument, str_cat("prefix is longer than ", kPrefixBytesMax, " bytes"));
    Need need;
    need.door = "s3";
    co_await call.authorize(need);
    Json::Value buckets = co_await usable_buckets(call, call.parameter("after"), limit + 1);
    co_await call.authorize(need);
    const bool has_more = buckets.size() > limit;
    if (has_more) buckets.resize(limit);
    call.result["next"] = has_more ? buckets[buckets.size() - 1]["name"] : Json::Value();
    call.result["buckets"] = std::move(buckets);
}

}  // namespace sandstore::console
