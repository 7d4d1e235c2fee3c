#include "services/status/maintenance.h"

#include <gtest/gtest.h>

#include <functional>

#include "runtime/failure_streak.h"
#include "runtime/text.h"
#include "services/status/balancer_polls.h"
#include "services/status/health.h"
#include "services/status/problems.h"
#include "services/status/readiness.h"
#include "services/status/rollout.h"
#include "tests/unit/status/status_kit.h"

namespace sandstore {
namespace {

using status_kit::cluster_of;
using status_kit::report_of;
using status_kit::take_down;

TEST(Maintenance, any_one_of_three_healthy_nodes_may_be_stopped) {
    const pb::ClusterStatus status = cluster_of(3);
    EXPECT_TRUE(may_be_stopped(status, "node-2").yes);
    EXPECT_EQ(may_be_stopped(status, "node-2").why, "node-2 may be stopped");
    const Verdict leader = may_be_stopped(status, "node-1");
    EXPECT_TRUE(leader.yes);
    EXPECT_NE(leader.why.find("it is the leader"), std::string::npos) << leader.why;
    EXPECT_NE(leader.why.find("sandstore cluster transfer"), std::string::npos);
    EXPECT_EQ(cluster_serves(status).why, "the cluster is available; node-1 is the leader in term 4");
}

TEST(Maintenance, followers_that_a_new_leader_has_not_heard_are_not_behind) {
    pb::ClusterStatus status = cluster_of(3);
    for (const int follower : {1, 2}) {
        status.mutable_nodes(0)->mutable_raft()->add_peers()->set_node_id(status.nodes(follower).id());
        status.mutable_nodes(follower)->mutable_raft()->mutable_standing()->set_commit_index(5000);
    }
    EXPECT_TRUE(cluster_health(status).yes) << cluster_health(status).why;
    EXPECT_EQ(lag_of(status, status.nodes(1)), 0U);
    status.mutable_nodes(1)->mutable_raft()->set_commit_index(2000);
    EXPECT_EQ(awaited_repairs(status), "the root group is under-replicated: node-2 is 3000 entries behind");
}

TEST(Maintenance, a_stop_must_leave_enough_nodes_with_space) {
    pb::ClusterStatus status = cluster_of(3);
    status.mutable_nodes(2)->mutable_chunks()->set_disk_total_bytes(1 << 30);
    EXPECT_FALSE(may_be_stopped(status, "node-2").yes);
    EXPECT_TRUE(may_be_stopped(status, "node-3").yes);
    status.mutable_nodes(1)->mutable_chunks()->set_disk_total_bytes(1 << 30);
    EXPECT_TRUE(may_be_stopped(status, "node-2").yes) << "writes fail already, and the restart adds a disk";
}

TEST(Maintenance, a_relay_may_not_be_stopped) {
    pb::ClusterStatus status = cluster_of(3);
    pb::PeerView::Peer& peer = *status.mutable_nodes(0)->mutable_view()->add_peers();
    peer.set_id("node-2");
    peer.set_via("node-3");
    EXPECT_FALSE(may_be_stopped(status, "node-3").yes);
    EXPECT_TRUE(may_be_stopped(status, "node-2").yes);
}

TEST(Problems, forced_recovery_is_not_recommended_while_a_majority_is_alive) {
    pb::ClusterStatus status = cluster_of(3);
    pb::GroupsReport::Finding& unavailable = *status.mutable_groups()->mutable_unavailable();
    unavailable.set_count(1);
    unavailable.add_examples()->set_table("table t");
    EXPECT_NE(problems_text(problems_of(status), "").find("recover"), std::string::npos);
    unavailable.set_with_live_majority(1);
    EXPECT_EQ(problems_text(problems_of(status), "").find("recover"), std::string::npos);
}

TEST(Problems, each_kind_names_its_node_and_a_remedy) {
    using Node = pb::NodeStatus;
    using Report = pb::ReportedProblem;
    const auto fill_data_directory = [](Node& node) {
        node.mutable_chunks()->add_disks();
        node.mutable_view()->mutable_measures()->set_data_total_bytes(1000);
    };
    const auto crowd_search = [](Node& node) {
        pb::DiskAccount& disk = *node.mutable_disk();
        disk.set_total_bytes(1000);
        disk.set_free_bytes(150);
        disk.set_delete_reserve_bytes(50);
        disk.add_uses()->set_use("segments");
        disk.mutable_uses(0)->set_bytes(800);
    };
    const std::tuple<std::string_view, bool, std::function<void(Node&)>> faults[] = {
        {"disk_failed", true, [](Node& node) { node.mutable_chunks()->add_disks()->set_problem("I/O error"); }},
        {"disk_full", true, [](Node& node) { node.mutable_raft()->set_disk_full(true); }},
        {"low_space", true, fill_data_directory},
        {"low_space", true, crowd_search},
        {"slow_scrub", true,
         [](Node& node) { node.mutable_chunks()->mutable_scrub()->set_pass_us(46 * 86'400'000'000); }},
        {"clock_offset", true, [](Node& node) { node.mutable_view()->mutable_measures()->set_clock_disputed(true); }},
        {"certificate_expires", true, [](Node& node) { node.add_problems()->set_kind(Report::CERTIFICATE_EXPIRES); }},
        {"provider_unreachable", true, [](Node& node) { node.add_problems()->set_kind(Report::PROVIDER_UNREACHABLE); }},
        {"memory_exhausted", false, [](Node& node) { node.mutable_memory()->set_full(true); }},
        {"log_stuck", false, [](Node& node) { node.add_problems()->set_kind(Report::LOG_STUCK); }},
        {"service_errors", false, [](Node& node) { node.add_problems()->set_kind(Report::SERVICE_ERRORS); }},
    };
    EXPECT_TRUE(problems_of(cluster_of(3)).empty());
    EXPECT_EQ(health_of(cluster_of(3)).name(), "healthy");
    for (const auto& [kind, stays_healthy, inject] : faults) {
        pb::ClusterStatus status = cluster_of(3);
        inject(*status.mutable_nodes(1));
        const std::vector<Problem> found = problems_of(status);
        ASSERT_FALSE(found.empty()) << kind;
        EXPECT_EQ(found.back().kind, kind);
        EXPECT_NE(found.back().message.find("node-2"), std::string::npos) << kind;
        EXPECT_TRUE(found.back().advice.ends_with('.')) << kind;
        EXPECT_EQ(cluster_health(status).yes, stays_healthy) << kind;
        EXPECT_EQ(health_of(status).name(), kind == "memory_exhausted" ? "unavailable" : "degraded") << kind;
    }
}

TEST(Problems, only_failures_that_last_are_reported) {
    FailureStreak streak;
    const auto fails_at = [&streak](uint64_t second) {
        return streak.note_failure(pb::ReportedProblem::SERVICE_ERRORS, "S3", "500", second * 1'000'000).has_value();
    };
    for (const uint64_t second : {100, 101, 102, 103, 200, 300, 305}) EXPECT_FALSE(fails_at(second)) << second;
    EXPECT_TRUE(fails_at(310));
    EXPECT_TRUE(streak.note_success().has_value());
    EXPECT_FALSE(fails_at(311));
    EXPECT_FALSE(streak.note_success().has_value());
}

TEST(BalancerPolls, a_stop_waits_for_three_checks_of_a_balancer_and_for_nobody_else) {
    constexpr uint64_t kStopUs = 100'100'000;
    BalancerPolls balancer;
    BalancerPolls script;
    for (uint64_t at_us = 90'000'000; at_us < kStopUs; at_us += 50'000) script.note("10.0.0.1:1", at_us);
    EXPECT_FALSE(script.needs_time(kStopUs, kStopUs + 400'000));
    for (uint64_t at_us = 90'000'000; at_us <= 106'000'000; at_us += 2'000'000) balancer.note("10.0.0.1:1", at_us);
    EXPECT_TRUE(balancer.needs_time(kStopUs, 106'500'000));
    EXPECT_FALSE(balancer.needs_time(kStopUs, 107'000'000));
}

TEST(Maintenance, a_slow_node_may_be_serving_and_is_not_counted_on) {
    pb::ClusterStatus status = cluster_of(3);
    take_down(status, 3);
    status.mutable_nodes(2)->set_slow(true);
    EXPECT_FALSE(may_be_stopped(status, "node-3").yes);
    const Verdict other = may_be_stopped(status, "node-2");
    EXPECT_FALSE(other.yes);
    EXPECT_NE(other.why.find("node-3 is not responding"), std::string::npos) << other.why;
}

TEST(Maintenance, a_node_without_the_initial_feature_level_is_neither_ready_nor_healthy) {
    pb::ClusterStatus status = cluster_of(3);
    ASSERT_TRUE(cluster_health(status).yes);
    status.mutable_nodes(1)->mutable_raft()->set_awaited_level(11);
    EXPECT_EQ(not_ready(status.nodes(1)), "the node is waiting for the cluster's initial feature level, 11");
    EXPECT_FALSE(cluster_health(status).yes);
}

TEST(Maintenance, with_one_of_three_down_the_others_are_needed) {
    pb::ClusterStatus status = cluster_of(3);
    take_down(status, 3);
    const Verdict verdict = may_be_stopped(status, "node-2");
    EXPECT_FALSE(verdict.yes);
    EXPECT_EQ(verdict.why,
              "without node-2, only 1 of 3 voters would be up and caught up, and 2 are needed: node-3 is down");
    EXPECT_TRUE(may_be_stopped(status, "node-3").yes) << "it is down already";
    EXPECT_TRUE(cluster_serves(status).yes);
}

// From seed 30000691: a lone voter and its learner each have one of two copies.
TEST(Maintenance, a_learner_is_needed_where_new_chunks_could_not_be_stored_without_it) {
    pb::ClusterStatus status = cluster_of(2);
    for (pb::NodeStatus& node : *status.mutable_nodes()) {
        node.mutable_raft()->mutable_configuration()->clear_voters();
        node.mutable_raft()->mutable_configuration()->add_voters("node-1");
        node.mutable_raft()->mutable_configuration()->add_learners("node-2");
    }
    EXPECT_EQ(may_be_stopped(status, "node-2").why,
              "without node-2, only 1 of 2 nodes could store new file data, and 2 are needed");
    EXPECT_TRUE(cluster_serves(status).yes);
    take_down(status, 2);
    EXPECT_EQ(cluster_serves(status).why, "only 1 of 2 nodes could store new file data, and 2 are needed");
}

// node-2 has just restarted, and the others have been up for an hour.
pb::ClusterStatus rolling_cluster_of(int size) {
    pb::ClusterStatus status = cluster_of(size);
    for (pb::NodeStatus& node : *status.mutable_nodes()) node.set_uptime_us(node.id() == "node-2" ? 1 : 3'600'000'000);
    return status;
}

TEST(Rollout, waits_until_every_other_node_may_be_stopped) {
    pb::ClusterStatus status = rolling_cluster_of(3);
    EXPECT_EQ(rollout_hold(status, "node-2"), "");
    report_of(status).set_current(false);
    EXPECT_EQ(rollout_hold(status, "node-2"),
              "node-1 cannot be stopped yet: chunk replicas are still being counted: try again shortly");

    status = rolling_cluster_of(5);
    take_down(status, 5);
    EXPECT_EQ(rollout_hold(status, "node-2"), "") << "five voters tolerate a second failure";
}

TEST(Rollout, waits_until_the_restarted_node_itself_is_counted) {
    pb::ClusterStatus status = rolling_cluster_of(3);
    report_of(status).mutable_nodes(1)->set_counted(false);
    ASSERT_FALSE(may_be_stopped(status, "node-2").yes);
    EXPECT_EQ(rollout_hold(status, "node-2"), "the leader has not counted this node's chunks yet");
    status.mutable_nodes(2)->set_uptime_us(1);
    EXPECT_TRUE(rollout_hold(status, "node-3").starts_with("node-2 cannot be stopped yet"));
}

TEST(Rollout, does_not_wait_for_redundancy_that_was_never_configured) {
    EXPECT_EQ(rollout_hold(rolling_cluster_of(2), "node-2"), "");

    pb::ClusterStatus status = rolling_cluster_of(3);
    pb::GroupsReport::Node* holder = status.mutable_groups()->add_nodes();
    holder->set_node_id("node-3");
    holder->mutable_needed()->set_count(1);
    holder->mutable_needed()->add_examples()->set_why("no other node has all its documents");
    EXPECT_EQ(rollout_hold(status, "node-2"), "");
    status.mutable_nodes(1)->mutable_groups()->mutable_replicas()->add_incomplete(7);
    EXPECT_NE(rollout_hold(status, "node-2"), "") << "a replica that is catching up may be the missing one";
}

TEST(Rollout, a_lost_member_holds_all_but_the_longest_running_node_of_each_role) {
    pb::ClusterStatus status = rolling_cluster_of(3);
    take_down(status, 3);
    status.mutable_nodes(1)->set_uptime_us(kRolloutPatienceUs);
    EXPECT_TRUE(rollout_hold(status, "node-2").ends_with("node-3 is down"));
    EXPECT_EQ(rollout_hold(status, "node-1"), "");

    status.mutable_nodes(0)->set_uptime_us(kRolloutPatienceUs - 1);
    EXPECT_NE(rollout_hold(status, "node-1"), "") << "the member may only be slow to start";
    EXPECT_EQ(rollout_hold(status, "node-2"), "");

    status.mutable_nodes(0)->set_uptime_us(10 * kRolloutPatienceUs);
    status.mutable_nodes(1)->mutable_node_profile()->set_no_coordination(true);
    EXPECT_EQ(rollout_hold(status, "node-2"), "");
}

// From seed 6074.
TEST(Maintenance, nodes_that_are_drained_store_no_new_chunks) {
    pb::ClusterStatus status = cluster_of(4);
    for (const char* node : {"node-2", "node-3"}) {
        status.mutable_nodes(0)->mutable_raft()->mutable_configuration()->add_leaving(node);
    }
    EXPECT_EQ(may_be_stopped(status, "node-4").why,
              "without node-4, only 1 of 2 nodes could store new file data, and 2 are needed");
    EXPECT_TRUE(may_be_stopped(status, "node-3").yes);
    EXPECT_TRUE(cluster_serves(status).yes);
}

TEST(Maintenance, a_voter_that_lost_its_storage_does_not_count) {
    pb::ClusterStatus status = cluster_of(3);
    pb::RaftPeerStatus* peer = status.mutable_nodes(0)->mutable_raft()->add_peers();
    peer->set_node_id("node-3");
    peer->set_match_index(5000);
    peer->set_forgot(true);
    EXPECT_EQ(may_be_stopped(status, "node-2").why,
              "without node-2, only 1 of 3 voters would be up and caught up, and 2 are needed: node-3 lost the storage "
              "that held its Raft vote");
    EXPECT_TRUE(cluster_serves(status).yes);
}

TEST(Maintenance, a_voter_that_has_not_caught_up_or_whose_disk_fails_does_not_count) {
    pb::ClusterStatus status = cluster_of(3);
    status.mutable_nodes(2)->mutable_raft()->set_last_index(4000);
    EXPECT_TRUE(may_be_stopped(status, "node-2").yes) << "it makes up for that in a moment";
    status.mutable_nodes(2)->mutable_raft()->set_last_index(3999);
    EXPECT_NE(may_be_stopped(status, "node-2").why.find("node-3 is 1001 entries behind"), std::string::npos);
    status = cluster_of(3);
    status.mutable_nodes(2)->mutable_raft()->set_disk_full(true);
    EXPECT_NE(may_be_stopped(status, "node-2").why.find("the disk of node-3 is full"), std::string::npos);
    status = cluster_of(3);
    status.mutable_nodes(2)->mutable_raft()->set_disk_slow(true);
    EXPECT_FALSE(may_be_stopped(status, "node-2").yes);
    status = cluster_of(3);
    status.mutable_nodes(2)->clear_raft();
    EXPECT_NE(may_be_stopped(status, "node-2").why.find("node-3 is not responding"), std::string::npos);
}

TEST(Maintenance, the_leader_knows_best_how_far_a_voter_is) {
    pb::ClusterStatus status = cluster_of(3);
    pb::RaftPeerStatus* peer = status.mutable_nodes(0)->mutable_raft()->add_peers();
    peer->set_node_id("node-3");
    peer->set_match_index(4990);
    status.mutable_nodes(2)->mutable_raft()->set_last_index(2000);  // Asked a moment earlier, under load.
    EXPECT_TRUE(may_be_stopped(status, "node-2").yes);
    EXPECT_EQ(lag_of(status, status.nodes(2)), 10u);
    EXPECT_EQ(lag_of(status, status.nodes(1)), 0u) << "by what it says itself";
    peer->set_match_index(100);
    EXPECT_NE(may_be_stopped(status, "node-2").why.find("node-3 is 4900 entries behind"), std::string::npos);
    peer->set_state(pb::RaftPeerStatus::SNAPSHOT);
    EXPECT_NE(may_be_stopped(status, "node-2").why.find("node-3 is receiving a snapshot"), std::string::npos);
    status.mutable_nodes(0)->mutable_raft()->set_applied_index(4998);
    EXPECT_EQ(lag_of(status, status.nodes(0)), 2u);
    status.clear_leader_id();
    EXPECT_EQ(lag_of(status, status.nodes(2)), std::nullopt);
}

TEST(Maintenance, a_node_stays_while_a_group_of_a_table_needs_it) {
    pb::ClusterStatus status = cluster_of(5);
    auto& voters = *status.mutable_nodes(1)->mutable_groups()->add_voters()->mutable_nodes();
    for (const char* id : {"node-2", "node-4", "node-5"}) voters.Add(id);
    EXPECT_TRUE(may_be_stopped(status, "node-2").yes);
    take_down(status, 5);
    EXPECT_EQ(may_be_stopped(status, "node-2").why,
              "without node-2, the tables or buckets replicated on node-2, node-4, node-5 would have no majority");
    EXPECT_TRUE(may_be_stopped(status, "node-3").yes);
    voters.RemoveLast();
    EXPECT_FALSE(may_be_stopped(status, "node-2").yes) << "two need each other";
    voters[0] = "node-5";
    EXPECT_TRUE(may_be_stopped(status, "node-2").yes) << "it has no vote there";
}

void add_finding(pb::GroupsReport::Finding* finding, uint64_t count, const char* why) {
    finding->set_count(count);
    pb::GroupsReport::Range* range = finding->add_examples();
    range->set_group(7);
    range->set_table("bucket photos");
    range->set_why(why);
}

TEST(Maintenance, every_verdict_follows_the_report_on_ranges) {
    pb::ClusterStatus status = cluster_of(5);
    status.mutable_nodes(0)->mutable_raft()->mutable_configuration()->add_leaving("node-5");
    report_of(status).mutable_nodes(4)->set_places(0);
    pb::GroupsReport& report = *status.mutable_groups();
    pb::GroupsReport::Node& fifth = *report.add_nodes();
    fifth.set_node_id("node-5");
    EXPECT_TRUE(cluster_health(status).yes);
    EXPECT_TRUE(is_drained(status, "node-5").yes);
    fifth.set_replicas(2);
    EXPECT_EQ(is_drained(status, "node-5").why, "2 table replicas are still on the node");
    add_finding(fifth.mutable_needed(), 1, "node-4 is down");
    EXPECT_EQ(may_be_stopped(status, "node-5").why,
              "without node-5, bucket photos (group 7) would have no majority: node-4 is down");
    EXPECT_TRUE(may_be_stopped(status, "node-3").yes);
    add_finding(report.mutable_exposed(), 1, "2 of its 3 replicas are in zone a");
    EXPECT_TRUE(cluster_health(status).yes);
    EXPECT_EQ(warnings(status).size(), 1u);
    add_finding(report.mutable_under_replicated(), 1, "2 of 3 replicas are in sync");
    EXPECT_TRUE(cluster_serves(status).yes);
    EXPECT_EQ(cluster_health(status).why, "bucket photos (group 7) is under-replicated: 2 of 3 replicas are in sync");
    add_finding(report.mutable_refusing_writes(), 3, "the disk of node-2 is full");
    EXPECT_EQ(cluster_serves(status).why,
              "bucket photos (group 7) refuses writes: the disk of node-2 is full; likewise 2 more");
}

TEST(Maintenance, nothing_is_green_while_the_ranges_are_unknown) {
    pb::ClusterStatus status = cluster_of(3);
    status.mutable_nodes(0)->mutable_raft()->mutable_configuration()->add_leaving("node-3");
    status.mutable_groups()->set_problem("no response");
    EXPECT_EQ(cluster_health(status).why, "no response");
    EXPECT_EQ(may_be_stopped(status, "node-3").why, "no response");
    EXPECT_EQ(is_drained(status, "node-3").why, "no response");
}

TEST(Maintenance, health_waits_for_a_node_that_may_have_lost_its_disk) {
    const std::function<void(pb::ClusterStatus&)> signs[] = {
        [](auto& status) { report_of(status).set_outdated(true); },
        [](auto& status) { status.mutable_nodes(2)->mutable_raft()->set_forgot(true); },
        [](auto& status) { status.mutable_nodes(0)->mutable_raft()->mutable_configuration()->add_rejoining("node-3"); },
        [](auto& status) { status.mutable_nodes(2)->mutable_groups()->mutable_replicas()->set_not_ready("starting"); },
        [](auto& status) {
            take_down(status, 3);
            status.mutable_nodes(2)->mutable_founding();  // It responds, but has not started yet.
        },
        [](auto& status) {
            take_down(status, 3);
            status.mutable_groups()->add_lost_nodes("node-3");
        },
    };
    for (const auto& sign : signs) {
        pb::ClusterStatus status = cluster_of(3);
        sign(status);
        EXPECT_TRUE(cluster_serves(status).yes);
        EXPECT_FALSE(cluster_health(status).yes) << "sign " << &sign - signs;
    }
}

TEST(Maintenance, a_leader_that_cannot_count_chunks_is_a_warning) {
    pb::ClusterStatus status = cluster_of(3);
    status.mutable_nodes(0)->clear_copies_report();
    status.mutable_nodes(0)->set_version("0.1.0");
    EXPECT_TRUE(cluster_health(status).yes);
    EXPECT_EQ(warnings(status).size(), 1u);
    status.mutable_nodes(0)->mutable_raft()->set_feature_level(9);
    EXPECT_FALSE(cluster_health(status).yes);
}

TEST(Maintenance, a_member_at_its_memory_limit_is_named) {
    pb::ClusterStatus status = cluster_of(3);
    status.mutable_nodes(1)->mutable_memory()->set_full(true);
    EXPECT_TRUE(cluster_health(status).why.starts_with("node-2: replicated state is at the memory limit"));
    EXPECT_TRUE(may_be_stopped(status, "node-2").yes) << "a restart with a higher limit is a way out";
}

TEST(Maintenance, a_starved_memory_share_is_named) {
    pb::ClusterStatus status = cluster_of(3);
    pb::MemoryAccountStatus::Share* share = status.mutable_nodes(1)->mutable_memory()->mutable_account()->add_shares();
    share->set_use("clients");
    EXPECT_TRUE(cluster_health(status).yes);
    share->set_starved(true);
    EXPECT_TRUE(cluster_health(status).why.starts_with("node-2: the memory share clients stays exhausted"));
}

TEST(Maintenance, without_a_leader_nothing_may_be_stopped_and_nothing_serves) {
    pb::ClusterStatus status = cluster_of(3);
    status.clear_leader_id();
    EXPECT_FALSE(may_be_stopped(status, "node-2").yes);
    EXPECT_EQ(cluster_serves(status).why, "the cluster has no leader");
}

TEST(Maintenance, a_leader_without_a_majority_does_not_serve) {
    pb::ClusterStatus status = cluster_of(3);
    take_down(status, 2);
    take_down(status, 3);
    EXPECT_EQ(cluster_serves(status).why,
              "only 1 of 3 voters is up and caught up, and 2 are needed: node-2 is down, node-3 is down");
}

TEST(Maintenance, a_single_node_is_needed) {
    pb::ClusterStatus status = cluster_of(1);
    EXPECT_EQ(may_be_stopped(status, "node-1").why,
              "without node-1, only 0 of 1 voter would be up and caught up, and 1 is needed");
    EXPECT_TRUE(cluster_serves(status).yes);
}

TEST(Maintenance, a_learner_counts_for_no_majority) {
    pb::ClusterStatus status = cluster_of(4);
    for (pb::NodeStatus& node : *status.mutable_nodes()) {
        node.mutable_raft()->mutable_configuration()->mutable_voters()->RemoveLast();
        node.mutable_raft()->mutable_configuration()->add_learners("node-4");
    }
    take_down(status, 3);
    EXPECT_TRUE(may_be_stopped(status, "node-4").yes);
    EXPECT_FALSE(may_be_stopped(status, "node-2").yes) << "the learner cannot vote in its place";
}

TEST(Maintenance, while_members_change_old_and_new_majorities_are_needed) {
    pb::ClusterStatus status = cluster_of(5);
    pb::RaftConfiguration members;
    for (const char* voter : {"node-3", "node-4", "node-5"}) members.add_voters(voter);
    for (const char* voter : {"node-1", "node-2", "node-3"}) members.add_old_voters(voter);
    *status.mutable_nodes(0)->mutable_raft()->mutable_configuration() = members;
    EXPECT_TRUE(may_be_stopped(status, "node-2").yes);
    take_down(status, 1);
    status.set_leader_id("node-3");
    *status.mutable_nodes(2)->mutable_raft()->mutable_configuration() = members;
    const Verdict verdict = may_be_stopped(status, "node-2");
    EXPECT_FALSE(verdict.yes);
    EXPECT_NE(verdict.why.find("a membership change is in progress"), std::string::npos) << verdict.why;
}

TEST(Maintenance, the_last_intact_copy_of_a_chunk_stays) {
    pb::ClusterStatus status = cluster_of(5);
    take_down(status, 5);
    EXPECT_TRUE(may_be_stopped(status, "node-2").yes) << "every chunk is on another node that answers";
    report_of(status).mutable_nodes(1)->set_last(7);
    EXPECT_EQ(may_be_stopped(status, "node-2").why, "node-2 holds the only reachable intact replica of 7 chunks");
    EXPECT_FALSE(may_be_stopped(status, "node-2").yes);
    EXPECT_TRUE(may_be_stopped(status, "node-3").yes);
    // From seed 50000386: what a node says of itself may be older than what it holds.
    status.mutable_nodes(1)->mutable_chunks()->set_chunk_count(0);
    EXPECT_FALSE(may_be_stopped(status, "node-2").yes);
    report_of(status).set_rounds(0);
    EXPECT_NE(may_be_stopped(status, "node-2").why.find("being counted"), std::string::npos);
}

TEST(Maintenance, what_was_counted_before_a_node_came_or_went_says_nothing) {
    pb::ClusterStatus status = cluster_of(5);
    status.mutable_nodes(4)->set_up(false);
    EXPECT_NE(may_be_stopped(status, "node-2").why.find("node-5 went down after"), std::string::npos);
    status = cluster_of(5);
    report_of(status).set_current(false);
    EXPECT_NE(may_be_stopped(status, "node-2").why.find("are still being counted"), std::string::npos);
    status = cluster_of(5);
    report_of(status).mutable_nodes(1)->set_counted(false);
    EXPECT_FALSE(may_be_stopped(status, "node-2").yes) << "nobody knows what it holds";
    status = cluster_of(5);
    status.mutable_nodes(0)->clear_copies_report();
    EXPECT_FALSE(may_be_stopped(status, "node-2").yes) << "the leader is new";
    EXPECT_FALSE(copies_are_intact(status).yes);
}

TEST(Maintenance, copies_are_intact_when_each_chunk_has_as_many_as_promised) {
    pb::ClusterStatus status = cluster_of(5);
    EXPECT_TRUE(copies_are_intact(status).yes);
    EXPECT_EQ(copies_are_intact(status).why, "all 10 chunks are fully replicated");
    report_of(status).set_fewer(4);
    EXPECT_EQ(copies_are_intact(status).why, "4 of 10 chunks have fewer than 3 replicas");
    report_of(status).set_none(2);
    report_of(status).set_problem("node-4: its disk is full");
    EXPECT_EQ(
        copies_are_intact(status).why,
        "4 of 10 chunks have fewer than 3 replicas, and 2 of them have no reachable replica: their data is unreadable "
        "until a node with a replica returns (node-4: its disk is full)");
    EXPECT_FALSE(copies_are_intact(status).yes);
}

TEST(Maintenance, copies_are_not_known_to_be_intact_if_a_node_returns_while_the_status_is_gathered) {
    pb::ClusterStatus status = cluster_of(5);
    pb::PeerView::Peer& peer = *status.mutable_nodes(0)->mutable_view()->add_peers();
    peer.set_id("node-4");
    peer.set_route(pb::PeerView::RELAYED);
    EXPECT_TRUE(copies_are_intact(status).yes);
    peer.set_route(pb::PeerView::DOWN);
    EXPECT_FALSE(copies_are_intact(status).yes);
}

TEST(Maintenance, with_a_single_copy_of_each_chunk_a_node_that_holds_some_stays) {
    pb::ClusterStatus status = cluster_of(3);
    for (pb::NodeStatus& node : *status.mutable_nodes()) node.set_copies(1);
    EXPECT_EQ(may_be_stopped(status, "node-2").why,
              "the replication factor is 1, and node-2 holds the only replica of 10 chunks");
}

// New data there could not be written while too few of the nodes that it needs are up.
TEST(Maintenance, the_greatest_number_of_copies_that_any_file_shall_have_counts) {
    pb::ClusterStatus status = cluster_of(5);
    for (pb::NodeStatus& node : *status.mutable_nodes()) {
        pb::RaftConfiguration& members = *node.mutable_raft()->mutable_configuration();
        members.mutable_voters()->DeleteSubrange(3, 2);
        members.add_learners("node-4");
        members.add_learners("node-5");
    }
    for (const int node : {3, 4, 5}) take_down(status, node);
    EXPECT_TRUE(cluster_serves(status).yes) << "two of three copies";
    report_of(status).set_most_copies(5);
    EXPECT_EQ(cluster_serves(status).why, "only 2 of 5 nodes could store new file data, and 3 are needed");
}

TEST(Maintenance, a_stranger_is_no_node_of_the_cluster) {
    EXPECT_FALSE(may_be_stopped(cluster_of(3), "node-9").yes);
}

}  // namespace
}  // namespace sandstore
