// The choice of the replica from which a group continues, on the logs that Raft can leave behind.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actors/placement/group_plan.h"
#include "runtime/message_of.h"
#include "runtime/random.h"
#include "runtime/text.h"
#include "tests/sim/recovery/recovery_kit.h"
#include "tests/sim/runs/time_units.h"

namespace sandstore {
namespace {

// Raft without messages: elections, appends, partial replication and restarts, in a random order.
class RandomLogs {
 public:
    explicit RandomLogs(uint64_t seed) : dice_(seed, 1), voters_(3 + 2 * dice_.below(3)), nodes_(voters_ + 2) {
        for (int step = 0; step < 80; ++step) {
            Node& node = nodes_[dice_.below(nodes_.size())];
            const uint64_t roll = dice_.below(10);
            if (roll == 0 || term_ == 0) {
                elect(dice_.below(voters_));
            } else if (roll == 1) {
                node.commit_index = 0;
            } else if (roll < 5) {
                nodes_[leader_].terms.resize(nodes_[leader_].terms.size() + 1 + dice_.below(3), term_);
            } else {
                replicate_to(&node);
            }
        }
    }

    // Draws a minority of the voters and some learners, and checks the choice among them.
    void check_some_survivors() {
        std::map<std::string, pb::RaftStatus> answers;
        for (size_t i = 0; i < voters_ / 2; ++i) add_status(dice_.below(voters_), &answers);
        for (size_t learner = voters_; learner < nodes_.size(); ++learner) {
            if (dice_.below(2) == 0) add_status(learner, &answers);
        }
        pb::Status why;
        const std::string survivor = choose_survivor({}, answers, &why);
        require(!survivor.empty(), why.message());
        for (const auto& [other, status] : answers) {
            for (const auto& entry : acknowledged_) {
                require(!holds(nodes_[std::stoul(other)], entry) || holds(nodes_[std::stoul(survivor)], entry),
                        str_cat("node ", survivor, " was chosen, but only node ", other, " has entry ", entry.first));
            }
        }
    }

 private:
    using Entry = std::pair<uint64_t, uint64_t>;  // Index and term.
    struct Node {
        std::vector<uint64_t> terms = {1};  // Of the entries, from index 1.
        uint64_t commit_index = 0;
    };

    static bool holds(const Node& node, const Entry& entry) {
        return entry.first <= node.terms.size() && node.terms[entry.first - 1] == entry.second;
    }
    bool is_majority(const auto& agrees) const {
        const auto end = nodes_.begin() + static_cast<ptrdiff_t>(voters_);
        return 2 * static_cast<size_t>(std::count_if(nodes_.begin(), end, agrees)) > voters_;
    }

    void elect(size_t candidate) {
        const auto end_of = [](const Node& node) { return std::pair(node.terms.back(), node.terms.size()); };
        if (!is_majority([&](const Node& voter) { return end_of(voter) <= end_of(nodes_[candidate]); })) return;
        leader_ = candidate;
        term_ = std::max<uint64_t>(term_, 1) + 1;
        nodes_[leader_].terms.push_back(term_);
    }

    void replicate_to(Node* follower) {
        Node& leader = nodes_[leader_];
        const uint64_t index = std::min<uint64_t>(1 + dice_.below(leader.terms.size() * 2), leader.terms.size());
        const Entry sent = {index, leader.terms[index - 1]};
        if (!holds(*follower, sent))
            follower->terms.assign(leader.terms.begin(), leader.terms.begin() + static_cast<ptrdiff_t>(index));
        follower->commit_index = std::max(follower->commit_index, std::min(index, leader.commit_index));
        if (sent.second != term_ || !is_majority([&](const Node& voter) { return holds(voter, sent); })) return;
        for (uint64_t at = index; leader.terms[at - 1] == term_; --at) acknowledged_.insert({at, term_});
        leader.commit_index = std::max(leader.commit_index, index);
    }

    void add_status(size_t node, std::map<std::string, pb::RaftStatus>* answers) const {
        pb::RaftStatus& status = (*answers)[str_cat(node)] = {};
        status.set_last_index(nodes_[node].terms.size());
        status.set_last_term(nodes_[node].terms.back());
        status.set_commit_index(nodes_[node].commit_index);
        for (size_t voter = 0; voter < voters_; ++voter) status.mutable_configuration()->add_voters(str_cat(voter));
    }

    RandomStream dice_;
    const size_t voters_;  // The first nodes. The others are learners.
    std::vector<Node> nodes_;
    size_t leader_ = 0;
    uint64_t term_ = 0;
    std::set<Entry> acknowledged_;  // Committed by the leader that appended them.
};

void choose_among_generated_survivors() {
    for (uint64_t seed = 1; seed <= 300; ++seed) {
        RandomLogs logs(seed);
        for (int draw = 0; draw < 4; ++draw) logs.check_some_survivors();
    }
}

// Of five replicas, two survive and restart: a deposed leader with a long tail, and one with a later write.
void recover_beside_a_deposed_leader() {
    TableSite site(7, 1, {});
    SimCluster& cluster = site.cluster();
    pb::ChangeMembership tolerate;
    tolerate.set_tolerate(2);
    site.change_members(tolerate);
    site.await("five replicas", [&] {
        site.refresh_ranges(kSecond);
        const auto& replicas = site.ranges().front().replicas();
        return replicas.size() == 5 &&
               std::ranges::count(replicas, pb::GroupReplica::STAYS, &pb::GroupReplica::phase) == 5;
    });
    const pb::Group group = site.ranges().front();
    std::string deposed;
    cluster.network().on_send = [&](const std::string& from, const std::string&, const Message& message) {
        if (message->has_append_entries() && message->to_instance() == group.id()) deposed = from;
    };
    require(site.write("key", "old", 10 * kSecond), "the first write failed");
    cluster.network().on_send = nullptr;
    cluster.network().partition({deposed});
    for (int i = 0; i < 20; ++i) {
        pb::Mutation mutation;
        mutation.mutable_change_rows()->add_changes()->mutable_put()->set_key(str_cat("unacknowledged-", i));
        cluster.ask_group(TableSite::kClient, group.id(), message_of(std::move(mutation)), kSecond / 20,
                          [](Message) {});
    }
    cluster.runtime().run_for(kSecond / 10);
    cluster.kill(deposed);
    cluster.network().heal();
    require(site.write("key", "new", 10 * kSecond), "the second write failed");
    cluster.runtime().run_for(kSecond / 10);
    std::vector<std::string> others;
    for (const pb::GroupReplica& replica : group.replicas()) {
        if (replica.node() != deposed) others.push_back(replica.node());
    }
    for (const std::string& node : others) cluster.kill(node);
    site.start(deposed);
    site.start(others.front());
    site.await("the recovery", [&] {
        site.refresh_ranges(kSecond);
        pb::Mutation mutation;
        mutation.mutable_recover_group()->set_id(group.id());
        mutation.mutable_recover_group()->set_epoch(site.ranges().front().epoch());
        cluster.call(TableSite::kClient, message_of(std::move(mutation)));
        return site.ranges().front().recovered_at() != 0;
    });
    require(site.read("key", 30 * kSecond) == "new", "the acknowledged write is lost");
}

TEST(SurvivorChoice, keeps_every_acknowledged_entry_that_any_survivor_has) {
    EXPECT_EQ(failure_of(choose_among_generated_survivors), "");
}

TEST(SurvivorChoice, prefers_a_later_write_to_the_long_log_of_a_deposed_leader) {
    EXPECT_EQ(failure_of(recover_beside_a_deposed_leader), "");
}

TEST(SurvivorChoice, by_length_is_detected) {
    EXPECT_TRUE(failure_with_bug("survivor-chosen-by-length", choose_among_generated_survivors).starts_with("node "));
    EXPECT_EQ(failure_with_bug("survivor-chosen-by-length", recover_beside_a_deposed_leader),
              "the acknowledged write is lost");
}

}  // namespace
}  // namespace sandstore
