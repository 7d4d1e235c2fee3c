#include "apps/gateways/minio_routes.h"

#include <algorithm>
#include <utility>

#include "apps/gateways/drive_link.h"
#include "apps/gateways/drive_membership.h"
#include "apps/gateways/minio_identities.h"
#include "apps/gateways/minio_mode.h"
#include "apps/gateways/minio_webhooks.h"
#include "runtime/text.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/words.h"
#include "services/s3/protocol/xml.h"
#include "services/status/health.h"
#include "services/status/restart_check.h"

namespace sandstore {
namespace {

constexpr uint64_t kMinioStartUs = 20'000'000;  // A node that is not ready by then, as with a full disk, still serves.
constexpr uint64_t kMinioStartPollUs = 20'000;
constexpr uint64_t kMinioQuorumWaitUs = 500'000;
constexpr uint64_t kMinioQuorumAgeMaxUs = 200'000;
constexpr size_t kMinioChecksMax = 64;
constexpr std::string_view kMinioHeaders = "Server: Sandstore\r\nCache-Control: no-store\r\n";

bool has_parameter_starting(std::string_view query, std::string_view prefix) {
    for (size_t at = query.find(prefix); at != std::string_view::npos; at = query.find(prefix, at + 1)) {
        if (at == 0 || query[at - 1] == '&') return true;
    }
    return false;
}

bool is_minio_api(std::string_view path) {
    constexpr std::string_view kApis[] = {"/minio/admin/v", "/minio/kms/v", "/minio/v2/metrics/", "/minio/metrics/v3",
                                          "/minio/prometheus/metrics"};
    return std::ranges::any_of(kApis, [path](std::string_view api) { return path.starts_with(api); });
}

Task<> answer_minio_status(HttpExchange& exchange, int code) {
    return exchange.answer(code, kMinioHeaders, 0, Payload());
}

Task<> refuse_minio_request(HttpExchange& exchange, std::string_view why) {
    std::string text = s3::XmlWriter("Error").add("Code", s3::kNotImplemented.name).add("Message", why).finish();
    const size_t length = text.size();
    co_await exchange.answer(s3::kNotImplemented.http, "Server: Sandstore\r\nContent-Type: application/xml\r\n", length,
                             Payload(std::move(text)));
}

}  // namespace

MinioRoutes::MinioRoutes(event_base* loop, s3::Gateway& gateway, std::function<Task<>()> before_maintenance_check)
    : gateway_(gateway),
      buckets_(loop, gateway.store(), gateway.dialect()),
      is_starting_(minio_mode().is_on),
      before_maintenance_check_(std::move(before_maintenance_check)) {
    if (is_starting_) start_.emplace(start());
}

// MinIO serves at once, so applications expect their buckets as soon as the port is open.
Task<> MinioRoutes::start() {
    cluster::Router& router = gateway_.store().router();
    const uint64_t until_us = router.now_us() + kMinioStartUs;
    for (bool is_ready = false; !is_ready && router.now_us() < until_us;) {
        co_await router.world().sleep(kMinioStartPollUs);
        is_ready = co_await passes(Check::kWrite);
    }
    if (minio_mode().supervisor >= 0) co_await settle_tolerance(router, until_us);
    co_await buckets_.start();
    if (gateway_.options().keeper) co_await store_minio_providers(*gateway_.options().keeper);
    if (gateway_.options().feed) co_await define_minio_webhooks(*gateway_.options().feed);
    is_starting_ = false;
    for (const auto& resume : std::exchange(held_requests_, {})) resume(true);
}

Task<> MinioRoutes::serve(HttpExchange& exchange) {
    const RequestHead& head = exchange.head();
    if (gateway_.options().needs_tls && !exchange.is_secure()) return gateway_.serve(exchange);  // It refuses.
    std::string_view query = head.target;
    const std::string_view path = s3::take_until(&query, "?");
    // A signed request is for an object: a bucket may be called "minio".
    if (path.starts_with("/minio/health/") && (head.method == "GET" || head.method == "HEAD") &&
        !head.headers.contains("authorization") && query.find("Signature=") == std::string_view::npos) {
        if (path == "/minio/health/live") return answer_minio_status(exchange, 200);
        if (path == "/minio/health/ready") return answer_check(exchange, Check::kWrite);
        if (path == "/minio/health/cluster/read") return answer_check(exchange, Check::kRead);
        if (path == "/minio/health/cluster") {
            const bool is_maintenance = has_parameter_starting(query, "maintenance=true");
            return answer_check(exchange, is_maintenance ? Check::kMaintenance : Check::kCluster);
        }
    }
    if (path == kHostGreetingPath && head.method == "POST" && query.empty() && minio_mode().answer_greeting)
        return serve_host_greeting(gateway_.store().router(), exchange);
    if (is_minio_api(path)) return refuse_unless_object(exchange);
    // Storing the archive instead would tell the client that the objects in it exist.
    if (minio_mode().is_on && value_in(head.headers, "x-amz-meta-snowball-auto-extract") == "true") {
        return refuse_minio_request(exchange, "Extracting an uploaded archive is not supported. Upload each object.");
    }
    if (head.method == "PUT" && path == "/" && query.starts_with(kMcAdminParameter))
        return serve_mc_admin(gateway_, exchange);
    return is_starting_ || buckets_.is_creating() ? serve_after_start(exchange) : gateway_.serve(exchange);
}

Task<> MinioRoutes::serve_after_start(HttpExchange& exchange) {
    if (is_starting_) {
        const Awaited<bool> started;
        held_requests_.emplace_back(started.callback());
        co_await started;
    }
    co_await buckets_.await_created(exchange.head());
    co_await gateway_.serve(exchange);
}

Task<bool> MinioRoutes::passes(Check check) {
    if (check == Check::kMaintenance && minio_mode().drives > 1) co_return false;  // All nodes stop with the server.
    cluster::Router& router = gateway_.store().router();
    if (check == Check::kMaintenance && before_maintenance_check_) co_await before_maintenance_check_();
    pb::ClusterStatus status;
    try {
        status = co_await router.status(check != Check::kMaintenance);
    } catch (const std::runtime_error&) {
        co_return false;
    }
    if (check == Check::kMaintenance) co_return may_be_restarted(status, router.world().dispatcher.node_id()).yes;
    const bool serves = node_serves(status, check == Check::kRead ? NodeUse::kReads : NodeUse::kWrites).yes;
    if (!serves || check != Check::kCluster) co_return serves;
    co_return co_await has_quorum();
}

// Load balancers poll this too. One slow node must not make the checks of all others time out, so the last verdict
// is used while the next one is late.
Task<bool> MinioRoutes::has_quorum() {
    cluster::Router& router = gateway_.store().router();
    if (router.now_us() >= quorum_known_until_us_ && (!quorum_look_ || quorum_look_->is_done()))
        quorum_look_.emplace(look_at_quorum());
    const Deadline deadline(router, kMinioQuorumWaitUs);
    if (!quorum_look_->is_done()) co_await quorum_known_.wait(deadline);
    co_return has_quorum_;
}

Task<> MinioRoutes::look_at_quorum() {
    cluster::Router& router = gateway_.store().router();
    try {
        const pb::ClusterStatus status = co_await router.status(false);
        has_quorum_ = health_of(status).has_table_quorum();
    } catch (const std::runtime_error&) {
        has_quorum_ = false;
    }
    quorum_known_until_us_ = router.now_us() + kMinioQuorumAgeMaxUs;
    quorum_known_.notify_all();
}

// The response has no body, because the reason is the cluster's state. /readyz on the HTTP port gives it.
Task<> MinioRoutes::answer_check(HttpExchange& exchange, Check check) {
    bool has_passed = false;
    if (!is_starting_ && checks_in_flight_ < kMinioChecksMax) {
        ++checks_in_flight_;
        // The coroutine is destroyed if its connection is evicted.
        const std::unique_ptr<size_t, void (*)(size_t*)> slot(&checks_in_flight_, [](size_t* count) { --*count; });
        has_passed = co_await passes(check);
    }
    const int failure = check == Check::kMaintenance ? s3::kPreconditionFailed.http : cluster::kUnavailable.http;
    const int code = has_passed ? 200 : failure;
    co_await answer_minio_status(exchange, code);
}

Task<> MinioRoutes::refuse_unless_object(HttpExchange& exchange) {
    const Fields& headers = exchange.head().headers;
    const std::string& domain = gateway_.options().domain;
    bool may_be_object = value_in(headers, "user-agent").find("madmin-go") == std::string_view::npos;
    const bool is_virtual_host =
        !domain.empty() && lower_case(value_in(headers, "host")).find(lower_case("." + domain)) != std::string::npos;
    try {
        if (may_be_object && !is_virtual_host) co_await gateway_.store().buckets().find("minio");
    } catch (const cluster::Error& error) {
        may_be_object = error.code != s3::kNoSuchBucket;
    }
    if (may_be_object) co_return co_await gateway_.serve(exchange);
    co_await refuse_minio_request(exchange,
                                  "MinIO's administration and metrics APIs (mc admin) are not supported. Use "
                                  "the mc in Sandstore's image, the web console, /metrics, or the sandstore command.");
}

}  // namespace sandstore
