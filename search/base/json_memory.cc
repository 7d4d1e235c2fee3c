#include "search/base/json_memory.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "runtime/thread_mutex.h"
#include "search/base/error.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kParsedValueBytes = 2 * sizeof(Json::Member);  // With the growth of arrays, or a filtered copy.
constexpr uint64_t kCommittedTreeShares = 3;  // An update, or a node with more memory, can log a larger document.
constexpr uint64_t kCopiesOfParsedText = 5;   // As an update makes them.

struct ChargedTrees {
    ThreadMutex mutex;
    ThreadCondition has_changed;
    size_t running GUARDED_BY(mutex) = 0;  // Threads that have a charge and are not waiting for more.
};

ChargedTrees& charged_trees() {
    static ChargedTrees trees;
    return trees;
}

JsonMemory*& innermost_json_memory() {
    thread_local JsonMemory* memory = nullptr;
    return memory;
}

}  // namespace

JsonMemory::JsonMemory(Work work) : work_(work), outer_(std::exchange(innermost_json_memory(), this)) {}

JsonMemory::~JsonMemory() {
    innermost_json_memory() = outer_;
    if (memory_.bytes() == 0) return;
    ChargedTrees& trees = charged_trees();
    const MutexLock lock(trees.mutex);
    memory_.resize(0);
    --trees.running;
    trees.has_changed.notify_all();
}

void JsonMemory::charge(size_t values) {
    JsonMemory* const own = innermost_json_memory();
    if (own == nullptr || values * kParsedValueBytes <= own->memory_.bytes()) return;
    const uint64_t shares = own->work_ == Work::kCommitted ? kCommittedTreeShares : 1;
    const uint64_t values_max = node_memory().share(MemoryUse::kSearchWork) / kParsedValueBytes * shares;
    if (values > values_max) {
        illegal_argument("the node has memory to parse ", values_max, " JSON values at once, but this takes ", values,
                         "; use smaller documents or requests, leave out [pretty] and [filter_path], or raise "
                         "--memory-limit");
    }
    own->grow_to(values * kParsedValueBytes, own->work_);
}

void JsonMemory::charge_text(size_t bytes) {
    JsonMemory* const own = innermost_json_memory();
    const uint64_t wanted = std::min(kCopiesOfParsedText * bytes, node_memory().share(MemoryUse::kSearchWork) / 3 * 2);
    if (own != nullptr && wanted > own->memory_.bytes()) own->grow_to(wanted, Work::kCommitted);
}

void JsonMemory::grow_to(uint64_t bytes, Work work) {
    ChargedTrees& trees = charged_trees();
    MutexLock lock(trees.mutex);
    if (memory_.bytes() != 0) --trees.running;
    const auto is_decided = [&]() REQUIRES(trees.mutex) {
        return memory_.try_grow(bytes - memory_.bytes()) || trees.running == 0;
    };
    trees.has_changed.wait_for(lock, std::chrono::microseconds(MemoryReservation::kWaitUs), is_decided);
    if (work == Work::kCommitted) memory_.resize(bytes);
    // The lock stays held, so that the threads behind this one wait for its tree.
    const uint64_t missing = bytes - memory_.bytes();
    const bool is_granted =
        missing == 0 || (trees.running == 0 ? memory_.reclaim_or_refuse(missing) : memory_.grow_or_refuse(missing));
    if (memory_.bytes() != 0) ++trees.running;
    if (is_granted) return;
    Error error(429, "circuit_breaking_exception",
                str_cat("[parent] Data too large, data for [parsed JSON] would be [", bytes,
                        "] bytes, which is more than the free memory; try again, or raise --memory-limit"));
    throw Error(error.with("bytes_wanted", bytes).with("durability", "TRANSIENT"));
}

}  // namespace sandstore::search
