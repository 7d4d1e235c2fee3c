// The deadline of a membership operation. It is fixed, or it follows the operation's progress: then the timeout
// limits only the time without any.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>

namespace sandstore {

class OperationDeadline {
 public:
    OperationDeadline(uint64_t now_us, uint64_t timeout_us) : timeout_us_(timeout_us), at_us_(now_us + timeout_us) {}

    uint64_t at_us() const { return at_us_; }
    void follow_progress() { follows_progress_ = true; }

    // Only a new minimum is progress, so work that keeps starting over still times out.
    void note_remaining(const std::string& work, uint64_t amount, uint64_t now_us) {
        uint64_t& least = least_.try_emplace(work, amount).first->second;
        if (amount < least) renew(now_us);
        least = std::min(least, amount);
    }
    // The leader's count of the bytes that it has had copied. A new leader starts at 0.
    void note_copied(uint64_t bytes, uint64_t now_us) {
        if (bytes > copied_bytes_) renew(now_us);
        copied_bytes_ = bytes;
    }

 private:
    void renew(uint64_t now_us) {
        if (follows_progress_) at_us_ = now_us + timeout_us_;
    }

    const uint64_t timeout_us_;
    uint64_t at_us_;
    bool follows_progress_ = false;
    std::map<std::string, uint64_t> least_;  // A few for each node of the operation.
    uint64_t copied_bytes_ = UINT64_MAX;
};

}  // namespace sandstore
