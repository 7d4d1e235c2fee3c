#include "search/base/budget.h"

#include "runtime/thread_mutex.h"
#include "search/base/error.h"

namespace sandstore::search {

namespace {

constexpr uint64_t kChargeStepBytes = 256 << 10;

}  // namespace

void Budget::charge_node(uint64_t bytes, std::string_view purpose) {
    const uint64_t wanted = memory_bytes_ + bytes + kChargeStepBytes;
    const uint64_t missing = wanted - node_bytes_.bytes();
    if (may_block_ ? node_bytes_.reclaim_or_refuse(missing) : node_bytes_.grow_or_refuse(missing)) return;
    const uint64_t share = node_memory().share(MemoryUse::kSearchWork);
    was_crowded_out_ = wanted <= share;
    Error error(429, "circuit_breaking_exception",
                str_cat("[parent] Data too large, data for [", purpose, "] would be [", wanted,
                        "] bytes, and the node has at most [", share, "] for all searches; ",
                        was_crowded_out_ ? "try again" : "ask for fewer hits or buckets", ", or raise --memory-limit"));
    error.with("bytes_wanted", wanted).with("bytes_limit", share);
    throw Error(error.with("durability", was_crowded_out_ ? "TRANSIENT" : "PERMANENT"));
}

std::string run_with_budget(const std::function<bool()>& is_expired,
                            const std::function<std::string(Budget*)>& search) {
    static ThreadMutex one_at_a_time;  // Guards no field.
    {
        Budget budget(Budget::kMemoryBytesDefault, is_expired);
        try {
            return search(&budget);
        } catch (const Error&) {
            if (!budget.was_crowded_out()) throw;
        }
    }
    const MutexLock lock(one_at_a_time);
    Budget budget(Budget::kMemoryBytesDefault, is_expired);
    budget.allow_blocking();
    budget.work(Budget::kWorkBetweenChecks);  // The wait may have used up the request's time.
    return search(&budget);
}

void Budget::refuse(uint64_t bytes, std::string_view purpose) const {
    const uint64_t wanted = bytes > UINT64_MAX - memory_bytes_ ? UINT64_MAX : memory_bytes_ + bytes;
    Error error(
        429, "circuit_breaking_exception",
        str_cat("[request] Data too large, data for [", purpose, "] would be [", wanted,
                "] bytes, which is larger than the limit of [", memory_bytes_max_, "]; ask for fewer hits or buckets"));
    error.with("bytes_wanted", wanted).with("bytes_limit", memory_bytes_max_).with("durability", "TRANSIENT");
    throw Error(error);
}

void Budget::check_deadline() {
    until_check_ = kWorkBetweenChecks;
    if (is_expired_ && is_expired_()) fail(504, kTimeout, "the request exceeded its time limit");
}

}  // namespace sandstore::search
