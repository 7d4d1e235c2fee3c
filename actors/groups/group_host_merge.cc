// GroupHost: a group whose rows go to the one that has the keys before them.
//
// The first group's log decides it, at the Balancer's proposal. Then whoever leads the upper group closes it by an
// entry of its own log: from there on its rows stay as they are. They go through the lower group's log, piece by piece,
// so that neither log says anything that depends on the other one; nobody sees them before the last one is there. Then
// the first group gives the keys to the lower group.
//
// Whoever leads next begins anew: what is closed stays closed, and the lower group says how far it is. The upper one
// stays for a while without keys: a client that lost an answer there hears what became of its change.
#include <algorithm>
#include <utility>

#include "actors/groups/group_host.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

// --- How large groups are --------------------------------------------------------------------------------------------

void GroupHost::note_figures(const pb::GroupFigures& figures) {
    for (const pb::GroupFigures::Figures& group : figures.groups()) {
        if (!running_.contains(group.group())) continue;
        figures_[group.group()] = group;
        new_figures_.insert(group.group());
    }
}

Address GroupHost::balancer() const {
    return {first_leader_ == settings_->node_id() ? "" : first_leader_, pb::ACTOR_BALANCER};
}

// With what makes a range be split, under the first group's number: the Balancer judges by that.
void GroupHost::tell_figures(Context& context) {
    if (first_leader_.empty() || context.now_us() - figures_told_us_ < kFiguresEveryUs) return;
    figures_told_us_ = context.now_us();
    pb::GroupFigures all;
    pb::GroupFigures::Figures* limits = all.add_groups();
    limits->set_rows(settings_->state_machine().range_rows_max());
    limits->set_bytes(settings_->state_machine().range_bytes_max());
    // Unchanged figures are repeated in rotation, for a Balancer that is new or has missed them.
    std::set<uint32_t> due = std::exchange(new_figures_, {});
    for (size_t i = 0; i < std::min(led_.size(), kFiguresRepeatedMax); ++i) {
        const auto next = led_.upper_bound(repeated_figures_);
        repeated_figures_ = next == led_.end() ? *led_.begin() : *next;
        due.insert(repeated_figures_);
    }
    for (const uint32_t id : due) {
        const auto figures = figures_.find(id);
        if (figures != figures_.end() && led_.contains(id)) *all.add_groups() = figures->second;
    }
    if (all.groups_size() > 1) context.send(balancer(), message_of(std::move(all)));
}

// --- What the leader of the upper group sees to ----------------------------------------------------------------------

void GroupHost::note_merge(const pb::Group& group) {
    if (group.joins() == 0) {
        handings_.erase(group.id());
    } else if (Handing& handing = handings_[group.id()]; handing.to.id() != group.joins()) {
        handing = {};
        handing.to.set_id(group.joins());
    }
}

// The entry that starts a merge changes both groups, so the target arrives together with the group that joins it.
void GroupHost::note_merge_targets(const google::protobuf::RepeatedPtrField<pb::Group>& groups) {
    for (auto& [id, handing] : handings_) {
        const auto to = std::ranges::find(groups, handing.to.id(), &pb::Group::id);
        if (to == groups.end()) continue;
        if (handing.to.recovered_at() != to->recovered_at()) handing = {};  // It may have lost what it had taken.
        handing.to = *to;
    }
    std::erase_if(handings_, [](const auto& merge) { return merge.second.to.replicas().empty(); });
}

void GroupHost::see_to_merges(Context& context) {
    for (auto& [group, handing] : handings_) {
        if (!led_.contains(group) || handing.request != 0 || context.now_us() < handing.rests_until_us) continue;
        if (handing.is_done) {
            handing.rests_until_us = context.now_us() + kSplitAgainUs;
            pb::RowsMoved moved;
            moved.set_group(group);
            if (!first_leader_.empty()) context.send(balancer(), message_of(std::move(moved)));
            continue;
        }
        pb::Mutation close;
        close.mutable_close_rows()->set_into(handing.to.id());
        handing.request = context.ask({pb::ACTOR_FILES, group}, message_of(std::move(close)), kMoveTimeoutUs);
    }
}

bool GroupHost::on_merge_answer(const Message& message, Context& context) {
    if (message->reply_to() == 0) return false;
    if (const auto asker = taking_.extract(message->reply_to()); !asker.empty()) {
        answer_taken(asker.mapped(), message, context);
        return true;
    }
    for (auto& [group, handing] : handings_) {
        if (handing.request != message->reply_to()) continue;
        handing.request = 0;
        go_on_handing(group, &handing, message, context);
        return true;
    }
    // The merge was over before the answer came.
    return message->has_mutation_result() || message->has_hand_rows() || message->has_rows_taken();
}

void GroupHost::go_on_handing(uint32_t group, Handing* handing, const Message& answer, Context& context) {
    if (answer->has_rows_taken()) return on_rows_taken(group, handing, answer->rows_taken(), context);
    if (answer->has_hand_rows()) {
        handing->piece = answer->hand_rows();
        return hand_piece(handing, context);
    }
    if (answer->has_mutation_result() && answer->mutation_result().status().code() == pb::STATUS_OK) {
        return ask_for_piece(group, handing, "", context);  // It is closed.
    }
    handing->rests_until_us = context.now_us() + kMoveRestUs;
    ++handing->replica;  // Whoever was asked last may be gone.
}

void GroupHost::ask_for_piece(uint32_t group, Handing* handing, const std::string& after, Context& context) {
    pb::HandRows next;
    next.set_group(handing->to.id());
    next.mutable_rows()->set_after(after);
    handing->request = context.ask({pb::ACTOR_STATE_MACHINE, group}, message_of(std::move(next)), kMoveTimeoutUs);
}

void GroupHost::hand_piece(Handing* handing, Context& context) {
    const std::string& node = handing->to.replicas(handing->replica % handing->to.replicas_size()).node();
    const Address to(node == settings_->node_id() ? "" : node, pb::ACTOR_GROUPS);
    handing->request = context.ask(to, message_of(pb::HandRows(handing->piece)), kMoveTimeoutUs);
}

void GroupHost::on_rows_taken(uint32_t group, Handing* handing, const pb::RowsTaken& taken, Context& context) {
    if (taken.status().code() != pb::STATUS_OK) {
        const bool others_may_lead = ++handing->replica % handing->to.replicas_size() != 0;
        if (taken.status().code() == pb::STATUS_NOT_LEADER && others_may_lead) return hand_piece(handing, context);
        handing->rests_until_us = context.now_us() + kMoveRestUs;
        return;
    }
    const pb::TakeRows& piece = handing->piece.rows();
    const std::string& last = piece.rows().empty() ? piece.after() : piece.rows().rbegin()->key();
    const bool is_all = piece.last() && taken.up_to() == last;
    if (!is_all && !planted("range-given-early")) return ask_for_piece(group, handing, taken.up_to(), context);
    handing->is_done = true;
    see_to_merges(context);
}

// --- What the leader of the lower group sees to ----------------------------------------------------------------------

void GroupHost::on_hand_rows(const Message& message, Context& context) {
    const uint32_t group = message->hand_rows().group();
    if (!led_.contains(group)) {
        pb::RowsTaken elsewhere;
        elsewhere.mutable_status()->set_code(pb::STATUS_NOT_LEADER);
        return context.reply(reply_to(message), message_of(std::move(elsewhere)));
    }
    pb::Mutation take;
    *take.mutable_take_rows() = message->hand_rows().rows();
    taking_[context.ask({pb::ACTOR_FILES, group}, message_of(std::move(take)), kMoveTimeoutUs)] = reply_to(message);
}

void GroupHost::answer_taken(const ReplyTo& asker, const Message& answer, Context& context) {
    pb::RowsTaken taken;
    *taken.mutable_status() =
        answer->has_mutation_result() ? answer->mutation_result().status() : answer->request_failed().status();
    taken.set_up_to(answer->mutation_result().rows().found().key());
    context.reply(asker, message_of(std::move(taken)));
}

}  // namespace sandstore
