#include "actors/placement/vote_plan.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "actors/placement/failure_domains.h"
#include "runtime/features/membership.h"
#include "runtime/member_directories.h"
#include "runtime/planted.h"
#include "runtime/text.h"
#include "runtime/tolerance.h"

namespace sandstore {
namespace {

bool lists(const google::protobuf::RepeatedPtrField<std::string>& ids, std::string_view id) {
    return std::ranges::count(ids, id) > 0;
}

struct VoteGoal {
    std::vector<std::string> gain;  // The nodes that get a vote,
    std::string loses;              // and the one that gives its vote up. Empty: none does.
    std::string why;
};

class VotePlanner {
 public:
    VotePlanner(const pb::RaftConfiguration& members, const GroupNodes& nodes, const std::string& leader)
        : members_(members), nodes_(nodes), leader_(leader), has_promise_(promised_failures(members) != 0) {
        Locations masters;
        for (const auto& [id, node] : nodes) {
            if (!node.is_member) continue;
            const Location location = node.location(id);
            if (node.is_master && !node.is_leaving) masters.push_back(location);
            if (lists(members.voters(), id) || lists(members.rejoining(), id)) {
                seats_.push_back(location);
            } else if (is_spare(id, node)) {
                spares_.push_back(location);
            }
        }
        domains_ = FailureDomains(masters);
        has_majority_host_ = !range_policy(members).majority_host.empty();
    }

    std::optional<VoteStep> plan() const {
        std::optional<VoteGoal> goal = replace_lost();
        if (!goal && has_promise_) goal = grow();
        if (!goal && has_promise_) goal = replace_draining();
        if (!goal && has_promise_) goal = spread();
        if (!goal && has_promise_) goal = use_metadata_drive();
        return step_towards(goal.value_or(VoteGoal{.gain = {}, .loses = "", .why = "no vote needs to move"}));
    }

 private:
    using Change = pb::ChangeMembership::Change;

    const GroupNode& node_at(const Location& location) const { return nodes_.at(std::string(location.node)); }

    // A node records its directory together with its roles and labels. Until then they are unknown.
    bool is_spare(const std::string& id, const GroupNode& node) const {
        if (is_operators_learner(members_, id) && !planted("demoted-learner-gets-vote")) return false;
        return node.is_home() && node.is_up && node.is_master && !node.is_full && directory_of(members_, id) != 0;
    }

    Locations seats_without(const Location& seat) const {
        Locations others = seats_;
        std::erase_if(others, [&seat](const Location& other) { return other.node == seat.node; });
        return others;
    }

    // Among equally good locations a metadata drive, then the one on `host`, and then one that has the log already.
    const Location* best_spare(const SpreadRule& rule, const Locations& others, std::string_view host) const {
        const Location* best = nullptr;
        std::tuple<Crowding, bool, bool, bool, bool, bool> best_rank;
        for (const Location& spare : spares_) {
            if (std::ranges::count(others, spare.node, &Location::node) > 0) continue;
            const bool is_elsewhere = host.empty() || spare.host != host || planted("vote-leaves-its-host");
            const std::tuple rank(rule.crowding(spare, others), has_majority_host_ && is_elsewhere,
                                  !node_at(spare).is_metadata_drive, is_elsewhere,
                                  !lists(members_.recruits(), spare.node), !lists(members_.candidates(), spare.node));
            if (best != nullptr && rank >= best_rank) continue;
            best = &spare;
            best_rank = rank;
        }
        return best;
    }

    // Whether there is a kind of domain of which `after` needs one for a majority, and the present voters do not.
    bool weakens(const SpreadRule& rule, const Locations& after) const {
        if (planted("vote-crowds-a-host")) return false;
        const auto is_weakened = [&](bool SpreadRule::*kind) {
            SpreadRule one_kind{.per_domain_max = rule.per_domain_max};
            one_kind.*kind = rule.*kind;
            size_t count = 0;
            return one_kind.overloaded_domain(seats_, &count).empty() &&
                   !one_kind.overloaded_domain(after, &count).empty();
        };
        return is_weakened(&SpreadRule::by_host) || is_weakened(&SpreadRule::by_rack) ||
               is_weakened(&SpreadRule::by_zone);
    }

    std::optional<VoteGoal> replace(const Location& seat, std::string_view reason) const {
        const SpreadRule rule = domains_.rule_for_voters(seats_.size());
        Locations after = seats_without(seat);
        const Location* spare = best_spare(rule, after, seat.host);
        if (spare == nullptr || seat.node == leader_) return std::nullopt;
        after.push_back(*spare);
        if (weakens(rule, after)) return std::nullopt;
        return VoteGoal{{std::string(spare->node)},
                        std::string(seat.node),
                        str_cat(spare->node, " replaces ", seat.node, ", which ", reason)};
    }

    std::optional<VoteGoal> replace_lost() const {
        for (const Location& seat : seats_) {
            const GroupNode& node = node_at(seat);
            const bool is_lost = node.is_away || (!node.is_up && planted("vote-moves-without-delay"));
            if (!is_lost || node.is_leaving || planted("lost-voter-stays")) continue;
            if (std::optional<VoteGoal> goal = replace(seat, "is down")) return goal;
        }
        return std::nullopt;
    }

    // `cluster replace` adds a learner before it drains the voter, and moves the vote itself.
    std::optional<VoteGoal> replace_draining() const {
        if (std::ranges::any_of(members_.learners(),
                                [this](const auto& id) { return is_operators_learner(members_, id); }))
            return std::nullopt;
        for (const Location& seat : seats_) {
            if (!node_at(seat).is_leaving) continue;
            if (std::optional<VoteGoal> goal = replace(seat, "is draining")) return goal;
        }
        return std::nullopt;
    }

    // All at once, and only to an odd number: a fourth voter tolerates no more, and may give a host half the votes.
    std::optional<VoteGoal> grow() const {
        size_t wanted = std::min(metadata_replicas(members_), seats_.size() + spares_.size());
        wanted -= wanted % 2 == 0 && wanted > 0 ? 1 : 0;
        if (wanted <= seats_.size() || planted("voters-do-not-grow")) return std::nullopt;
        const SpreadRule rule = domains_.rule_for_voters(wanted);
        VoteGoal goal{.gain = {}, .loses = "", .why = str_cat("the root group needs ", wanted, " voters")};
        for (Locations after = seats_; after.size() < wanted;) {
            after.push_back(*best_spare(rule, after, ""));
            goal.gain.emplace_back(after.back().node);
        }
        return goal;
    }

    // A group that is short of a voter is not burdened with a move that only improves it.
    bool are_all_seats_well() const {
        const auto is_well = [this](const Location& seat) { return node_at(seat).is_up && node_at(seat).is_home(); };
        return members_.rejoining().empty() && std::ranges::all_of(seats_, is_well);
    }

    // Moves the most crowded vote to the least crowded location, if that is an improvement.
    std::optional<VoteGoal> spread() const {
        if (!are_all_seats_well() || planted("crowded-voters-stay")) return std::nullopt;
        const SpreadRule rule = domains_.rule_for_voters(seats_.size());
        std::optional<VoteGoal> found;
        Crowding most{};
        for (const Location& seat : seats_) {
            const Locations others = seats_without(seat);
            const Crowding now = rule.crowding(seat, others);
            if (now <= most) continue;
            const Location* spare = best_spare(rule, others, seat.host);
            if (spare == nullptr || rule.crowding(*spare, others) >= now) continue;
            if (std::optional<VoteGoal> goal = replace(seat, "shares a failure domain with another voter")) {
                found = std::move(goal);
                most = now;
            }
        }
        return found;
    }

    // The leader's own vote follows once it has handed over to a metadata drive, which has the higher priority.
    std::optional<VoteGoal> use_metadata_drive() const {
        if (!are_all_seats_well()) return std::nullopt;
        const SpreadRule rule = domains_.rule_for_voters(seats_.size());
        for (const Location& seat : seats_) {
            if (node_at(seat).is_metadata_drive) continue;
            const Locations others = seats_without(seat);
            const Location* spare = best_spare(rule, others, seat.host);
            if (spare == nullptr || !node_at(*spare).is_metadata_drive) continue;
            if (rule.crowding(*spare, others) > rule.crowding(seat, others)) continue;
            if (has_majority_host_ && spare->host != seat.host) continue;
            if (std::optional<VoteGoal> goal = replace(seat, "is no metadata drive")) return goal;
        }
        return std::nullopt;
    }

    std::optional<VoteStep> step_towards(const VoteGoal& goal) const {
        VoteStep step{.change = {}, .why = goal.why};
        const auto add = [&step](Change::Kind kind, const std::string& id) {
            Change& change = *step.change.add_changes();
            change.set_kind(kind);
            change.set_node_id(id);
        };
        for (const std::string& id : members_.recruits()) {
            if (std::ranges::count(goal.gain, id) == 0 && !planted("recruit-stays")) add(Change::MAKE_HOST, id);
        }
        for (const std::string& id : goal.gain) {
            if (!lists(members_.learners(), id)) add(Change::RECRUIT, id);
        }
        if (!step.change.changes().empty()) {
            if (planted("vote-taken-first") && !goal.loses.empty()) add(Change::MAKE_HOST, goal.loses);
            return step;
        }
        if (goal.gain.empty()) return std::nullopt;
        for (const std::string& id : goal.gain) add(Change::PROMOTE, id);
        if (!goal.loses.empty())
            add(planted("former-voter-keeps-log") ? Change::DEMOTE : Change::MAKE_HOST, goal.loses);
        return step;
    }

    const pb::RaftConfiguration& members_;
    const GroupNodes& nodes_;
    const std::string& leader_;
    const bool has_promise_;
    bool has_majority_host_ = false;  // Of two hosts. No metadata drive is a reason to make it the other one.
    FailureDomains domains_;
    Locations seats_;   // The voters, and the learners that get their vote back when they have caught up.
    Locations spares_;  // The nodes that could get a vote.
};

}  // namespace

bool is_operators_learner(const pb::RaftConfiguration& members, std::string_view id) {
    return lists(members.learners(), id) && !lists(members.recruits(), id) && !lists(members.candidates(), id) &&
           !lists(members.rejoining(), id);
}

bool may_move_votes(const pb::RaftConfiguration& members) {
    return members.feature_level() >= feature::kVoterReplacement && members.old_voters().empty() &&
           members.standby().empty() &&
           !(members.hosts().empty() && members.recruits().empty() && members.candidates().empty());
}

std::optional<VoteStep> plan_vote_step(const pb::RaftConfiguration& members, const GroupNodes& nodes,
                                       const std::string& leader) {
    return may_move_votes(members) ? VotePlanner(members, nodes, leader).plan() : std::nullopt;
}

}  // namespace sandstore
