#include "services/feed/jobs/upload_retries.h"

#include <optional>

#include "net/curl/response_policy.h"
#include "runtime/async/job_runner.h"
#include "services/feed/jobs/remote_bucket.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kServerErrorPatienceUs = 60'000'000;  // This object may be the cause, and others wait for its slot.
constexpr uint64_t kStepRetryMinUs = 250'000, kStepRetryMaxUs = 5'000'000;

}  // namespace

// RemoteBucket itself waits for a Retry-After.
Task<std::string> retry_upload_step(const AsyncClock& clock, const UploadStep& step) {
    Backoff backoff(Deadline(clock), kStepRetryMinUs, kStepRetryMaxUs);
    // Under a bandwidth limit the first attempt can take longer than the patience, so that starts with its failure.
    std::optional<uint64_t> failing_since_us;
    const auto has_lasted = [&](uint64_t patience_us) {
        if (!failing_since_us) failing_since_us = clock.now_us();
        return clock.now_us() - *failing_since_us >= patience_us;
    };
    while (true) {
        try {
            co_return co_await step();
        } catch (const Outage&) {
            if (has_lasted(kTargetPatienceUs)) throw;
        } catch (const RemoteRefusal& refusal) {
            const bool is_server_error = refusal.kind == ResponseClass::kServerError;
            if (!refusal.is_transient() || has_lasted(is_server_error ? kServerErrorPatienceUs : kTargetPatienceUs))
                throw;
        }
        co_await backoff.pause();
    }
}

}  // namespace sandstore::feed
