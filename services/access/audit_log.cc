#include "services/access/audit_log.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <stdexcept>
#include <utility>

#include "runtime/private_files.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kTailBytes = 1 << 20;  // More than any line.
constexpr size_t kBatchBytes = 512 << 10;
constexpr auto kFarewell = std::chrono::seconds(1);

// The last whole line. Half of one behind it, as a crash leaves it, is cut off.
std::string last_line_of(const std::string& path) {
    std::error_code error;
    const uint64_t size = std::filesystem::file_size(path, error);
    if (error) return "";
    std::string tail(std::min(size, kTailBytes), '\0');
    std::ifstream file(path, std::ios::binary);
    file.seekg(static_cast<std::streamoff>(size - tail.size()));
    if (!file.read(tail.data(), static_cast<std::streamsize>(tail.size()))) return "";
    const size_t whole = tail.rfind('\n') + 1;
    if (whole < tail.size()) {
        const std::string_view rest = std::string_view(tail).substr(whole, 5);
        const bool is_ours = rest[0] == '\0' || std::string_view("{\"n\":").starts_with(rest);
        if (!is_ours)
            throw std::runtime_error(str_cat(path, " is not an audit log: choose another path for --audit-file"));
        std::filesystem::resize_file(path, size - (tail.size() - whole), error);
    }
    tail.resize(whole == 0 ? 0 : whole - 1);
    return tail.substr(tail.rfind('\n') + 1);
}

}  // namespace

AuditLog::AuditLog(Options options, std::string_view key, const std::vector<std::string>& legacy_keys)
    : options_(std::move(options)), chain_(key, legacy_keys) {
    if (!options_.file.path.empty()) resume();
    if (options_.webhook) sender_ = std::jthread([this](const std::stop_token& stop) { send_spooled(stop); });
    writer_ = std::jthread([this](const std::stop_token& stop) { write_waiting(stop); });
}

AuditLog::~AuditLog() = default;

void AuditLog::resume() {
    const std::string& path = options_.file.path;
    const int descriptor = ::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, kOwnerOnlyFileMode);
    if (descriptor < 0) {
        throw std::runtime_error(str_cat("cannot write the audit log ", path, ": ", std::strerror(errno)));
    }
    ::close(descriptor);
    std::string last = last_line_of(path);
    restrict_rotated_to_owner(path);
    if (last.empty()) last = last_line_of(path + ".1");
    if (const std::string problem = last.empty() ? "" : chain_.follow(last); !problem.empty()) {
        news_.problem =
            str_cat("starting a new hash chain in ", path, " because its last line cannot be verified: ", problem);
    }
    news_.last_number = chain_.last_number();
    file_.emplace(options_.file);
}

void AuditLog::write(AuditEvent event) {
    const std::lock_guard lock(mutex_);
    if (waiting_bytes_ >= options_.waiting_bytes_max) {
        ++left_out_;
        ++news_.lost;
        return;
    }
    waiting_bytes_ += event.bytes();
    waiting_.push_back(std::move(event));
    if (waiting_.size() == 1) has_waiting_.notify_one();
}

void AuditLog::sign_with(std::string key) {
    const std::lock_guard lock(mutex_);
    next_key_ = std::move(key);
}

AuditLog::News AuditLog::take_news() {
    const std::lock_guard lock(mutex_);
    return {news_.last_number, std::exchange(news_.lost, 0), std::exchange(news_.problem, "")};
}

void AuditLog::write_waiting(const std::stop_token& stop) {
    std::unique_lock lock(mutex_);
    while (has_waiting_.wait(lock, stop, [this] { return !waiting_.empty(); })) {
        std::vector<AuditEvent> events = std::exchange(waiting_, {});
        waiting_bytes_ = 0;
        if (!next_key_.empty()) chain_.sign_with(std::exchange(next_key_, ""));
        const uint64_t left_out = std::exchange(left_out_, 0);
        lock.unlock();
        if (left_out != 0) {
            AuditEvent& gap = events.emplace_back();
            gap.wall_us = events[events.size() - 2].wall_us;
            gap.operation = "events_lost";
            gap.why = str_cat(left_out, " events came faster than they could be written");
        }
        for (const AuditEvent& event : events) write_line(event);
        events.clear();
        lock.lock();
    }
}

void AuditLog::write_line(const AuditEvent& event) {
    std::string line = chain_.add(options_.node_id, event);
    if (file_) file_->write(line, event.wall_us);
    const std::optional<LogFile::News> of_file = file_ ? file_->take_news() : std::nullopt;
    const std::lock_guard lock(mutex_);
    news_.last_number = chain_.last_number();
    if (of_file) news_.lost += of_file->lines_lost;
    if (of_file && of_file->is_problem) news_.problem = of_file->detail;
    if (!options_.webhook) return;
    for (; spool_bytes_ >= options_.waiting_bytes_max; spool_.pop_front()) {
        spool_bytes_ -= spool_.front().size();
        ++news_.lost;
    }
    spool_bytes_ += line.size();
    spool_.push_back(std::move(line));
    has_spooled_.notify_one();
}

void AuditLog::send_spooled(const std::stop_token& stop) {
    using Clock = std::chrono::steady_clock;
    std::unique_lock lock(mutex_);
    std::string batch;
    std::string told;
    Clock::time_point end = Clock::time_point::max();
    while (has_spooled_.wait(lock, stop, [&] { return !batch.empty() || !spool_.empty(); }) && Clock::now() < end) {
        for (; !spool_.empty() && batch.size() < kBatchBytes; spool_.pop_front()) {
            str_append(&batch, batch.empty() ? "[" : ",\n", spool_.front());
            spool_bytes_ -= spool_.front().size();
        }
        lock.unlock();
        const std::string problem = options_.webhook(batch + "]\n");
        lock.lock();
        if (stop.stop_requested()) end = std::min(end, Clock::now() + kFarewell);
        if (std::exchange(told, problem) != problem && !problem.empty()) news_.problem = problem;
        if (problem.empty()) {
            batch.clear();
        } else if (stop.stop_requested()) {
            return;
        } else {
            has_spooled_.wait_for(lock, stop, std::chrono::microseconds(options_.retry_us), [] { return false; });
        }
    }
}

}  // namespace sandstore
