// --access-log: one JSON line for each request, in a file that rotates. A thread renders and writes the lines, so a
// slow disk delays no request. Records that find no room are counted, and failures are reported to health.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <thread>

#include "runtime/dispatcher.h"
#include "runtime/log_file.h"
#include "runtime/thread_mutex.h"
#include "services/requests/logged_request.h"

namespace sandstore::requests {

// Of the records that wait for the file, and as much again for the collector.
inline constexpr size_t kQueuedRecordBytesMax = 8 << 20;

Counter& lost_records(Dispatcher& dispatcher, const char* destination);
// Reports a round of `job` to health, and logs when it begins or ceases to fail. An empty `problem` is a success.
void report_delivery(Dispatcher& dispatcher, std::string_view job, const std::string& problem, bool* is_failing);

class AccessLog {
 public:
    // Throws std::runtime_error if the file cannot be opened. The destructor writes what waits.
    AccessLog(Dispatcher& dispatcher, LogFile::Options options);

    void add(RequestPointer request);  // For the event loop.

 private:
    void write_waiting(const std::stop_token& stop);

    Dispatcher& dispatcher_;
    Counter& lost_;
    const std::string node_;
    const std::string path_;
    uint64_t next_report_us_ = 0;
    bool is_failing_ = false;
    LogFile file_;  // Only the writer uses it.

    ThreadMutex mutex_;
    std::condition_variable_any has_waiting_;
    std::deque<RequestPointer> waiting_ GUARDED_BY(mutex_);
    size_t waiting_bytes_ GUARDED_BY(mutex_) = 0;
    std::string problem_ GUARDED_BY(mutex_);
    std::jthread writer_;
};

}  // namespace sandstore::requests
