#include "actors/placement/outages.h"

#include <algorithm>
#include <utility>

#include "runtime/members.h"
#include "runtime/node_profile.h"
#include "runtime/planted.h"

namespace sandstore {

void Outages::set_recorded(const pb::LeaderNotes::Outages& record, uint64_t now_us) {
    const std::map<std::string, Recorded> before = std::exchange(recorded_, {});
    for (const pb::LeaderNotes::Outage& line : record.nodes()) {
        Recorded& entry = recorded_[line.node_id()];
        entry = {{line.since_us(), static_cast<int64_t>(now_us - line.lasted_us()), line.host_was_up()},
                 line.lasted_us(),
                 working_.contains(line.node_id())};
        const auto known = before.find(line.node_id());
        if (known == before.end() || known->second.outage.since_us != line.since_us()) continue;
        entry.outage.began_us = std::min(entry.outage.began_us, known->second.outage.began_us);
        if (known->second.lasted_us == line.lasted_us()) entry.is_over = known->second.is_over;
    }
}

void Outages::note_working(const std::string& node, const Context& context) {
    working_.try_emplace(node, context.now_us());
    observed_.erase(node);
    if (const auto entry = recorded_.find(node); entry != recorded_.end()) entry->second.is_over = true;
}

void Outages::note_failing(const std::string& node, const Context& context) {
    working_.erase(node);
    if (!observed_.contains(node)) observed_[node] = {context.wall_us(), static_cast<int64_t>(context.now_us())};
}

void Outages::keep_only(const std::set<std::string>& members) {
    std::erase_if(observed_, [&](const auto& entry) { return !members.contains(entry.first); });
}

std::optional<Outages::Outage> Outages::outage_of(const std::string& node) const {
    std::optional<Outage> own;
    if (const auto entry = observed_.find(node); entry != observed_.end()) own = entry->second;
    const auto entry = recorded_.find(node);
    if (entry == recorded_.end() || entry->second.is_over) return own;
    Outage outage = entry->second.outage;
    if (own) outage.began_us = std::min(outage.began_us, own->began_us);
    if (own && own->host_was_up) outage.host_was_up = true;
    return outage;
}

bool Outages::has_lasted(const std::string& node, uint64_t delay_us, uint64_t now_us) const {
    const std::optional<Outage> outage = outage_of(node);
    return outage && now_us - static_cast<uint64_t>(outage->began_us) >= delay_us;
}

Outages::Loss Outages::judge(const std::string& node, const pb::RaftConfiguration& members, RepairDelays delays,
                             uint64_t now_us) {
    if (!has_lasted(node, delays.node_us, now_us)) return Loss::kNone;
    const std::string& host = profile_of(members, node).host();
    if (host.empty() || planted("silent-host-rebuilt-at-once")) return Loss::kAlone;
    const auto shows_host_up = [&](const pb::NodeProfile& other) {
        const auto since = other.host() == host ? working_.find(other.id()) : working_.end();
        return since != working_.end() && now_us - since->second >= delays.node_us;
    };
    const std::optional<Outage> outage = outage_of(node);
    if ((outage && outage->host_was_up) || std::ranges::any_of(members.profiles(), shows_host_up)) {
        if (const auto own = observed_.find(node); own != observed_.end()) own->second.host_was_up = true;
        return Loss::kAlone;
    }
    return has_lasted(node, delays.host_us, now_us) ? Loss::kWithHost : Loss::kNone;
}

std::optional<pb::LeaderNotes::Outages> Outages::next_record(const pb::RaftConfiguration& members, RepairDelays delays,
                                                             uint64_t now_us) const {
    pb::LeaderNotes::Outages record;
    size_t recent = 0;
    for (const std::string& node : members_of(members)) {
        const std::optional<Outage> outage = outage_of(node);
        if (!outage || record.nodes_size() == kRecordedMax) continue;
        const uint64_t lasted_us = now_us - static_cast<uint64_t>(outage->began_us);
        if (lasted_us < kRecordedAfterUs) continue;
        pb::LeaderNotes::Outage& line = *record.add_nodes();
        line.set_node_id(node);
        line.set_since_us(outage->since_us);
        line.set_lasted_us(lasted_us);
        line.set_host_was_up(outage->host_was_up);
        const auto entry = recorded_.find(node);
        if (entry == recorded_.end() || entry->second.is_over) continue;
        if (entry->second.outage.host_was_up != outage->host_was_up) continue;
        const uint64_t recorded_us = entry->second.lasted_us;
        const bool waits_for_host =
            recorded_us >= delays.node_us && !outage->host_was_up && !profile_of(members, node).host().empty();
        const uint64_t delay_us = waits_for_host ? delays.host_us : delays.node_us;
        if (recorded_us >= delay_us || lasted_us < std::min(delay_us, recorded_us + delay_us / kRecordsPerDelay))
            ++recent;
    }
    if (recent == recorded_.size() && std::cmp_equal(recent, record.nodes_size())) return std::nullopt;
    return record;
}

}  // namespace sandstore
