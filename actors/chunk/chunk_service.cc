#include "actors/chunk/chunk_service.h"

#include <algorithm>
#include <optional>

#include "actors/log/disk_reserve.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

void ChunkService::receive(Message message, Context& context) {
    dispatch(std::move(message), context);
    if (metrics_.queued_bytes != nullptr)
        metrics_.queued_bytes->set(static_cast<double>(store_bytes_ + parts_.bytes_held()));
}

void ChunkService::dispatch(Message message, Context& context) {
    using Body = pb::Envelope;
    switch (message->body_case()) {
        case Body::kStartChunks:
            return on_start_chunks(message->start_chunks(), context);
        case Body::kClusterView:
            return on_cluster_view(message->cluster_view(), context);
        case Body::kChunkPut:
        case Body::kChunkGet:
        case Body::kChunkList:
        case Body::kChunkDelete:
        case Body::kChunkFetch:
            return on_request(std::move(message), context);
        case Body::kChunksCollected:
            // A fetched chunk is protected from old verdicts, but nothing can count on a collected one.
            for (const pb::ChunkId& id : message->chunks_collected().ids()) fetched_at_us_.erase(key_of(id));
            return;
        case Body::kDiskAccount:
            has_disk_account_ = true;
            return disks_.keep_free(message->disk_account().delete_reserve_bytes() +
                                    message->disk_account().reserved_bytes());
        case Body::kRepairTraffic:
            return on_repair_traffic(message, context);
        case Body::kDiskReply:
            return disks_.on_reply(std::move(message), context);
        case Body::kChunkPutReply:
            return on_chunk_put_reply(message, context);
        case Body::kChunkGetReply:
            return on_chunk_get_reply(message, context);
        case Body::kRequestFailed:
            return on_request_failed(std::move(message), context);
        case Body::kTimerFired:
            return on_timer_fired(message->timer_fired(), context);
        case Body::kDrain:
            return on_drain(message, context);
        case Body::kPeerUp:
            audience_.forget(message->peer_up().node_id());
            peers_up_.insert(message->peer_up().node_id());
            return;
        case Body::kPeerDown:
            peers_up_.erase(message->peer_down().node_id());
            return;  // A node that is away fails the requests to it.
        default:
            return context.unexpected(message);
    }
}

// --- Starting and ending

void ChunkService::on_start_chunks(const pb::StartChunks& start, Context& context) {
    // A repeated start changes only the rates, and cancels the debt at the old repair rate.
    repair_budget_ = RepairBudget();
    repair_bytes_per_s_ = start.repair_bytes_per_s();
    repair_auto_ = start.repair_auto();
    link_bytes_per_s_ = start.link_bytes_per_s();
    update_repair_rate();
    scrub_rate_ = {start.scrub_bytes_per_s(), start.scrub_auto()};
    if (phase_ != Phase::kNew) return disks_.set_rates(start.vacuum_bytes_per_s(), scrub_rate_);
    if (!is_node_id(start.node_id()) || start.chunk_bytes_max() == 0 || start.chunk_bytes_max() > kChunkBytesLimit) {
        return context.fail_stop(str_cat("chunk service: node id \"", start.node_id(), "\" or chunk size ",
                                         start.chunk_bytes_max(), " is out of range (1 to ", kChunkBytesLimit,
                                         " bytes)"));
    }
    node_id_ = start.node_id();
    chunk_bytes_max_ = start.chunk_bytes_max();
    if (start.memory_bytes() != 0) memory_bytes_ = start.memory_bytes();
    tables_ = TableCache(memory_bytes_ / kTableCacheShare);
    stats_interval_us_ = start.stats_interval_ms() * 1000;
    if (start.disks_size() > static_cast<int>(DiskSet::kDisksMax)) {
        return context.fail_stop(
            str_cat("chunk service: ", start.disks_size(), " disks exceed the limit of ", DiskSet::kDisksMax));
    }
    DiskSet::Options options;
    if (start.volume_bytes() != 0) options.volumes.volume_bytes = start.volume_bytes();
    options.volumes.vacuum_percent = start.vacuum_percent();
    options.volumes.vacuum_bytes_per_s = start.vacuum_bytes_per_s();
    options.reserve_bytes = start.disk_reserve_bytes();
    options.chunk_bytes_max = start.chunk_bytes_max();
    options.index_bytes_max = start.index_bytes_max();
    options.directories.assign(start.disks().begin(), start.disks().end());
    options.on_damage = [this](ChunkKey key, const std::string& why, Context& now) { set_damaged(key, why, now); };
    options.on_news = [this](Context& now) { tell_stats(now); };
    disks_.begin(std::move(options));
    make_metrics(context);
    phase_ = Phase::kListing;
    list_directories(context);
}

void ChunkService::make_metrics(Context& context) {
    MetricsRegistry& registry = context.metrics();
    const auto counter = [&](const char* name, const char* help, const MetricLabels& labels = {}) {
        return &registry.counter(name, help, labels);
    };
    metrics_.puts_ok = counter("sandstore_chunk_puts_total", "Chunk puts answered.", {{"result", "ok"}});
    metrics_.puts_failed = counter("sandstore_chunk_puts_total", "Chunk puts answered.", {{"result", "failed"}});
    metrics_.put_bytes = counter("sandstore_chunk_put_bytes_total", "Bytes of chunks stored on this node.");
    metrics_.gets_ok = counter("sandstore_chunk_gets_total", "Chunk reads answered.", {{"result", "ok"}});
    metrics_.gets_failed = counter("sandstore_chunk_gets_total", "Chunk reads answered.", {{"result", "failed"}});
    metrics_.get_bytes = counter("sandstore_chunk_get_bytes_total", "Bytes of chunks sent out.");
    metrics_.damaged = counter("sandstore_chunk_corrupt_total", "Chunks that failed a checksum or could not be read.");
    metrics_.restored =
        counter("sandstore_chunk_restored_total", "Quarantined chunks that proved intact and were restored.");
    metrics_.deleted = counter("sandstore_chunk_deleted_total", "Chunks deleted because no file uses them.");
    metrics_.repaired_bytes = counter("sandstore_repair_bytes_total", "Bytes of chunks copied from other nodes.");
    metrics_.late_replicas =
        counter("sandstore_chunk_late_replicas_total", "Replicas stored after the put was answered.");
    metrics_.missed_replicas =
        counter("sandstore_chunk_missed_replicas_total", "Replicas that a put did not reach; repaired later.");
    metrics_.corrupt_now = &registry.gauge("sandstore_chunk_corrupt", "Damaged chunks on this node that await repair.");
    metrics_.store_bytes = &registry.gauge("sandstore_store_bytes", "Bytes of chunks stored on this node.");
    metrics_.store_objects =
        &registry.gauge("sandstore_store_objects", "Chunks stored on this node, excluding damaged ones.");
    metrics_.store_free = &registry.gauge("sandstore_store_free_bytes", "Free bytes on the chunk disks.");
    metrics_.store_total = &registry.gauge("sandstore_store_total_bytes", "Total size of the chunk disks in bytes.");
    metrics_.store_reserve =
        &registry.gauge("sandstore_store_reserve_bytes", "Free bytes reserved for the Raft log and snapshots.");
    static const std::vector<std::string> kOperations{"put", "replicate", "get"};
    requests_.emplace(registry, "chunks", kOperations);
    metrics_.volumes = &registry.gauge("sandstore_volumes", "Volume files on this node.");
    metrics_.garbage =
        &registry.gauge("sandstore_volume_garbage_bytes", "Bytes of deleted chunks in volumes, not yet reclaimed.");
    metrics_.unencrypted = &registry.gauge("sandstore_volume_unencrypted_bytes",
                                           "Bytes in volumes that are yet to be encrypted chunk by chunk.");
    metrics_.index_memory =
        &registry.gauge("sandstore_chunk_index_bytes", "Memory used by this node's chunk index, in bytes.");
    metrics_.queued_bytes =
        &registry.gauge("sandstore_chunk_queued_bytes", "Bytes of chunks that wait for this node's disks.");
    metrics_.moved_bytes =
        &registry.gauge("sandstore_vacuum_moved_bytes", "Bytes that vacuum has moved out of volumes since the start.");
}

void ChunkService::on_drain(const Message& message, Context& context) {
    draining_ = true;
    drains_.push_back(reply_to(message));
    parts_.drop_all(context);  // They come no further, and hold the volumes' indexes back.
    answer_drain_when_idle(context);
}

// A put is over for the outside when it is answered; what other nodes still do with their copies is their own matter,
// unless this node may be the only one that has the bytes.
void ChunkService::answer_drain_when_idle(Context& context) {
    if (!draining_ || drains_.empty() || !stores_.empty() || forward_bytes_ > 0) return;
    const auto on_too_few = [](const auto& entry) {
        const Forward& forward = entry.second;
        return forward.outstanding > 0 && forward.stored_on.size() < forward.replicas / 2 + 1;
    };
    if (std::ranges::any_of(forwards_, on_too_few)) return;
    const auto flushed = [drains = std::exchange(drains_, {})](const pb::Status&, Context& now) {
        for (const ReplyTo& drain : drains) now.reply(drain, message_of(pb::StatusReply()));
    };
    disks_.flush(flushed, context);
}

// --- Requests

void ChunkService::on_request(Message message, Context& context) {
    if (phase_ == Phase::kServing) return serve(std::move(message), context);
    if (phase_ == Phase::kNew) return refuse(message, pb::STATUS_UNAVAILABLE, "this node is starting", context);
    if (waiting_.size() >= kWaitingRequestsMax || waiting_bytes_ + message.payload.size() > memory_bytes_) {
        return refuse(message, pb::STATUS_RESOURCE_EXHAUSTED, "this node is starting and its request queue is full",
                      context);
    }
    waiting_bytes_ += message.payload.size();
    waiting_.push_back(std::move(message));
}

void ChunkService::serve(Message message, Context& context) {
    using Body = pb::Envelope;
    switch (message->body_case()) {
        case Body::kChunkPut:
            return on_chunk_put(std::move(message), context);
        case Body::kChunkGet:
            return on_chunk_get(message, context);
        case Body::kChunkList:
            return on_chunk_list(message, context);
        case Body::kChunkDelete:
            return on_chunk_delete(message, context);
        case Body::kChunkFetch:
            return on_chunk_fetch(message, context);
        default:
            return context.unexpected(message);
    }
}

// With the body that belongs to the request; ChunkListReply has no status, so a list fails as a request.
void ChunkService::refuse(const Message& request, pb::StatusCode code, std::string why, Context& context) {
    using Body = pb::Envelope;
    const ReplyTo to = reply_to(request);
    const auto answer = [&](auto body) {
        *body.mutable_status() = status_of(code, std::move(why));
        context.reply(to, message_of(std::move(body)));
    };
    switch (request->body_case()) {
        case Body::kChunkPut:
            return answer(pb::ChunkPutReply());
        case Body::kChunkGet:
            return answer(pb::ChunkGetReply());
        case Body::kChunkList:
            return context.reply(to, request_failed(code, why));
        default:
            return answer(pb::StatusReply());
    }
}

// --- Answers to its own requests

void ChunkService::on_request_failed(Message message, Context& context) {
    const uint64_t id = message->reply_to();
    const pb::Status& status = message->request_failed().status();
    if (const auto put = peer_puts_.find(id); put != peer_puts_.end()) {
        const PeerPut peer = std::move(put->second);
        peer_puts_.erase(put);
        return on_replica_done(peer.forward, peer.node_id, status, context);
    }
    if (const auto get = peer_gets_.find(id); get != peer_gets_.end()) {
        const ChunkKey key = get->second;
        peer_gets_.erase(get);
        pb::ChunkGetReply answer;
        *answer.mutable_status() = status;
        return on_piece(key, answer, {}, context);
    }
    disks_.on_failure(id, status, context);
}

// --- The index

// It is kept: its intact blocks are good for something, and a person may still get something out of it.
void ChunkService::set_damaged(ChunkKey key, const std::string& why, Context& context) {
    const std::optional<Entry> entry = disks_.find(key);
    if (!entry || entry->damaged) return;
    const VolumeStore::Place place = disks_.place_of(*entry);
    context.error("Chunk is damaged",
                  {{"chunk", to_string(key)}, {"file", place.file}, {"offset", place.head_at}, {"reason", why}});
    metrics_.damaged->add();
    tables_.erase(key);
    losses_++;
    disks_.set_damaged(key, true, context);
}

void ChunkService::lose(ChunkKey key, Context& context) {
    const std::optional<Entry> entry = disks_.find(key);
    if (!entry) return;
    context.error("Chunk file is missing", {{"chunk", to_string(key)}, {"file", disks_.place_of(*entry).file}});
    tables_.erase(key);
    losses_++;
    disks_.forget(key);
}

bool ChunkService::stop_on_unknown_version(const DecodedHead& decoded, ChunkKey key, Context& context) {
    if (decoded.problem != HeadProblem::kUnknownVersion) return false;
    context.fail_stop(str_cat("chunk file ", chunk_path(key), ": ", decoded.why,
                              ". The data directory was written by a newer version of Sandstore; run that version"));
    return true;
}

// --- Statistics

void ChunkService::on_cluster_view(const pb::ClusterView& view, Context& context) {
    members_.clear();
    for (const pb::Member& member : view.members()) {
        if (member.id() != node_id_ && is_node_id(member.id())) members_.push_back(member.id());
        if (member.id() == node_id_) own_view_ = view;
    }
    if (node_id_.empty()) own_view_ = view;  // The first view precedes StartChunks.
    if (phase_ == Phase::kServing) disks_.ask_space(context);
}

void ChunkService::on_timer_fired(const pb::TimerFired& fired, Context& context) {
    if (disks_.on_timer(fired, context)) return;
    SANDSTORE_CHECK(fired.tag() == kStatsTimer, "tag=", fired.tag());
    disks_.try_again(context);
    parts_.drop_idle(context);
    disks_.ask_space(context);
    context.arm_timer(stats_interval_us_, kStatsTimer);
}

}  // namespace sandstore
