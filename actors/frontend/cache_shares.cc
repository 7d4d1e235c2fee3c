#include "actors/frontend/cache_shares.h"

#include <algorithm>

#include "actors/state/state_machine.h"
#include "runtime/message_of.h"

namespace sandstore {
namespace {

constexpr uint64_t kIdleDivisor = 8;

bool is_close(uint64_t a, uint64_t b) {
    return std::max(a, b) - std::min(a, b) <= a / 16;
}

}  // namespace

void CacheShares::set_budget(uint64_t bytes, Context& context) {
    if (is_close(bytes, budget_bytes_)) return;
    budget_bytes_ = bytes;
    divide(context);
}

void CacheShares::set_demand(uint32_t group, const pb::CacheShare& demand, Context& context) {
    Replica& replica = replicas_[group];
    replica.wanted_bytes = demand.bytes();
    replica.divisor = demand.idle() ? kIdleDivisor : 1;
    divide(context);
}

void CacheShares::remove(uint32_t group, Context& context) {
    if (replicas_.erase(group) != 0) divide(context);
}

void CacheShares::divide(Context& context) {
    const auto fits = [this](uint64_t level) {
        uint64_t sum = 0;
        for (const auto& [group, replica] : replicas_) sum += std::min(replica.wanted_bytes, level / replica.divisor);
        return sum <= budget_bytes_;
    };
    uint64_t level = 0;
    for (uint64_t step = budget_bytes_ * kIdleDivisor; step > level / 64; step /= 2) {
        if (fits(level + step)) level += step;
    }
    for (auto& [group, replica] : replicas_) {
        const uint64_t limit = std::max(StateMachine::kCacheBytesMin, std::min(budget_bytes_, level / replica.divisor));
        if (is_close(limit, replica.limit_bytes)) continue;
        replica.limit_bytes = limit;
        pb::CacheShare share;
        share.set_bytes(limit);
        context.send({pb::ACTOR_STATE_MACHINE, group}, message_of(share));
    }
}

}  // namespace sandstore
