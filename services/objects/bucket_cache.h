// The bounds of a gateway's caches by bucket name. A gateway is not notified when another one deletes a bucket.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace sandstore::s3 {

// Returns the entry of `name`, which is added if it is missing. That may remove others. `read_us` returns when an
// entry was last read from the cluster.
template <typename Entry>
Entry& cache_entry(std::map<std::string, Entry>* cache, const std::string& name, uint64_t now_us, const auto& read_us) {
    constexpr size_t kEntriesMax = 10'000, kEntriesPerPruning = 16;
    constexpr uint64_t kUnusedUs = 60'000'000;
    if (const auto found = cache->find(name); found != cache->end()) return found->second;
    if (cache->size() % kEntriesPerPruning == 0)
        std::erase_if(*cache, [&](const auto& other) { return read_us(other.second) + kUnusedUs < now_us; });
    if (cache->size() >= kEntriesMax) cache->clear();
    return (*cache)[name];
}

}  // namespace sandstore::s3
