// Keeps a node's Directory fresh, so that a key that was removed fails at the next request on every node, though hardly
// any request waits for the first group:
//
//   what a linearizable read gave is believed for kFreshUs from the moment it was asked for,
//   and a change is acknowledged only when more than that has passed since it was committed.
//
// That is a lease, and needs of clocks only that they run at about the same speed. A node that cannot renew it knows
// nobody for sure. While requests come it is renewed ahead of time; an idle node asks nothing.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "runtime/dispatcher.h"
#include "services/access/directory.h"

namespace sandstore {

// Of this node's FileService, or of the leader's when that one says so. `done`: the status, and the answer.
void ask_first_group(Dispatcher& dispatcher, Message request, uint64_t timeout_us,
                     std::function<void(const pb::Status&, const Message&)> done);

class DirectoryCache {
 public:
    static constexpr uint64_t kFreshUs = 500'000;
    static constexpr uint64_t kKnownEverywhereUs = kFreshUs + kFreshUs / 10;
    static constexpr size_t kWaitingMax = 8192;

    using Scheduler = std::function<void(uint64_t delay_us, std::function<void()> work)>;

    // `after` must not run any work once the cache is destroyed.
    DirectoryCache(Dispatcher& dispatcher, Scheduler after) : dispatcher_(dispatcher), after_(std::move(after)) {}

    const Directory& directory() const { return directory_; }
    bool is_fresh();          // Whether it may be believed now. Asking is what has it renewed.
    bool is_cut_off() const;  // Renewing has failed a moment ago.
    // Calls `done` once, maybe at once: true when the directory has all that was committed before this call. A read
    // that fails, as during an election, is retried for `patience_us`; 0 allows one attempt.
    void renew(uint64_t patience_us, std::function<void(bool)> done);

 private:
    struct Waiter {
        uint64_t until_us = 0;
        std::function<void(bool)> done;
    };

    Message question() const;
    void keep_fresh();
    void ask();
    void on_answer(const Message& reply, uint64_t asked_us, size_t covered_waiters);

    Dispatcher& dispatcher_;
    const Scheduler after_;
    Directory directory_;
    uint64_t fresh_until_us_ = 0;
    uint64_t used_us_ = 0;
    bool is_kept_fresh_ = false;
    uint64_t cut_off_until_us_ = 0;
    bool asking_ = false;          // A read is in flight, or its retry is scheduled.
    std::vector<Waiter> waiting_;  // Oldest first.
};

}  // namespace sandstore
