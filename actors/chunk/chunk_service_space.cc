// ChunkService: how much room there is, whether the disks take writes, and who is told.
#include <utility>

#include "actors/chunk/chunk_service.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"
#include "runtime/text.h"

namespace sandstore {

void ChunkService::tell_stats(Context& context) {
    update_repair_rate();  // A disk may have been taken out.
    pb::ChunkStats stats;
    stats.set_repair_bytes_per_s(repair_budget_.rate());
    disks_.describe(&stats);
    disks_.show(context.metrics());
    metrics_.store_free->set(static_cast<double>(stats.disk_free_bytes()));
    metrics_.store_total->set(static_cast<double>(stats.disk_total_bytes()));
    metrics_.store_reserve->set(static_cast<double>(stats.disk_reserve_bytes()));
    metrics_.corrupt_now->set(static_cast<double>(disks_.damaged()));
    metrics_.store_bytes->set(static_cast<double>(disks_.intact_bytes()));
    metrics_.store_objects->set(static_cast<double>(disks_.intact()));
    metrics_.volumes->set(static_cast<double>(disks_.volumes()));
    metrics_.garbage->set(static_cast<double>(disks_.garbage_bytes()));
    metrics_.unencrypted->set(static_cast<double>(disks_.unencrypted_bytes()));
    metrics_.index_memory->set(static_cast<double>(disks_.memory_bytes()));
    metrics_.moved_bytes->set(static_cast<double>(disks_.moved_bytes()));
    stats.set_node_id(node_id_);
    for (const pb::Member& member : own_view_.members()) {
        if (member.id() != node_id_) continue;
        stats.set_zone(member.zone());
        stats.set_rack(member.rack());
    }
    stats.set_takes_parts(true);
    stats.set_holdings_version(disks_.holdings_version());
    stats.set_losses(losses_);
    stats.set_chunk_count(disks_.intact());
    stats.set_chunk_bytes(disks_.intact_bytes());
    stats.set_volumes(static_cast<uint32_t>(disks_.volumes()));
    stats.set_garbage_bytes(disks_.garbage_bytes());
    if (const std::optional<pb::ScrubState> scrub = disks_.tell_scrub()) {
        *stats.mutable_scrub() = *scrub;
        context.metrics()
            .gauge("sandstore_scrub_last_pass_time_seconds",
                   "Unix time at which the last full scrub pass finished, or 0 if none has.")
            .set(static_cast<double>(scrub->ended_wall_us()) / 1e6);
    }
    if (has_disk_account_) context.send(pb::ACTOR_RESOURCES, message_of(disks_.garbage_in_data_directory()));
    std::set<std::string> listeners(members_.begin(), members_.end());
    listeners.insert(peers_up_.begin(), peers_up_.end());
    listeners = audience_.choose(stats, std::move(listeners));
    for (const pb::ActorKind actor : {pb::ACTOR_FILES, pb::ACTOR_MOVER, pb::ACTOR_STATUS}) {
        context.send(Address(actor), message_of(stats));
        for (const std::string& member : listeners) context.send(Address(member, actor), message_of(stats));
    }
}

pb::Status ChunkService::no_room() const {
    if (disks_.is_index_full()) {
        return status_of(pb::STATUS_ENOSPC,
                         str_cat("the chunk index of node ", node_id_, " is full (", disks_.intact(),
                                 " chunks); delete files, add nodes, or raise --chunk-index-memory"));
    }
    return status_of(
        pb::STATUS_ENOSPC,
        str_cat("the disk of node ", node_id_,
                " is full; delete files or add space (--disk-reserve keeps some space free for the Raft log)"));
}

}  // namespace sandstore
