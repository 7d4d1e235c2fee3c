// When a request to an outside service is repeated. A service that has answered before is waited for until a deadline.
// One that never has may be a mistyped address, and gets a few seconds. Pauses are random, so that clients which were
// refused together do not return together.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>

namespace sandstore {

// Shared by all requests to one service. Thread-safe.
class RetryPolicy {
 public:
    // `patience`: how long one request is repeated after its first failure.
    explicit RetryPolicy(std::chrono::milliseconds patience) : patience_(patience) {}

    void note_answer() { has_answered_ = true; }  // The service itself has responded, if only with an error.
    void note_success() {
        has_answered_ = true;
        is_given_up_ = false;
    }

 private:
    friend class Retries;

    const std::chrono::milliseconds patience_;
    std::atomic<bool> has_answered_ = false;
    // A request has reached the deadline, so those that clean up after it do not each wait as long again.
    std::atomic<bool> is_given_up_ = false;
};

// The attempts of one request. Create it before the first one. The policy must outlive it.
class Retries {
 public:
    explicit Retries(RetryPolicy& policy) : policy_(policy) {}

    // Call after a transient failure. Sleeps, for at least `retry_after`, and returns true if another attempt is
    // due. Returns false at the deadline, or as soon as `is_cancelled` returns true.
    bool wait(std::chrono::milliseconds retry_after, const std::function<bool()>& is_cancelled);
    int failures() const { return failures_; }

 private:
    RetryPolicy& policy_;
    std::chrono::steady_clock::time_point since_ = std::chrono::steady_clock::now();
    int failures_ = 0;
};

}  // namespace sandstore
