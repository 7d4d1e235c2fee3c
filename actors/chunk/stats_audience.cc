#include "actors/chunk/stats_audience.h"

#include <algorithm>
#include <utility>

namespace sandstore {

std::set<std::string> StatsAudience::choose(pb::ChunkStats stats, std::set<std::string> listeners) {
    constexpr size_t kRepeatsPerRound = 8;
    constexpr uint64_t kNoticeableShare = 100;  // Of the space that is left for chunks.
    const uint64_t free_bytes = stats.disk_free_bytes();
    const uint64_t least = std::min(free_bytes, told_free_bytes_);
    const uint64_t drift = std::max(free_bytes, told_free_bytes_) - least;
    const bool has_other_space = drift > (least - std::min(least, stats.disk_reserve_bytes())) / kNoticeableShare;
    stats.clear_disk_free_bytes();
    stats.clear_scrub();
    for (pb::ChunkDiskStats& disk : *stats.mutable_disks()) disk.clear_free_bytes();
    if (std::string now = stats.SerializeAsString(); now != told_ || has_other_space) {
        told_ = std::move(now);
        told_free_bytes_ = free_bytes;
        informed_.clear();
    }
    const size_t period = (listeners.size() + kRepeatsPerRound - 1) / kRepeatsPerRound;
    size_t turn = rounds_++;
    std::set<std::string> chosen;
    for (const std::string& node : listeners) {
        if (++turn % period == 0 || !informed_.contains(node)) chosen.insert(node);
    }
    informed_ = std::move(listeners);
    return chosen;
}

}  // namespace sandstore
