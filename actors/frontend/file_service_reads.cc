// FileService: reads that may be stale, read leases, and what is added to the answers of all reads.
#include <algorithm>
#include <set>
#include <utility>

#include "actors/frontend/file_operations.h"
#include "actors/frontend/file_service.h"
#include "actors/fs/file_coding.h"
#include "actors/log/record.h"
#include "actors/objects/stored_blob.h"
#include "actors/root/grant_conflicts.h"
#include "runtime/crc32c.h"
#include "runtime/features/access.h"
#include "runtime/features/jobs.h"
#include "runtime/features/mounts.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/standby.h"

namespace sandstore {

namespace {

constexpr uint64_t kLeaseTickUs = 20'000;
// A watch without news is answered after this long, so that its mount does not fall behind the change log.
constexpr uint64_t kWatchSkippedUs = 1'000'000;

// A list of groups carries the addresses of their nodes in `chunks`, as one place without a chunk. A client needs them
// when none of its configured servers has a replica.
pb::ChunkPlace nodes_of_groups(const pb::QueryResult& listing) {
    std::set<std::string_view> nodes;
    for (const pb::Group& group : listing.groups()) {
        for (const pb::GroupReplica& replica : group.replicas()) nodes.insert(replica.node());
    }
    pb::ChunkPlace place;
    for (const std::string_view node : nodes) place.add_replicas(std::string(node));
    return place;
}

}  // namespace

void FileService::on_stale_query(Pending pending, Context& context) {
    if (confirmed_ && context.now_us() < confirmed_->at_us + kStaleUs) return read_stale(std::move(pending), context);
    pending.confirms = true;
    ask(pb::ACTOR_RAFT, message_of(pb::ReadIndex()), std::move(pending), context);
}

void FileService::on_confirmation(const Message& reply, Pending pending, Context& context) {
    pending.confirms = false;
    const bool is_confirmed =
        reply->has_read_index_reply() && reply->read_index_reply().status().code() == pb::STATUS_OK;
    if (is_confirmed || planted("staleness-understated")) {
        confirmed_ = Confirmed{pending.origin.since_us, reply->read_index_reply().index()};
    } else if (!knew_leader_ || std::ranges::count(configuration_.voters(), settings_.node_id()) == 0) {
        // It may have next to nothing.
        return refuse(pending.origin, not_leader(role_.leader_id()), context);
    }
    if (pending.origin.asker.deadline_us != 0 && pending.origin.asker.deadline_us <= context.now_us()) {
        return refuse(pending.origin, pb::STATUS_DEADLINE_EXCEEDED, "the read timed out", context);
    }
    read_stale(std::move(pending), context);
}

void FileService::read_stale(Pending pending, Context& context) {
    // Without a leader it may never get as far as the last one has told it: then it goes by what it did reach.
    const bool is_recent = confirmed_ && pending.origin.since_us < confirmed_->at_us + kStaleUs;
    pending.as_of = is_recent ? confirmed_ : reached_;
    pending.query.set_minimum_index(pending.as_of ? pending.as_of->index : 0);
    Message question = message_of(pending.query);
    ask(pb::ACTOR_STATE_MACHINE, std::move(question), std::move(pending), context);
}

// --- Inline content for clients of feature level 0
//
// Such a client ignores Extent.data, and its handshake is the same as that of later ones. It fetches every extent from
// the addresses of its chunk, so an inline extent names this node, and the transport passes the ChunkGet here.

void FileService::on_inline_read(const Message& message, Context& context) {
    const pb::ChunkGet& get = message->chunk_get();
    if (get.id().term() != 0 || get.id().number() == 0) return context.unexpected(message);
    Pending pending;
    pb::ReadExtents& read = *pending.query.mutable_read_extents();
    read.set_inline_id(get.id().number());
    read.set_offset(get.offset());
    read.set_length(get.length());
    pending.origin = {Kind::kInlineRead, operation_of(pending.query), reply_to(message), context.now_us()};
    if (!admit(pending.origin, false, context)) return;
    // Inline content never changes, and this node has just named it: no read index is needed.
    Message question = message_of(pending.query);
    ask(pb::ACTOR_STATE_MACHINE, std::move(question), std::move(pending), context);
}

void FileService::answer_inline_read(const pb::QueryResult& result, const Origin& origin, Context& context) {
    pb::ChunkGetReply reply;
    *reply.mutable_status() = result.status();
    reply.set_chunk_length(result.attributes().size());
    reply.set_payload_crc32c(crc32c(result.value()));
    answer(origin, result.status().code(), message_of(std::move(reply), Payload::copy_of(result.value())), context);
}

// --- Answers

// Refuses the query, which the client repeats, unless the grant's lease is over. The state cannot tell that while no
// entry advances its clock.
bool FileService::waits_for_grant(const pb::Conflict& conflict, const Origin& origin, Context& context) {
    if (!is_leader()) {
        refuse(origin, not_leader(role_.leader_id()), context);
        return true;
    }
    if (is_clock_unknown()) {
        ask_for_clock(context);
    } else if (cluster_clock_us(context) >= conflict.until_us()) {
        return false;
    } else if (conflict.has_recall()) {
        pb::Command recall;
        *recall.mutable_mutation()->mutable_recall() = conflict.recall();
        pb::Propose propose;
        propose.set_on_full_disk(true);
        context.ask(pb::ACTOR_RAFT, message_of(propose, Payload(command(std::move(recall), context))),
                    kDefaultTimeoutUs);
    }
    refuse(origin, pb::STATUS_RESOURCE_EXHAUSTED, kGrantConflict, context);
    return true;
}

void FileService::answer_query(pb::QueryResult* result, Payload payload, Pending& pending, Context& context) {
    if (result->has_conflict() && waits_for_grant(result->conflict(), pending.origin, context)) return;
    result->clear_conflict();
    if (pending.session != 0 && skips_watch(result, pending, context)) return;
    result->clear_lease_conditions();
    if (pending.query.read_rows().with_heartbeats() && result->has_rows() &&
        usable_level() >= feature::kRowHeartbeats) {
        if (!is_leader()) return refuse(pending.origin, not_leader(role_.leader_id()), context);
        heartbeats_.answer(pending.query.read_rows(), role_.term(), context.now_us(), result->mutable_rows());
    }
    if (feature_level_ < kBlobBlocksLevel) result->clear_coding();
    if (pending.query.stat().handle_root() != 0)  // A forced recovery can use inode numbers again.
        result->set_handle_generation(result->handle_generation() +
                                      static_cast<uint32_t>(role_.term() / kTermsOfALife));
    if (pending.query.chunks_of_node().only_blocks())
        result->set_recovered(feature_level_ >= kBlobBlocksLevel && role_.term() >= kTermsOfALife);
    for (pb::Extent& extent : *result->mutable_extents()) {
        hide_standby(configuration_.standby(), extent.mutable_chunk());
        fill_addresses(extent.mutable_chunk());
        if (extent.data().empty()) continue;
        extent.mutable_chunk()->add_addresses(std::string(nodes_.address_of(settings_.node_id())));
    }
    if (!result->groups().empty()) *result->add_chunks() = nodes_of_groups(*result);
    for (pb::ChunkPlace& place : *result->mutable_chunks()) fill_addresses(&place);
    if (pending.as_of && result->status().code() == pb::STATUS_OK) {
        result->set_staleness_us(context.now_us() - pending.as_of->at_us);
        reached_ = pending.as_of;
    }
    if (result->keyspace().has_lease()) answer_lease_query(pending.query, result, context);
    if (result->has_changes()) result->mutable_changes()->set_feature_level(feature_level_);
    // The first change of a new cluster is planned before its leader has raised the level.
    if (result->has_identities() && (feature_level_ >= feature::kOwnUids || (log_is_new_ && feature_level_ == 1)))
        result->mutable_identities()->set_has_own_uids(true);
    if (result->has_identities() && feature_level_ >= feature::kExpiringPeople)
        result->mutable_identities()->set_has_expiring_people(true);
    if (pending.query.has_stat_file_system()) {
        result->set_disk_total_bytes(nodes_.disk_total_bytes());
        result->set_disk_free_bytes(nodes_.disk_free_bytes());
        fill_usable_space(result);
        result->set_copies(nodes_.copies_of(default_copies()));
        if (feature_level_ >= feature::kUnlimitedInodes) {
            constexpr uint64_t kDiskBytesPerInode = 1024;  // An estimate for `df -i`, which limits nothing.
            const uint64_t estimate = result->inode_count() + result->usable_free_bytes() / kDiskBytesPerInode;
            result->set_inodes_max(std::max(result->inodes_max(), estimate));
        }
        if (const FileCoding coding = coding_of(pending.query.stat_file_system().coding()); is_coded(coding)) {
            result->set_coding_obstacle(
                placement_.stripe_obstacle(coding.data, coding.parity, Placement::Among::kWritable));
        }
    }
    const pb::StatusCode code = result->status().code();
    ReadLeases::RecallIds recalls;
    if (leases_.has_recalls())
        recalls = leases_.blocking(scope_of(pending.query, *result), 0, result->has_read_lease() ? pending.session : 0);
    result->clear_read_set();
    answer_after(std::move(recalls), pending.origin, code, message_of(std::move(*result), std::move(payload)), context);
}

void FileService::answer_audit(pb::QueryResult* result, const Pending& pending, Context& context) {
    note_clock(result->clock_us(), context);
    // An idle cluster's clock stands still: chunks that were never committed would not grow old.
    const uint64_t clock_us = cluster_clock_us(context);
    const bool lags = clock_us > result->clock_us() + kClockLagMaxUs;
    if (lags && is_leader()) advance_clock(context);
    pb::ChunkAuditReply reply;
    *reply.mutable_status() = std::move(*result->mutable_status());
    reply.set_clock_us(result->clock_us());
    reply.set_began_us(result->began_us());
    *reply.mutable_verdicts() = std::move(*result->mutable_verdicts());
    if (result->has_chunk_digests()) *reply.mutable_digests() = std::move(*result->mutable_chunk_digests());
    if (result->has_coarse_chunk_digests()) {
        *reply.mutable_coarse_digests() = std::move(*result->mutable_coarse_chunk_digests());
    }
    for (pb::ChunkPlace& place : *result->mutable_chunks()) {
        fill_addresses(&place);
        *reply.add_chunks() = std::move(place);
    }
    // An empty answer is one too: nothing beyond `after`.
    *reply.mutable_last() = result->has_last_chunk() ? result->last_chunk() : pending.query.chunks_of_node().after();
    reply.set_done(reply.status().code() == pb::STATUS_OK && !result->more());
    const pb::StatusCode code = reply.status().code();
    answer(pending.origin, code, message_of(std::move(reply)), context);
}

void FileService::fill_addresses(pb::ChunkPlace* place) const {
    place->clear_addresses();
    for (const std::string& node : place->replicas()) place->add_addresses(std::string(nodes_.address_of(node)));
    if (!place->has_stripe()) return;
    for (pb::Stripe::Part& part : *place->mutable_stripe()->mutable_parts()) {
        for (const std::string& node : part.nodes()) part.add_addresses(std::string(nodes_.address_of(node)));
    }
}

// --- Read leases: responses that wait for recalls, and watches that have no news for their mounts

// A former leader goes on recalling its leases: it may still answer queries that it has confirmed.
void FileService::on_applied_changes(const pb::AppliedChanges& applied, Context& context) {
    has_mounts_ = has_new_changes_ = true;
    // An earlier leader has confirmed its leadership for each lease, and the lease counts from before that.
    const uint64_t elected_us = std::exchange(elected_us_, 0);
    if (elected_us != 0 && context.now_us() < elected_us + ReadLeases::kLeaseUs &&
        feature_level_ >= feature::kReadLeases) {
        leases_.await_earlier_leases(elected_us + ReadLeases::kLeaseUs);
        Pending pending;
        pending.origin.kind = Kind::kMountList;
        pending.term = role_.term();
        pending.query.mutable_list_mounts()->set_only_ids(true);
        pb::ReadIndex read;
        read.set_leader_only(true);
        ask(pb::ACTOR_RAFT, message_of(read), std::move(pending), context);
    }
    leases_.apply(applied, context.now_us());
    tend_leases(false, context);
}

void FileService::take_lease_request(Pending* pending, Context& context) {
    pb::Query& query = pending->query;
    const pb::WatchChanges& watch = query.has_watch_changes() ? query.watch_changes() : query.with_changes();
    // The gate has checked Query.session_id. Another user must not acknowledge a recall.
    const bool is_own = !query.has_caller() || query.caller().unchecked() || query.session_id() == watch.session_id();
    if (!is_leader() || !has_files() || feature_level_ < feature::kReadLeases || !is_own || query.any_node()) return;
    pending->session = watch.session_id();
    pending->term = role_.term();
    if (pending->session == 0) return;
    pending->has_news =
        !leases_.take_request(pending->session, query.read_lease(), watch.after_index(), context.now_us());
    query.mutable_read_lease()->clear_cached();
    tend_leases(false, context);
}

// Adds the grant to the result. Returns true if the query is a watch that goes on waiting instead.
bool FileService::skips_watch(pb::QueryResult* result, Pending& pending, Context& context) {
    const uint64_t now_us = context.now_us();
    if (!is_leader() || pending.term != role_.term() || leases_.grant(pending.session, pending.query, result, now_us))
        return false;
    if (pending.skipped_us == 0) pending.skipped_us = now_us;
    if (now_us >= pending.skipped_us + kWatchSkippedUs || pending.origin.asker.deadline_us < now_us + 5 * kLeaseTickUs)
        return false;
    pending.query.mutable_watch_changes()->set_after_index(result->changes().index());
    idle_watches_.push_back(std::move(pending));
    if (lease_timer_ == 0) lease_timer_ = context.arm_timer(kLeaseTickUs, 0);
    return true;
}

void FileService::answer_mutation(const Pending& pending, uint64_t index, Message reply, Context& context) {
    const pb::StatusCode code = reply->mutation_result().status().code();
    const bool changes_access =
        pending.operation == pb::Mutation::kChangeIdentities || pending.operation == pb::Mutation::kEvictMount;
    if (code == pb::STATUS_OK && changes_access) leases_.recall_all(context.now_us());
    if (code == pb::STATUS_OK && pending.leaves) leases_.remove_holder(pending.session);
    leases_.grant(pending.session, index, reply->mutable_mutation_result(), context.now_us());
    ReadLeases::RecallIds recalls;
    if (leases_.has_recalls()) {
        RequestScope scope = pending.scope;
        if (reply->mutation_result().has_read_set()) scope.narrow_to(reply->mutation_result().read_set());
        recalls = leases_.blocking(scope, index, 0);
    }
    reply->mutable_mutation_result()->clear_read_set();
    answer_after(std::move(recalls), pending.origin, code, std::move(reply), context);
    if (changes_access || pending.leaves) tend_leases(false, context);
}

void FileService::answer_after(ReadLeases::RecallIds recalls, const Origin& origin, pb::StatusCode code, Message reply,
                               Context& context) {
    if (recalls.empty()) return answer(origin, code, std::move(reply), context);
    held_.push_back({origin, code, std::move(reply), std::move(recalls)});
    if (lease_timer_ == 0) lease_timer_ = context.arm_timer(kLeaseTickUs, 0);
}

// Sends the responses whose recalls have ended, and repeats the watches that may have news. `is_due`: on the timer.
void FileService::tend_leases(bool is_due, Context& context) {
    const uint64_t now_us = context.now_us();
    leases_.expire(now_us);
    for (HeldReply& held : std::exchange(held_, {})) {
        if (leases_.has_any(held.recalls)) {
            held_.push_back(std::move(held));
        } else {
            answer(held.origin, held.code, std::move(held.reply), context);
        }
    }
    if (!is_due && !leases_.has_recalls()) return;
    const bool asks_all = is_due && (std::exchange(has_new_changes_, false) || !is_leader());
    for (Pending& watch : std::exchange(idle_watches_, {})) {
        const uint64_t deadline_us = watch.origin.asker.deadline_us;
        if (deadline_us <= now_us) {
            refuse(watch.origin, pb::STATUS_DEADLINE_EXCEEDED, "nothing has changed", context);
        } else if (asks_all || leases_.is_awaited(watch.session) ||
                   now_us >= std::min(watch.skipped_us + kWatchSkippedUs, deadline_us - 4 * kLeaseTickUs)) {
            Message question = message_of(watch.query);
            ask(pb::ACTOR_STATE_MACHINE, std::move(question), std::move(watch), context);
        } else {
            idle_watches_.push_back(std::move(watch));
        }
    }
    if (is_due) lease_timer_ = held_.empty() && idle_watches_.empty() ? 0 : context.arm_timer(kLeaseTickUs, 0);
}

}  // namespace sandstore
