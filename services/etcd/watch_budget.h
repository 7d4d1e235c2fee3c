// Limits the large responses that watches build and send to half of the gateway's memory. The other half stays free for
// requests, and for the reads that complete those responses. Small responses are exempt, so they pass stalled streams.
#pragma once

#include <cstddef>

#include "runtime/async/waiting.h"

namespace sandstore::etcd {

// It must outlive its claims.
class WatchBudget {
 public:
    class Claim {
     public:
        explicit Claim(WatchBudget& budget) : budget_(budget) {}
        Claim(const Claim&) = delete;
        ~Claim() { shrink_to(0); }

        // Returns false if `bytes` do not fit, or if other claims have been waiting for longer.
        bool try_grow_to(size_t bytes);
        void shrink_to(size_t bytes);
        // Releases the claim, and waits in order of arrival for one of `bytes`. Free the response first.
        Task<> wait_for(const AsyncClock& clock, size_t bytes);

     private:
        bool fits(size_t bytes) const;
        void resize(size_t bytes);

        WatchBudget& budget_;
        size_t bytes_ = 0;
    };

 private:
    size_t claimed_bytes_ = 0;
    Mutex waiters_;
    ConditionVariable released_;
};

}  // namespace sandstore::etcd
