// Decides which services stop when a node runs out of state memory or disk space, so that the one that fills the node
// does not stop the others.
//
// Memory: when the node becomes full, the service with the most state stops growing. Each other service may grow by a
// further 1/32 of the limit.
// Disk: chunks leave the disk's reserve to the logs, but search segments do not. So search may write only a quarter of
// the reserve more once less than twice the reserve is free.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

namespace sandstore {

enum class StateOwner : uint8_t { kFiles, kS3, kTables, kEtcd, kSearch };
inline constexpr std::array<std::string_view, 5> kStateOwnerNames = {"files", "s3", "tables", "etcd", "search"};

StateOwner owner_of_table(std::string_view table);

class ServiceShares {
 public:
    // A replica of `owner` has changed its size in memory.
    void note_size(StateOwner owner, uint64_t before_bytes, uint64_t now_bytes);
    // Call after note_size() and after a change of the limit. `is_full` is the verdict on the whole node.
    void note_memory(bool is_full, uint64_t limit_bytes);
    void note_disk(uint64_t free_bytes, uint64_t reserve_bytes);

    uint64_t state_bytes(StateOwner owner) const { return bytes_[static_cast<size_t>(owner)]; }
    bool is_out_of_memory(StateOwner owner) const;
    bool is_out_of_disk(StateOwner owner) const { return owner == StateOwner::kSearch && search_disk_bytes_ == 0; }

 private:
    using PerOwner = std::array<uint64_t, kStateOwnerNames.size()>;

    StateOwner largest() const;

    PerOwner bytes_ = {};
    std::optional<PerOwner> bytes_max_;  // While the node is full.
    uint64_t limit_bytes_ = 0;
    std::optional<uint64_t> search_disk_bytes_;  // What search may still write. Absent: the disk has room.
};

}  // namespace sandstore
