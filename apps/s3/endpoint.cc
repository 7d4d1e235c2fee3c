#include "apps/s3/endpoint.h"

#include <gflags/gflags.h>

#include <chrono>
#include <cstdio>

#include "apps/common/files.h"
#include "apps/operator/http_request.h"
#include "apps/terminal/units.h"
#include "net/http/http_words.h"
#include "runtime/one_line.h"
#include "runtime/text/base64.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/words.h"

DEFINE_string(retry_for, "15m", "how long to repeat a failing request once the S3 service has answered; 0: never");

namespace sandstore::s3 {
namespace {

constexpr int kSilentFailuresMax = 7;
constexpr uint64_t kRetryForMaxS = 86'400;

const FlagRule kRetryForRule("retry_for", duration_between(0, kRetryForMaxS* kSecondUs));

uint64_t wall_us() {
    return static_cast<uint64_t>(std::chrono::system_clock::now().time_since_epoch() / std::chrono::microseconds(1));
}

std::string why_of(const Reply& reply) {
    if (reply.code == 0) return reply.body;
    const Element error = error_in(reply);
    std::string why = error ? str_cat(error["Code"].text, ": ", error["Message"].text)
                            : str_cat(reply.code, " ", http_reason(reply.code));
    const std::string_view target = error["Endpoint"] ? error["Endpoint"].text : value_in(reply.headers, "location");
    // The query may have a signature, or the state of a login.
    if (!target.empty()) str_append(&why, " (not following the redirect to ", target.substr(0, target.find('?')), ")");
    return why;
}

Request request_on(const BucketRoute& route, const std::string& bucket, const std::string& key, const Ask& ask) {
    Request request;
    request.method = ask.method;
    request.path = route.path_of(bucket, key);
    request.query = ask.query;
    request.headers = ask.headers;
    request.headers["host"] = route.host();
    return request;
}

}  // namespace

bool is_from_sandstore(const Fields& response_headers) {
    return value_in(response_headers, "server") == "Sandstore";
}

Endpoint::Endpoint(Options options)
    : options_(std::move(options)),
      client_(url().starts_with("https:") ? options_.ca_file : ""),
      policy_(std::chrono::milliseconds(parse_duration_us(FLAGS_retry_for).value_or(0) / 1000)) {
    if (options_.url.ends_with('/')) options_.url.pop_back();
    gateway_ = url();
    std::string error;
    const std::optional<HttpUrl> server = HttpUrl::parse(url(), &error);
    if (!server || server->target != "/" || url().ends_with('/')) {
        throw std::invalid_argument("the endpoint must be http://HOST[:PORT] or https://HOST[:PORT]");
    }
}

Endpoint::~Endpoint() = default;

AwsKeys Endpoint::current_keys() const {
    if (options_.credentials) return options_.credentials->current();
    return {options_.who.access_key, options_.who.secret, options_.session_token};
}

BucketRoute Endpoint::route_of(const std::string& bucket) const {
    const std::lock_guard lock(mutex_);
    const auto found = routes_.find(bucket);
    return found == routes_.end() ? BucketRoute{gateway_, options_.who.region} : found->second;
}

// Sets `keys` to those that it has signed with.
Reply Endpoint::attempt(Request request, const Ask& ask, const BucketRoute& route, AwsKeys* keys) {
    try {
        *keys = current_keys();
    } catch (const std::runtime_error& why) {
        return {0, {}, why.what()};  // Their source can have an outage too.
    }
    if (!keys->session_token.empty()) request.headers["x-amz-security-token"] = keys->session_token;
    const std::string& origin = route.origin;
    const std::string target = sign(&request, ask.body, {keys->access_key, keys->secret, route.region}, wall_us());
    if (keys->access_key.empty()) request.headers.erase("authorization");
    // These operations may send their 200 before they know how they end.
    const bool answers_early = request.method == "POST" || request.headers.contains("x-amz-copy-source");
    ServiceResponse response = client_.send({.method = request.method,
                                             .url = origin + target,
                                             .headers = std::move(request.headers),
                                             .body = ask.body,
                                             .stream = ask.stream.read ? &ask.stream : nullptr,
                                             .response_bytes_max = kPartBytesMax,
                                             .is_direct = options_.is_direct,
                                             .skips_verification = skips_verification,
                                             .is_verbatim = true});
    if (response.failure == ServiceResponse::Failure::kUnreachable)
        return {0, {}, str_cat(origin, " is not responding: ", response.error)};
    if (response.code == 0) {
        const bool is_untrusted = response.failure == ServiceResponse::Failure::kUntrusted;
        throw std::runtime_error(str_cat(origin, ": ", response.error, is_untrusted ? " (see --ca-bundle)" : ""));
    }
    Reply reply{response.code, std::move(response.headers), std::move(response.body)};
    if (answers_early && reply.code == 200) correct_early_status(&reply);
    // A proxy answers with a 5xx status for a mistyped host too.
    if (reply.code < kInternalError.http || !response.has_proxy || error_in(reply)) policy_.note_answer();
    return reply;
}

bool Endpoint::wait_after(const Reply& failure, Retries* retries) {
    const ResponseClass response = classify_reply(failure, wall_us());
    if (!response.is_transient()) return false;
    if (retries->failures() == kSilentFailuresMax && !has_reported_outage_.exchange(true))
        std::fprintf(stderr, "sandstore: %s; retrying for up to %s\n", one_line(why_of(failure)).c_str(),
                     FLAGS_retry_for.c_str());
    return retries->wait(std::chrono::milliseconds(response.retry_after_us / 1000), interrupted);
}

// The lock makes concurrent requests wait for one search.
std::string Endpoint::gateway_after(const Reply& failure, const std::string& origin) {
    const std::lock_guard lock(mutex_);
    if (!options_.find_gateway || origin != gateway_ || error_in(failure)["Code"].text == "SlowDown") return gateway_;
    if (std::string found = options_.find_gateway(); !found.empty()) gateway_ = std::move(found);
    return gateway_;
}

Reply Endpoint::call(const std::string& bucket, const std::string& key, const Ask& ask) {
    // Under Object Lock, AWS requires a checksum even of an empty upload.
    const bool is_upload =
        !ask.body.empty() || (ask.method == "PUT" && !key.empty() && !ask.headers.contains("x-amz-copy-source"));
    const bool adds_md5 = is_upload && value_in(ask.headers, "x-amz-content-sha256") != kUnsignedPayload;
    const std::string checksum = adds_md5 ? base64_encode(Hash().add(ask.body).finish()) : "";
    BucketRoute route = route_of(bucket);
    Retries retries(policy_);
    bool has_renewed = false;
    for (int detours = 0;;) {
        if (ask.before_attempt) ask.before_attempt();
        Request request = request_on(route, bucket, key, ask);
        if (adds_md5) request.headers["content-md5"] = checksum;
        AwsKeys keys;
        Reply reply = attempt(request, ask, route, &keys);
        if (reply.code / 100 == 2) {
            policy_.note_success();
            has_reported_outage_ = false;
            const std::lock_guard lock(mutex_);
            if (detours > 0) routes_[bucket] = route;
            return reply;
        }
        if (std::optional<BucketRoute> next = route.after(reply, bucket, request.path);
            next && detours++ < kDetoursMax) {
            route = std::move(*next);
        } else if (options_.credentials && may_blame_keys(reply) && !std::exchange(has_renewed, true)) {
            options_.credentials->discard(keys);
        } else if (wait_after(reply, &retries)) {
            route = {gateway_after(reply, route.origin), route.region};  // The redirect may have been temporary.
            detours = 1;
            has_renewed = false;
        } else {
            throw Refused(reply.code, error_in(reply)["Code"].text, why_of(reply), reply.headers);
        }
    }
}

std::string Endpoint::presigned(const std::string& bucket, const std::string& key, const Ask& ask,
                                uint64_t expires_s) const {
    const BucketRoute route = route_of(bucket);
    const AwsKeys keys = current_keys();
    Request request = request_on(route, bucket, key, ask);
    if (!keys.session_token.empty()) request.query["X-Amz-Security-Token"] = keys.session_token;
    return route.origin + presign(request, expires_s, {keys.access_key, keys.secret, route.region}, wall_us());
}

}  // namespace sandstore::s3
