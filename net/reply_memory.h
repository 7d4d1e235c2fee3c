// Reserves the memory for a client's large responses before its requests are served. Otherwise many small requests,
// which all arrive before the first response is built, could ask for any amount. One connection gets only a part of
// the budget, so that a client that has stopped reading leaves the rest to others.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>

#include "net/connection.h"
#include "net/memory_budget.h"
#include "runtime/message.h"

namespace sandstore {

// Of one connection. For the loop's thread.
class ReplyMemory final : private MemoryWaiter {
 public:
    // `serve` receives the requests that had to wait. It may destroy this object. Requests wait while `bytes_max`
    // are reserved or unread on `connection`. `budget` must outlive it.
    ReplyMemory(event_base* base, MemoryBudget& budget, const Connection& connection, size_t bytes_max,
                std::function<void(Message)> serve);
    ReplyMemory(const ReplyMemory&) = delete;
    ReplyMemory& operator=(const ReplyMemory&) = delete;
    ~ReplyMemory() override;

    enum class Verdict { kServe, kQueued, kTooMany };
    Verdict admit(Message& request);  // Takes the request only if the result is kQueued.
    // The response is in the send queue, where it counts as unread, or has been dropped.
    void release(uint64_t request_id);
    void resume();  // The client has read responses.

 private:
    struct Reserved {
        MemoryCharge charge;
        std::weak_ptr<const void> request_payload;
        bool is_old = false;
    };

    void expire();
    bool has_room() const;
    void keep(const Message& request, MemoryCharge charge);
    void on_memory(MemoryCharge charge) override;

    MemoryBudget& budget_;
    const Connection& connection_;
    const size_t bytes_max_;
    const std::function<void(Message)> serve_;
    bool is_in_queue_ = false;  // The budget has a request for the first waiting message.
    std::deque<Message> waiting_;
    std::map<uint64_t, Reserved> reserved_;  // By request id.
    LoopTimer expiry_timer_;
};

}  // namespace sandstore
