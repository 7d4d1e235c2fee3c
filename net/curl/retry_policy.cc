#include "net/curl/retry_policy.h"

#include <algorithm>
#include <random>
#include <thread>

namespace sandstore {
namespace {

constexpr std::chrono::milliseconds kFirstContactPatience(3'000);
constexpr std::chrono::milliseconds kFirstRetryPause(100);
constexpr int kPauseDoublingsMax = 5;

std::chrono::milliseconds random_pause(int failures, std::chrono::milliseconds retry_after) {
    const std::chrono::milliseconds backoff = kFirstRetryPause * (1 << std::min(failures, kPauseDoublingsMax));
    const std::chrono::milliseconds least = std::max(backoff / 2, retry_after);
    std::random_device random;
    return least + std::chrono::milliseconds(random()) % std::max(backoff, least / 2);
}

}  // namespace

bool Retries::wait(std::chrono::milliseconds retry_after, const std::function<bool()>& is_cancelled) {
    auto now = std::chrono::steady_clock::now();
    if (failures_ == 0 && policy_.has_answered_) since_ = now;
    const auto deadline =
        since_ + (policy_.has_answered_ ? policy_.patience_ : std::min(policy_.patience_, kFirstContactPatience));
    if (now >= deadline) policy_.is_given_up_ = true;
    if (now >= deadline || (policy_.is_given_up_ && failures_ > 0)) return false;
    const auto until = std::min(deadline, now + random_pause(failures_++, retry_after));
    for (; now < until; now = std::chrono::steady_clock::now()) {
        if (is_cancelled()) return false;
        std::this_thread::sleep_until(std::min(until, now + kFirstRetryPause));
    }
    return true;
}

}  // namespace sandstore
