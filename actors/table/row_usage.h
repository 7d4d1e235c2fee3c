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
    // Of tagged rows only. Listings subtract them from `objects` and `pending_rows`, to skip more pages.
    uint32_t noncurrent_objects = 0;
    uint32_t loose_blobs = 0;
    uint32_t uploads = 0;

    RowUsage& operator+=(const RowUsage& other) {
        bytes += other.bytes;
        objects += other.objects;
        part_bytes += other.part_bytes;
        held_bytes += other.held_bytes;
        held_objects += other.held_objects;
        held_part_bytes += other.held_part_bytes;
        pending_rows += other.pending_rows;
        noncurrent_objects += other.noncurrent_objects;
        loose_blobs += other.loose_blobs;
        uploads += other.uploads;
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
        noncurrent_objects -= other.noncurrent_objects;
        loose_blobs -= other.loose_blobs;
        uploads -= other.uploads;
        return *this;
    }

    // A range has fewer than 2^32 rows, so two counts share a number. Without tagged rows, release 0.5 reads the same.
    template <typename Archive>
    void persist(Archive& archive) {
        const auto share = [&archive](uint64_t& low, uint32_t& high) {
            [[maybe_unused]] const uint64_t both = archive.number(low | uint64_t{high} << 32);
            if constexpr (Archive::kDecodes) {
                low = both & UINT32_MAX;
                high = static_cast<uint32_t>(both >> 32);
            }
        };
        archive(bytes);
        share(objects, noncurrent_objects);
        archive(part_bytes, held_bytes);
        share(held_objects, uploads);
        archive(held_part_bytes);
        share(pending_rows, loose_blobs);
    }
};

// Returns the usage of one row in the layout of actors/objects/object_keys.h. Accepts any bytes, and reads only a few
// leading fields of the value.
RowUsage usage_of_row(std::string_view key, std::string_view value);

}  // namespace sandstore
