// Follows the signals of threads that wait for an answer. The kernel reports only a thread's first signal, whatever it
// is, and from then on even SIGKILL waits for the answer. So the thread is polled until it has a fatal signal.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <map>

#include "messages/mount.pb.h"
#include "net/event_handle.h"

namespace sandstore {

class Interrupts {
 public:
    using Report = std::function<void(uint64_t call, pb::Interrupt::Signal signal)>;

    Interrupts(event_base* base, Report report);

    // The kernel has reported a signal. Only a fatal or unknown one is passed on.
    void add(uint64_t call, pid_t thread);
    // The call's answer has been sent. Returns true if its thread may have been killed unnoticed.
    bool end(uint64_t call);

 private:
    struct Waiter {
        pid_t thread = 0;
        pb::Interrupt::Signal signal = pb::Interrupt::HARMLESS;
    };

    void poll();

    Report report_;
    std::map<uint64_t, Waiter> waiters_;  // By their calls.
    LoopTimer timer_;
};

}  // namespace sandstore
