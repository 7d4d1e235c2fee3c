// How much log the leader of a large paged state keeps for a peer that is down or behind. Checkpoints come at a fixed
// distance in the log, so without this a reboot would cost the peer a transfer of the whole state. A plain object of
// the RaftNode. Log positions count the bytes applied since the process started.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>

#include "messages/snapshot.pb.h"

namespace sandstore {

class LogRetention {
 public:
    // The bytes of log to keep for a checkpoint of this size. 0: the log since the previous checkpoint is enough.
    static uint64_t bytes_for(uint64_t checkpoint_bytes) {
        const uint64_t bytes = checkpoint_bytes / kShareOfCheckpoint;
        return bytes < kBytesMin ? 0 : std::min(bytes, kBytesMax);
    }

    // Of one that was saved or restored. Groups other than the root are small, and would pin the log that they share.
    void note_checkpoint(uint32_t group, const pb::SnapshotMeta& meta, uint64_t position) {
        if (group != 0 || bytes_for(meta.checkpoint().bytes()) == 0) return;
        if (checkpoints_.size() == kCheckpointsMax) checkpoints_.pop_front();
        checkpoints_.push_back({meta.index(), position});
    }

    // The index of the oldest checkpoint that is at or after both bounds, if there is one.
    std::optional<uint64_t> oldest_from(uint64_t index_min, uint64_t position_min) const {
        for (const Checkpoint& checkpoint : checkpoints_) {
            if (checkpoint.index >= index_min && checkpoint.position >= position_min) return checkpoint.index;
        }
        return std::nullopt;
    }

 private:
    static constexpr uint64_t kShareOfCheckpoint = 64;
    static constexpr uint64_t kBytesMin = uint64_t{32} << 20;
    static constexpr uint64_t kBytesMax = uint64_t{2} << 30;  // A start reads the whole log.
    static constexpr size_t kCheckpointsMax = 1024;

    struct Checkpoint {
        uint64_t index;
        uint64_t position;
    };

    std::list<Checkpoint> checkpoints_;  // Oldest first. Empty, and so free, in all but the root group.
};

}  // namespace sandstore
