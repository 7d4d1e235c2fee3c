// Tells from the probes of a thread whether it has been kept from running since the first of them.
#pragma once

#include <cstdint>
#include <optional>

#include "messages/mount.pb.h"

namespace sandstore {

class CpuWait {
 public:
    void note(const pb::ThreadState& state) {
        if (!first_cpu_ms_) first_cpu_ms_ = state.user_cpu_ms();
        is_waiting_ = state.activity() == pb::ThreadState::RUNNING && state.user_cpu_ms() < *first_cpu_ms_ + kRanMs;
    }

    // Whether the last probe found it runnable, with too little CPU time to be sure that it has finished a system call.
    bool is_waiting() const { return is_waiting_; }

 private:
    static constexpr uint64_t kRanMs = 5;

    std::optional<uint64_t> first_cpu_ms_;
    bool is_waiting_ = false;
};

}  // namespace sandstore
