// Reports readiness to systemd, for units of Type=notify (sd_notify(3)). Without NOTIFY_SOCKET nothing here has an
// effect.
#pragma once

#include <future>
#include <string>
#include <string_view>

#include "runtime/event_runtime.h"
#include "runtime/task.h"

namespace sandstore {

class ServiceNotifier {
 public:
    // Removes NOTIFY_SOCKET from the environment, so that child processes do not report. Needs a single thread.
    ServiceNotifier();

    // Sends lines such as "READY=1". Never blocks. Returns false if a later attempt may succeed, as when the
    // queue is full.
    bool send(std::string_view state) const;

    // Ends the unit's start after 15 s at the latest, even if the event loop is not running by then. A node without a
    // quorum may wait for one that is only started after this `systemctl start` returns.
    void limit_start();

    // Ends the start once the node is ready, and keeps the status line of the unit current.
    Task<> report_readiness(EventRuntime& runtime) const;

 private:
    std::string address_;
    std::future<void> start_limit_;
    std::promise<void> is_destroyed_;  // Destroyed first, which wakes the thread of `start_limit_`.
};

}  // namespace sandstore
