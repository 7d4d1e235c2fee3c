// The supervisor's own responses while its host runs no node: a greeting for another host (host_greeting.h), and 503
// with the reason for everything else. Plain HTTP, one request on each connection. It never blocks.
#pragma once

#include <poll.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/disk/disk_files.h"

namespace sandstore {

class WaitingPort {
 public:
    // Takes the body of a greeting, and returns that of its response. Nothing: it is refused.
    using AnswerGreeting = std::function<std::optional<std::string>(std::string_view)>;

    void add(FileDescriptor connection, uint64_t now_us);  // At the limit, this closes the oldest one.
    void watch(std::vector<pollfd>* watched) const;
    // Reads what has arrived, and responds to the requests that are complete. `answer` may be null.
    void serve(const std::string& reason, const AnswerGreeting& answer, uint64_t now_us);

 private:
    struct Caller {
        FileDescriptor socket;
        uint64_t until_us = 0;
        std::string received = {};
        bool is_answered = false;
    };

    static bool serve_caller(Caller* caller, const std::string& reason, const AnswerGreeting& answer);

    std::deque<Caller> callers_;
};

}  // namespace sandstore
