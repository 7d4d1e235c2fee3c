#include "actors/raft/configuration.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>

#include "actors/raft/quorum.h"
#include "runtime/features/membership.h"
#include "runtime/members.h"
#include "runtime/node_pools.h"
#include "runtime/node_profile.h"
#include "runtime/pending_removals.h"
#include "runtime/planted.h"
#include "runtime/redundancy.h"
#include "runtime/rotation_record.h"
#include "runtime/text.h"
#include "runtime/vote_domains.h"

namespace sandstore {

namespace {

Configuration::Nodes sorted(const google::protobuf::RepeatedPtrField<std::string>& names) {
    Configuration::Nodes nodes(names.begin(), names.end());
    std::sort(nodes.begin(), nodes.end());
    return nodes;
}

bool contains(const Configuration::Nodes& nodes, std::string_view node) {
    return std::binary_search(nodes.begin(), nodes.end(), node, std::less<>());
}

bool has_empty_or_double(const Configuration::Nodes& nodes) {
    return (!nodes.empty() && nodes.front().empty()) || std::adjacent_find(nodes.begin(), nodes.end()) != nodes.end();
}

bool is_majority(const Configuration::Nodes& nodes, const std::function<bool(const std::string&)>& yes) {
    const auto agreeing = std::count_if(nodes.begin(), nodes.end(), yes);
    if (planted("half-is-a-majority") && agreeing * 2 >= static_cast<std::ptrdiff_t>(nodes.size())) return true;
    return static_cast<size_t>(agreeing) >= majority_of(nodes.size());
}

uint64_t reached(const Configuration::Nodes& nodes, const std::function<uint64_t(const std::string&)>& value_of) {
    std::vector<uint64_t> values;
    values.reserve(nodes.size());
    for (const std::string& node : nodes) values.push_back(value_of(node));
    return reached_by_majority(std::move(values));
}

}  // namespace

Configuration::Configuration(const pb::RaftConfiguration& message)
    : message_(message),
      voters_(sorted(message.voters())),
      learners_(sorted(message.learners())),
      old_voters_(sorted(message.old_voters())),
      leaving_(sorted(message.leaving())),
      hosts_(sorted(message.hosts())) {}

bool Configuration::parse(std::string_view bytes, Configuration* configuration) {
    pb::RaftConfiguration message;
    if (!message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return false;
    Configuration parsed(message);
    if (parsed.empty() || has_empty_or_double(parsed.voters_) || has_empty_or_double(parsed.learners_) ||
        has_empty_or_double(parsed.old_voters_) || has_empty_or_double(parsed.leaving_) ||
        has_empty_or_double(parsed.hosts_)) {
        return false;
    }
    *configuration = std::move(parsed);
    return true;
}

bool Configuration::is_voter(std::string_view node) const {
    return contains(voters_, node) || contains(old_voters_, node);
}

bool Configuration::is_member(std::string_view node) const {
    return is_voter(node) || contains(learners_, node);
}

bool Configuration::is_host(std::string_view node) const {
    return contains(hosts_, node);
}

Configuration::Nodes Configuration::members() const {
    std::set<std::string> all(voters_.begin(), voters_.end());
    all.insert(old_voters_.begin(), old_voters_.end());
    all.insert(learners_.begin(), learners_.end());
    return Nodes(all.begin(), all.end());
}

uint64_t Configuration::storage_of(std::string_view node) const {
    for (const pb::RaftStorage& storage : message_.storages()) {
        if (storage.id() == node) return storage.storage();
    }
    return 0;
}

uint64_t Configuration::start_of(std::string_view node) const {
    for (const pb::RaftStorage& storage : message_.storages()) {
        if (storage.id() == node) return storage.start();
    }
    return 0;
}

bool Configuration::is_rejoining(std::string_view node) const {
    const auto& nodes = message_.rejoining();
    return std::find(nodes.begin(), nodes.end(), node) != nodes.end();
}

bool Configuration::is_quorum(const std::function<bool(const std::string&)>& yes) const {
    if (empty()) return false;
    if (!is_majority(voters_, yes)) return false;
    return !is_joint() || planted("joint-decided-by-new-voters") || is_majority(old_voters_, yes);
}

uint64_t Configuration::reached_by_quorum(const std::function<uint64_t(const std::string&)>& value_of) const {
    if (empty()) return 0;
    const uint64_t by_voters = reached(voters_, value_of);
    if (!is_joint() || planted("joint-decided-by-new-voters")) return by_voters;
    return std::min(by_voters, reached(old_voters_, value_of));
}

pb::RaftConfiguration Configuration::without_old_voters() const {
    pb::RaftConfiguration final = message_;
    final.clear_old_voters();
    // Addresses of those who left are of no more use.
    const auto stays = [this](const std::string& node) {
        return contains(voters_, node) || contains(learners_, node) || contains(hosts_, node);
    };
    final.clear_addresses();
    for (const pb::RaftMember& member : message_.addresses()) {
        if (stays(member.id())) *final.add_addresses() = member;
    }
    final.clear_profiles();
    for (const pb::NodeProfile& profile : message_.profiles()) {
        if (stays(profile.id())) *final.add_profiles() = profile;
    }
    final.clear_leaving();
    for (const std::string& node : leaving_) {
        if (stays(node)) final.add_leaving(node);
    }
    final.clear_storages();
    for (const pb::RaftStorage& storage : message_.storages()) {
        if (contains(voters_, storage.id())) *final.add_storages() = storage;
    }
    return final;
}

bool Configuration::operator==(const Configuration& other) const {
    return voters_ == other.voters_ && learners_ == other.learners_ && old_voters_ == other.old_voters_ &&
           leaving_ == other.leaving_ && hosts_ == other.hosts_;
}

// --- Changes

namespace {

using Change = pb::ChangeMembership::Change;
using NodeSet = std::set<std::string>;

struct NodeSets {
    NodeSet voters, learners, leaving, rejoining, hosts, candidates, recruits;
    bool has_candidates_level = false;
    std::string standby;
};

// Each candidate receives the log.
constexpr size_t kVoteCandidatesMax = 8;
constexpr int kDeclaredPoolsMax = 16;
constexpr size_t kPoolNameBytesMax = 32;

// Returns the node that is or becomes the standby. A cluster that has lost nodes needs a second replica at once.
std::string standby_for(const pb::RaftConfiguration& now, const pb::ChangeMembership& request) {
    if (request.changes_size() != 1 || now.feature_level() < feature::kStandby) return now.standby();
    const Change& change = request.changes(0);
    const bool is_second = change.kind() == Change::JOIN && change.may_stand_by() && members_of(now).size() == 1 &&
                           pool_size(expected_nodes(now), kVoterPool) == 1;
    return is_second ? change.node_id() : now.standby();
}

// A node stands by while it waits for its vote, and a single voter is the only other node that can store data.
bool keeps_standing_by(const std::string& node, const pb::RaftConfiguration& planned) {
    if (planned.voters_size() != 1 || std::ranges::count(planned.candidates(), node) == 0) return false;
    NodeSet others = data_nodes_of(planned);
    others.erase(node);
    return others == NodeSet{planned.voters(0)} && std::ranges::count(planned.leaving(), planned.voters(0)) == 0;
}

// A future voter enters as a learner that the leader promotes once it has caught up. A node that has the log keeps
// receiving it, because it would otherwise go on trusting its outdated configuration.
void add_joining_node(const Change& change, NodeSets* nodes) {
    const bool is_master = !change.profile().no_master();
    // Two voters fail if either does, so the second and the third get their votes together (VotePromoter).
    const bool needs_partner =
        nodes->voters.size() == 1 && (!nodes->candidates.empty() || change.node_id() == nodes->standby);
    const size_t votes =
        nodes->voters.size() + nodes->rejoining.size() + (needs_partner ? nodes->candidates.size() : 0);
    const bool wants_vote = is_master && votes < change.voters();
    // Only the vote of a node with a label can weaken a failure domain (runtime/vote_domains.h).
    const pb::NodeProfile& profile = change.profile();
    const bool has_domain =
        change.has_domain() || !profile.zone().empty() || !profile.rack().empty() || !profile.host().empty();
    const bool must_wait = needs_partner || (has_domain && votes >= kRootVotersWanted && nodes->has_candidates_level);
    const bool gets_vote = wants_vote && (!must_wait || nodes->candidates.size() < kVoteCandidatesMax);
    if (gets_vote) (must_wait ? nodes->candidates : nodes->rejoining).insert(change.node_id());
    (gets_vote || (is_master && change.has_log()) ? nodes->learners : nodes->hosts).insert(change.node_id());
}

// One change on the sets. Empty when it is possible, else why it is not.
std::string apply_change(const Change& change, NodeSets* nodes) {
    const std::string& node = change.node_id();
    if (node.empty()) return "a membership change has no node id";
    const bool votes = nodes->voters.contains(node);
    const bool learns = nodes->learners.contains(node);
    const bool hosts = nodes->hosts.contains(node);
    if (change.kind() != Change::LEAVE && change.kind() != Change::STAY && change.kind() != Change::SET_PROFILE) {
        nodes->rejoining.erase(node);
        nodes->candidates.erase(node);
        nodes->recruits.erase(node);
    }
    if (change.profile().no_master()) nodes->candidates.erase(node);
    switch (change.kind()) {
        case Change::ADD_LEARNER:
            if (votes) return str_cat(node, " is already a voter");
            if (learns) return str_cat(node, " is already a learner");
            nodes->hosts.erase(node);  // It gets the log from now on.
            nodes->learners.insert(node);
            return "";
        case Change::ADD_HOST:
            if (votes || learns) return str_cat(node, " is already a voter or learner: remove it first");
            if (hosts) return str_cat(node, " is already a member");
            nodes->hosts.insert(node);
            return "";
        case Change::JOIN:
            if (votes || learns || hosts) return str_cat(node, " is already a member");
            add_joining_node(change, nodes);
            return "";
        case Change::PROMOTE:
            if (votes) return str_cat(node, " is already a voter");
            if (!learns) return str_cat(node, " is not a learner: add it first");
            nodes->learners.erase(node);
            nodes->voters.insert(node);
            return "";
        case Change::NOMINATE:
            if (!nodes->has_candidates_level) return str_cat("this change requires feature level ", kCandidatesLevel);
            if (!learns) return str_cat(node, " is not a learner");
            nodes->candidates.insert(node);
            return "";
        case Change::DEMOTE:
            if (!votes) return str_cat(node, " is not a voter");
            nodes->voters.erase(node);
            nodes->learners.insert(node);
            return "";
        case Change::RECRUIT:
            if (!hosts) return str_cat(node, " is not a non-voting data node");
            nodes->hosts.erase(node);
            nodes->learners.insert(node);
            nodes->recruits.insert(node);
            return "";
        case Change::MAKE_HOST:
            if (!votes && !learns) return str_cat(node, " is not a voter or learner");
            nodes->voters.erase(node);
            nodes->learners.erase(node);
            nodes->hosts.insert(node);
            return "";
        case Change::REJOIN:
            if (!votes) return str_cat(node, " is not a voter");
            nodes->voters.erase(node);
            nodes->learners.insert(node);
            nodes->rejoining.insert(node);
            return "";
        case Change::REMOVE:
            if (!votes && !learns && !hosts) return str_cat(node, " is not a member");
            nodes->voters.erase(node);
            nodes->learners.erase(node);
            nodes->hosts.erase(node);
            nodes->leaving.erase(node);
            return "";
        case Change::LEAVE:
            if (!votes && !learns && !hosts) return str_cat(node, " is not a member");
            if (!nodes->leaving.insert(node).second) return str_cat(node, " is already leaving");
            return "";
        case Change::STAY:
            if (nodes->leaving.erase(node) == 0) return str_cat(node, " is not leaving");
            return "";
        case Change::SET_PROFILE:
            return votes || learns || hosts ? "" : str_cat(node, " is not a member");
        default:
            return "unknown membership change type";
    }
}

void fill(const NodeSet& nodes, google::protobuf::RepeatedPtrField<std::string>* field) {
    for (const std::string& node : nodes) *field->Add() = node;
}

// What a change says nothing about.
void carry_over(const pb::RaftConfiguration& now, pb::RaftConfiguration* planned) {
    const Configuration next(*planned);
    for (const pb::RaftMember& member : now.addresses()) {
        if (next.is_member(member.id()) || next.is_host(member.id())) *planned->add_addresses() = member;
    }
    for (const pb::RaftStorage& storage : now.storages()) {
        if (next.is_voter(storage.id())) *planned->add_storages() = storage;
    }
    planned->set_founding(now.founding());
    planned->set_feature_level(now.feature_level());
    *planned->mutable_recovered() = now.recovered();
    *planned->mutable_recovered_indexes() = now.recovered_indexes();
    *planned->mutable_expected_nodes() = now.expected_nodes();
    *planned->mutable_unfinished_commands() = now.unfinished_commands();
    keep_rotation_record(now, planned);
    planned->set_tolerate(now.tolerate());
}

// Fills in the profiles of the planned members. Returns why the changes contradict them, or "".
std::string plan_profiles(const Configuration& now, const pb::ChangeMembership& request,
                          pb::RaftConfiguration* planned) {
    const Configuration next(*planned);
    std::map<std::string, pb::NodeProfile> profiles;
    for (const pb::NodeProfile& profile : now.message().profiles()) profiles[profile.id()] = profile;
    for (const Change& change : request.changes()) {
        const std::string& node = change.node_id();
        const bool gets_log = change.kind() == Change::ADD_LEARNER || change.kind() == Change::PROMOTE ||
                              change.kind() == Change::RECRUIT;
        if (gets_log && profile_of(now.message(), node).no_master()) {
            return str_cat(node,
                           " does not have the master role, so it cannot vote in the root group; restart it with ",
                           "--roles=master,", roles_text(profile_of(now.message(), node)), " first");
        }
        if (!change.has_profile() && change.kind() != Change::SET_PROFILE && change.kind() != Change::JOIN) continue;
        if (now.feature_level() < kProfilesLevel) {
            return str_cat("node roles require feature level ", kProfilesLevel,
                           " (`sandstore cluster raise-features`)");
        }
        const pb::NodeProfile& profile = change.profile();
        if (roles_text(profile).empty() || !(profile.tier().empty() || is_storage_tier(profile.tier()))) {
            return str_cat("the roles or the storage tier of ", node, " are not valid");
        }
        if (profile.no_master() && (next.is_voter(node) || next.is_rejoining(node))) {
            return str_cat(node, " votes in the root group, so it must have the master role; restore its --roles, or ",
                           "run `sandstore cluster demote ", node, "`");
        }
        profiles[node] = profile;
    }
    for (auto& [node, profile] : profiles) {
        if (is_same_profile(profile, pb::NodeProfile()) || !(next.is_member(node) || next.is_host(node))) continue;
        profile.set_id(node);
        *planned->add_profiles() = std::move(profile);
    }
    return "";
}

}  // namespace

bool plan_change(const Configuration& now, const pb::ChangeMembership& request, pb::RaftConfiguration* planned,
                 std::string* problem) {
    const auto set_of = [](const auto& field) { return NodeSet(field.begin(), field.end()); };
    NodeSets nodes{set_of(now.voters()),
                   set_of(now.learners()),
                   set_of(now.message().leaving()),
                   set_of(now.message().rejoining()),
                   set_of(now.hosts()),
                   set_of(now.message().candidates()),
                   set_of(now.message().recruits()),
                   now.feature_level() >= kCandidatesLevel,
                   standby_for(now.message(), request)};
    const NodeSet& voters = nodes.voters;
    const bool is_empty = request.changes().empty() && request.expected_nodes().empty() &&
                          request.remove_when_drained().empty() && request.cancel_removals().empty();
    *problem = is_empty ? "no membership change was specified" : "";
    for (const Change& change : request.changes()) {
        const bool moves_vote = change.kind() == Change::RECRUIT || change.kind() == Change::MAKE_HOST;
        if (moves_vote && now.feature_level() < feature::kVoterReplacement)
            *problem = str_cat("this change requires feature level ", feature::kVoterReplacement);
        if (problem->empty()) *problem = apply_change(change, &nodes);
    }
    if (problem->empty() && voters.empty()) *problem = "cannot remove or demote the last voter";
    if (!problem->empty()) return false;

    planned->Clear();
    fill(nodes.voters, planned->mutable_voters());
    fill(nodes.learners, planned->mutable_learners());
    fill(nodes.leaving, planned->mutable_leaving());
    fill(nodes.rejoining, planned->mutable_rejoining());
    fill(nodes.hosts, planned->mutable_hosts());
    fill(nodes.candidates, planned->mutable_candidates());
    fill(nodes.recruits, planned->mutable_recruits());
    NodeSet changed;
    std::set_symmetric_difference(voters.begin(), voters.end(), now.voters().begin(), now.voters().end(),
                                  std::inserter(changed, changed.begin()));
    if (changed.size() > 1) fill(NodeSet(now.voters().begin(), now.voters().end()), planned->mutable_old_voters());
    carry_over(now.message(), planned);
    *problem = plan_profiles(now, request, planned);
    if (problem->empty()) *problem = plan_pending_removals(now.message(), request, planned);
    if (!problem->empty()) return false;
    if (keeps_standing_by(nodes.standby, *planned)) planned->set_standby(nodes.standby);
    const Configuration next(*planned);
    for (const Change& change : request.changes()) {
        const bool adds = change.kind() == Change::ADD_LEARNER || change.kind() == Change::ADD_HOST ||
                          change.kind() == Change::SET_PROFILE || change.kind() == Change::JOIN;
        const bool is_there = next.is_member(change.node_id()) || next.is_host(change.node_id());
        if (!adds || !is_there || change.address().empty()) continue;
        auto& told = *planned->mutable_addresses();  // One that was a host before has an older address there.
        told.erase(std::remove_if(told.begin(), told.end(),
                                  [&](const pb::RaftMember& member) { return member.id() == change.node_id(); }),
                   told.end());
        pb::RaftMember* added = told.Add();
        added->set_id(change.node_id());
        added->set_address(change.address());
    }
    return true;
}

namespace {

// A draining node keeps its vote, so a smaller declared number of voters takes effect only with the removal, which the
// leader may have to finish alone. A record that the cluster has outgrown is raised before the first removal is
// recorded. While one is pending, a lower record is therefore a declaration.
void keep_declared_voters(const pb::RaftConfiguration& before, const pb::ChangeMembership& request,
                          pb::RaftConfiguration* planned) {
    const auto recorded = std::ranges::find(before.expected_nodes(), kVoterPool, &pb::NodePool::name);
    const auto next = std::ranges::find(*planned->mutable_expected_nodes(), kVoterPool, &pb::NodePool::name);
    if (recorded == before.expected_nodes().end() || next == planned->mutable_expected_nodes()->end()) return;
    const auto finishes_removal = [&before](const Change& change) {
        return change.kind() == Change::REMOVE && pending_removal_of(before, change.node_id()) != nullptr;
    };
    if (before.pending_removals().empty() && !request.remove_when_drained().empty())
        next->set_nodes(pool_size(expected_nodes(before), kVoterPool));
    if (std::ranges::any_of(request.changes(), finishes_removal)) next->set_nodes(recorded->nodes());
}

}  // namespace

std::string plan_expected_nodes(const Configuration& now, const pb::ChangeMembership& request,
                                pb::RaftConfiguration* planned) {
    const bool declares = !request.expected_nodes().empty();
    if (now.feature_level() < kExpectedNodesLevel) {
        if (!declares) return "";
        return str_cat("declaring the cluster's size requires feature level ", kExpectedNodesLevel,
                       " (`sandstore cluster raise-features`)");
    }
    if (declares) {
        if (request.expected_nodes_size() > kDeclaredPoolsMax) return "the declared size has too many node pools";
        PoolSizes sizes;
        for (const pb::NodePool& pool : request.expected_nodes()) {
            if (pool.name().size() > kPoolNameBytesMax) return "the name of a node pool is too long";
            sizes[pool.name()] = pool.nodes();
        }
        *planned->mutable_expected_nodes() = recorded_pools(sizes);
        return "";
    }
    // A new member counts as having all roles until it records its own, so it gives none up by doing that.
    const auto is_first_profile = [&now](const Change& change) {
        return change.kind() == Change::SET_PROFILE && !change.restarted() &&
               profile_of(now.message(), change.node_id()).id().empty();
    };
    if (!std::ranges::all_of(request.changes(), is_first_profile)) {
        pb::RaftConfiguration last = Configuration(*planned).without_old_voters();
        keep_expected_nodes(now.message(), &last);
        *planned->mutable_expected_nodes() = last.expected_nodes();
    }
    keep_declared_voters(now.message(), request, planned);
    return "";
}

}  // namespace sandstore
