// Reserves the memory for a client's large responses before its requests are served. Otherwise many small requests,
// which all arrive before the first response is built, could ask for any amount.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>

#include "net/memory_budget.h"
#include "runtime/message.h"

namespace sandstore {

// Of one connection. For the loop's thread.
class ReplyMemory final : private MemoryWaiter {
 public:
    // `serve` receives the requests that had to wait. It may destroy this object. `budget` must outlive it.
    ReplyMemory(event_base* base, MemoryBudget& budget, std::function<void(Message)> serve);
    ReplyMemory(const ReplyMemory&) = delete;
    ReplyMemory& operator=(const ReplyMemory&) = delete;
    ~ReplyMemory() override;

    enum class Verdict { kServe, kQueued, kTooMany };
    Verdict admit(Message& request);  // Takes the request only if the result is kQueued.
    // The response is in the send queue, where it counts as unread, or has been dropped.
    void release(uint64_t request_id) { reserved_.erase(request_id); }

 private:
    struct Reserved {
        MemoryCharge charge;
        bool is_old = false;
    };

    void expire();
    bool reserve(const Message& request);
    void keep(const Message& request, MemoryCharge charge);
    void on_memory(MemoryCharge charge) override;

    MemoryBudget& budget_;
    const std::function<void(Message)> serve_;
    std::deque<Message> waiting_;            // The first one is in the budget's queue.
    std::map<uint64_t, Reserved> reserved_;  // By request id.
    LoopTimer expiry_timer_;
};

}  // namespace sandstore
