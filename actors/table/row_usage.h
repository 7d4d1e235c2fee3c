// What the rows of a bucket count against its quota. The row tree keeps these sums in its nodes, so a split, a merge or
// a restore needs no recount. They are derived from the rows, and are part of neither the state hash nor a snapshot.
//
// A table does not know whether it is a bucket. The sums of other tables are meaningless, and nothing reads them.
#pragma once

#include <cstdint>
#include <string_view>

namespace sandstore {

// Arithmetic wraps around, so a difference may be added.
struct RowUsage {
    uint64_t bytes = 0;  // These three as in pb::ObjectUsage.
    uint64_t objects = 0;
    uint64_t part_bytes = 0;
    uint64_t held_bytes = 0;  // The same of quota holds (pb::LooseBlob.held).
    uint64_t held_objects = 0;
    uint64_t held_part_bytes = 0;
    uint64_t pending_rows = 0;  // Of loose blobs and uploads. A listing of these skips the pages without any.

    RowUsage& operator+=(const RowUsage& other) {
        bytes += other.bytes;
        objects += other.objects;
        part_bytes += other.part_bytes;
        held_bytes += other.held_bytes;
        held_objects += other.held_objects;
        held_part_bytes += other.held_part_bytes;
        pending_rows += other.pending_rows;
        return *this;
    }
    RowUsage& operator-=(const RowUsage& other) {
        bytes -= other.bytes;
        objects -= other.objects;
        part_bytes -= other.part_bytes;
        held_bytes -= other.held_bytes;
        held_objects -= other.held_objects;
        held_part_bytes -= other.held_part_bytes;
        pending_rows -= other.pending_rows;
        return *this;
    }
};

// Returns the usage of one row in the layout of actors/objects/object_keys.h. Accepts any bytes, and reads only a few
// leading fields of the value.
RowUsage usage_of_row(std::string_view key, std::string_view value);

}  // namespace sandstore
