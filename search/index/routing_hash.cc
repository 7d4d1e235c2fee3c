#include "search/index/routing_hash.h"

#include <bit>

namespace sandstore::search {
namespace {

// Takes 16 bits at a time.
class Murmur3 {
 public:
    void add(uint32_t unit) {
        if (units_++ % 2 == 0) {
            pending_ = unit;
            return;
        }
        hash_ = std::rotl(hash_ ^ scramble(pending_ | unit << 16), 13) * 5 + 0xE6546B64;
    }
    uint32_t finish() const {
        uint32_t hash = hash_ ^ (units_ % 2 == 1 ? scramble(pending_) : 0) ^ (2 * units_);
        hash = (hash ^ hash >> 16) * 0x85EBCA6B;
        hash = (hash ^ hash >> 13) * 0xC2B2AE35;
        return hash ^ hash >> 16;
    }

 private:
    static uint32_t scramble(uint32_t block) { return std::rotl(block * 0xCC9E2D51, 15) * 0x1B873593; }

    uint32_t hash_ = 0;
    uint32_t pending_ = 0;
    uint32_t units_ = 0;
};

uint32_t take_routing_code_point(std::string_view* text) {
    constexpr uint32_t kReplacement = 0xFFFD;
    const auto first = static_cast<uint8_t>(text->front());
    text->remove_prefix(1);
    if (first < 0x80) return first;
    const auto following = static_cast<size_t>(std::countl_one(first) - 1);
    if (following == 0 || following > 3 || following > text->size()) return kReplacement;
    uint32_t code = first & (0x3FU >> following);
    for (size_t i = 0; i < following; ++i) {
        const auto next = static_cast<uint8_t>((*text)[i]);
        if ((next & 0xC0) != 0x80) return kReplacement;
        code = code << 6 | (next & 0x3FU);
    }
    text->remove_prefix(following);
    return code <= 0x10FFFF ? code : kReplacement;
}

}  // namespace

int32_t routing_hash(std::string_view utf8) {
    Murmur3 hash;
    while (!utf8.empty()) {
        const uint32_t code = take_routing_code_point(&utf8);
        if (code < 0x10000) {
            hash.add(code);
        } else {
            hash.add(0xD800 + ((code - 0x10000) >> 10));
            hash.add(0xDC00 + (code & 0x3FF));
        }
    }
    return static_cast<int32_t>(hash.finish());
}

}  // namespace sandstore::search
