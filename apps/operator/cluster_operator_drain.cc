// ClusterOperator: the chunks of a node are moved to others, before it goes or for as long as somebody wants.
#include <algorithm>
#include <optional>
#include <set>

#include "apps/operator/cluster_operator.h"
#include "apps/terminal/progress_bar.h"
#include "runtime/members.h"
#include "runtime/node_profile.h"
#include "runtime/text.h"
#include "services/status/maintenance.h"
#include "services/status/replicated_data.h"
#include "services/status/status_json.h"

namespace sandstore {

namespace {

constexpr uint64_t kDrainPauseUs = 200'000;
// In a row, of the leader's, in which no chunk left the node: those that are in danger come first, in rounds of their
// own.
constexpr uint64_t kStuckRounds = 8;
// A range without a majority cannot move. It gets this long to recover.
constexpr uint64_t kRangeStuckUs = 15'000'000;

bool is_leaving(const pb::RaftConfiguration& configuration, const std::string& node) {
    return std::ranges::count(configuration.leaving(), node) > 0;
}

// False if the status does not come from a leader.
bool is_removed(const pb::ClusterStatus& status, const std::string& node) {
    const pb::NodeStatus* line = best_informed(status);
    return line != nullptr && line->id() == status.leader_id() &&
           standing_of(line->raft().configuration(), node) == Standing::kNone;
}

pb::CopiesReport::Node count_of(const pb::CopiesReport& report, const std::string& node) {
    for (const pb::CopiesReport::Node& line : report.nodes()) {
        if (line.node_id() == node) return line;
    }
    return {};
}

std::string chunks(uint64_t count) {
    return str_cat(count, count == 1 ? " chunk" : " chunks");
}

// Of removing the node now.
std::string loss(const pb::CopiesReport& report, const std::string& node) {
    const pb::CopiesReport::Node count = count_of(report, node);
    if (count.last() > 0)
        return str_cat(chunks(count.last()), " would be lost, because only ", node, " has an intact replica");
    if (report.none() > 0 && count.places() > 0 && !count.counted()) {
        return str_cat("up to ", chunks(std::min(report.none(), count.places())),
                       " would be lost, because no other node has an intact replica");
    }
    return "no data would be lost immediately, but chunks would be under-replicated";
}

}  // namespace

const pb::CopiesReport& ClusterOperator::copies() const {
    return best_informed(status_)->copies_report();
}

std::string ClusterOperator::move_chunks_off(const std::string& node, bool force) {
    if (std::string problem = look_with_leader(); !problem.empty()) return problem;
    const pb::RaftConfiguration& members = leader().configuration();
    const bool alone = members_of(members).size() < 2;
    if (alone || standing_of(members, node) == Standing::kNone) return "";  // What follows judges that.
    if (force) return say_what_is_lost(node);
    if (ranges_on(status_, node).shards() > 0 && data_nodes_of(members) == std::set{node}) {
        return str_cat("cannot remove ", node, ": it is the last data node and holds search shards. Add a data node, ",
                       "or use --force to accept the loss");
    }
    std::string stuck;
    std::string problem = begin_leaving(node);
    if (problem.empty()) problem = await_moved(node, &stuck);
    if (problem.empty()) problem = await_drained(node, &stuck);
    if (is_removed(status_, node)) return "";  // By another operator, meanwhile.
    if (stuck.empty()) return problem;
    problem = take_back(node);
    return str_cat(node, " was not removed: ", stuck,
                   ". Start the nodes that are down or add a node, or use --force to remove it anyway",
                   problem.empty() ? "" : str_cat(". It still receives no new chunks: ", problem));
}

std::string ClusterOperator::begin_leaving(const std::string& node) {
    if (is_leaving(leader().configuration(), node)) return "";
    std::string problem =
        change({{Change::LEAVE, node, ""}}, [&](const pb::RaftConfiguration& now) { return is_leaving(now, node); });
    if (problem.empty()) note(str_cat(node, " receives no new chunks; its chunks are being moved to other nodes"));
    return problem;
}

std::string ClusterOperator::drain(const std::string& node) {
    if (std::string problem = look_with_leader(); !problem.empty()) return problem;
    if (std::string problem = promote_standby_for(node); !problem.empty()) return problem;
    const pb::RaftConfiguration& members = leader().configuration();
    if (standing_of(members, node) == Standing::kNone) {
        return str_cat(node, " is not a member; see `sandstore cluster members`");
    }
    const auto is_drained = [&](const std::string& id) { return id == node || is_leaving(members, id); };
    if (is_data_node(members, node) && members.standby().empty() &&
        std::ranges::all_of(data_nodes_of(members), is_drained)) {
        return str_cat("no other node accepts chunks, so the chunks on ", node, " cannot be moved; add a node first");
    }
    const bool is_whole_operation = !plan_;
    if (!announce(node, Departure::kDrain)) return "";
    if (is_whole_operation && declared_ && is_leaving(members, node)) {  // No change follows that could declare it.
        if (std::string problem = shrink(); !problem.empty()) return problem;
    }
    if (std::string problem = begin_leaving(node); !problem.empty()) return problem;
    std::string stuck;
    if (std::string problem = await_moved(node, &stuck); !problem.empty()) return problem;
    if (std::string problem = await_drained(node, &stuck); stuck.empty()) return problem;
    return str_cat(
        node, " is not empty: ", stuck,
        ". The drain continues once you start the nodes that are down or add a node; `sandstore cluster drain ", node,
        " --undo` cancels it");
}

std::string ClusterOperator::undrain(const std::string& node) {
    if (std::string problem = look_with_leader(); !problem.empty()) return problem;
    if (!is_leaving(leader().configuration(), node)) {
        note(str_cat(node, " is not being drained"));
        return "";
    }
    return take_back(node);
}

std::string ClusterOperator::await_moved(const std::string& node, std::string* stuck_why) {
    const uint64_t configuration_index = leader().configuration_index();
    uint64_t fewest = UINT64_MAX;
    uint64_t round = 0;
    uint64_t stuck = 0;
    uint64_t first = 0;
    std::optional<ProgressBar> bar;  // Its line ends before anything else is said.
    while (true) {
        if (std::string problem = look_with_leader(); !problem.empty()) return problem;
        const pb::CopiesReport report = copies();
        const uint64_t places = count_of(report, node).places();
        const bool counted = report.current() && report.configuration_index() >= configuration_index;
        if (counted && places == 0) {
            if (bar) bar->update(first);
            bar.reset();
            note(str_cat("no chunks remain on ", node));
            return "";
        }
        if (counted && !bar) bar.emplace(str_cat("draining ", node), first = places, ProgressUnit::kChunks);
        if (counted) bar->update(first - std::min(first, places));
        if (counted && report.rounds() != round) {
            stuck = places < fewest ? 0 : stuck + 1;
            fewest = std::min(fewest, places);
            round = report.rounds();
        }
        if (stuck >= kStuckRounds) {
            bar.reset();
            const std::string why = report.problem().empty() ? "no other node is up and has room" : report.problem();
            *stuck_why = str_cat(chunks(places), " cannot be moved elsewhere (", why, "); ", loss(report, node));
            return "";
        }
        if (counted) deadline_.note_remaining("chunks on " + node, places, calls_.now_us());
        // The count can stand still for a long round, or while more urgent chunks are copied.
        deadline_.note_copied(report.copied_bytes(), calls_.now_us());
        last_problem_ = report.problem();
        if (time_is_over()) {
            return str_cat(out_of_time(str_cat(chunks(places), places == 1 ? " is" : " are", " still on ", node)),
                           ". The drain continues; ", "`sandstore cluster drain ", node, " --undo` cancels it");
        }
        calls_.pause(kDrainPauseUs);
    }
}

std::string ClusterOperator::await_drained(const std::string& node, std::string* stuck) {
    uint64_t moving_at_us = calls_.now_us();
    while (stuck->empty()) {
        const Verdict drained = is_drained(status_, node);
        if (drained.yes) break;
        if (!is_leaving(leader().configuration(), node)) return str_cat("the drain of ", node, " was cancelled");
        const pb::GroupsReport::Node& ranges = ranges_on(status_, node);
        std::string awaited;  // A member that is down can be the only possible successor.
        for (const std::string& down : members_down(status_)) {
            if (down != node) str_append(&awaited, awaited.empty() ? "; down: " : ", ", down);
        }
        if (ranges.replicas() > 0)
            note(str_cat("moving ", ranges.shards() > 0 ? "shard and " : "", "table replicas off ", node, awaited));
        if (ranges.stuck().count() == 0) moving_at_us = calls_.now_us();
        const std::string dead = finding_text(ranges.stuck(), "has no majority and cannot be moved");
        if (calls_.now_us() - moving_at_us >= kRangeStuckUs) {
            *stuck = str_cat(dead, " (if that data is lost, run `sandstore cluster recover-tables` first)");
            break;
        }
        deadline_.note_remaining("replicas on " + node, ranges.replicas(), calls_.now_us());
        last_problem_ = dead.empty() ? said_ : dead;
        if (time_is_over()) {
            return str_cat(out_of_time(str_cat(node, " is not empty: ", drained.why)),
                           ". The drain continues; `sandstore cluster drain ", node, " --undo` cancels it");
        }
        calls_.pause(kDrainPauseUs);
        if (std::string problem = look_with_leader(); !problem.empty()) return problem;
    }
    return "";
}

std::string ClusterOperator::say_what_is_lost(const std::string& node) {
    while (!copies().current() && !time_is_over()) {
        calls_.pause(kDrainPauseUs);
        if (std::string problem = look_with_leader(); !problem.empty()) return problem;
    }
    note(str_cat("--force: no chunks are moved; ", loss(copies(), node)));
    const pb::GroupsReport::Node& ranges = ranges_on(status_, node);
    if (ranges.needed().count() > 0) {
        note(str_cat("--force: without ", node, ", ", finding_text(ranges.needed(), "has no majority"),
                     "; run `sandstore cluster recover-tables` afterwards"));
    } else if (ranges.replicas() > 0) {
        note(str_cat("--force: ", ranges.replicas(),
                     " table replicas are rebuilt afterwards; wait until /health is 200"));
    }
    return "";
}

// It stays, and gets chunks like any other.
std::string ClusterOperator::take_back(const std::string& node) {
    if (!is_leaving(leader().configuration(), node)) return "";
    std::string problem =
        change({{Change::STAY, node, ""}}, [&](const pb::RaftConfiguration& now) { return !is_leaving(now, node); });
    if (problem.empty()) note(str_cat(node, " remains a member"));
    return problem;
}

}  // namespace sandstore
