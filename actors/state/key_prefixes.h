// Eight bytes of each key of an inner node, from where the keys begin to differ. A search compares these numbers, and
// reads only the keys that tie. Each key is an allocation of its own, so that saves most of the cache misses.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

namespace sandstore {

template <size_t kKeysMax>
class KeyPrefixes {
 public:
    // The keys have changed. Dropping the last ones is no change.
    void invalidate() { shared_bytes_ = kInvalid; }

    // The number of `keys`, which are sorted, that are not greater than `sought`.
    template <typename Key>
    size_t upper_bound(std::span<const Key> keys, std::string_view sought) {
        if (keys.empty()) return 0;
        const std::string_view first = keys.front();
        if (shared_bytes_ == kInvalid) {
            shared_bytes_ =
                static_cast<size_t>(std::ranges::mismatch(first, std::string_view(keys.back())).in1 - first.begin());
            for (size_t i = 0; i < keys.size(); ++i) prefixes_[i] = prefix_of(keys[i]);
        }
        if (shared_bytes_ != 0) {
            const int order = sought.substr(0, shared_bytes_).compare(first.substr(0, shared_bytes_));
            if (order != 0) return order < 0 ? 0 : keys.size();
        }
        const uint64_t prefix = prefix_of(sought);
        size_t below = 0;
        size_t not_above = 0;
        for (size_t i = 0; i < keys.size(); ++i) {
            below += prefixes_[i] < prefix ? 1 : 0;
            not_above += prefixes_[i] <= prefix ? 1 : 0;
        }
        while (below < not_above) {
            const size_t middle = (below + not_above) / 2;
            if (sought < std::string_view(keys[middle])) {
                not_above = middle;
            } else {
                below = middle + 1;
            }
        }
        return below;
    }

 private:
    static constexpr size_t kInvalid = SIZE_MAX;

    // Big-endian and padded with zeros, so that a lower number means a lower key.
    uint64_t prefix_of(std::string_view key) const {
        uint64_t prefix = 0;
        for (size_t at = shared_bytes_; at < shared_bytes_ + sizeof(prefix); ++at)
            prefix = prefix << 8 | (at < key.size() ? static_cast<uint8_t>(key[at]) : 0U);
        return prefix;
    }

    size_t shared_bytes_ = kInvalid;  // The length of the prefix that all keys have.
    std::array<uint64_t, kKeysMax> prefixes_{};
};

}  // namespace sandstore
