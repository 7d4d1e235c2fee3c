// The state machine's part in snapshots: freezing its state, giving it away in pieces, and taking over another one.
#include "actors/state/outcome.h"
#include "actors/state/state_machine.h"
#include "messages/envelope.pb.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

// --- Taking ----------------------------------------------------------------------------------------------------------

void StateMachine::on_take_snapshot(const Message& message, Context& context) {
    pb::SnapshotTaken taken;
    if (!started_) {
        fill_status({pb::STATUS_UNAVAILABLE, "the node is still starting"}, taken.mutable_status());
        return context.reply(reply_to(message), message_of(std::move(taken)));
    }
    if (state_->is_dividing() && !planted("snapshot-while-divided")) {
        fill_status({pb::STATUS_UNAVAILABLE, "a range split or merge is in progress"}, taken.mutable_status());
        return context.reply(reply_to(message), message_of(std::move(taken)));
    }
    drop_frozen(context);
    frozen_ = std::make_unique<Frozen>();
    frozen_->index = state_->applied_index() - (planted("snapshot-label-off-by-one") ? 1 : 0);
    frozen_->writer = state_->freeze();
    if (pager_ != nullptr) {
        for (auto& [id, read] : exports_) store_export(&read, context);
        frozen_->base = pager_->base();
        frozen_->first_page = pager_->freeze(true);
        go_on_later(context);
    }
    taken.set_index(frozen_->index);
    context.reply(reply_to(message), message_of(std::move(taken)));
}

void StateMachine::on_read_state(const Message& message, Context& context) {
    const pb::ReadState& read = message->read_state();
    pb::StatePiece answer;
    answer.set_piece(read.piece());
    Frozen* frozen = frozen_for(message);
    if (frozen == nullptr || frozen->index != read.index()) {
        fill_status({pb::STATUS_CORRUPTED, "no snapshot is held at this index"}, answer.mutable_status());
        return context.reply(reply_to(message), message_of(std::move(answer)));
    }
    const bool is_checkpoint = frozen->first_page != 0 || (frozen == given_.get() && pager_ != nullptr);
    if (is_checkpoint && frozen->next_piece == 0 && frozen->writer != nullptr) {
        return pager_->store({std::exchange(frozen->writer, nullptr)->take(), reply_to(message), frozen->first_page});
    }
    if (!give_piece(frozen, read.piece(), context)) {
        fill_status({pb::STATUS_CORRUPTED, "snapshot pieces must be read in order"}, answer.mutable_status());
        return context.reply(reply_to(message), message_of(std::move(answer)));
    }
    answer.set_last(frozen->writer == nullptr);
    context.reply(reply_to(message), message_of(std::move(answer), frozen->last_given));
}

// The SnapshotStore of another group asks for what that group begins with.
StateMachine::Frozen* StateMachine::frozen_for(const Message& message) {
    if (message->from_instance() == message->to_instance()) return frozen_.get();
    if (message->read_state().piece() == 0) {
        pb::GroupShape shape;
        state_->fill_shape(&shape);
        if (shape.into() != message->from_instance()) return nullptr;
        given_ = std::make_unique<Frozen>();
        given_->index = shape.index();
        given_->writer = state_->freeze_given();
    }
    return given_.get();
}

bool StateMachine::give_piece(Frozen* frozen, uint64_t piece, Context& context) {
    if (piece == frozen->next_piece && frozen->writer != nullptr) {
        std::unique_ptr<StateWriter> writer = can_miss() ? frozen->writer->copy() : std::move(frozen->writer);
        frozen->last_given = Payload(writer->next_piece());
        frozen->writer = std::move(writer);
        // A snapshot with this state could not be restored, and would replace one that can.
        if (frozen->writer->is_corrupt() && pager_ != nullptr) {  // A restart would read the same pages.
            note_damage(pager_->database(), "the state no longer matches its hash; test this machine's memory",
                        context);
            frozen->writer.reset();
            return false;
        }
        if (frozen->writer->is_corrupt()) {
            context.fail_stop(str_cat("the state of Raft group ", context.self().instance,
                                      " no longer matches its hash: memory is corrupt. Test this machine's memory; a "
                                      "restart rebuilds the state from disk"));
            return false;
        }
        ++frozen->next_piece;
        if (frozen->writer->done()) {
            let_go(frozen->writer->take(), context);
            frozen->writer.reset();
        }
    }
    // Once more, when the answer was lost.
    return piece + 1 == frozen->next_piece;
}

void StateMachine::drop_frozen(Context& context) {
    if (frozen_ != nullptr && frozen_->writer != nullptr) let_go(frozen_->writer->take(), context);
    frozen_.reset();
}

// --- Restoring -------------------------------------------------------------------------------------------------------

void StateMachine::on_restore_snapshot(const Message& message, Context& context) {
    const pb::SnapshotMeta& meta = message->restore_snapshot().meta();
    if (restoring_ != nullptr) end_restoring(pb::STATUS_UNAVAILABLE, "Superseded by another snapshot", context);
    restoring_.reset(new Restoring{meta, reply_to(message), 0, state_->restorer(settings_)});
    if (!started_) return end_restoring(pb::STATUS_UNAVAILABLE, "the node is still starting", context);
    // Reads have been answered from what is here.
    if (meta.index() < state_->applied_index()) {
        return end_restoring(pb::STATUS_INVALID_ARGUMENT, "The state is newer than this snapshot", context);
    }
    context.info("Restoring a snapshot", {{"index", meta.index()}, {"term", meta.term()}});
    if (meta.has_checkpoint()) return open_checkpoint(context);
    if (message->restore_snapshot().discard_first()) {
        is_discarded_ = true;
        let_go(std::exchange(state_, state_->restorer(settings_)->take()), context);
    }
    ask_section(0, context);
}

void StateMachine::ask_section(uint64_t offset, Context& context) {
    pb::ReadSection read;
    read.set_index(restoring_->meta.index());
    read.set_term(restoring_->meta.term());
    read.set_offset(offset);
    restoring_->section =
        context.ask({pb::ACTOR_SNAPSHOTS, context.self().instance}, message_of(read), kSectionTimeoutUs);
}

void StateMachine::on_snapshot_section(const Message& message, Context& context) {
    if (restoring_ == nullptr || message->reply_to() != restoring_->section) return;  // Of a restore that is over.
    const pb::SnapshotSection& section = message->snapshot_section();
    if (section.status().code() != pb::STATUS_OK) {
        return end_restoring(section.status().code(), section.status().message(), context);
    }
    // The next one is read from the disk while this one is looked at.
    if (!section.last()) ask_section(section.next_offset(), context);
    const Payload piece = message.payload.flat();
    StateRestorer& restorer = *restoring_->restorer;
    const bool good =
        restorer.read(piece.flat_view()) && (!section.last() || restorer.finish(restoring_->meta.index()));
    if (!good) return end_restoring(pb::STATUS_CORRUPTED, restorer.problem(), context);
    if (section.last()) use_restored(restorer.take(), nullptr, context);
}

void StateMachine::on_request_failed(const Message& message, Context& context) {
    if (restoring_ == nullptr || message->reply_to() != restoring_->section || restoring_->meta.has_checkpoint()) {
        return on_page_reply(message, context);
    }
    const pb::Status& status = message->request_failed().status();
    end_restoring(status.code(), status.message(), context);
}

void StateMachine::use_restored(std::unique_ptr<ReplicatedState> state, std::unique_ptr<Pager> pager,
                                Context& context) {
    std::unique_ptr<ReplicatedState> replaced = std::exchange(state_, std::move(state));
    retire_pager(context);
    pager_ = std::move(pager);
    is_discarded_ = is_stuck_ = false;
    damaged_database_ = 0;
    note_configuration(restoring_->meta.configuration());
    whole_bytes_ = UINT64_MAX;  // None of it is growth.
    note_growth(context);
    applied_at_us_ = context.now_us();
    changes_.jump(state_->applied_index());
    end_restoring(pb::STATUS_OK, "", context);
    let_go(std::move(replaced), context);
    report(context);
    watch_load(context);
    answer_held(context);
}

void StateMachine::end_restoring(pb::StatusCode code, std::string_view why, Context& context) {
    pb::SnapshotRestored restored;
    restored.set_index(restoring_->meta.index());
    fill_size(restored.mutable_size());
    if (code != pb::STATUS_OK) {
        *restored.mutable_status() =
            make_status(code, str_cat("The snapshot at index ", restoring_->meta.index(), " was not restored: ", why));
        context.warn("Cannot restore a snapshot", {{"index", restoring_->meta.index()}, {"why", why}});
    }
    context.reply(restoring_->asker, message_of(std::move(restored)));
    let_go(restoring_->restorer->take(), context);
    restoring_.reset();
}

// --- Letting go ------------------------------------------------------------------------------------------------------

// Its nodes are freed a few at a time.
void StateMachine::let_go(std::unique_ptr<ReplicatedState> state, Context& context) {
    discarded_.push_back(std::move(state));
    go_on_later(context);
}

void StateMachine::let_go_some(Context& context) {
    size_t nodes = kNodesFreedPerTurn;
    if (pager_ != nullptr) pager_->cache().begin_attempt(0, false);
    try {
        while (!discarded_.empty() && discarded_.front()->discard(&nodes)) discarded_.pop_front();
    } catch (const PageMiss&) {  // No page is worth reading for this.
        discarded_.pop_front();
    }
    if (!discarded_.empty()) return go_on_later(context);
    retired_pagers_.clear();
}

}  // namespace sandstore
