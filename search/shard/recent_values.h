// Values that a shard remembers for a limited time: the versions of deleted documents, and the replies to writes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "search/base/bytes.h"

namespace sandstore::search {

class RecentValues {
 public:
    // Beyond the first size, values that are older than a minute are forgotten early, and beyond the second any.
    static constexpr uint64_t kBytesUsual = uint64_t{16} << 20;
    static constexpr uint64_t kBytesMax = uint64_t{256} << 20;
    static constexpr int64_t kAgeMinMs = 60'000;

    void put(std::string_view key, std::string_view value, int64_t wall_ms);
    void erase(std::string_view key);
    // Null unless the value was put at or after `since_ms`. The pointer lasts until the next change.
    const std::string* find(std::string_view key, int64_t since_ms) const;
    void forget_before(int64_t wall_ms);

    // What remains of values that are forgotten early: the highest of their numbers, in decimal under `key`.
    struct Watermark {
        std::string_view key;
        int64_t number = 0;
    };
    using WatermarkOf = std::optional<Watermark> (*)(std::string_view key, std::string_view value);
    // Replaces the older values with their watermarks, each as old as its newest value. `watermark_of` also gets
    // the earlier watermarks, and must return those unchanged.
    void summarize_before(int64_t wall_ms, WatermarkOf watermark_of);
    bool is_at_or_below(const Watermark& mark, int64_t since_ms) const;

    uint64_t memory_bytes() const { return bytes_; }
    void write(ByteWriter* out) const;
    void read(ByteReader* in);  // Throws corrupt().

 private:
    struct Entry {
        std::string value;
        int64_t wall_ms = 0;
        uint64_t order = 0;
    };
    using Entries = std::map<std::string, Entry, std::less<>>;

    void erase(Entries::iterator entry);

    Entries entries_;
    std::map<uint64_t, Entries::iterator> by_age_;
    uint64_t next_order_ = 0;
    uint64_t bytes_ = 0;
};

}  // namespace sandstore::search
