// Share links. A link names a file or object and the sharer's access key, and is signed with that key's secret and a
// secret of the cluster. Nothing is stored. Each use is a download by the sharer, with their current permissions.
#include "services/access/records.h"
#include "services/console/handlers.h"
#include "services/s3/authorization.h"
#include "services/s3/protocol/imports.h"

namespace sandstore::console {
namespace {

constexpr uint64_t kShareDefaultS = 3600;
constexpr std::string_view kShareFormat = "1";
constexpr std::string_view kInvalidLink = "this link is invalid, or its access key was removed";

// Returns nothing if there is no such access key.
std::optional<std::string> signature_of_share(const Call& call, std::string_view text) {
    const s3::GatewayOptions& options = call.api.gateway.options();
    std::optional<std::string> secret;
    if (call.guest.access_key.empty()) {
        secret = "";
    } else if (call.keeper != nullptr) {
        secret = call.keeper->secret_of(call.guest);
    } else if (options.root && options.root->id == call.guest.access_key) {
        secret = options.root->secret;
    }
    if (!secret) return std::nullopt;
    return url_base64(Signer(options.console_key() + *secret).sign(str_cat("share link ", text)));
}

// The permission that a download through the link would need now.
s3::Authorization::Permission link_permission(std::string resource, const std::string& version,
                                              const pb::ObjectVersion& object) {
    s3::Authorization::Permission permission{
        version.empty() ? "s3:GetObject" : "s3:GetObjectVersion", std::move(resource), {}, object.acl()};
    permission.facts.add("s3:authType", "REST-QUERY-STRING");
    permission.facts.add("s3:signatureversion", std::string(s3::kAlgorithm));
    permission.facts.add("s3:signatureAge", "0");
    if (!version.empty()) permission.facts.add("s3:VersionId", version);
    for (const pb::NamedValue& tag : object.tags())
        permission.facts.add("s3:ExistingObjectTag/" + tag.name(), tag.value());
    return permission;
}

// Refuses a link that would not work. As for a presigned URL, the object need not exist yet.
Task<> check_shared_object(Call& call, const std::string& bucket, const std::string& key, const std::string& version) {
    call.demand_area(Area::kBuckets);
    if (!s3::is_bucket_name(bucket) || key.empty())
        fail(cluster::kInvalidArgument, "expected either a valid bucket and a key, or a path");
    s3::check_key(key);
    Need need;
    need.door = "s3";
    co_await call.authorize(need);
    s3::ObjectStore& store = call.api.gateway.store();
    const s3::BucketPointer found = co_await store.buckets().find(bucket);
    const uint64_t number = version.empty() ? kCurrentVersion : s3::version_argument_in(found->settings, version);

    s3::Authorization authorization(call.api.gateway, call.guest);
    const Account* account = call.account();
    authorization.set_user(account == nullptr ? std::string(kRootUser) : account->caller.name());
    s3::FileCaller caller = found->is_directory() ? authorization.file_caller(false) : std::nullopt;
    const pb::ObjectsRead read = co_await store.get(*found, key, number, false, nullptr, std::move(caller));
    co_await call.authorize(need);
    const s3::Authorization::Permission permission =
        link_permission(str_cat("arn:aws:s3:::", bucket, "/", key), version, read.object());
    if (!authorization.allows(permission, found.get())) {
        fail(cluster::kAccessDenied,
             str_cat("you are not authorized to perform ", permission.action, " on ", permission.resource));
    }
}

}  // namespace

Task<> create_share(Call& call) {
    const Json::Value body = co_await call.read_json("bucket key version_id path encoded_path expires_s");
    const Json::Value lifetime_s = body.get("expires_s", kShareDefaultS);
    if (!lifetime_s.isUInt() || lifetime_s.asUInt() == 0 || lifetime_s.asUInt() > s3::kExpiresMaxS)
        fail(cluster::kInvalidArgument, str_cat("expires_s must be a number from 1 to ", s3::kExpiresMaxS));
    const std::string bucket = text_field(body, "bucket"), version = text_field(body, "version_id");
    std::string name = text_field(body, "key");
    if (body.isMember("path") || body.isMember("encoded_path")) {
        if (body.size() - body.isMember("expires_s") != 1)
            fail(cluster::kInvalidArgument, "expected either a bucket and a key, or one of path and encoded_path");
        call.demand_area(Area::kFiles);
        name = checked_path(call, text_field(body, "path") + s3::url_decode(text_field(body, "encoded_path")));
        co_await open_file(call, name);
    } else {
        co_await check_shared_object(call, bucket, name, version);
    }
    const uint64_t now_us = call.router.wall_us();
    uint64_t until_us = now_us + lifetime_s.asUInt() * s3::kSecondUs;
    if (const Account* account = call.account()) until_us = std::min(until_us, account->expires_us);
    const std::string text = str_cat(kShareFormat, "\n", call.guest.access_key, "\n", now_us, "\n", until_us, "\n",
                                     bucket, "\n", version, "\n", name);
    const std::optional<std::string> signature = signature_of_share(call, text);
    if (!signature) fail(kUnauthorized, "the access key was removed");
    call.audit_change("share", str_cat(bucket, bucket.empty() ? "" : "/", name, " for ", lifetime_s.asUInt(), " s"),
                      {});
    call.result["url"] = str_cat("/api/shared/", url_base64(text), ".", *signature);
    call.result["expires_at_ms"] = until_us / 1000;
}

Task<> get_shared(Call& call) {
    std::string_view signature = call.name;
    const std::string text = from_url_base64(s3::take_until(&signature, ".")).value_or("");
    std::string_view rest = text;
    const auto next = [&rest] { return s3::take_until(&rest, "\n"); };
    if (next() != kShareFormat) fail(cluster::kAccessDenied, kInvalidLink);
    call.guest.access_key = next();
    const pb::Status known = co_await call.access.await_identities();
    if (known.code() != pb::STATUS_OK) fail(cluster::kUnavailable, known.message());
    const std::optional<std::string> expected = signature_of_share(call, text);
    const bool has_user = call.keeper == nullptr || call.keeper->recheck(call.guest, Need()).code() == pb::STATUS_OK;
    const bool is_valid = expected && same_secret(*expected, signature) && has_user;
    const uint64_t shared_at_us = s3::whole_number(next()).value_or(1);
    if (!is_valid || call.router.wall_us() >= s3::whole_number(next()).value_or(0)) {
        const pb::Status refusal = make_status(pb::STATUS_EACCES, is_valid ? "this link has expired" : kInvalidLink);
        fail(cluster::kAccessDenied, call.access.refuse(refusal).message());
    }
    call.take_slot(str_cat("links of ", key_owner_of(call.guest.access_key)));
    // Mail programs and chat services append parameters of their own. None of them may reach S3.
    call.parse_query();
    std::erase_if(call.query, [](const auto& parameter) { return parameter.first != "inline"; });
    call.name = next();
    if (const std::string_view version = next(); !version.empty()) call.query["versionId"] = version;
    call.demand_area(call.name.empty() ? Area::kFiles : Area::kBuckets);
    call.query[call.name.empty() ? "path" : "key"] = rest;
    if (call.name.empty()) co_return co_await download_file(call);
    co_await forward_shared_object(call, shared_at_us);
}

}  // namespace sandstore::console
