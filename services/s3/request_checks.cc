#include "services/s3/request_checks.h"

#include <algorithm>

#include "runtime/features.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/customer_key.h"
#include "services/s3/protocol/imports.h"
#include "services/s3/protocol/settings.h"

namespace sandstore::s3 {
namespace {

constexpr uint32_t kApiLevel = feature::kS3Options;

Task<bool> object_exists(Call& call, const ObjectName& name) {
    if (name.key.size() > kObjectKeyBytesMax) co_return false;
    try {
        const BucketPointer bucket = co_await call.store.buckets().find(name.bucket, &call.settings_reading);
        const uint64_t version =
            name.version.empty() ? kCurrentVersion : version_argument_in(bucket->settings, name.version);
        FileCaller caller = bucket->is_directory() ? call.file_caller(false) : std::nullopt;
        const pb::ObjectsRead found =
            co_await call.store.get(*bucket, name.key, version, false, &call.reading, std::move(caller));
        co_return found.has_object() && !found.object().marker();
    } catch (const Error& error) {
        if (error.code.http >= kInternalError.http) throw;  // The operation reports it, after authorization.
    }
    co_return false;
}

// Prefers AWS's reading, a space.
Task<> resolve_copy_source(Call& call) {
    const std::string sent(call.request.header("x-amz-copy-source"));
    Request spaced;
    std::string& with_spaces = spaced.headers["x-amz-copy-source"];
    for (const char c : sent) with_spaces += c == '+' ? std::string("%20") : std::string(1, c);
    const std::optional<ObjectName> source = spaced.copy_source();
    if (!source) co_return;
    const bool has_spaced = co_await object_exists(call, *source);
    if (has_spaced) call.request.headers["x-amz-copy-source"] = with_spaces;
}

}  // namespace

bool has_plus_signs(const Request& request) {
    return request.path.find('+') != std::string::npos ||
           request.header("x-amz-copy-source").find('+') != std::string_view::npos;
}

Task<> resolve_plus_signs(Call& call) {
    Request& request = call.request;
    if (request.header("x-amz-copy-source").find('+') != std::string_view::npos) co_await resolve_copy_source(call);
    if (request.key_with_spaces.empty()) co_return;
    // Signature Version 4 covers one of the two keys, and must not give access to the other.
    if (const std::optional<bool> is_space = call.signs_plus_as_space()) {
        if (*is_space) request.key = request.key_with_spaces;
        co_return;
    }
    // Prefers the plus, so that existing links keep their meaning.
    if (request.method != "GET" && request.method != "HEAD") co_return;
    ObjectName name{request.bucket, request.key, std::string(request.parameter("versionId"))};
    const bool has_literal = co_await object_exists(call, name);
    if (has_literal) co_return;
    name.key = request.key_with_spaces;
    const bool has_spaced = co_await object_exists(call, name);
    if (has_spaced) request.key = name.key;
}

std::optional<bool> Call::signs_plus_as_space() const {
    if (!claim_ || claim_->scope.empty()) return std::nullopt;
    return key_ && claim_->has_plus_as_space(*key_);  // The console's requests have no signature.
}

Task<bool> has_api_level(Call& call) {
    const pb::ClusterStatus own = co_await call.store.router().status(true);
    co_return std::ranges::any_of(own.nodes(), [](const pb::NodeStatus& node) {
        return node.raft().configuration().feature_level() >= kApiLevel;
    });
}

bool stores_new_checksum(const Request& request) {
    const std::string_view algorithm = request.header("x-amz-checksum-algorithm");
    const std::string_view trailer = request.header("x-amz-trailer");
    if (request.key.empty() || request.is_read()) return false;
    return request.headers.contains("x-amz-checksum-sha512") || request.headers.contains("x-amz-checksum-md5") ||
           is_among("sha512 md5", lower_case(algorithm)) ||
           is_among("x-amz-checksum-sha512 x-amz-checksum-md5", lower_case(trailer));
}

Task<> demand_api_level(Call& call, std::string_view feature) {
    const bool has_level = co_await has_api_level(call);
    if (has_level) co_return;
    fail(kUnavailable, str_cat(feature, " requires feature level ", kApiLevel,
                               ". Upgrade all nodes, then run `sandstore cluster raise-features`."));
}

void check_blocked_encryption(const Call& call) {
    if (!CustomerKey(call.request.headers, CustomerKey::kOwn)) return;
    if (!blocks_customer_keys(call.bucket->document("encryption"))) return;
    fail(kAccessDenied, "The bucket's encryption configuration blocks uploads with customer-provided keys (SSE-C).");
}

}  // namespace sandstore::s3
