#include "services/requests/access_log.h"

#include <sys/stat.h>

#include <chrono>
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
    std::unique_lock lock(mutex_);
    const bool is_full = waiting_bytes_ >= kQueuedRecordBytesMax;
    lost_.add(std::exchange(lost_by_file_, 0) + (is_full ? 1 : 0));
    if (!is_full) {
        waiting_bytes_ += request->memory_bytes();
        waiting_.push_back(std::move(request));
        if (waiting_.size() == 1) has_waiting_.notify_one();
    }
    if (dispatcher_.now_us() < next_report_us_) return;
    next_report_us_ = dispatcher_.now_us() + kAccessLogReportUs;
    const std::string problem = is_full ? "requests arrive faster than the file takes them" : problem_;
    lock.unlock();
    report_job(dispatcher_, "access_log", escape_invalid_utf8(problem));
}

void AccessLog::write_waiting(const std::stop_token& stop) {
    std::unique_lock lock(mutex_);
    while (has_waiting_.wait(lock, stop, [this] { return !waiting_.empty(); })) {
        has_waiting_.wait_for(lock, stop, kAccessLogBatchPause, [] { return false; });
        std::vector<RequestPointer> batch = std::exchange(waiting_, {});
        waiting_bytes_ = 0;
        lock.unlock();
        if (is_missing_or_empty(path_)) file_.reopen(batch.front()->wall_us);
        for (const RequestPointer& request : batch) file_.write(request->json(node_), request->wall_us);
        batch.clear();
        const std::optional<LogFile::News> news = file_.take_news();
        lock.lock();
        if (!news) continue;
        lost_by_file_ += news->lines_lost;
        problem_ = news->is_problem ? news->detail : "";
    }
}

}  // namespace sandstore::requests
