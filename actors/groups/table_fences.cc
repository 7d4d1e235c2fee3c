#include "actors/groups/table_fences.h"

#include <algorithm>
#include <utility>

#include "actors/root/dropped_tables.h"
#include "actors/table/search_tables.h"
#include "runtime/message_of.h"

namespace sandstore {

void TableFences::set_dropped(const pb::LeaderNotes& notes, Context& context) {
    const uint64_t newest = dropped_.empty() ? 0 : dropped_.back().index();
    dropped_.assign(notes.dropped().begin(), notes.dropped().end());
    if (!dropped_.empty() && dropped_.back().index() > newest) poll_soon(context);
}

void TableFences::set_leader(std::string self, Context& context) {
    self_ = std::move(self);
    poll_soon(context);
}

void TableFences::set_members(std::set<std::string> members, Context& context) {
    members_ = std::move(members);
    std::erase_if(promises_, [this](const auto& promise) { return !members_.contains(promise.first); });
    poll_soon(context);
}

void TableFences::poll_soon(Context& context) {
    // A stream of drops must not keep postponing the timer.
    if (!has_work() || (timer_ != 0 && pause_us_ == kPollMinUs)) return;
    context.cancel_timer(timer_);
    pause_us_ = kPollMinUs;
    timer_ = context.arm_timer(pause_us_, kTimerTag);
}

void TableFences::on_timer(GroupNodes nodes, Context& context) {
    timer_ = 0;
    nodes_ = std::move(nodes);
    if (!has_work()) return;
    record_fenced(context);
    ask_nodes(context);
    pause_us_ = std::min(pause_us_ + pause_us_ / 2, kPollMaxUs);
    timer_ = context.arm_timer(pause_us_, kTimerTag);
}

void TableFences::ask_nodes(Context& context) {
    std::set<std::string> awaited;
    for (const pb::LeaderNotes::DroppedTable& table : dropped_) {
        for (const std::string& node : table.nodes()) {
            if (members_.contains(node) && promises_[node].index < table.index()) awaited.insert(node);
        }
    }
    for (const auto& [request, node] : asked_) awaited.erase(node);
    for (const std::string& node : awaited) {
        const Address host(node == self_ ? "" : node, pb::ACTOR_GROUPS);
        asked_.emplace(context.ask(host, message_of(pb::DroppedGroupsFenced()), kRequestTimeoutUs), node);
    }
}

bool TableFences::on_answer(const Message& message, Context& context) {
    if (recording_ != 0 && message->reply_to() == recording_) {
        recording_ = 0;  // The result arrives as LeaderNotes, and the timer repeats a failure.
        return true;
    }
    const auto asked = asked_.extract(message->reply_to());
    if (asked.empty()) return false;
    const pb::DroppedGroupsFenced& answer = message->dropped_groups_fenced();
    if (!members_.contains(asked.mapped()) || answer.index() <= promises_[asked.mapped()].index) return true;
    promises_[asked.mapped()] = {answer.index(), context.now_us() + answer.lease_us()};
    if (has_work()) record_fenced(context);
    return true;
}

bool TableFences::is_fenced(const pb::LeaderNotes::DroppedTable& table, uint64_t now_us) const {
    const auto is_lost = [&](const std::string& node) {
        const auto known = nodes_.find(node);
        return known != nodes_.end() && (is_shard_table(table.name()) ? !known->second.is_up : known->second.is_away);
    };
    const auto has_stopped_by = [&](uint64_t time_us) {
        return [&, time_us](const std::string& node) {
            if (is_lost(node)) return true;
            const auto promise = promises_.find(node);
            if (promise == promises_.end()) return !members_.contains(node);
            return promise->second.index >= table.index() && promise->second.lease_end_us <= time_us;
        };
    };
    // A leader among the remaining nodes can commit nothing, but serves reads until its lease ends.
    return std::ranges::all_of(table.nodes(), has_stopped_by(UINT64_MAX)) ||
           lacks_majority(table, has_stopped_by(now_us));
}

void TableFences::record_fenced(Context& context) {
    if (recording_ != 0) return;
    pb::Mutation mutation;
    for (const pb::LeaderNotes::DroppedTable& table : dropped_) {
        if (is_fenced(table, context.now_us())) mutation.mutable_leader_notes()->add_fenced(table.index());
    }
    if (mutation.has_leader_notes())
        recording_ = context.ask(pb::ACTOR_FILES, message_of(std::move(mutation)), kRequestTimeoutUs);
}

}  // namespace sandstore
