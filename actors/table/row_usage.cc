#include "actors/table/row_usage.h"

#include <algorithm>

#include "messages/objects.pb.h"

namespace sandstore {
namespace {

// Reads the fields of a serialized protobuf message without copying them. A full parse would copy an object's inline
// content and its list of parts each time that a node of the row tree is recounted.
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

}  // namespace

RowUsage usage_of_row(std::string_view key, std::string_view value) {
    const size_t end = key.find('\0');
    const char kind = end == std::string_view::npos || end + 1 == key.size() ? '\0' : key[end + 1];
    FieldScanner fields(value);
    RowUsage usage;
    usage.pending_rows = kind == 'b' || kind == 'r' || kind == 'u' ? 1 : 0;
    if (kind == '\0' || kind == 'v') {
        if (fields.number(pb::ObjectVersion::kMarkerFieldNumber) != 0) return usage;
        usage.objects = 1;
        usage.bytes = fields.number(pb::ObjectVersion::kSizeFieldNumber);
    } else if (kind == 'p') {
        usage.part_bytes = fields.number(pb::ObjectPart::kSizeFieldNumber);
    } else if (kind == 'b') {
        FieldScanner held(fields.bytes(pb::LooseBlob::kHeldFieldNumber));
        usage.held_bytes = held.number(pb::ObjectUsage::kBytesFieldNumber);
        usage.held_objects = held.number(pb::ObjectUsage::kObjectsFieldNumber);
        usage.held_part_bytes = held.number(pb::ObjectUsage::kPartBytesFieldNumber);
    }
    return usage;
}

}  // namespace sandstore
