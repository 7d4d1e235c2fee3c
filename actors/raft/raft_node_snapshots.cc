// RaftNode: snapshots taken, sent to peers, received from a leader, restored.
#include <algorithm>
#include <utility>

#include "actors/log/group_logs.h"
#include "actors/raft/raft_node.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint64_t kAnswerTimeoutUs = 60'000'000;
constexpr uint64_t kWholeTimeoutUs = 3'600'000'000;  // Of writing or restoring a whole snapshot.
// While a snapshot file travels, the next one is put off, up to a log of so many times the usual size.
constexpr uint64_t kLogGrowthDuringTransfer = 4;
// On a full disk snapshots are what makes the log shrink: they are taken so often, until it holds no more than what
// came after the older one, and then when it has grown by so much.
constexpr uint64_t kReliefEveryUs = 5'000'000;
constexpr uint64_t kReliefLogBytes = uint64_t{1} << 20;
// Memory pressure asks for a snapshot many times a second, and each attempt may write the whole state before it fails.
constexpr uint64_t kPauseAfterFailureUs = 1'000'000;
constexpr uint64_t kEntriesLeftAtRest = 16;

pb::Status status_of(const Message& answer, const pb::Status& own) {
    return answer->has_request_failed() ? answer->request_failed().status() : own;
}

// A checkpoint travels as its page stream.
pb::SnapshotMeta as_sent(pb::SnapshotMeta meta) {
    if (!meta.has_checkpoint()) return meta;
    meta.set_file_bytes(meta.checkpoint().bytes());
    meta.set_checksum(meta.checkpoint().checksum());
    return meta;
}

}  // namespace

// --- Taking

void RaftNode::on_request_snapshot(const Message& message, Context& context) {
    pb::SnapshotSaved reply;
    if (core_ == nullptr || applier_.paused()) {
        fill_status(pb::STATUS_UNAVAILABLE, "this node is starting, or restoring a snapshot", reply.mutable_status());
    } else if (message->request_snapshot().if_irreplaceable() && (!is_paged() || core_->voters().size() > 1)) {
        fill_status(pb::STATUS_ENOENT, "the replica has no irreplaceable pages", reply.mutable_status());
    } else if (applier_.applied_index() <= snapshot_index()) {
        if (!snapshots_.empty()) *reply.mutable_meta() = snapshots_.front();  // There is nothing new.
    } else {
        snapshot_askers_.push_back(reply_to(message));
        if (take_request_ == 0 && save_request_ == 0) take_snapshot(context);
        return;
    }
    context.reply(reply_to(message), message_of(std::move(reply)));
}

// By size of the log since the last one.
void RaftNode::consider_snapshot(Context& context) {
    if (core_->options().snapshot_log_bytes == 0 || take_request_ != 0 || save_request_ != 0 || applier_.paused())
        return;
    if (results_.needs_checkpoint()) return take_fresh_snapshot(context);
    const uint64_t log_bytes = applier_.sent_bytes() - sent_bytes_at_snapshot_;
    const bool is_unmanaged = disk_full_ && !core_->resources().disk_low;  // Otherwise see on_reclaim_timer().
    const bool relief = is_unmanaged && context.now_us() - snapshot_began_us_ >= kReliefEveryUs &&
                        (log_can_shrink() || log_bytes >= kReliefLogBytes);
    if (relief && applier_.applied_index() > snapshot_index()) return take_snapshot(context);
    if (is_older_one_travelling(context.now_us())) return;
    const bool is_put_off = !is_paged() && transferred_index(context.now_us());
    const uint64_t limit = core_->options().snapshot_log_bytes * (is_put_off ? kLogGrowthDuringTransfer : 1);
    if (log_bytes >= limit && applier_.applied_index() > snapshot_index()) return take_snapshot(context);
    if (is_checkpoint_due(log_bytes)) take_fresh_snapshot(context);
}

// With two snapshots it holds what the older one does not.
bool RaftNode::log_can_shrink() const {
    return snapshots_.size() < 2 || core_->first_index() <= snapshots_.back().index();
}

// When nobody writes, there is nothing for a second snapshot to hold that the first one does not: the leader sees to
// that.
void RaftNode::relieve_disk(Context& context) {
    if (core_->resources().disk_low) return;
    consider_snapshot(context);
    const bool busy = take_request_ != 0 || save_request_ != 0 || applier_.applied_index() != snapshot_index();
    if (!core_->is_leader() || !log_can_shrink() || busy || snapshot_index() == 0) return;
    if (context.now_us() - relieved_at_us_ < kReliefEveryUs) return;
    relieved_at_us_ = context.now_us();
    uint64_t index = 0;
    std::vector<RaftCore::Proposal> nothing;
    nothing.push_back({RecordType::kNoOp, {}});
    core_->propose(input(context), std::move(nothing), &index);
    carry_out(context);
}

void RaftNode::take_snapshot(Context& context) {
    checkpointed_page_bytes_ += resources_.state_size().written_bytes() + resources_.state_size().dirty_bytes();
    sent_bytes_at_snapshot_ = applier_.sent_bytes();
    snapshot_began_us_ = context.now_us();
    take_request_ =
        context.ask(neighbour(pb::ACTOR_STATE_MACHINE, context), message_of(pb::TakeSnapshot()), kAnswerTimeoutUs);
    look_after_resources(context);
}

bool RaftNode::on_snapshot_answer(const Message& message, Context& context) {
    const RequestId request = message->reply_to();
    if (request == take_request_) {
        on_snapshot_taken(message, context);
    } else if (request == save_request_) {
        on_snapshot_saved(message, context);
    } else if (request == restore_request_) {
        on_snapshot_restored(message, context);
    } else if (request == collect_request_) {
        collect_request_ = 0;
    } else if (request == reclaim_verify_) {
        on_newest_verified(message, context);
    } else if (auto received = receiving_.extract(request); !received.empty()) {
        on_snapshot_received(message, received.mapped(), context);
    } else if (auto read = reads_for_transfers_.extract(request); !read.empty()) {
        on_snapshot_bytes(message, read.mapped(), context);
    } else if (auto verified = verifies_.extract(request); !verified.empty()) {
        on_snapshot_verified(message, verified.mapped(), context);
    } else {
        return false;
    }
    look_after_resources(context);
    if (rations_pages()) pump(context);
    return true;
}

void RaftNode::on_snapshot_taken(const Message& message, Context& context) {
    take_request_ = 0;
    const pb::SnapshotTaken& taken = message->snapshot_taken();
    const pb::Status status = status_of(message, taken.status());
    if (status.code() != pb::STATUS_OK) return snapshot_failed(status, context);
    const std::optional<uint64_t> term = core_->terms().term_at(taken.index());
    if (!term || taken.index() <= snapshot_index()) {
        // A leader's snapshot went past it meanwhile.
        context.send(neighbour(pb::ACTOR_STATE_MACHINE, context), message_of(pb::DropSnapshot()));
        pb::Status overtaken;
        fill_status(pb::STATUS_UNAVAILABLE, "superseded by a newer snapshot", &overtaken);
        return snapshot_failed(overtaken, context);
    }
    pb::SaveSnapshot save;
    pb::SnapshotMeta* meta = save.mutable_meta();
    meta->set_index(taken.index());
    meta->set_term(*term);
    const ConfigurationHistory::Entry& in_force = core_->configurations().at(taken.index());
    *meta->mutable_configuration() = in_force.configuration.message();
    meta->set_configuration_index(in_force.index);
    for (const pb::SnapshotMeta& kept : snapshots_) {
        if (is_pinned(kept, context.now_us())) save.add_pinned(kept.index());
    }
    save_request_ = context.ask(neighbour(pb::ACTOR_SNAPSHOTS, context), message_of(std::move(save)), kWholeTimeoutUs);
}

void RaftNode::on_snapshot_saved(const Message& message, Context& context) {
    save_request_ = 0;
    pb::SnapshotSaved saved = message->snapshot_saved();
    const pb::Status status = status_of(message, saved.status());
    if (status.code() != pb::STATUS_OK) {
        context.send(neighbour(pb::ACTOR_STATE_MACHINE, context), message_of(pb::DropSnapshot()));
        return snapshot_failed(status, context);
    }
    snapshots_.assign(saved.kept().begin(), saved.kept().end());
    // The store has discarded what had arrived of an older one.
    if (snapshot_index() > installing_index_) resources_.disk_use().incoming_bytes = received_page_bytes_ = 0;
    metrics_->snapshot_save.observe_us(context.now_us() - snapshot_began_us_);
    context.info("Snapshot taken", {{"index", saved.meta().index()},
                                    {"bytes", saved.meta().file_bytes()},
                                    {"took", str_cat((context.now_us() - snapshot_began_us_) / 1000, "ms")}});
    retention_.note_checkpoint(context.self().instance, saved.meta(), sent_bytes_at_snapshot_);
    compact_log(context);
    for (const ReplyTo& asker : snapshot_askers_) context.reply(asker, message_of(pb::SnapshotSaved(saved)));
    snapshot_askers_.clear();
    if (saved.meta().has_checkpoint() && (rations_pages() || results_.needs_checkpoint())) drop_older_data(context);
    if (!results_.needs_checkpoint()) return;
    compact_up_to(snapshot_index(), context);
    results_.on_checkpoint(snapshot_index(), &proposals_, context);
    consider_snapshot(context);
}

void RaftNode::snapshot_failed(pb::Status status, Context& context) {
    metrics_->snapshots_failed.add();
    fresh_snapshot_after_us_ = context.now_us() + kPauseAfterFailureUs;
    context.warn("Cannot take a snapshot", {{"why", status.message()}});
    if (rations_pages() && collect_request_ == 0) collect_pages(context);
    if (is_reclaiming_) rest_.note_leftovers();
    watch_for_rest(context);
    for (const ReplyTo& asker : snapshot_askers_) {
        pb::SnapshotSaved reply;
        *reply.mutable_status() = status;
        context.reply(asker, message_of(std::move(reply)));
    }
    snapshot_askers_.clear();
}

// What the older of the two snapshots holds may go: damage to the newer one can then still be survived, and a follower
// that is a little behind finds its entries. What a peer will need after the snapshot that it is being sent stays too.
void RaftNode::compact_log(Context& context) {
    if (snapshots_.size() < 2) return;
    uint64_t index = std::min(snapshots_.back().index(), index_kept_for_peers());
    if (const std::optional<uint64_t> travelling = transferred_index(context.now_us()))
        index = std::min(index, *travelling);
    follow_catch_ups();
    for (const auto& [peer, lag_max] : catch_ups_) index = std::min(index, core_->peers().at(peer).match());
    // The quorum of a new configuration may lack committed entries, and must not come to depend on a snapshot.
    if (core_->is_leader() && !core_->is_configuration_committed() && !disk_full_) {
        const auto match_of = [&](const std::string& voter) {
            const auto peer = core_->peers().find(voter);
            return peer == core_->peers().end() ? index : peer->second.match();
        };
        index = std::min(index, core_->configuration().reached_by_quorum(match_of));
    }
    if (planted("compaction-ahead-of-snapshot")) index = applier_.applied_index();
    compact_up_to(std::min(index, applier_.applied_index()), context);
}

void RaftNode::compact_up_to(uint64_t index, Context& context) {
    index = std::min(index, core_->compactable_index());
    if (index < core_->first_index()) return;
    core_->compact(index);
    pb::LogCompact compact;
    compact.set_first_index(index + 1);
    context.send(log_of(context.self().instance), message_of(std::move(compact)));
}

// --- Receiving

void RaftNode::on_install_snapshot(const Message& message, Context& context) {
    if (core_ == nullptr || message->from_node().empty()) return;
    const pb::InstallSnapshot& request = message->install_snapshot();
    update_repair(context);
    const bool repairs = !damage_.empty() && request.meta().index() >= repair_index();
    const bool wanted = core_->on_install_snapshot(input(context), message->from_node(), request);
    carry_out(context);
    if (!wanted || receiving_.size() >= kPiecesBeingReceived || !has_memory_for(request.meta(), context)) return;
    if (installing_index_ != request.meta().index()) {
        installing_index_ = request.meta().index();
        install_began_us_ = context.now_us();
    }
    charge_snapshot_piece(message.payload.size(), context);
    pb::SnapshotReceive receive;
    *receive.mutable_meta() = request.meta();
    receive.set_offset(request.offset());
    receive.set_repairs(repairs);
    const Address store = neighbour(pb::ACTOR_SNAPSHOTS, context);
    receiving_[context.ask(store, message_of(std::move(receive), message.payload), kAnswerTimeoutUs)] = {
        message->from_node(), request.term(), request.sequence(),
        request.is_urgent() || is_needed_for_quorum(request.meta(), context), repairs};
}

void RaftNode::on_snapshot_received(const Message& message, const Sender& sender, Context& context) {
    const pb::SnapshotReceived& received = message->snapshot_received();
    const pb::Status status = status_of(message, received.status());
    const bool goes_on = status.code() == pb::STATUS_OK && !received.complete() && received.next_offset() != 0;
    const uint64_t file_bytes = received.meta().file_bytes();
    resources_.disk_use().incoming_bytes = goes_on ? file_bytes - std::min(file_bytes, received.next_offset()) : 0;
    received_page_bytes_ = goes_on && received.meta().has_checkpoint() ? received.next_offset() : 0;
    // What arrived is thrown away: it is of no use to send it again at once.
    const bool is_bad = status.code() == pb::STATUS_CORRUPTED || status.code() == pb::STATUS_ENOSPC;
    if (status.code() != pb::STATUS_OK && !is_bad) {
        context.warn("Cannot accept the leader's snapshot", {{"why", status.message()}});
        return;  // The leader asks again.
    }
    if (received.complete()) install(received, sender.repairs, context);
    pb::InstallSnapshotReply reply;
    reply.set_index(received.meta().index());
    reply.set_snapshot_term(received.meta().term());
    reply.set_checksum(received.meta().checksum());
    reply.set_next_offset(is_bad ? 0 : received.next_offset());
    reply.set_installed(received.complete());
    reply.set_failed(is_bad);
    reply.set_sequence(sender.sequence);
    acknowledge_piece({sender, std::move(reply)}, context);
}

void RaftNode::install(const pb::SnapshotReceived& received, bool repairs, Context& context) {
    snapshots_.assign(received.kept().begin(), received.kept().end());
    const RaftCore::InstallOutcome outcome = core_->install_snapshot(input(context), received.meta());
    const bool is_reset = outcome == RaftCore::InstallOutcome::kRestarted;
    if (is_reset) context.info("Log reset to the leader's snapshot", {{"index", received.meta().index()}});
    if (is_reset || (repairs && !damage_.empty() && !core_->is_leader() && received.meta().index() >= repair_index())) {
        installing_ = true;
        damage_.clear();
        // A checkpoint has another database here than on the leader.
        const auto own = std::ranges::find(snapshots_, received.meta().index(), &pb::SnapshotMeta::index);
        restore(own == snapshots_.end() ? received.meta() : *own, context);
    } else {
        end_install(context);
    }
    carry_out(context);
}

void RaftNode::end_install(Context& context) {
    if (installing_index_ == 0) return;  // What was restored was found at the start.
    installing_index_ = 0;
    metrics_->snapshot_install.observe_us(context.now_us() - install_began_us_);
}

// The state machine takes over the snapshot's state; until then it is sent nothing.
void RaftNode::restore(const pb::SnapshotMeta& meta, Context& context) {
    applier_.pause();
    restoring_ = meta;
    pb::RestoreSnapshot request;
    *request.mutable_meta() = meta;
    const ReplicaResources& node = core_->resources();
    request.set_discard_first(meta.file_bytes() > node.memory_room_bytes() / 2);
    restore_request_ =
        context.ask(neighbour(pb::ACTOR_STATE_MACHINE, context), message_of(std::move(request)), kWholeTimeoutUs);
}

void RaftNode::on_snapshot_restored(const Message& message, Context& context) {
    restore_request_ = 0;
    const pb::Status status = status_of(message, message->snapshot_restored().status());
    if (message->has_request_failed() && !damage_.empty()) return restore(pb::SnapshotMeta(restoring_), context);
    if (status.code() != pb::STATUS_OK) {
        return context.fail_stop(
            str_cat("The snapshot up to entry ", restoring_.index(), " cannot be restored: ", status.message(),
                    ". Remove it to use the previous snapshot, or empty the data directory and add this node again"));
    }
    SANDSTORE_CHECK(message->snapshot_restored().index() == restoring_.index(), "restored up to ",
                    message->snapshot_restored().index(), " instead of ", restoring_.index());
    // A node that starts from its own snapshot has not installed anything.
    if (std::exchange(installing_, false)) {
        context.info("Snapshot installed",
                     {{"index", restoring_.index()}, {"term", restoring_.term()}, {"bytes", restoring_.file_bytes()}});
    } else {
        context.info("snapshot restored", {{"index", restoring_.index()}});
    }
    end_install(context);
    resources_.set_state_size(message->snapshot_restored().size());
    applier_.start(restoring_.index() - (planted("snapshot-entry-applied-again") ? 1 : 0));
    sent_bytes_at_snapshot_ = applier_.sent_bytes();
    retention_.note_checkpoint(context.self().instance, restoring_, sent_bytes_at_snapshot_);
    if (is_paged() || core_->first_index() + kEntriesLeftAtRest < restoring_.index()) rest_.note_leftovers();
    watch_for_rest(context);
    pump(context);
}

// --- Sending

void RaftNode::begin_transfers(const std::vector<std::string>& peers, Context& context) {
    for (const std::string& peer : peers) {
        const auto backoff = backoffs_.find(peer);
        if (backoff == backoffs_.end() || backoff->second.is_over(context.now_us())) begin_transfer(peer, context);
    }
}

// Nothing is sent before the whole file was read back: the receiver would find the damage at its very end, and ask for
// all of it again.
void RaftNode::begin_transfer(const std::string& peer, Context& context) {
    if (snapshots_.empty()) {
        take_fresh_snapshot(context);
        return transfer_failed(peer, "no intact snapshot is left; a new one is needed", context);
    }
    if (snapshot_index() < repair_index_of(peer)) return take_fresh_snapshot(context);
    const auto known = transfers_.find(peer);
    if (known != transfers_.end() && known->second.verified() && is_kept(known->second.meta())) {
        known->second.begin_again(context.now_us());  // It was away for a moment, whatever was taken since.
        return ask_how_far(peer, known->second, context);
    }
    transfers_.erase(peer);
    const pb::SnapshotMeta& meta = snapshots_.front();
    transfers_.try_emplace(peer, as_sent(meta), core_->options().snapshot_piece_bytes, context.now_us(),
                           write_position());
    pb::SnapshotVerify verify;
    verify.set_index(meta.index());
    verify.set_term(meta.term());
    const Address store = neighbour(pb::ACTOR_SNAPSHOTS, context);
    verifies_[context.ask(store, message_of(std::move(verify)), kWholeTimeoutUs)] = peer;
}

bool RaftNode::is_kept(const pb::SnapshotMeta& meta) const {
    return std::ranges::any_of(snapshots_, [&](const pb::SnapshotMeta& kept) {
        return kept.index() == meta.index() && kept.term() == meta.term() &&
               as_sent(kept).checksum() == meta.checksum();
    });
}

void RaftNode::on_snapshot_verified(const Message& message, const std::string& peer, Context& context) {
    const pb::SnapshotVerified& verified = message->snapshot_verified();
    const pb::Status status = status_of(message, verified.status());
    if (status.code() == pb::STATUS_CORRUPTED) {
        metrics_->snapshots_damaged.add();
        context.error("Quarantined a damaged snapshot; using another one", {{"why", status.message()}});
        // The one before it will do when the log goes on from it: not after a leader's snapshot. A fresh one makes two
        // again.
        snapshots_.assign(verified.kept().begin(), verified.kept().end());
        const auto goes_on = [&](const auto& meta) { return meta.index() + 1 >= core_->first_index(); };
        std::erase_if(snapshots_, [&](const auto& meta) { return !goes_on(meta); });
        take_fresh_snapshot(context);
    }
    // Who leads no more says nothing in the new term; who leads again begins anew.
    if (!core_->is_leader() && !planted("snapshots-sent-by-followers")) {
        transfers_.erase(peer);
        return;
    }
    const auto transfer = transfers_.find(peer);
    if (transfer == transfers_.end() || transfer->second.verified()) return;
    const pb::SnapshotMeta& meta = transfer->second.meta();
    const bool is_about_this = verified.index() == meta.index() && verified.term() == meta.term();
    if (status.code() == pb::STATUS_OK && is_about_this) {
        context.info("sending a snapshot", {{"to", peer}, {"index", meta.index()}, {"bytes", meta.file_bytes()}});
        transfer->second.set_verified(context.now_us());
        return ask_how_far(peer, transfer->second, context);
    }
    if (message->has_request_failed() || is_about_this) transfer_failed(peer, status.message(), context);
}

void RaftNode::take_fresh_snapshot(Context& context) {
    if (context.now_us() < fresh_snapshot_after_us_) return;
    const bool can_take = take_request_ == 0 && save_request_ == 0 && !applier_.paused();
    if (can_take && applier_.applied_index() > snapshot_index()) take_snapshot(context);
}

// Begins anew with the newest snapshot there is then.
void RaftNode::transfer_failed(const std::string& peer, std::string_view why, Context& context) {
    transfers_.erase(peer);
    metrics_->transfers_failed.add();
    const uint64_t wait_us = planted("transfers-repeated-at-once") ? 0 : backoffs_[peer].failed(context.now_us());
    context.warn("Cannot send a snapshot to a peer",
                 {{"peer", peer}, {"why", why}, {"again_in", str_cat(wait_us / 1000, "ms")}});
    if (wait_us == 0 && !snapshots_.empty()) begin_transfer(peer, context);
}

void RaftNode::ask_how_far(const std::string& peer, const SnapshotTransfer& transfer, Context& context) {
    pb::InstallSnapshot question;
    question.set_term(core_->term());
    question.set_sequence(core_->next_sequence());
    question.set_known_start(core_->configuration().start_of(peer));
    *question.mutable_meta() = transfer.meta();
    question.set_is_urgent(transfer.is_urgent());
    context.send(peer_address(peer, context), message_of(std::move(question)));
}

void RaftNode::send_pieces(const std::string& peer, SnapshotTransfer& transfer, Context& context) {
    while (const std::optional<SnapshotTransfer::Piece> piece = transfer.next_read()) {
        pb::SnapshotRead read;
        read.set_index(transfer.meta().index());
        read.set_term(transfer.meta().term());
        read.set_offset(piece->offset);
        read.set_length(piece->length);
        const Address store = neighbour(pb::ACTOR_SNAPSHOTS, context);
        reads_for_transfers_[context.ask(store, message_of(std::move(read)), kAnswerTimeoutUs)] = peer;
    }
}

void RaftNode::on_snapshot_bytes(const Message& message, const std::string& peer, Context& context) {
    const auto transfer = transfers_.find(peer);
    if (transfer == transfers_.end() || !core_->is_leader()) return;
    const pb::SnapshotBytes& bytes = message->snapshot_bytes();
    const pb::SnapshotMeta& meta = transfer->second.meta();
    const bool is_about_this = bytes.index() == meta.index() && bytes.term() == meta.term();
    // Bytes of the snapshot before would make a file of two halves.
    if (!message->has_request_failed() && !is_about_this) return;
    const pb::Status status = status_of(message, bytes.status());
    if (status.code() == pb::STATUS_ENOENT || status.code() == pb::STATUS_CORRUPTED) {
        // Two newer ones have replaced it, or it was set aside: begin anew with what is there.
        return transfer_failed(peer, status.message(), context);
    }
    if (status.code() != pb::STATUS_OK) {
        context.warn("Cannot read a snapshot for a peer", {{"peer", peer}, {"why", status.message()}});
        return;  // It stalls, and begins again.
    }
    transfer->second.add_read(bytes.offset(), message.payload);
    while (std::optional<std::pair<uint64_t, Payload>> piece = transfer->second.next_to_send()) {
        pb::InstallSnapshot install;
        install.set_term(core_->term());
        install.set_sequence(core_->next_sequence());
        install.set_known_start(core_->configuration().start_of(peer));
        *install.mutable_meta() = meta;
        install.set_offset(piece->first);
        install.set_is_urgent(transfer->second.is_urgent());
        context.send(peer_address(peer, context), message_of(std::move(install), std::move(piece->second)));
    }
}

void RaftNode::on_install_reply(const Message& message, Context& context) {
    if (core_ == nullptr || message->from_node().empty()) return;
    const std::string peer = message->from_node();
    const pb::InstallSnapshotReply& reply = message->install_snapshot_reply();
    const bool goes_on = core_->on_install_reply(input(context), peer, reply);
    carry_out(context);
    const auto transfer = transfers_.find(peer);
    if (transfer == transfers_.end()) return;
    const pb::SnapshotMeta& meta = transfer->second.meta();
    const bool is_about_this = reply.index() == meta.index() && reply.snapshot_term() == meta.term() &&
                               reply.checksum() == meta.checksum() && transfer->second.verified();
    if (goes_on && is_about_this && reply.failed()) {
        transfer_failed(peer, "the snapshot arrived damaged, or the peer has no space for it", context);
    } else if (goes_on && is_about_this) {
        transfer->second.on_reply(reply.next_offset(), context.now_us());
        send_pieces(peer, transfer->second, context);
    }
    look_after_transfers(context);
}

// Transfers end with the peer's need for them, or when the log does not go on from what they bring; a peer that is out
// of sight is waited for. Those that failed begin anew in their time, those that hear nothing ask again.
void RaftNode::look_after_transfers(Context& context) {
    limit_pinned_space(context);
    const auto state_of = [this](const std::string& name) {
        if (repair_index_of(name) != 0) return Progress::State::kSnapshot;
        const auto peer = core_->peers().find(name);
        return peer == core_->peers().end() ? Progress::State::kReplicate : peer->second.state();
    };
    std::erase_if(backoffs_, [&](const auto& entry) { return state_of(entry.first) != Progress::State::kSnapshot; });
    std::erase_if(transfers_, [&](const auto& entry) {
        const auto& [peer, transfer] = entry;
        const bool is_wanted = state_of(peer) == Progress::State::kSnapshot ||
                               (state_of(peer) == Progress::State::kProbe && transfer.is_moving(context.now_us()));
        return !is_wanted || transfer.meta().index() + 1 < core_->first_index() ||
               transfer.meta().index() < repair_index_of(peer);
    });
    for (const auto& [peer, progress] : core_->peers()) {
        const bool needs_one = state_of(peer) == Progress::State::kSnapshot && !transfers_.contains(peer);
        if (needs_one) begin_transfers({peer}, context);
    }
    for (auto& [peer, transfer] : transfers_) {
        if (state_of(peer) != Progress::State::kSnapshot ||
            !transfer.is_stalled(context.now_us(), core_->options().election_timeout_max_us)) {
            continue;
        }
        transfer.begin_again(context.now_us());
        ask_how_far(peer, transfer, context);
    }
}

}  // namespace sandstore
