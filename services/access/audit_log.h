// Where a node's audit events go: a file that rotates, a webhook, or both. Each has a thread, so that neither a slow
// disk nor a silent server holds up the loop, or the other. What waits is bounded. Events that found no room are
// counted in a line of their own; lines that the webhook's spool had to give up show there as a gap in the numbers.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "runtime/log_file.h"
#include "services/access/audit_chain.h"

namespace sandstore {

class AuditLog {
 public:
    struct Options {
        std::string node_id;
        LogFile::Options file;  // Without a path: none.
        // Is given a JSON array of lines, on a thread of its own, and may wait for a few seconds. A sentence when they
        // were not taken: then they come again. Null: there is none.
        std::function<std::string(const std::string& json)> webhook;
        size_t waiting_bytes_max = 16 << 20;  // For the file, and as much again for the webhook.
        uint64_t retry_us = 1'000'000;
    };
    struct News {
        uint64_t last_number = 0;
        uint64_t lost = 0;    // Events or lines, since the last news.
        std::string problem;  // That has begun since.
    };

    // Goes on where the file ends. Throws std::runtime_error with a sentence when it cannot be written to.
    AuditLog(Options options, std::string_view key, const std::vector<std::string>& legacy_keys = {});
    ~AuditLog();  // Writes what waits, and offers the rest of the spool once more.

    void write(AuditEvent event);     // Never waits for more than a lock.
    void sign_with(std::string key);  // From the next batch of lines on.
    News take_news();

 private:
    void resume();
    void write_waiting(const std::stop_token& stop);
    void write_line(const AuditEvent& event);
    void send_spooled(const std::stop_token& stop);

    const Options options_;
    AuditChain chain_;             // The writer's,
    std::optional<LogFile> file_;  // and so is this.

    std::mutex mutex_;  // Of all from here to the threads.
    std::condition_variable_any has_waiting_;
    std::condition_variable_any has_spooled_;
    std::vector<AuditEvent> waiting_;
    size_t waiting_bytes_ = 0;
    uint64_t left_out_ = 0;  // Behind those that wait.
    std::deque<std::string> spool_;
    size_t spool_bytes_ = 0;
    std::string next_key_;  // For the writer to take. Empty: none.
    News news_;

    std::jthread sender_;
    std::jthread writer_;  // Ends first.
};

}  // namespace sandstore
