#include "actors/status/failing_jobs.h"

#include "actors/status/next_start_job.h"
#include "runtime/metrics.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

// An error may quote a file name, and invalid UTF-8 would make the whole status unreadable.
std::string printable_job_error(std::string_view error) {
    std::string text;
    for (const char byte : error.substr(0, FailingJobs::kErrorBytesMax)) {
        const auto code = static_cast<unsigned char>(byte);
        text += code >= ' ' && code <= '~' ? std::string(1, byte) : str_format("\\x%02x", code);
    }
    return text;
}

}  // namespace

void FailingJobs::note(const pb::JobHealth& health, Context& context) {
    if (health.has_keys()) {
        keys_ = health.keys();
        keys_->set_problem(printable_job_error(keys_->problem()));
        return;
    }
    feeds_[health.job()] = health.feeds();
    if (health.job().empty()) return;  // It reports only feeds.
    const MetricLabels labels = {{"name", health.job()}};
    Counter& failures = context.metrics().counter("sandstore_background_job_failures_total",
                                                  "Rounds of a background job that failed on this node.", labels);
    Gauge& failing =
        context.metrics().gauge("sandstore_background_job_failing",
                                "Whether the last two rounds of a background job failed on this node.", labels);
    if (health.error().empty()) {
        failures_.erase(health.job());
        return failing.set(0);
    }
    const bool is_repeated = failures_.contains(health.job());
    failures_[health.job()] = {printable_job_error(health.error()), is_repeated};
    failures.add();
    failing.set(is_repeated ? 1 : 0);
}

void FailingJobs::add_to(pb::NodeStatus* line) const {
    if (keys_) *line->mutable_keys() = *keys_;
    for (const auto& [job, feeds] : feeds_) line->mutable_feeds()->MergeFrom(feeds);
    for (const auto& [job, failure] : failures_) {
        if (job == kNextStartJob) line->set_start_problem(failure.error);
        if (!failure.is_repeated) continue;
        pb::JobHealth* health = line->add_failing_jobs();
        health->set_job(job);
        health->set_error(failure.error);
    }
}

}  // namespace sandstore
