// The keys that a request names with etcd's pair of `key` and `range_end`.
#pragma once

#include <string_view>

namespace sandstore::keyspace {

// Does not own its strings.
struct KeySpan {
    std::string_view key;
    std::string_view range_end;  // Exclusive. Empty: `key` alone. One zero byte: there is no end.

    bool is_unbounded() const { return range_end == std::string_view("\0", 1); }
    bool contains(std::string_view other) const {
        if (range_end.empty()) return other == key;
        return other >= key && (is_unbounded() || other < range_end);
    }
    bool overlaps(const KeySpan& other) const { return contains(other.key) || other.contains(key); }
};

inline constexpr KeySpan kAllKeys{"", {"\0", 1}};

template <typename Request>
KeySpan span_of(const Request& request) {
    return {request.key(), request.range_end()};
}

}  // namespace sandstore::keyspace
