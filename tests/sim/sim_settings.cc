#include "tests/sim/sim_settings.h"

#include <algorithm>

#include "actors/log/segment_format.h"

namespace sandstore {

pb::StartLog log_settings_of(uint64_t segment_bytes, const SimOptions& options) {
    pb::StartLog log;
    log.set_segment_bytes(segment_bytes);
    if (options.varied) log.set_segment_bytes_min(std::max<uint64_t>(kSegmentBytesMin, log.segment_bytes() / 4));
    log.set_disk_reserve_bytes(options.disk_reserve_bytes);
    return log;
}

pb::StartMover mover_settings_of(const SimOptions& options) {
    pb::StartMover mover;
    mover.set_copies(kSimCopies);
    mover.set_placement(options.placement);
    mover.set_chunk_bytes_max(256 * 1024);
    mover.set_interval_ms(options.mover_interval_ms);
    mover.set_repair_bytes_per_s(options.repair_bytes_per_s);
    mover.set_repair_delay_us(options.repair_delay_us);
    mover.set_host_repair_delay_us(options.host_repair_delay_us);
    mover.set_rebalance_after_us(options.rebalance_after_us);
    return mover;
}

pb::ResourceLimits resource_limits_of(const std::string& id, const SimOptions& options) {
    pb::ResourceLimits limits;
    if (const auto limit = options.memory_limits.find(id); limit != options.memory_limits.end()) {
        limits.set_memory_limit_bytes(limit->second);
        limits.set_memory_ceiling_bytes(2 * limit->second);
    }
    limits.set_memory_limit_source("--state-memory");
    limits.set_disk_reserve_bytes(options.disk_reserve_bytes);
    limits.set_segment_bytes(options.segment_bytes);
    return limits;
}

}  // namespace sandstore
