// Prints and counts what a job does: in the format of the AWS CLI if a bucket is involved. Thread safe.
#pragma once

#include "apps/copy/job.h"
#include "apps/terminal/progress_bar.h"
#include "runtime/thread_mutex.h"

namespace sandstore {

std::string shown(std::string_view name);  // one_line() on a terminal, the bytes themselves elsewhere.

class CopyReport {
 public:
    enum Event { kCopied, kLinked, kMoved, kRemoved, kSkipped, kUnchanged };

    explicit CopyReport(CopyJob job) : job_(std::move(job)) {}

    // `name` is relative to the job's ends.
    void add(Event event, const std::string& name, uint64_t bytes = 0);
    void fail(const std::string& name, const std::string& why);
    void warn_not_overwritten(const std::string& name);
    bool has_failures() const;

    void start_progress(uint64_t files, uint64_t bytes);
    void add_progress(uint64_t bytes);
    CopyCounts finish();  // Prints the totals, or throws as run_job() describes.

 private:
    void print(FILE* stream, const std::string& line) const REQUIRES(mutex_);

    const CopyJob job_;  // With the addresses that the user gave.
    mutable ThreadMutex mutex_;
    CopyCounts counts_ GUARDED_BY(mutex_);
    std::optional<ProgressBar> bar_ GUARDED_BY(mutex_);
    uint64_t done_bytes_ GUARDED_BY(mutex_) = 0;
};

}  // namespace sandstore
