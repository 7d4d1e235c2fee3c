// MinIO's additions to the S3 port (docs/guides/migrating.md): answers its health checks, refuses its other APIs with
// NotImplemented, and passes everything else to the S3 gateway. It stands before authentication, because probes have no
// key and MinIO's tools sign these requests in ways that S3 does not accept.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "apps/gateways/minio_buckets.h"
#include "runtime/async/waiting.h"
#include "services/s3/gateway.h"

namespace sandstore {

class MinioRoutes {
 public:
    // `gateway` must outlive this. The last argument is as in HttpServerOptions.
    MinioRoutes(event_base* loop, s3::Gateway& gateway, std::function<Task<>()> before_maintenance_check);

    Task<> serve(HttpExchange& exchange);
    bool is_starting() const { return is_starting_; }

 private:
    enum class Check { kWrite, kRead, kCluster, kMaintenance };

    Task<> start();
    Task<> serve_after_start(HttpExchange& exchange);
    Task<bool> passes(Check check);
    Task<bool> has_quorum();
    Task<> look_at_quorum();
    Task<> answer_check(HttpExchange& exchange, Check check);
    Task<> refuse_unless_object(HttpExchange& exchange);

    s3::Gateway& gateway_;
    MinioBuckets buckets_;
    bool is_starting_ = false;
    std::vector<std::function<void(bool)>> held_requests_;  // Until start() ends.
    size_t checks_in_flight_ = 0;
    const std::function<Task<>()> before_maintenance_check_;
    bool has_quorum_ = true;              // By the cluster's last verdict,
    uint64_t quorum_known_until_us_ = 0;  // which is reused until then.
    ConditionVariable quorum_known_;
    std::optional<Task<>> quorum_look_;
    std::optional<Task<>> start_;
};

}  // namespace sandstore
