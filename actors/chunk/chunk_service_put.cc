// ChunkService: storing chunks here and on the other replicas.
#include <algorithm>
#include <optional>

#include "actors/chunk/chunk_service.h"
#include "runtime/check.h"
#include "runtime/disk/disk_error.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"
#include "runtime/text.h"

namespace sandstore {

void ChunkService::on_chunk_put(Message message, Context& context) {
    pb::ChunkPut& put = *message->mutable_chunk_put();
    const ReplyTo reply = reply_to(message);
    const auto refused = [&](pb::StatusCode code, std::string why) {
        metrics_.puts_failed->add();
        if (!is_part(put)) requests_->observe(put.forward() ? kPutOperation : kReplicateOperation, code, 0);
        refuse(message, code, std::move(why), context);
    };
    if (draining_) return refused(pb::STATUS_UNAVAILABLE, str_cat("node ", node_id_, " is shutting down"));
    if (reply.deadline_us != 0 && reply.deadline_us <= context.now_us()) {
        return refused(pb::STATUS_DEADLINE_EXCEEDED, "the write arrived after its deadline");
    }
    ChunkHead head;
    if (const pb::Status status = check_put(put, message.payload, node_id_, chunk_bytes_max_, &head); !is_ok(status)) {
        return refused(status.code(), status.message());
    }
    repair_budget_.note_client(context.now_us());
    const uint64_t bytes = message.payload.size();
    // What a chunk takes that comes in parts was counted when it began, or it could fill the memory and never end.
    const uint64_t held_bytes = is_part(put) && parts_.has_memory(head.key) ? 0 : store_bytes_ + parts_.bytes_held();
    if (held_bytes + bytes > memory_bytes_ || forward_bytes_ + bytes > memory_bytes_ ||
        forwards_.size() >= kForwardsMax) {
        return refused(pb::STATUS_RESOURCE_EXHAUSTED,
                       str_cat("node ", node_id_, " has too many bytes queued for the disk"));
    }
    if (put.forward()) return forward_put(put, message.payload, reply, std::move(head), context);
    const Waiter waiter{Waiter::Kind::kReply, reply, 0, context.now_us(), is_part(put)};
    if (is_part(put)) return take_part(head, put.part().offset(), std::move(message.payload), waiter, context);
    store(std::move(head), std::move(message.payload), put.has_part(), waiter, context);
}

// What stands here already needs no parts: what ends them is compared with it.
void ChunkService::take_part(const ChunkHead& head, uint64_t offset, Payload data, Waiter waiter, Context& context) {
    const ChunkKey key = head.key;
    const std::optional<Entry> entry = disks_.find(key);
    if ((entry && !entry->damaged) || stores_.contains(key)) return tell_waiter(waiter, key, {}, context);
    parts_.take(
        key, head.length, offset, std::move(data),
        [this, waiter = std::move(waiter), key](const pb::Status& status, Context& now) {
            tell_waiter(waiter, key, status.code() == pb::STATUS_ENOSPC ? no_room() : status, now);
        },
        context);
}

// --- Forwarding

void ChunkService::forward_put(const pb::ChunkPut& put, const Payload& data, const ReplyTo& reply, ChunkHead head,
                               Context& context) {
    const uint64_t number = next_forward_++;
    Forward& forward = forwards_[number];
    forward.reply = reply;
    forward.key = head.key;
    forward.needed = put.place().acknowledgements_needed();
    forward.outstanding = forward.replicas = static_cast<uint32_t>(head.replicas.size());
    forward.of_part = is_part(put);
    forward.bytes = data.size();
    forward.began_at_us = context.now_us();
    forward_bytes_ += forward.bytes;

    pb::ChunkPut copy;
    *copy.mutable_place() = put.place();
    copy.mutable_place()->clear_addresses();
    *copy.mutable_checksums() = put.checksums();
    if (put.has_part()) *copy.mutable_part() = put.part();
    uint64_t timeout_us = kPeerPutTimeoutUs;
    if (reply.deadline_us != 0) {
        // Who asks shall hear in time which of them is silent, to do without it.
        const uint64_t left_us = reply.deadline_us - context.now_us();
        timeout_us = std::min(timeout_us, left_us - left_us / kPeerPutMarginShare);
    }
    for (const std::string& replica : head.replicas) {
        if (replica == node_id_) continue;
        const RequestId id = context.ask(Address(replica, pb::ACTOR_CHUNKS), message_of(copy, data), timeout_us);
        peer_puts_.emplace(id, PeerPut{number, replica});
    }
    const Waiter waiter{Waiter::Kind::kForward, {}, number, context.now_us(), is_part(put)};
    if (is_part(put)) return take_part(head, put.part().offset(), data, waiter, context);
    store(std::move(head), data, put.has_part(), waiter, context);
}

void ChunkService::on_chunk_put_reply(const Message& message, Context& context) {
    const auto found = peer_puts_.find(message->reply_to());
    if (found == peer_puts_.end()) return;
    const PeerPut peer = std::move(found->second);
    peer_puts_.erase(found);
    on_replica_done(peer.forward, peer.node_id, message->chunk_put_reply().status(), context);
}

void ChunkService::on_replica_done(uint64_t forward_number, const std::string& node_id, const pb::Status& status,
                                   Context& context) {
    const auto found = forwards_.find(forward_number);
    SANDSTORE_CHECK(found != forwards_.end(), "forward=", forward_number, " node=", node_id);
    Forward& forward = found->second;
    SANDSTORE_CHECK(forward.outstanding > 0, "node=", node_id);
    forward.outstanding--;
    if (is_ok(status)) {
        forward.stored_on.push_back(node_id);
        if (forward.answered && !forward.of_part) metrics_.late_replicas->add();
    } else {
        forward.failures.emplace_back(node_id, status);
        if (!forward.of_part) metrics_.missed_replicas->add();
        if (context.log_enabled(LogLevel::kDebug)) {
            context.debug("a replica was not stored",
                          {{"chunk", to_string(forward.key)}, {"on", node_id}, {"reason", status.message()}});
        }
    }
    settle_forward(forward_number, context);
}

// Answers as soon as the outcome is certain; forgets the put when every replica has spoken.
void ChunkService::settle_forward(uint64_t forward_number, Context& context) {
    const auto found = forwards_.find(forward_number);
    Forward& forward = found->second;
    const size_t stored = forward.stored_on.size();
    const bool enough = stored >= forward.needed;
    const bool impossible = stored + forward.outstanding < forward.needed;
    if (!forward.answered && (enough || impossible)) {
        pb::ChunkPutReply answer;
        answer.mutable_stored_on()->Assign(forward.stored_on.begin(), forward.stored_on.end());
        if (!enough) {
            // One code for all failures says more than UNAVAILABLE: an id used twice. So does a cluster that is full:
            // as in Placement::choose(), enough nodes are up, but too few of those have room.
            pb::StatusCode code = forward.failures.front().second.code();
            size_t full = 0;
            size_t down = 0;
            std::string why = str_cat("chunk ", to_string(forward.key), " was stored on only ", stored, " of ",
                                      forward.needed, " required nodes");
            for (const auto& [node_id, status] : forward.failures) {
                if (status.code() != code) code = pb::STATUS_UNAVAILABLE;
                if (status.code() == pb::STATUS_ENOSPC) {
                    ++full;
                } else if (node_id != node_id_ && !peers_up_.contains(node_id)) {
                    ++down;
                }
                str_append(&why, "; ", node_id, ": ", code_name(status.code()), " ", status.message());
            }
            if (code != pb::STATUS_EEXIST) code = pb::STATUS_UNAVAILABLE;
            const size_t spare = forward.replicas - forward.needed;
            if (down <= spare && full + down > spare) code = pb::STATUS_ENOSPC;
            *answer.mutable_status() = status_of(code, std::move(why));
        }
        forward.answered = true;
        forward_bytes_ -= forward.bytes;
        if (!forward.of_part) {
            (enough ? metrics_.puts_ok : metrics_.puts_failed)->add();
            requests_->observe(kPutOperation, answer.status().code(), context.now_us() - forward.began_at_us);
        }
        context.reply(forward.reply, message_of(std::move(answer)));
    }
    if (forward.outstanding == 0) forwards_.erase(found);
    answer_drain_when_idle(context);
}

// --- Storing here

void ChunkService::store(ChunkHead head, Payload data, bool came_in_parts, Waiter waiter, Context& context) {
    const ChunkKey key = head.key;
    if (const auto other = stores_.find(key); other != stores_.end()) {
        const ChunkHead& under_way = other->second.head;
        if (under_way.length == head.length && under_way.block_crc32c == head.block_crc32c) {
            other->second.waiters.push_back(std::move(waiter));
            return;
        }
        return tell_waiter(waiter, key,
                           status_of(pb::STATUS_EEXIST, str_cat("chunk ", to_string(key),
                                                                " is already being written with different content")),
                           context);
    }
    const std::optional<Entry> entry = disks_.find(key);
    const bool stands_there = entry && !entry->damaged;
    std::optional<uint32_t> disk;
    if (!stands_there && !came_in_parts) {
        disk = disks_.choose(record_bytes(head.length), 0, context);
        if (!disk) return tell_waiter(waiter, key, no_room(), context);
    }
    Store& store = stores_[key];
    store.disk = disk;
    store.head = std::move(head);
    store.data = std::move(data);
    store.came_in_parts = came_in_parts;
    store.waiters.push_back(std::move(waiter));
    store_bytes_ += store.data.size();
    if (stands_there) return compare(key, false, context);
    write(key, context);
}

// With what stands there already.
void ChunkService::compare(ChunkKey key, bool again, Context& context) {
    if (const std::vector<uint32_t>* table = tables_.find(key)) return end_comparison(key, *table, context);
    const Entry entry = *disks_.find(key);
    const VolumeStore::Place place = disks_.place_of(entry);
    DiskCall call;
    place.read(0, place.head_bytes, false, &call);
    disks_.ask(
        entry, std::move(call),
        [this, key, again, entry](DiskOutcome& outcome, Context& now) {
            on_head_read(key, again, entry, outcome, now);
        },
        context);
}

void ChunkService::on_head_read(ChunkKey key, bool again, const Entry& entry, DiskOutcome& outcome, Context& context) {
    if (!outcome.answered) return end_store(key, outcome.status("read the stored chunk"), context);
    const std::optional<Entry> there = disks_.find(key);
    if (!there || there->damaged) return write(key, context);
    if (there->place() != entry.place()) return compare(key, false, context);
    const int error = outcome.error();
    if (is_unreadable(error) && !again) return compare(key, true, context);
    if (error != 0 && !is_unreadable(error) && !is_not_found(error)) {
        return end_store(key, outcome.status("read the stored chunk"), context);
    }
    std::string why = outcome.status("read the stored chunk").message();
    if (outcome.ok()) {
        const DecodedHead decoded = disks_.decode_head_of(outcome.payload.flat().flat_view(), entry);
        if (stop_on_unknown_version(decoded, key, context)) return;
        if (decoded.problem == HeadProblem::kNone) {
            tables_.put(key, decoded.head.block_crc32c);
            return end_comparison(key, decoded.head.block_crc32c, context);
        }
        why = decoded.why;
    }
    // What stands there is of no use: the good bytes that just came take its place.
    set_damaged(key, why, context);
    write(key, context);
}

// The table is trusted: it was verified against the record's header, and with it the length.
void ChunkService::end_comparison(ChunkKey key, const std::vector<uint32_t>& on_disk, Context& context) {
    const ChunkHead& head = stores_.at(key).head;
    if (disks_.find(key)->length == head.length && on_disk == head.block_crc32c) return end_store(key, {}, context);
    end_store(
        key,
        status_of(pb::STATUS_EEXIST, str_cat("chunk ", to_string(key), " is already stored with different content")),
        context);
}

// --- Writing

void ChunkService::write(ChunkKey key, Context& context) {
    Store& store = stores_.at(key);
    if (store.came_in_parts) {
        return parts_.finish(
            store.head, [this, key](const pb::Status& status, Context& now) { on_stored(key, status, now); }, context);
    }
    // Without a disk when what stood here has proved to be of no use.
    if (!store.disk) store.disk = disks_.choose(record_bytes(store.head.length), store.tried, context);
    if (!store.disk) return end_store(key, no_room(), context);
    disks_.put(
        *store.disk, store.head, store.data,
        [this, key](const pb::Status& status, Context& now) { on_stored(key, status, now); }, context);
}

// Where one disk does not take it, another one may.
void ChunkService::on_stored(ChunkKey key, const pb::Status& status, Context& context) {
    Store& store = stores_.at(key);
    if (is_ok(status)) {
        tables_.put(key, store.head.block_crc32c);
        metrics_.put_bytes->add(store.head.length);
        disks_.keep_one_copy({key}, context);  // A damaged one may be on another disk.
        return end_store(key, status, context);
    }
    if (status.code() == pb::STATUS_ENOSPC && disks_.is_index_full()) return end_store(key, no_room(), context);
    if (store.came_in_parts) return end_store(key, status, context);
    store.tried |= 1u << *store.disk;
    store.disk = disks_.choose(record_bytes(store.head.length), store.tried, context);
    if (!store.disk) return end_store(key, status, context);
    write(key, context);
}

void ChunkService::end_store(ChunkKey key, const pb::Status& status, Context& context) {
    const auto found = stores_.find(key);
    store_bytes_ -= found->second.data.size();
    const std::vector<Waiter> waiters = std::move(found->second.waiters);
    stores_.erase(found);
    if (is_ok(status)) parts_.drop(key, context);  // Of another attempt: it has become needless.
    for (const Waiter& waiter : waiters) tell_waiter(waiter, key, status, context);
    answer_drain_when_idle(context);
}

void ChunkService::tell_waiter(const Waiter& waiter, ChunkKey key, const pb::Status& status, Context& context) {
    switch (waiter.kind) {
        case Waiter::Kind::kForward:
            return on_replica_done(waiter.forward, node_id_, status, context);
        case Waiter::Kind::kFetch:
            return end_fetch(key, status, context);
        case Waiter::Kind::kReply:
            break;
    }
    pb::ChunkPutReply answer;
    *answer.mutable_status() = status;
    if (is_ok(status)) answer.add_stored_on(node_id_);
    if (!waiter.of_part) {
        (is_ok(status) ? metrics_.puts_ok : metrics_.puts_failed)->add();
        requests_->observe(kReplicateOperation, status.code(), context.now_us() - waiter.since_us);
    }
    context.reply(waiter.reply, message_of(std::move(answer)));
}

}  // namespace sandstore
