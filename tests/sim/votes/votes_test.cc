// The leader replaces and spreads the root group's voters, and gives ranges the replicas that the promise needs. Each
// story is run as it is, and with each injected bug that it must notice.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actors/raft/raft_core.h"
#include "runtime/member_directories.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/node_profile.h"
#include "runtime/planted.h"
#include "runtime/random.h"
#include "runtime/text.h"
#include "services/status/maintenance.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {
namespace {

using Change = pb::ChangeMembership::Change;
using Members = pb::RaftConfiguration;

constexpr uint64_t kSecond = 1'000'000;
constexpr uint64_t kRepairDelayUs = 10 * kSecond;
constexpr uint64_t kPatienceUs = 60 * kSecond;
constexpr char kClient[] = "client-1";

struct Violation {
    std::string what;
};

void require(bool holds, const std::string& what) {
    if (!holds) throw Violation{what};
}

bool lists(const google::protobuf::RepeatedPtrField<std::string>& ids, const std::string& id) {
    return std::ranges::count(ids, id) > 0;
}

template <typename Ids>
std::string shares_of(const Ids& ids, const Members& members) {
    std::map<std::string, int> by_host;
    for (const std::string& id : ids) ++by_host[profile_of(members, id).host()];
    std::string shares;
    for (const auto& [host, count] : by_host) shares += static_cast<char>('0' + count);
    std::ranges::sort(shares, std::greater());
    return shares;
}

// A cluster with a table, whose membership changes are checked as the leader appends them.
class VoteSite {
 public:
    // `hosts` has a letter for each node, or '.' for one without a label. The first `voters` nodes vote.
    VoteSite(const std::string& hosts, uint32_t voters, uint64_t seed)
        : cluster_(static_cast<int>(hosts.size()), seed, options_for(hosts, voters)) {
        cluster_.after_step = [this] { check_members(); };
        cluster_.on_deliver = [this](const std::string& id, const Message& message) { check_delivery(id, message); };
        cluster_.start_all();
        cluster_.add_client(kClient);
        await("all nodes have recorded their labels", [&] {
            const auto labeled = std::ssize(hosts) - std::ranges::count(hosts, '.');
            return members_.profiles_size() == labeled && !members_.voters().empty() &&
                   std::ranges::all_of(cluster_.ids(), [&](const auto& id) { return directory_of(members_, id) != 0; });
        });
        group_ = make_table("rows").id();
    }

    SimCluster& cluster() { return cluster_; }
    const Members& members() const { return members_; }
    std::string voter_shares() const { return shares_of(members_.voters(), members_); }
    std::string shares(const pb::Group& group) const { return shares_of(nodes_of(group), members_); }
    std::string host_of(const std::string& id) const { return profile_of(members_, id).host(); }
    bool is_at_rest() const { return members_.learners().empty() && members_.old_voters().empty(); }

    void run_for(uint64_t duration_us) {
        cluster_.runtime().run_for(duration_us);
        require(wrong_.empty(), wrong_);
    }

    void await(const std::string& what, const std::function<bool()>& holds) {
        for (const uint64_t end_us = cluster_.runtime().now_us() + kPatienceUs; !holds(); run_for(kSecond / 5))
            require(cluster_.runtime().now_us() < end_us, str_cat("never: ", what));
    }

    void await_health() {
        std::string what;
        await(what, [&] {
            const Message reply = ask_leader(pb::ACTOR_STATUS, message_of(pb::ClusterStatusRequest()));
            const Verdict health = cluster_health(reply->cluster_status());
            what = "health, because " + health.why;
            return health.yes;
        });
    }

    // Until neither the root group nor the table has a replica on the node.
    void await_replaced(const std::string& id) {
        await(id + " is replaced", [&] {
            const pb::Group now = table();
            return lists(members_.hosts(), id) && is_at_rest() && !nodes_of(now).empty() && !nodes_of(now).contains(id);
        });
    }

    void change(const pb::ChangeMembership& request) {
        await("the change is accepted", [&] {
            const Message reply = ask_leader(pb::ACTOR_RAFT, message_of(pb::ChangeMembership(request)));
            return reply->has_membership_changed() && reply->membership_changed().status().code() == pb::STATUS_OK;
        });
    }

    void change(Change::Kind kind, const std::string& id) {
        pb::ChangeMembership request;
        request.add_changes()->set_kind(kind);
        request.mutable_changes(0)->set_node_id(id);
        change(request);
    }

    void tolerate(uint32_t failures) {
        pb::ChangeMembership request;
        request.set_tolerate(failures);
        change(request);
    }

    pb::MutationResult mutate(pb::Mutation mutation) {
        const Message reply = cluster_.call(kClient, message_of(std::move(mutation)));
        require(is_applied(reply), "a change of the root group failed: " + reply->ShortDebugString());
        return reply->mutation_result();
    }

    pb::Group make_table(const std::string& name) {
        pb::Mutation make;
        make.mutable_make_table()->set_name(name);
        return mutate(std::move(make)).groups(0);
    }

    pb::Group table() {
        pb::Query query;
        query.mutable_list_groups()->set_table("rows");
        const Message reply = ask_leader(pb::ACTOR_FILES, message_of(std::move(query)));
        return reply->query_result().groups().empty() ? pb::Group() : reply->query_result().groups(0);
    }

    static std::set<std::string> nodes_of(const pb::Group& group) {
        std::set<std::string> nodes;
        for (const pb::GroupReplica& replica : group.replicas()) nodes.insert(replica.node());
        return nodes;
    }

    // Writes to the root group and to the table, and finds all earlier writes there.
    void check_service() {
        pb::Mutation make;
        make.mutable_make_directory()->mutable_at()->set_path(str_cat("/", writes_));
        mutate(std::move(make));
        pb::Mutation put;
        put.mutable_change_rows()->add_changes()->mutable_put()->set_key(str_cat(writes_++));
        require(is_applied(ask_table(message_of(std::move(put)))), "the table takes no write");
        pb::Query rows;
        rows.mutable_read_rows();
        require(ask_table(message_of(std::move(rows)))->query_result().rows().rows_size() == writes_, "a row is lost");
        for (int number = 0; number < writes_; ++number) {
            pb::Query stat;
            stat.mutable_stat()->mutable_at()->set_path(str_cat("/", number));
            require(cluster_.call(kClient, message_of(std::move(stat)))->query_result().has_attributes(),
                    "a directory is lost");
        }
    }

 private:
    static SimOptions options_for(const std::string& hosts, uint32_t voters) {
        SimOptions options;
        options.voters = voters;
        options.repair_delay_us = kRepairDelayUs;
        options.snapshot_log_bytes = 8000;
        for (size_t i = 0; i < hosts.size(); ++i) {
            if (hosts[i] != '.') options.host_labels[str_cat("node-", i + 1)] = hosts.substr(i, 1);
        }
        return options;
    }

    static bool is_applied(const Message& reply) {
        return reply->has_mutation_result() && reply->mutation_result().status().code() == pb::STATUS_OK;
    }

    Message ask_table(Message request) {
        std::optional<Message> answer;
        cluster_.ask_group(kClient, group_, std::move(request), 20 * kSecond,
                           [&answer](Message reply) { answer = std::move(reply); });
        cluster_.runtime().run_until([&answer] { return answer.has_value(); }, kPatienceUs);
        return std::move(answer.value());
    }

    Message ask_leader(pb::ActorKind actor, Message request) {
        if (cluster_.leader().empty()) return {};
        std::optional<Message> answer;
        cluster_.runtime().node(cluster_.leader())->ask(actor, std::move(request), 10 * kSecond, [&](Message reply) {
            answer = std::move(reply);
        });
        cluster_.runtime().run_until([&answer] { return answer.has_value(); }, kPatienceUs);
        return std::move(answer.value());
    }

    void note_wrong(bool is_wrong, const std::string& what) {
        if (is_wrong && wrong_.empty()) wrong_ = what;
    }

    void check_members() {
        const RaftCore* leader = cluster_.core_of(leader_);
        if (leader == nullptr || !leader->is_leader()) leader = cluster_.core_of(leader_ = cluster_.leader());
        if (leader == nullptr || !leader->is_configuration_committed() || leader->configuration_index() <= index_)
            return;
        index_ = leader->configuration_index();
        const Members before = std::exchange(members_, leader->configuration().message());
        note_wrong(members_.voters_size() < before.voters_size(), "a change has reduced the voters");
        note_wrong(!members_.recovered().empty(), "the root group was recovered by force");
        if (std::cmp_less(before.profiles_size(), cluster_.ids().size())) return;
        const auto depends_on_a_host = [](const Members& of) {
            return 2 * (shares_of(of.voters(), of)[0] - '0') >= of.voters_size();
        };
        note_wrong(depends_on_a_host(members_) && !depends_on_a_host(before), "a change has given a host the majority");
    }

    void check_delivery(const std::string& id, const Message& message) {
        if (message->has_raft_status() && message->from_instance() == 0 && message->from_node().empty())
            note_wrong(message->raft_status().removed() && !lists(members_.learners(), id),
                       id + " reports its removal");
        if (!message->has_groups_changed()) return;
        for (const pb::Group& group : message->groups_changed().changes().groups()) {
            const auto staying = group.replicas_size() -
                                 std::ranges::count(group.replicas(), pb::GroupReplica::GOES, &pb::GroupReplica::phase);
            note_wrong(staying % 2 == 0, "a range has an even number of replicas");
        }
    }

    SimCluster cluster_;
    std::string leader_;
    Members members_;  // The latest that is committed.
    uint64_t index_ = 0;
    std::string wrong_;
    uint32_t group_ = 0;
    int writes_ = 0;
};

// --- The stories. Each throws a Violation.

void four_of_nine_drives_are_lost_in_turn(uint64_t seed) {
    VoteSite site("aaaaaaaaa", 5, seed);
    RandomStream random(seed, 1);
    std::vector<std::string> lost;
    for (int i = 0; i < 4; ++i) {
        site.check_service();
        lost.push_back(i == 0 ? site.cluster().leader() : site.members().voters(static_cast<int>(random.below(5))));
        site.cluster().power_cut(lost.back());
        site.check_service();
        site.await_replaced(lost.back());
    }
    site.check_service();
    for (const std::string& id : lost) site.cluster().start(id);
    site.await_health();
    site.run_for(10 * kSecond);
    for (const std::string& id : lost) require(lists(site.members().hosts(), id), id + " is no data node");
    site.cluster().power_cut(site.members().voters(0));  // A former voter can get a vote again.
    site.await_replaced(std::string(site.members().voters(0)));
    site.check_service();
}

void crowded_voters_are_spread_and_survive_each_host(uint64_t seed) {
    VoteSite site("aaabbbccc", 5, seed);
    require(site.shares(site.table()) == "221", "a new table begins crowded");
    site.await("the voters are spread", [&] { return site.voter_shares() == "221" && site.is_at_rest(); });
    for (const char* host : {"a", "b", "c"}) {
        site.await_health();
        site.check_service();
        for (const std::string& id : site.cluster().ids()) {
            if (site.host_of(id) == host) site.cluster().power_cut(id);
        }
        site.run_for(kSecond);
        site.check_service();
        require(site.shares(site.make_table(host)) == "221", "a new table depends on a host when all are back");
        if (*host == 'c') site.run_for(3 * kRepairDelayUs);  // The other hosts cannot take its votes.
        site.cluster().start_all();
    }
    site.await_health();
}

void a_vote_stays_on_its_host(uint64_t seed) {
    VoteSite site("abcddabcd", 5, seed);
    site.cluster().power_cut("node-4");
    site.await_replaced("node-4");
    require(lists(site.members().voters(), "node-9"), "the vote has left its host");
}

void a_short_outage_or_maintenance_moves_no_vote(uint64_t seed) {
    VoteSite site("aaaaaa", 5, seed);
    site.run_for(5 * kSecond);
    const auto stays_through = [&](uint64_t outage_us) {
        site.cluster().power_cut("node-2");
        site.run_for(outage_us);
        require(lists(site.members().voters(), "node-2") && site.is_at_rest(), "a vote has moved too early");
        site.cluster().start("node-2");
        site.await_health();
    };
    stays_through(kRepairDelayUs - 2 * kSecond);
    pb::Mutation maintenance;
    maintenance.mutable_start_job()->set_kind(pb::JOB_MAINTENANCE);
    site.mutate(std::move(maintenance));
    stays_through(3 * kRepairDelayUs);
}

void without_a_promise_only_a_spare_data_node_replaces_a_voter(uint64_t seed) {
    VoteSite site(".....", 3, seed);
    require(site.table().replicas_size() == 3, "a table has more than three replicas");
    site.change(Change::ADD_LEARNER, "node-4");
    site.cluster().power_cut("node-1");
    site.await("node-1 is replaced", [&] { return lists(site.members().hosts(), "node-1"); });
    site.cluster().power_cut("node-2");
    site.run_for(3 * kRepairDelayUs);
    require(lists(site.members().learners(), "node-4"), "the operator's learner got a vote");
    require(site.members().voters_size() == 3, "the voters have grown");
}

void a_recruit_that_is_not_needed_becomes_a_data_node(uint64_t seed) {
    VoteSite site("....", 3, seed);
    site.change(Change::RECRUIT, "node-4");
    site.await("the recruit is dismissed", [&] { return site.is_at_rest(); });
}

void metadata_follows_the_chosen_tolerance(uint64_t seed) {
    VoteSite site("........", 3, seed);
    for (const int failures : {2, 3}) {
        site.check_service();
        site.tolerate(static_cast<uint32_t>(failures));
        site.await("the replicas have grown", [&] {
            return site.members().voters_size() == 2 * failures + 1 && site.table().replicas_size() == 2 * failures + 1;
        });
        site.await_health();
        const pb::Group table = site.table();
        for (int i = 0; i < failures; ++i) site.cluster().power_cut(table.replicas(i).node());
        site.check_service();
        site.cluster().start_all();
        site.await_health();
    }
    site.tolerate(1);
    site.await("the table has shrunk", [&] { return site.table().replicas_size() == 3; });
    site.check_service();
}

void of_two_hosts_one_has_all_majorities(uint64_t seed) {
    VoteSite site("aaaaabbb", 5, seed);
    site.await("the voters are spread", [&] { return site.voter_shares() == "32" && site.is_at_rest(); });
    site.await("the table is spread", [&] { return site.shares(site.table()) == "32"; });
    site.run_for(10 * kSecond);
    for (const char* id : {"node-6", "node-7", "node-8"}) site.cluster().power_cut(id);
    site.check_service();
}

// Nodes restart, the leader among them, while votes move.
void votes_move_through_restarts(uint64_t seed) {
    VoteSite site("aaaabbbcc", 5, seed);
    RandomStream random(seed, 2);
    site.cluster().power_cut("node-2");
    for (int i = 0; i < 12; ++i) {
        site.run_for(random.below(6 * kSecond));
        site.cluster().runtime().run_until([&] { return !site.is_at_rest(); }, 3 * kSecond);
        const std::string id = random.below(2) == 0 ? site.cluster().leader() : site.cluster().ids()[random.below(9)];
        if (id.empty() || id == "node-2") continue;
        site.cluster().power_cut(id);
        site.check_service();
        site.cluster().start(id);
    }
    site.await_replaced("node-2");
    site.await("the voters are spread", [&] { return site.voter_shares() == "221" && site.is_at_rest(); });
    site.cluster().start_all();
    site.await_health();
    site.check_service();
}

struct Story {
    const char* name;
    void (*run)(uint64_t seed);
    std::vector<std::string> bugs;  // That it must notice.
};

std::string violation_of(const Story& story, uint64_t seed, const std::string& bug) {
    planted_fault = bug;
    std::string what;
    try {
        story.run(seed);
    } catch (const Violation& violation) {
        what = violation.what;
    }
    planted_fault.clear();
    return what;
}

class SimVotes : public testing::TestWithParam<Story> {};

TEST_P(SimVotes, holds_and_notices_injected_bugs) {
    const char* wanted = std::getenv("SANDSTORE_TEST_SEEDS");
    const uint64_t seeds = wanted != nullptr ? std::strtoull(wanted, nullptr, 10) : 1;
    for (uint64_t seed = 1; seed <= seeds; ++seed) EXPECT_EQ(violation_of(GetParam(), seed, ""), "") << "seed " << seed;
    for (const std::string& bug : GetParam().bugs) EXPECT_NE(violation_of(GetParam(), 1, bug), "") << bug;
}

INSTANTIATE_TEST_SUITE_P(
    Stories, SimVotes,
    testing::Values(
        Story{"four_of_nine",
              four_of_nine_drives_are_lost_in_turn,
              {"lost-voter-stays", "vote-taken-first", "former-voter-keeps-log", "former-voter-is-removed"}},
        Story{
            "crowded", crowded_voters_are_spread_and_survive_each_host, {"crowded-voters-stay", "vote-crowds-a-host"}},
        Story{"same_host", a_vote_stays_on_its_host, {"vote-leaves-its-host"}},
        Story{"short_outage", a_short_outage_or_maintenance_moves_no_vote, {"vote-moves-without-delay"}},
        Story{"no_promise", without_a_promise_only_a_spare_data_node_replaces_a_voter, {"demoted-learner-gets-vote"}},
        Story{"recruit", a_recruit_that_is_not_needed_becomes_a_data_node, {"recruit-stays"}},
        Story{"tolerate",
              metadata_follows_the_chosen_tolerance,
              {"voters-do-not-grow", "ranges-keep-three-replicas", "range-grows-by-one"}},
        Story{"two_hosts", of_two_hosts_one_has_all_majorities, {}},
        Story{"restarts", votes_move_through_restarts, {}}),
    [](const testing::TestParamInfo<Story>& story) { return story.param.name; });

}  // namespace
}  // namespace sandstore
