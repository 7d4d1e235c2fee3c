#include "services/objects/blob_cache.h"

#include <algorithm>

namespace sandstore::s3 {
namespace {

constexpr uint64_t kBlobBytesMax = 1 << 20;
constexpr uint64_t kBlobsMin = 8;
constexpr uint64_t kEntryBytes = 512;  // Beside the content.

Counter& lookups(MetricsRegistry& metrics, const char* result) {
    return metrics.counter("sandstore_s3_cache_lookups_total",
                           "Lookups in the S3 content cache, for objects small enough to be cached.",
                           {{"result", result}});
}

}  // namespace

BlobCache::BlobCache(uint64_t bytes_max, MetricsRegistry& metrics)
    : bytes_max_(bytes_max),
      allowed_bytes_(bytes_max),
      hits_(lookups(metrics, "hit")),
      misses_(lookups(metrics, "miss")),
      size_(metrics.gauge("sandstore_s3_cache_bytes", "Bytes of object content in the S3 cache.")),
      probe_(MemoryUse::kS3Cache, [this](uint64_t allowance) { return shrink_to(allowance); }) {}

bool BlobCache::is_for(uint64_t blob_bytes) const {
    return blob_bytes <= std::min(kBlobBytesMax, bytes_max_ / kBlobsMin);
}

const Payload* BlobCache::find(const std::string& blob) {
    const auto found = places_.find(blob);
    (found == places_.end() ? misses_ : hits_).add();
    if (found == places_.end()) return nullptr;
    entries_.splice(entries_.begin(), entries_, found->second);
    return &found->second->second;
}

void BlobCache::add(const std::string& blob, const Payload& bytes) {
    if (places_.contains(blob)) return;
    entries_.emplace_front(blob, Payload(bytes.to_string()));  // A slice would keep all that came with it.
    places_[blob] = entries_.begin();
    bytes_ += bytes.size() + kEntryBytes;
    shrink_to(allowed_bytes_);
}

uint64_t BlobCache::shrink_to(uint64_t bytes) {
    for (allowed_bytes_ = std::min(bytes, bytes_max_); bytes_ > allowed_bytes_; entries_.pop_back()) {
        bytes_ -= entries_.back().second.size() + kEntryBytes;
        places_.erase(entries_.back().first);
    }
    size_.set(static_cast<double>(bytes_));
    return bytes_;
}

}  // namespace sandstore::s3
