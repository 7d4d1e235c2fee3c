#include "services/feed/jobs/overwritten_keys.h"

#include <algorithm>
#include <functional>

namespace sandstore::feed {
namespace {

constexpr uint64_t kOverwritesCountedForUs = 3'600'000'000;
constexpr uint64_t kOverwritesWithoutSpareMax = 9;  // So few are never held, unless the rule has a lower limit.
constexpr size_t kOverwrittenKeysMax = 32'768;      // Every overwrite of a further key gets a spare.

}  // namespace

bool OverwrittenKeys::note_overwrite(std::string_view key) {
    const DeleteProgress& state = running_.progress.deletes;
    const uint64_t now_us = running_.site.router.now_us();
    // While spares are held, a key that has one needs no second.
    const bool has_lapsed = now_us > since_us_ + kOverwritesCountedForUs && !state.is_held;
    if (needs_spare_.empty() || has_lapsed || confirmed_us_ != state.confirmed_us) {
        needs_spare_.clear();
        since_us_ = now_us;
        confirmed_us_ = state.confirmed_us;
    }
    const size_t hash = std::hash<std::string_view>()(key);
    if (const auto known = needs_spare_.find(hash); known != needs_spare_.end()) return known->second;
    if (needs_spare_.size() >= kOverwrittenKeysMax) return true;
    const uint64_t limit = running_.rule.delete_limit == 0 ? UINT64_MAX : running_.rule.delete_limit;
    const bool needs_spare = state.is_held || needs_spare_.size() >= std::min(kOverwritesWithoutSpareMax, limit);
    needs_spare_[hash] = needs_spare;
    if (!needs_spare) deletes_.count_loss();
    return needs_spare;
}

void OverwrittenKeys::note_replaced(std::string_view key) {
    const auto known = needs_spare_.find(std::hash<std::string_view>()(key));
    if (known != needs_spare_.end()) known->second = false;
}

}  // namespace sandstore::feed
