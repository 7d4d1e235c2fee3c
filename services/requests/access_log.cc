#include "services/requests/access_log.h"

#include <sys/stat.h>

#include <chrono>
#include <deque>
#include <optional>
#include <stdexcept>
#include <utility>

#include "runtime/job_report.h"
#include "runtime/metrics.h"
#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"

namespace sandstore::requests {
namespace {

constexpr auto kAccessLogBatchPause = std::chrono::milliseconds(50);  // So that the loop rarely has to wake the writer.
constexpr auto kAccessLogRetryPause = std::chrono::milliseconds(1000);
constexpr uint64_t kAccessLogReportUs = 1'000'000;

// True after logrotate or an operator has taken the file away.
bool is_missing_or_empty(const std::string& path) {
    struct stat facts {};
    return stat(path.c_str(), &facts) != 0 || (S_ISREG(facts.st_mode) && facts.st_size == 0);
}

}  // namespace

Counter& lost_records(Dispatcher& dispatcher, const char* destination) {
    return dispatcher.metrics().counter("sandstore_request_records_lost_total",
                                        "Request records that did not reach the access log or the OTLP collector.",
                                        {{"destination", destination}});
}

void report_delivery(Dispatcher& dispatcher, std::string_view job, const std::string& problem, bool* is_failing) {
    report_job(dispatcher, job, escape_invalid_utf8(problem));
    if (std::exchange(*is_failing, !problem.empty()) == !problem.empty()) return;
    dispatcher.logger().write(
        *is_failing ? LogLevel::kWarning : LogLevel::kInfo, dispatcher.wall_us(), "requests",
        *is_failing ? "Request records cannot be delivered" : "Request records are delivered again",
        {{"job", job}, {"error", *is_failing ? problem : "none"}});
}

AccessLog::AccessLog(Dispatcher& dispatcher, LogFile::Options options)
    : dispatcher_(dispatcher),
      lost_(lost_records(dispatcher, "access_log")),
      node_(dispatcher.node_id()),
      path_(options.path),
      file_(std::move(options)) {
    file_.reopen(dispatcher.wall_us());
    if (const std::optional<LogFile::News> news = file_.take_news())
        throw std::runtime_error(str_cat("cannot write the access log ", news->detail, " (see --access-log)"));
    writer_ = std::jthread([this](const std::stop_token& stop) { write_waiting(stop); });
}

void AccessLog::add(RequestPointer request) {
    MutexLock lock(mutex_);
    const bool is_full = waiting_bytes_ >= kQueuedRecordBytesMax;
    if (is_full) {
        lost_.add();
    } else {
        waiting_bytes_ += request->memory_bytes();
        waiting_.push_back(std::move(request));
        if (waiting_.size() == 1) has_waiting_.notify_one();
    }
    if (dispatcher_.now_us() < next_report_us_) return;
    next_report_us_ = dispatcher_.now_us() + kAccessLogReportUs;
    const std::string problem =
        is_full && problem_.empty() ? "requests arrive faster than the file takes them" : problem_;
    lock.unlock();
    report_delivery(dispatcher_, "access_log", problem, &is_failing_);
}

// While the file is unwritable, records stay in the queue. LogFile would hold fewer, and count the rest only later.
void AccessLog::write_waiting(const std::stop_token& stop) {
    std::deque<RequestPointer> batch;
    uint64_t wall_us = 0;
    bool is_unwritable = false;
    std::string problem;
    const auto is_writable = [&] {
        if (const std::optional<LogFile::News> news = file_.take_news()) {
            problem = news->is_problem ? news->detail : "";
            is_unwritable = news->is_problem && !news->is_only_rotation;
        }
        return !is_unwritable;
    };
    MutexLock lock(mutex_);
    while (has_waiting_.wait(lock, stop, [&]() REQUIRES(mutex_) { return is_unwritable || !waiting_.empty(); })) {
        has_waiting_.wait_for(lock, stop, is_unwritable ? kAccessLogRetryPause : kAccessLogBatchPause,
                              [] { return false; });
        if (batch.empty()) {
            batch.swap(waiting_);
            waiting_bytes_ = 0;
        }
        lock.unlock();
        if (is_unwritable || is_missing_or_empty(path_)) file_.reopen(wall_us);
        for (; is_writable() && !batch.empty(); batch.pop_front()) {
            wall_us = batch.front()->wall_us;
            file_.write(batch.front()->json(node_), wall_us);
        }
        lock.lock();
        problem_ = problem;
        if (is_unwritable && stop.stop_requested()) return;
    }
}

}  // namespace sandstore::requests
