#include "actors/table/row_usage.h"

#include "actors/table/field_scanner.h"
#include "actors/table/row_tag.h"
#include "messages/objects.pb.h"

namespace sandstore {

RowUsage usage_of_row(std::string_view key, std::string_view value) {
    const size_t end = key.find('\0');
    const char kind = end == std::string_view::npos || end + 1 == key.size() ? '\0' : key[end + 1];
    FieldScanner fields(value);
    RowUsage usage;
    usage.pending_rows = kind == 'b' || kind == 'r' || kind == 'u' ? 1 : 0;
    if (kind == '\0' || kind == 'v') {
        if (fields.number(pb::ObjectVersion::kMarkerFieldNumber) != 0) return usage;
        usage.objects = 1;
        usage.noncurrent_objects = kind == 'v' && is_tagged(value) ? 1 : 0;
        usage.bytes = fields.number(pb::ObjectVersion::kSizeFieldNumber);
    } else if (kind == 'p') {
        usage.part_bytes = fields.number(pb::ObjectPart::kSizeFieldNumber);
        // A part counts like its upload, so that a listing of versions skips both as one run of pending rows.
        usage.pending_rows = usage.uploads = is_tagged(value) ? 1 : 0;
    } else if (kind == 'u') {
        usage.uploads = is_tagged(value) ? 1 : 0;
    } else if (kind == 'b') {
        usage.loose_blobs = is_tagged(value) ? 1 : 0;
        FieldScanner held(fields.bytes(pb::LooseBlob::kHeldFieldNumber));
        usage.held_bytes = held.number(pb::ObjectUsage::kBytesFieldNumber);
        usage.held_objects = held.number(pb::ObjectUsage::kObjectsFieldNumber);
        usage.held_part_bytes = held.number(pb::ObjectUsage::kPartBytesFieldNumber);
    }
    return usage;
}

}  // namespace sandstore
