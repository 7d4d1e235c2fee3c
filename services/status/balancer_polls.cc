#include "services/status/balancer_polls.h"

#include <algorithm>

namespace sandstore {
namespace {

constexpr size_t kPollersMax = 64;
constexpr uint64_t kPollIntervalMaxUs = 2'500'000;  // A slower balancer needs --shutdown-delay.
constexpr uint64_t kPollsMin = 3;
constexpr uint64_t kPollingMinUs = 1'000'000;
constexpr uint64_t kPollJitterUs = 250'000;
// HAProxy and Kubernetes act on the third failure. One balancer may run several checks, which hides their interval.
constexpr uint64_t kFailedPolls = 3;
constexpr uint64_t kAssumedIntervalMinUs = 1'000'000;
constexpr uint64_t kBalancerReactionUs = 750'000;

}  // namespace

void BalancerPolls::note(std::string_view remote, uint64_t now_us) {
    std::erase_if(pollers_, [now_us](const auto& entry) { return now_us > entry.second.last_us + kPollIntervalMaxUs; });
    const std::string host(remote.substr(0, remote.rfind(':')));
    if (pollers_.size() >= kPollersMax && !pollers_.contains(host)) return;
    Poller& poller = pollers_.try_emplace(host, Poller{now_us, now_us}).first->second;
    const uint64_t pause_us = now_us - poller.last_us;
    poller.interval_us = std::max(pause_us, poller.interval_us - std::min(poller.interval_us, pause_us / 8));
    poller.last_us = now_us;
    ++poller.polls;
}

bool BalancerPolls::needs_time(uint64_t stopping_since_us, uint64_t now_us) const {
    return std::ranges::any_of(pollers_, [&](const auto& entry) {
        const Poller& poller = entry.second;
        const bool is_regular = poller.polls >= kPollsMin && poller.first_us + kPollingMinUs <= stopping_since_us &&
                                now_us <= poller.last_us + poller.interval_us + kPollJitterUs;
        const uint64_t delay_us =
            kFailedPolls * std::max(poller.interval_us, kAssumedIntervalMinUs) + kBalancerReactionUs;
        return is_regular && now_us < stopping_since_us + delay_us;
    });
}

}  // namespace sandstore
