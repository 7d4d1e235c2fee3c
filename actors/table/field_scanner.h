// Reads the fields of a serialized protobuf message without copying them. A full parse would copy an object's inline
// content and its list of parts each time that a node of the row tree is recounted.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

namespace sandstore {

class FieldScanner {
 public:
    explicit FieldScanner(std::string_view message) : rest_(message) {}

    // Skips to the field. Fields are serialized in ascending order and must be requested in that order.
    uint64_t number(int field) { return seek(field, kVarint) ? varint() : 0; }
    std::string_view bytes(int field) { return seek(field, kDelimited) ? delimited() : std::string_view(); }

 private:
    static constexpr uint64_t kVarint = 0;
    static constexpr uint64_t kDelimited = 2;
    static constexpr int kTypeBits = 3;
    static constexpr uint64_t kTypeMask = 7;

    bool seek(int field, uint64_t type) {
        for (uint64_t previous = 0; !rest_.empty();) {
            const std::string_view before = rest_;
            const uint64_t tag = varint();
            const uint64_t found = tag >> kTypeBits;
            if (found == static_cast<uint64_t>(field)) return (tag & kTypeMask) == type;
            if (found > static_cast<uint64_t>(field) || found <= previous) {
                rest_ = before;
                return false;
            }
            previous = found;
            if ((tag & kTypeMask) == kDelimited) {
                delimited();
            } else {
                varint();
            }
        }
        return false;
    }

    uint64_t varint() {
        constexpr int kBitsPerByte = 7;
        constexpr int kBitsMax = 64;
        constexpr uint64_t kContinues = 0x80;
        uint64_t value = 0;
        for (int shift = 0; shift < kBitsMax && !rest_.empty(); shift += kBitsPerByte) {
            const uint64_t byte = static_cast<unsigned char>(rest_.front());
            rest_.remove_prefix(1);
            value |= (byte & ~kContinues) << shift;
            if (byte < kContinues) break;
        }
        return value;
    }

    std::string_view delimited() {
        const uint64_t length = varint();
        const std::string_view content = rest_.substr(0, std::min<uint64_t>(length, rest_.size()));
        rest_.remove_prefix(content.size());
        return content;
    }

    std::string_view rest_;
};

}  // namespace sandstore
