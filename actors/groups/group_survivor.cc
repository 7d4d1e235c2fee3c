// Which replica of a group goes on when its majority is lost.
#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "actors/placement/group_plan.h"
#include "runtime/check.h"
#include "runtime/message.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

using Nodes = google::protobuf::RepeatedPtrField<std::string>;

bool is_majority(const Nodes& voters, const std::map<std::string, pb::RaftStatus>& answers) {
    const auto counts = [&](const std::string& voter) {
        const auto answer = answers.find(voter);
        if (answer == answers.end() || answer->second.forgot()) return false;
        // An older copy of a directory may predate its own promotion, and then cannot tell that its vote is void.
        const pb::RaftConfiguration& own = answer->second.configuration();
        return std::ranges::count(own.voters(), voter) + std::ranges::count(own.old_voters(), voter) > 0;
    };
    return 2 * std::ranges::count_if(voters, counts) > voters.size();
}

bool is_of_present_life(const pb::Group& group, const pb::RaftConfiguration& members) {
    const bool is_of_before = group.recovered_at() != 0 && members.founding() != founding_of_recovered(group);
    return !members.voters().empty() && !is_of_before;
}

// Earlier releases do not report the term of their last entry.
bool all_report_terms(const std::map<std::string, pb::RaftStatus>& replicas) {
    return !planted("survivor-chosen-by-length") && std::ranges::all_of(replicas, [](const auto& each) {
        return each.second.last_term() != 0 || each.second.last_index() == 0;
    });
}

// Raft's order of logs (thesis, section 3.6.1). Length alone misleads: a deposed leader may have a long tail that was
// never committed. So does the commit index, which a replica forgets when it restarts.
std::pair<uint64_t, uint64_t> end_of_log(const pb::RaftStatus& status) {
    return {status.last_term(), status.last_index()};
}

}  // namespace

// A founder with a new disk writes the group's first entry again, and nothing else.
bool holds_data_of(const pb::Group& group, const pb::RaftStatus& status) {
    return is_of_present_life(group, status.configuration()) && !(status.forgot() && status.last_index() <= 1);
}

std::string founding_of_recovered(const pb::Group& group) {
    return str_cat("group-", group.id(), "-recovered-", group.recovered_at());
}

std::string choose_survivor(const pb::Group& group, const std::map<std::string, pb::RaftStatus>& answers,
                            pb::Status* why, const std::set<std::string>& with_segments) {
    std::map<std::string, pb::RaftStatus> found;  // Those that have something of the group's present life.
    for (const auto& [node, status] : answers) {
        if (is_of_present_life(group, status.configuration())) found[node] = status;
    }
    if (found.empty()) {
        *why =
            make_status(pb::STATUS_INVALID_ARGUMENT, str_cat("no reachable node has a replica of group ", group.id()));
        return "";
    }
    const bool has_terms = all_report_terms(found);
    const auto age_of_members = [has_terms](const auto& each) {
        return has_terms ? end_of_log(each.second) : std::pair(uint64_t{0}, each.second.configuration_index());
    };
    // A copy, because its node may be erased below.
    const pb::RaftConfiguration members = std::ranges::max_element(found, {}, age_of_members)->second.configuration();
    const bool has_majority = is_majority(members.voters(), found) &&
                              (members.old_voters().empty() || is_majority(members.old_voters(), found));
    if (has_majority) {
        *why = make_status(pb::STATUS_EEXIST,
                           str_cat("group ", group.id(), " still has a majority and needs no recovery"));
        return "";
    }
    for (const pb::GroupReplica& replica : group.replicas()) {
        if (replica.witness()) found.erase(replica.node());
    }
    if (found.empty()) {
        *why = make_status(pb::STATUS_INVALID_ARGUMENT,
                           str_cat("only a witness of group ", group.id(), " is reachable, and it has no documents"));
        return "";
    }
    // All other replicas will be deleted, so the newest log wins, also if it is a learner's. Without terms, the best
    // guess is a voter's, and then what is known as committed counts before what may be.
    const auto rank = [&](const auto& each) {
        const bool votes = std::ranges::count(members.voters(), each.first) +  //
                               std::ranges::count(members.old_voters(), each.first) >
                           0;
        return std::tuple(holds_data_of(group, each.second), with_segments.contains(each.first),
                          has_terms ? end_of_log(each.second) : std::pair<uint64_t, uint64_t>(), votes,
                          each.second.commit_index(), each.second.last_index());
    };
    const auto& [survivor, chosen] = *std::ranges::max_element(found, {}, rank);
    for (const auto& [node, other] : found) {
        const bool lacks_documents = with_segments.contains(survivor) && !with_segments.contains(node);
        SANDSTORE_CHECK(
            !has_terms || lacks_documents || !holds_data_of(group, other) || end_of_log(other) <= end_of_log(chosen),
            "group ", group.id(), " would continue on ", survivor, ", but ", node, " has a newer log");
    }
    return survivor;
}

}  // namespace sandstore
