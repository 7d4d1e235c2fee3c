#include "actors/frontend/file_service.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "actors/frontend/file_operations.h"
#include "actors/fs/limits.h"
#include "actors/fs/protection.h"
#include "actors/raft/feature_level.h"
#include "actors/root/cluster_dialect.h"
#include "actors/root/group_table.h"
#include "actors/root/validate.h"
#include "actors/state/known.h"
#include "actors/state/level_0.h"
#include "actors/state/outcome.h"
#include "actors/state/state_hasher.h"
#include "actors/table/table_check.h"
#include "runtime/check.h"
#include "runtime/crc32c.h"
#include "runtime/features/objects.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/node_condition.h"
#include "runtime/node_pools.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

pb::Status status_of(const Outcome& outcome) {
    pb::Status status;
    fill_status(outcome, &status);
    return status;
}

// What only this node's own actors may say.
bool is_internal(pb::Envelope::BodyCase body) {
    switch (body) {
        case pb::Envelope::kMutation:
        case pb::Envelope::kQuery:
        case pb::Envelope::kAllocateChunks:
        case pb::Envelope::kChunkAudit:
        case pb::Envelope::kChunkStats:
        case pb::Envelope::kChunkGet:
            return false;
        default:
            return true;
    }
}

// The gate of any node. Clients are "~N" (messages/envelope.proto), and which actor they name is their own choice.
bool is_from_gate(const Message& message) {
    return message->from_actor() == pb::ACTOR_EXTERNAL && !message->from_node().starts_with('~');
}

bool is_about_chunks(pb::Envelope::BodyCase body) {
    return body == pb::Envelope::kAllocateChunks || body == pb::Envelope::kChunkAudit ||
           body == pb::Envelope::kChunkGet;
}

bool brings_content(const pb::Mutation& mutation) {
    const auto has_data = [](const pb::Extent& extent) { return !extent.data().empty(); };
    return std::ranges::any_of(mutation.commit_extents().extents(), has_data);
}

// By what any node stores: another leader may have wanted shorter or longer ones a moment ago.
Outcome check_chunk_lengths(const pb::Mutation& mutation) {
    for (const pb::Extent& extent : mutation.commit_extents().extents()) {
        if (extent.chunk_length() > kChunkBytesStored) {
            return {pb::STATUS_EINVAL, "chunk exceeds the maximum chunk size"};
        }
    }
    if (mutation.replace_extents().extent().chunk_length() > kChunkBytesStored) {
        return {pb::STATUS_EINVAL, "chunk exceeds the maximum chunk size"};
    }
    return {};
}

}  // namespace

void FileService::receive(Message message, Context& context) {
    if (!message->from_node().empty() && is_internal(message->body_case())) return context.unexpected(message);
    if (!has_files() && is_about_chunks(message->body_case())) return context.unexpected(message);
    switch (message->body_case()) {
        case pb::Envelope::kStartFiles:
            on_start_files(message->start_files(), context);
            return update_coding_policy(context);
        case pb::Envelope::kClusterView:
            nodes_.set_members(message->cluster_view());
            return update_coding_policy(context);
        case pb::Envelope::kConfigurationChanged:
            on_configuration_changed(message->configuration_changed());
            return update_coding_policy(context);
        case pb::Envelope::kRoleChanged:
            on_role_changed(message->role_changed(), context);
            return update_coding_policy(context);
        case pb::Envelope::kUnfinishedWork:
            if (message->unfinished_work().has_applied())
                return on_applied_changes(message->unfinished_work().applied(), context);
            return on_unfinished_work(message->unfinished_work(), context);
        case pb::Envelope::kGroupLimits:
            return admission_.set_limits(message->group_limits());
        case pb::Envelope::kTimerFired:
            if (message->timer_fired().timer_id() == stall_check_) return check_stalled_commits(context);
            if (message->timer_fired().timer_id() == lease_timer_) return tend_leases(true, context);
            return on_timer_fired(context);
        case pb::Envelope::kPeerView:
            return on_peer_view(message->peer_view(), context);
        case pb::Envelope::kPeerUp:
            members_changed();
            return nodes_.set_up(message->peer_up().node_id(), true);
        case pb::Envelope::kPeerDown:
            members_changed();
            return nodes_.set_up(message->peer_down().node_id(), message->peer_down().node_id() == settings_.node_id());
        case pb::Envelope::kChunkStats:
            // A node speaks for itself only.
            if (!message->from_node().empty() && message->from_node() != message->chunk_stats().node_id()) {
                return context.unexpected(message);
            }
            nodes_.set_stats(message->chunk_stats());
            if (nodes_.labels_version() != policy_labels_version_) update_coding_policy(context);
            return;
        case pb::Envelope::kMutation:
            return on_mutation(std::move(message), context);
        case pb::Envelope::kQuery:
            return on_query(std::move(message), context);
        case pb::Envelope::kAllocateChunks:
            return on_allocate_chunks(std::move(message), context);
        case pb::Envelope::kChunkAudit:
            return on_chunk_audit(message, context);
        case pb::Envelope::kChunkGet:
            return on_inline_read(message, context);
        case pb::Envelope::kProposeReply:
            return on_propose_reply(std::move(message), context);
        case pb::Envelope::kMutationResult:
            return on_survivor_chosen(message, context);
        case pb::Envelope::kReadIndexReply:
            return on_read_index_reply(message, context);
        case pb::Envelope::kQueryResult:
            return on_query_result(std::move(message), context);
        case pb::Envelope::kRequestFailed:
            return on_request_failed(message, context);
        default:
            return context.unexpected(message);
    }
}

// --- What this node knows --------------------------------------------------------------------------------------------

void FileService::on_start_files(const pb::StartFiles& start, Context& context) {
    SANDSTORE_CHECK(!started_, "the file service was started twice");
    started_ = true;
    settings_ = start;
    nodes_.set_up(settings_.node_id(), true);
    placement_.set_strategy(start.placement());
    metrics_.emplace(context.metrics(), "files", file_operations());
    in_flight_ = &context.metrics().gauge("sandstore_requests_in_flight",
                                          "Requests that wait for Raft or the namespace.", {{"api", "files"}});
}

void FileService::on_role_changed(const pb::RoleChanged& role, Context& context) {
    role_known_ = true;
    role_ = role;
    if (auto report = commits_.note_success()) context.send(pb::ACTOR_STATUS, message_of(std::move(*report)));
    knew_leader_ = knew_leader_ || !role.leader_id().empty();
    plan_housekeeping(context);
    // A term has one leader, and that leader counts: no two chunks get the same id. The count goes on when the same
    // term is announced again.
    if (role.role() != pb::RoleChanged::LEADER || role.term() <= allocation_term_) return;
    allocation_term_ = role.term();
    next_number_ = 1;
    leases_.begin_term(role.term());
    elected_us_ = std::max<uint64_t>(context.now_us(), 1);
    members_changed();
}

void FileService::on_peer_view(const pb::PeerView& view, const Context& context) {
    impaired_since_us_ =
        is_impaired(view.condition()) ? std::optional(impaired_since_us_.value_or(context.now_us())) : std::nullopt;
    nodes_.set_view(view);
    advice_.Clear();
    PeerTable peers;
    peers.set(view);
    advice_.set_write_allowance_us(peers.write_allowance_us());
    for (const auto& [id, node] : nodes_.all()) {
        if (!nodes_.is_avoided(id) || advice_.avoid_size() == kReplicasMax) continue;
        pb::Member& avoided = *advice_.add_avoid();
        avoided.set_id(id);
        avoided.set_address(node.address);
    }
}

FileService::Origin FileService::origin_of(const Message& request, const Context& context) {
    Origin origin{Kind::kAllocation, kAllocateOperation, reply_to(request), context.now_us(), request->known_voters()};
    if (request->has_mutation()) {
        origin.kind = Kind::kMutation;
        origin.operation = operation_of(request->mutation());
    } else if (request->has_query()) {
        origin.kind = Kind::kQuery;
        origin.operation = operation_of(request->query());
    }
    return origin;
}

uint32_t FileService::usable_level() const {
    return std::max(feature_level_, settings_.feature_level());
}

std::string FileService::command(pb::Command command, const Context& context) const {
    command.set_time_us(context.wall_us());
    command.set_clock_us(cluster_clock_us(context));
    if (usable_level() >= kPosixLevel) command.set_level(usable_level());
    if (has_files() && usable_level() >= kProtectionLevel) command.set_default_copies(default_copies());
    if (coding_policy_) {
        *command.mutable_coding_policy() = *coding_policy_;
        command.mutable_coding_policy()->clear_data_max();
    }
    return command.SerializeAsString();
}

// --- Requests --------------------------------------------------------------------------------------------------------

bool FileService::admit(const Origin& origin, bool leader_only, Context& context) {
    const ReplyTo& asker = origin.asker;
    if (!started_) {
        refuse(origin, pb::STATUS_UNAVAILABLE, "the node is still starting", context);
    } else if ((leader_only || is_host()) && role_known_ && role_.role() != pb::RoleChanged::LEADER) {
        refuse(origin, not_leader(role_.leader_id()), context);
    } else if (asker.deadline_us != 0 && asker.deadline_us <= context.now_us()) {
        refuse(origin, pb::STATUS_DEADLINE_EXCEEDED, "the deadline expired before the request was processed", context);
    } else if (pending_.size() + waiting_.size() + recoveries_.size() + held_.size() + idle_watches_.size() >=
               settings_.requests_max()) {
        refuse(origin, pb::STATUS_RESOURCE_EXHAUSTED, "the node has too many requests in flight; try again later",
               context);
    } else {
        return true;
    }
    return false;
}

void FileService::on_configuration_changed(const pb::ConfigurationChanged& change) {
    if (!have_same_nodes(configuration_, change.configuration())) members_changed();
    feature_level_ = feature_level_of(change.configuration().feature_level());
    level_0_ = change.level_0();
    log_is_new_ = change.index() == 1;
    configuration_ = change.configuration();
    takes_content_ = takes_content_ || (change.committed() && feature_level_ >= kContentLevel);
    if (!has_files()) return;  // Who has a table, GroupHost is told.
    nodes_.set_configuration(change.configuration());
}

Outcome FileService::check(const pb::Mutation& mutation) const {
    return has_files() ? check_mutation(mutation) : check_table_mutation(mutation);
}

Outcome FileService::check(const pb::Query& query) const {
    return has_files() ? check_query(query) : check_table_query(query);
}

// What the log may not hold yet (actors/raft/feature_level.h).
Outcome FileService::check_level(const pb::Mutation& mutation) const {
    if (level_0_ && !fits_level_0(mutation)) return {pb::STATUS_INVALID_ARGUMENT, pb::Status::AT_LEVEL_0, kNotAtLevel0};
    if (usable_level() >= level_needed(mutation)) return {};
    if (configuration_.voters().empty()) {  // Only Raft announces a configuration, and with it a level.
        return {pb::STATUS_INVALID_ARGUMENT, pb::Status::NEEDS_RAFT,
                "this operation requires a higher feature level, and so Raft: a node with --replicator=noop serves "
                "only basic file operations"};
    }
    if (log_is_new_) {
        return {pb::STATUS_UNAVAILABLE,
                "the cluster is new, and its leader does not yet know the feature levels of all initial members; start "
                "all of them"};
    }
    return {pb::STATUS_INVALID_ARGUMENT, pb::Status::NEEDS_LEVEL,
            "this operation requires a higher feature level; run `sandstore cluster raise-features`"};
}

void FileService::on_mutation(Message message, Context& context, bool is_placed) {
    pb::Mutation& mutation = *message->mutable_mutation();
    const Origin origin = origin_of(message, context);
    if (!started_) return refuse(origin, pb::STATUS_UNAVAILABLE, "the node is still starting", context);
    Outcome outcome = check(mutation);
    if (outcome.ok()) outcome = check_known(mutation);
    if (outcome.ok()) outcome = check_chunk_lengths(mutation);
    if (outcome.ok()) outcome = check_search_access(message);
    // What takes the cluster's clock along comes this way; the rest goes to the log at once.
    const pb::ActorKind sender = message->from_actor();
    const bool is_own = message->from_node().empty() && (sender == pb::ACTOR_GROUPS || sender == pb::ACTOR_BALANCER ||
                                                         sender == pb::ACTOR_MOVER || sender == pb::ACTOR_CODER);
    if (mutation.has_change_identities()) {
        if (!is_from_gate(message)) outcome = {pb::STATUS_INVALID_ARGUMENT, "only cluster nodes may change identities"};
    } else if (is_of_the_cluster(mutation) && !is_own && !(mutation.has_change_group() && is_from_gate(message))) {
        outcome = {pb::STATUS_INVALID_ARGUMENT, "only the cluster itself may move or erasure-code chunks"};
    }
    if (mutation.has_change_journal() && message->from_node().starts_with('~'))
        outcome = {pb::STATUS_INVALID_ARGUMENT, "only cluster nodes may subscribe to changes"};
    if (mutation.change_keyspace().has_renewals())
        outcome = {pb::STATUS_INVALID_ARGUMENT, "only the leader may batch lease renewals"};
    if (outcome.ok() && mutation.has_end_job() && mutation.session_id() == 0) {
        outcome = {pb::STATUS_INVALID_ARGUMENT, "a mutation requires a session; open one first"};
    }
    if (!outcome.ok()) return refuse(origin, status_of(outcome), context);
    if (!admit(origin, true, context)) return;
    // Clients bring content when a leader has told them so, and all leaders after that one know that level: this node
    // does not lead, or will not for long.
    if (feature_level_ < kContentLevel && brings_content(mutation)) {
        return refuse(origin, not_leader(role_.leader_id()), context);
    }
    // Root needs no record, and must be able to work before the log knows of callers. Rows do not depend on them.
    if (feature_level_ < kIdentitiesLevel && (mutation.caller().unchecked() || !has_files())) mutation.clear_caller();
    // A range learns of a new level later than the gateways, and has no journal until then.
    if (usable_level() < feature::kJournal && mutation.has_change_object())
        mutation.mutable_change_object()->clear_origin();
    mutation.clear_storage_access();  // Only the envelope counts.
    mutation.clear_ticket();          // Of another node's gate, while this one has none yet.
    outcome = check_level(mutation);
    // A node that has yet to hear of the log knows nothing of its level.
    if (!outcome.ok() && !is_leader()) return refuse(origin, not_leader(""), context);
    if (outcome.ok()) outcome = check_allocated(mutation);
    if (!outcome.ok()) return refuse(origin, status_of(outcome), context);
    // The REST API sends its clients' mutations from a node, and marks them as guarded.
    const bool from_node =
        !message->from_node().starts_with('~') && message->storage_access() != pb::STORAGE_ACCESS_GUARDED;
    if (const std::string why = admission_.why_refused(mutation, from_node); !why.empty()) {
        return refuse(origin, pb::STATUS_ENOSPC, why, context);
    }
    if (is_clock_unknown()) return wait_for_clock(std::move(message), context);
    if (mutation.has_make_table() && !is_placed) {
        if (is_placed_by_balancer(mutation.make_table())) return ask_who_goes_on(std::move(message), context);
        choose_replicas(mutation.mutable_make_table());
    }
    if (mutation.has_make_table()) mutation.mutable_make_table()->set_id_min(GroupTable::id_min(configuration_));
    if (usable_level() >= feature::kFirstDialect) set_default_dialect(settings_.default_dialect(), &mutation);
    if (is_for_balancer(mutation)) return ask_who_goes_on(std::move(message), context);
    // Addresses change; the log keeps node ids only.
    if (mutation.has_commit_extents()) {
        for (pb::Extent& extent : *mutation.mutable_commit_extents()->mutable_extents()) {
            if (extent.has_chunk()) extent.mutable_chunk()->clear_addresses();
            if (!extent.has_new_stripe()) continue;
            for (pb::ChunkPlace& fragment : *extent.mutable_new_stripe()->mutable_fragments())
                fragment.clear_addresses();
        }
    }
    if (mutation.has_replace_extents()) {
        mutation.mutable_replace_extents()->mutable_extent()->mutable_chunk()->clear_addresses();
        if (usable_level() < kProtectionLevel) mutation.mutable_replace_extents()->clear_other_owners();
    }
    if (is_guarded(message)) mutation.set_storage_access(pb::STORAGE_ACCESS_GUARDED);
    pb::Propose propose;
    propose.set_on_full_disk(may_go_on_full_disk(mutation, from_node));
    const bool earlier_chunks = names_earlier_chunks(mutation);
    Pending pending;
    pending.session = mutation.session_id();
    pending.operation = mutation.operation_case();
    pending.leaves = mutation.keep_files().leave();
    if (has_mounts_) pending.scope = scope_of(mutation);
    pb::Command made;
    *made.mutable_mutation() = std::move(mutation);
    const Admission::Claim claim = admission_.add_limits(usable_level(), &made);
    std::string bytes = command(std::move(made), context);
    if (bytes.size() > kCommandBytesMax) {
        admission_.release(claim);
        return refuse(origin, pb::STATUS_INVALID_ARGUMENT, "the mutation is too large; split it", context);
    }
    pending.origin = origin;
    pending.origin.earlier_chunks = earlier_chunks;
    pending.claim = claim;
    ask(pb::ACTOR_RAFT, message_of(propose, Payload(std::move(bytes))), std::move(pending), context);
}

// Of this leader's own term it knows which ids were given out.
Outcome FileService::check_allocated(const pb::Mutation& mutation) const {
    constexpr std::string_view kNever = "the chunk id was never allocated";
    if (!is_leader() || allocation_term_ != role_.term()) return {};
    const auto given_out = [this](const pb::ChunkId& id) {
        return id.term() != allocation_term_ || id.number() < next_number_;
    };
    for (const pb::Extent& extent : mutation.commit_extents().extents()) {
        if (!given_out(extent.chunk().id())) return {pb::STATUS_EINVAL, kNever};
        if (!std::ranges::all_of(extent.new_stripe().fragments(), given_out, &pb::ChunkPlace::id))
            return {pb::STATUS_EINVAL, kNever};
    }
    for (const pb::AbandonChunks::Chunk& chunk : mutation.abandon_chunks().chunks()) {
        if (!given_out(chunk.id())) return {pb::STATUS_EINVAL, kNever};
    }
    if (mutation.has_replace_extents() && !given_out(mutation.replace_extents().extent().chunk().id())) {
        return {pb::STATUS_EINVAL, kNever};
    }
    return {};
}

// What the Mover has not counted, and what one node alone may lose, so that it is to be counted before that node goes.
bool FileService::names_earlier_chunks(const pb::Mutation& mutation) const {
    const auto is_earlier = [this](const pb::Extent& extent) {
        const bool is_single = extent.chunk().copies() == 1 && !planted("single-copies-not-counted");
        return extent.has_chunk() && (key_of(extent.chunk().id()) < earlier_ || is_single);
    };
    const auto is_earlier_blob = [this](const pb::StoredBlob& stored) {
        return !stored.chunks().empty() && key_of(stored.chunks(0).id()) < earlier_;
    };
    return std::ranges::any_of(mutation.commit_extents().extents(), is_earlier) ||
           std::ranges::any_of(mutation.change_blobs().registered(), is_earlier_blob) ||
           is_earlier_blob(mutation.change_blobs().written()) ||
           (mutation.has_replace_extents() && is_earlier(mutation.replace_extents().extent()));
}

void FileService::on_query(Message message, Context& context) {
    const Origin origin = origin_of(message, context);
    if (Outcome outcome = check(message->query()); !outcome.ok()) {
        return refuse(origin, status_of(outcome), context);
    }
    if (message->query().has_read_identities() && !is_from_gate(message)) {
        return refuse(origin, pb::STATUS_INVALID_ARGUMENT, "only cluster nodes may read identities", context);
    }
    if (message->query().has_read_journal() && message->from_node().starts_with('~')) {
        return refuse(origin, pb::STATUS_INVALID_ARGUMENT, "only cluster nodes may read change journals", context);
    }
    if (message->query().read_extents().inline_id() != 0) {
        return refuse(origin, pb::STATUS_INVALID_ARGUMENT, "inline content is read through its file", context);
    }
    if (!admit(origin, false, context)) return;
    Pending pending;
    pending.origin = origin;
    pending.query = std::move(*message->mutable_query());
    pending.query.clear_clock_only();
    if (pending.query.has_read_rows() && message->from_node().starts_with('~'))
        pending.query.mutable_read_rows()->clear_with_heartbeats();
    if (pending.query.has_copies_at() || pending.query.read_extents().mismatches() ||
        pending.query.chunks_of_node().has_mismatches_from() || pending.query.has_stat_file_system()) {
        add_defaults(&pending.query);
    }
    if (pending.query.read_journal().has_wait()) {  // A read index would wake the group.
        Message question = message_of(pending.query);
        return ask(pb::ACTOR_STATE_MACHINE, std::move(question), std::move(pending), context);
    }
    // Not for clients: rights that were taken from them would still count.
    if (pending.query.stale() && !message->from_node().starts_with('~'))
        return on_stale_query(std::move(pending), context);
    if (pending.query.has_read_lease()) take_lease_request(&pending, context);
    pb::ReadIndex read;
    read.set_leader_only(!pending.query.any_node());
    ask(pb::ACTOR_RAFT, message_of(read), std::move(pending), context);
}

void FileService::on_chunk_audit(const Message& message, Context& context) {
    const Origin origin{Kind::kAudit, kAuditOperation, reply_to(message), context.now_us()};
    const pb::ChunkAudit& audit = message->chunk_audit();
    if (Outcome outcome = check_audit(audit); !outcome.ok()) {
        return refuse(origin, status_of(outcome), context);
    }
    if (!admit(origin, true, context)) return;
    Pending pending;
    pending.origin = origin;
    pb::ChunksOfNode& chunks = *pending.query.mutable_chunks_of_node();
    chunks.set_node_id(audit.node_id());
    *chunks.mutable_after() = audit.after();
    chunks.set_limit(std::min(audit.limit(), kAuditChunksMax));
    *chunks.mutable_candidates() = audit.candidates();
    chunks.set_digests(audit.digests());
    chunks.set_coarse_digests(audit.coarse_digests());
    pb::ReadIndex read;
    read.set_leader_only(true);
    ask(pb::ACTOR_RAFT, message_of(read), std::move(pending), context);
}

// --- Answers from Raft and the state machine -------------------------------------------------------------------------

void FileService::ask(pb::ActorKind whom, Message message, Pending pending, Context& context) {
    const uint64_t timeout_us = pending.confirms ? kStaleWaitUs : time_left_us(pending.origin.asker, context);
    const RequestId id = context.ask({whom, context.self().instance}, std::move(message), timeout_us);
    pending_.emplace(id, std::move(pending));
    in_flight_->set(static_cast<double>(pending_.size()));
}

bool FileService::take_pending(const Message& answer, Pending* pending) {
    auto found = pending_.extract(answer->reply_to());
    if (found.empty()) return false;  // Of a request that ended already.
    *pending = std::move(found.mapped());
    admission_.release(pending->claim);
    in_flight_->set(static_cast<double>(pending_.size()));
    return true;
}

void FileService::on_propose_reply(Message message, Context& context) {
    Pending pending;
    if (!take_pending(message, &pending)) return;
    const pb::ProposeReply& outcome = message->propose_reply();
    if (outcome.status().code() != pb::STATUS_OK) {
        if (outcome.status().code() == pb::STATUS_RESOURCE_EXHAUSTED) note_stalled_commit(0, context);
        return refuse(pending.origin, status_for_client(outcome.status()), context);
    }
    Message reply;
    if (!reply->mutable_mutation_result()->ParseFromString(outcome.result())) {
        return refuse(pending.origin, pb::STATUS_INTERNAL, "cannot parse the result", context);
    }
    note_clock(reply->mutation_result().clock_us(), context);
    if (auto report = commits_.note_success()) context.send(pb::ACTOR_STATUS, message_of(std::move(*report)));
    if (reply->mutation_result().session_id() != 0 && !level_0_) {
        reply->mutable_mutation_result()->set_feature_level(feature_level_);
    }
    if (takes_content_)
        reply->mutable_mutation_result()->set_inline_bytes_max(
            admission_.inline_bytes_max(settings_.inline_bytes_max()));
    logged_term_ = role_.term();  // Raft fails all proposals before it announces another term.
    if (pending.origin.kind == Kind::kHousekeeping) {
        // Work that has met damage would meet it again at once.
        constexpr uint64_t kPauseAfterDamageUs = 10'000'000;
        if (reply->mutation_result().status().code() == pb::STATUS_EIO && !is_clock_unknown())
            work_due_us_ = cluster_clock_us(context) + kPauseAfterDamageUs;
        return on_housekeeping_ended(pb::Status(), context);
    }
    const pb::StatusCode code = reply->mutation_result().status().code();
    const bool is_news = (pending.origin.earlier_chunks || reply->mutation_result().raises_copies()) &&
                         !planted("earlier-chunks-not-counted");
    if (is_news && code == pb::STATUS_OK) context.send(pb::ACTOR_MOVER, message_of(pb::EarlierChunks()));
    answer_mutation(pending, outcome.index(), std::move(reply), context);
}

void FileService::on_read_index_reply(const Message& message, Context& context) {
    Pending pending;
    if (!take_pending(message, &pending)) return;
    if (pending.confirms) return on_confirmation(message, std::move(pending), context);
    const pb::ReadIndexReply& outcome = message->read_index_reply();
    if (outcome.status().code() != pb::STATUS_OK) {
        return refuse(pending.origin, status_for_client(outcome.status()), context);
    }
    // What others change is told as soon as there is something. Of rows the state machine knows when that is.
    const uint64_t watched = pending.query.watch_changes().after_index();
    // An index beyond the log dates from before a forced recovery: the state machine reports that at once.
    const bool waits = watched != 0 && watched == outcome.index() && !pending.has_news;
    pending.query.set_minimum_index(outcome.index() + (waits ? 1 : 0));
    // A keepalive must not wait behind a large delete. This leader has applied every entry that was acknowledged, and
    // none of the others can expire a lease that is renewed in time (actors/keyspace/lease_renewals.h).
    if (pending.query.read_keyspace().renews() && is_leader() && !is_clock_unknown())
        pending.query.clear_minimum_index();
    if (pending.origin.asker.deadline_us != 0 && pending.origin.asker.deadline_us <= context.now_us()) {
        return refuse(pending.origin, pb::STATUS_DEADLINE_EXCEEDED, "the read timed out", context);
    }
    Message question = message_of(pending.query);
    ask(pb::ACTOR_STATE_MACHINE, std::move(question), std::move(pending), context);
}

void FileService::on_query_result(Message message, Context& context) {
    Pending pending;
    if (!take_pending(message, &pending)) return;
    if (pending.origin.kind == Kind::kClock) return on_clock(message->query_result(), context);
    if (pending.origin.kind == Kind::kMountList) {
        if (pending.term == role_.term() && message->query_result().status().code() == pb::STATUS_OK)
            leases_.set_mounts(message->query_result());
        return tend_leases(false, context);
    }
    if (pending.origin.kind == Kind::kInlineRead)
        return answer_inline_read(message->query_result(), pending.origin, context);
    if (pending.origin.kind == Kind::kAudit) return answer_audit(message->mutable_query_result(), pending, context);
    if (pending.origin.kind == Kind::kAllocation) {
        if (offer_coding(pending.origin, pending.allocation, message->query_result().coding(), context)) return;
        return give_places(pending.origin, pending.allocation, message->query_result().copies(), context);
    }
    answer_query(message->mutable_query_result(), std::move(message.payload), pending, context);
}

void FileService::on_request_failed(const Message& message, Context& context) {
    if (recoveries_.contains(message->reply_to())) return on_survivor_chosen(message, context);
    Pending pending;
    if (!take_pending(message, &pending)) return;
    if (pending.confirms) return on_confirmation(message, std::move(pending), context);
    if (pending.query.read_journal().has_wait())  // Its timeout is no failure.
        return answer(pending.origin, pb::STATUS_OK, message_of(pb::QueryResult()), context);
    if (pending.origin.kind == Kind::kMutation) note_stalled_commit(pending.origin.since_us, context);
    refuse(pending.origin, status_for_client(message->request_failed().status()), context);
}

// On slow disks, a write whose timeout was too short for them is no sign of a stuck log. It still counts towards the
// streak, because a disk that hangs is taken for a slow one at first.
void FileService::note_stalled_commit(uint64_t since_us, Context& context) {
    constexpr uint64_t kStallCheckUs = 1'000'000;
    const bool had_time = context.now_us() - since_us >= advice_.write_allowance_us();
    auto report =
        commits_.note_failure(pb::ReportedProblem::LOG_STUCK, str_cat(context.self().instance), "", context.now_us());
    if (report && had_time) context.send(pb::ACTOR_STATUS, message_of(std::move(*report)));
    if (stall_check_ == 0) stall_check_ = context.arm_timer(kStallCheckUs, 0);
}

// A write that keeps waiting continues the streak, so the report does not depend on how often clients time out.
void FileService::check_stalled_commits(Context& context) {
    stall_check_ = 0;
    if (commits_.is_empty()) return;
    const auto is_write = [](const auto& entry) { return entry.second.origin.kind == Kind::kMutation; };
    const auto oldest = std::ranges::find_if(pending_, is_write);
    if (oldest != pending_.end()) note_stalled_commit(oldest->second.origin.since_us, context);
}

// --- Refusals --------------------------------------------------------------------------------------------------------

void FileService::answer(const Origin& origin, pb::StatusCode code, Message reply, Context& context) {
    if (metrics_) metrics_->observe(origin.operation, code, context.now_us() - origin.since_us);
    if ((!advice_.avoid().empty() && code == pb::STATUS_OK) || advice_.write_allowance_us() > 0)
        *reply->mutable_advice() = advice_;
    // A node that cannot serve may have an outdated member list.
    if (origin.known_voters != 0 && code != pb::STATUS_NOT_LEADER && code != pb::STATUS_UNAVAILABLE)
        advise_voters(origin.known_voters, &reply.envelope());
    context.reply(origin.asker, std::move(reply));
}

void FileService::advise_voters(uint32_t known_digest, pb::Envelope* reply) const {
    uint32_t digest = 0;
    for (const std::string& id : configuration_.voters()) digest = crc32c(nodes_.address_of(id), digest);
    digest |= 2;  // Clients send 0 and 1 for other purposes.
    if (digest == known_digest) return;
    reply->mutable_advice()->set_voters_digest(digest);
    // The client has reached this node, perhaps through address translation. Another name for it would be no help.
    if (configuration_.voters_size() == 1 && configuration_.voters(0) == settings_.node_id()) return;
    for (const std::string& id : configuration_.voters()) {
        pb::Member& voter = *reply->mutable_advice()->add_voters();
        voter.set_id(id);
        voter.set_address(std::string(nodes_.address_of(id)));
    }
}

void FileService::refuse(const Origin& origin, pb::Status status, Context& context) {
    const pb::StatusCode code = status.code();
    if (code == pb::STATUS_NOT_LEADER && status.leader_id().empty()) redirect_if_removed(&status);
    Message reply;
    switch (origin.kind) {
        case Kind::kMutation:
            *reply->mutable_mutation_result()->mutable_status() = std::move(status);
            break;
        case Kind::kQuery:
            *reply->mutable_query_result()->mutable_status() = std::move(status);
            break;
        case Kind::kAllocation:
            *reply->mutable_allocate_chunks_reply()->mutable_status() = std::move(status);
            break;
        case Kind::kAudit:
            *reply->mutable_chunk_audit_reply()->mutable_status() = std::move(status);
            break;
        case Kind::kInlineRead:
            *reply->mutable_chunk_get_reply()->mutable_status() = std::move(status);
            break;
        case Kind::kHousekeeping:
            return on_housekeeping_ended(status, context);
        case Kind::kClock:
            return on_clock_failed(status, context);
        case Kind::kMountList:  // The leases of earlier terms run out instead.
            return;
    }
    answer(origin, code, std::move(reply), context);
}

void FileService::refuse(const Origin& origin, pb::StatusCode code, std::string_view why, Context& context) {
    refuse(origin, make_status(code, why), context);
}

pb::Status FileService::not_leader(std::string_view leader_id) const {
    pb::Status status;
    status.set_code(pb::STATUS_NOT_LEADER);
    // A leader that has just lost its place may still be named by itself: no hint is better than that one.
    if (leader_id.empty() || leader_id == settings_.node_id()) {
        status.set_message("this node is not the leader, and no leader is known");
        return status;
    }
    status.set_message(str_cat("this node is not the leader; the leader is ", leader_id));
    status.set_leader_id(std::string(leader_id));
    status.set_leader_address(std::string(nodes_.address_of(leader_id)));
    return status;
}

// A removed node never hears of a leader again, and its clients may know no other address, as behind a Kubernetes
// Service. It names each voter in turn, because one may be down. After a restart it names none: the addresses of an old
// member list may belong to another cluster.
void FileService::redirect_if_removed(pb::Status* status) {
    const auto& voters = configuration_.voters();
    if (!has_files() || voters.empty() || members_of(configuration_).contains(settings_.node_id())) return;
    status->set_message("this node is not a member of the cluster");
    if (!knew_leader_) return;
    next_redirect_ = (next_redirect_ + 1) % voters.size();
    status->set_leader_address(std::string(nodes_.address_of(voters[next_redirect_])));
}

pb::Status FileService::status_for_client(const pb::Status& status) const {
    if (status.code() == pb::STATUS_OK) {
        pb::Status broken;
        broken.set_code(pb::STATUS_INTERNAL);
        broken.set_message("the request failed without a status code");
        return broken;
    }
    if (status.code() != pb::STATUS_NOT_LEADER) return status;
    return not_leader(status.leader_id().empty() ? role_.leader_id() : status.leader_id());
}

uint64_t FileService::time_left_us(const ReplyTo& asker, const Context& context) const {
    if (asker.deadline_us == 0) return kDefaultTimeoutUs;
    return std::min(asker.deadline_us - context.now_us(), kTimeoutMaxUs);
}

}  // namespace sandstore
