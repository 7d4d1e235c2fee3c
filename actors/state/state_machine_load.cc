// The state machine of a table's group: how large and how busy it is, for GroupHost, and what goes to another group.
#include "actors/state/outcome.h"
#include "actors/state/state_machine.h"
#include "messages/envelope.pb.h"
#include "runtime/message_of.h"

namespace sandstore {

// From an entry on until a period has passed without changes: a group that is idle has no timer.
void StateMachine::watch_load(Context& context) {
    if (context.self().instance == 0 || settings_.is_shard() || watching_load_) return;
    watching_load_ = true;
    context.arm_timer(RangeLoad::kPeriodUs, kLoadTimer);
}

// The key of an object sorts like its row, and the Balancer moves the cut to the border between two objects.
void StateMachine::note_read(const pb::Query& query, Context& context) {
    const std::string& key = query.has_read_rows() ? query.read_rows().range().from() : query.read_objects().key();
    if (!key.empty() && load_.note_read(key)) watch_load(context);
}

void StateMachine::on_load_timer(Context& context) {
    watching_load_ = false;
    load_.end_period();
    if (load_.changes() != 0 || load_.reads() != 0) watch_load(context);
    report(context);
    pb::GroupShape shape;
    shape.mutable_usage();
    PageWait unused;  // The sizes are set before anything that can miss.
    attempt(&unused, false, [&] { state_->fill_shape(&shape); });
    pb::GroupFigures figures;
    pb::GroupFigures::Figures* own = figures.add_groups();
    own->set_group(context.self().instance);
    own->set_rows(shape.rows());
    own->set_bytes(shape.bytes());
    *own->mutable_usage() = shape.usage();
    own->set_changes(load_.changes());
    own->set_reads(load_.reads());
    if (figures.SerializeAsString() == told_figures_.SerializeAsString()) return;
    told_figures_ = figures;
    context.send(pb::ACTOR_GROUPS, message_of(std::move(figures)));
}

// The group was closed before this is asked: what is here is all there will ever be.
void StateMachine::on_hand_rows(const Message& message, Context& context) {
    pb::HandRows hand;
    hand.set_group(message->hand_rows().group());
    hand.mutable_rows()->set_from_group(context.self().instance);
    if (!state_->fill_piece(message->hand_rows().rows().after(), hand.mutable_rows())) {
        return context.reply(reply_to(message),
                             request_failed(pb::STATUS_UNAVAILABLE, "the group is still accepting writes"));
    }
    context.reply(reply_to(message), message_of(std::move(hand)));
}

}  // namespace sandstore
