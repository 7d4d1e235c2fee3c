// Holds each kind of problem in a crafted status, and compares the verdict with everything that derives from it.
// tests/cluster/verdict_test.py does the same with real faults, and also covers the commands and other protocols.
#include "services/status/health.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/json/strict_json.h"
#include "services/status/http_answers.h"
#include "services/status/problems.h"
#include "tests/unit/status/status_kit.h"

namespace sandstore {
namespace {

using HealthState = ClusterHealth::State;
using SearchColor = ClusterHealth::Color;
using Cluster = pb::ClusterStatus;

enum class HeldEffect : uint8_t { kWarns, kFailsCheck, kUnavailable };
enum class SecondNode : uint8_t { kServes, kOnlyReads, kServesNothing };

struct HeldProblem {
    std::string_view kind;
    std::function<void(Cluster&)> hold;
    HeldEffect effect = HeldEffect::kWarns;
    SecondNode node = SecondNode::kServes;
    bool has_table_quorum = true;
    SearchColor color = SearchColor::kGreen;
};

pb::NodeStatus& second(Cluster& status) {
    return *status.mutable_nodes(1);
}

pb::PeerView::Peer& link_to_third(Cluster& status) {
    pb::PeerView::Peer& peer = *second(status).mutable_view()->add_peers();
    peer.set_id("node-3");
    return peer;
}

std::function<void(Cluster&)> reported(pb::ReportedProblem::Kind kind, const char* subject = "it") {
    return [=](Cluster& status) {
        pb::ReportedProblem& report = *second(status).add_problems();
        report.set_kind(kind);
        report.set_subject(subject);
        report.set_detail("the detail");
    };
}

std::function<void(Cluster&)> without_majority(uint64_t tables, uint64_t shards) {
    return [=](Cluster& status) {
        pb::GroupsReport::Finding& finding = *status.mutable_groups()->mutable_unavailable();
        finding.set_count(tables + shards);
        finding.set_shards(shards);
        finding.add_examples()->set_table("table t");
    };
}

void lose_leader(Cluster& status) {
    status.clear_leader_id();
    for (pb::NodeStatus& node : *status.mutable_nodes()) node.mutable_raft()->clear_leader_id();
}

std::vector<HeldProblem> held_warnings() {
    using Report = pb::ReportedProblem;
    const auto measures = [](Cluster& status) { return second(status).mutable_view()->mutable_measures(); };
    const auto condition = [](Cluster& status) { return second(status).mutable_view()->mutable_condition(); };
    const auto members = [](Cluster& status) {
        pb::RaftStatus& raft = *status.mutable_nodes(0)->mutable_raft();
        *raft.mutable_voters() = raft.configuration().voters();  // best_informed() skips a node that lists none.
        return raft.mutable_configuration();
    };
    return {
        {"broken_link", [](Cluster& status) { link_to_third(status).set_route(pb::PeerView::RELAYED); }},
        {"poor_link", [](Cluster& status) { link_to_third(status).set_poor_link(true); }},
        {"certificate_expires", reported(Report::CERTIFICATE_EXPIRES)},
        {"identities_filling", reported(Report::IDENTITIES_FILLING)},
        {"provider_unreachable", reported(Report::PROVIDER_UNREACHABLE)},
        {"redundancy_unmet", reported(Report::REDUNDANCY_UNMET)},
        {"clock_offset", [=](Cluster& status) { measures(status)->set_clock_disputed(true); }},
        {"slow_disk", [=](Cluster& status) { measures(status)->set_lasting_disk_latency_us(300'000); }},
        {"disk_failed", [](Cluster& status) { second(status).mutable_chunks()->add_disks()->set_problem("EIO"); }},
        {"disk_full", [](Cluster& status) { second(status).mutable_chunks()->set_disk_total_bytes(1 << 30); }},
        {"low_space", [](Cluster& status) { second(status).mutable_chunks()->set_chunk_count_max(11); }},
        {"slow_scrub",
         [](Cluster& status) { second(status).mutable_chunks()->mutable_scrub()->set_pass_us(UINT64_MAX); }},
        {"feed_behind", [](Cluster& status) { second(status).add_feeds()->set_state("failing"); }},
        {"feed_stopped", [](Cluster& status) { second(status).add_feeds()->set_state("stopped"); }},
        {"feed_gap", [](Cluster& status) { second(status).add_feeds()->set_gaps(1); }},
        {"feed_deletes_held", [](Cluster& status) { second(status).add_feeds()->set_held_deletes(1); }},
        {"key_rotation", [](Cluster& status) { second(status).mutable_keys()->set_problem("no such file"); }},
        {"command_unfinished", [=](Cluster& status) { members(status)->add_unfinished_commands()->set_id("restore"); }},
        {"removal_pending", [=](Cluster& status) { members(status)->add_pending_removals()->set_node_id("node-3"); }},
        {"maintenance", [](Cluster& status) { status_kit::report_of(status).set_maintenance(true); }},
        {"warning", [](Cluster& status) { second(status).add_failing_jobs()->set_job("maintenance mode"); }},
        {"node_down", [](Cluster& status) { status_kit::take_down(status, 2); }, HeldEffect::kWarns,
         SecondNode::kServesNothing},
        {"node_not_ready", [](Cluster& status) { second(status).mutable_chunks()->set_problem("EIO"); },
         HeldEffect::kWarns, SecondNode::kOnlyReads},
        {"node_unreliable", [=](Cluster& status) { condition(status)->set_probation(pb::PROBATION_DELAYS); },
         HeldEffect::kWarns, SecondNode::kServesNothing},
    };
}

std::vector<HeldProblem> held_problems() {
    using enum HeldEffect;
    using enum SecondNode;
    using Report = pb::ReportedProblem;
    std::vector<HeldProblem> all = {
        {"under_replicated", [](Cluster& status) { status_kit::report_of(status).set_fewer(1); }, kFailsCheck},
        {"drive_offline", reported(Report::DRIVE_OFFLINE), kFailsCheck},
        {"service_errors", reported(Report::SERVICE_ERRORS), kFailsCheck},
        {"log_stuck", reported(Report::LOG_STUCK, "7"), kFailsCheck, kServes, false, SearchColor::kYellow},
        {"log_stuck", reported(Report::LOG_STUCK, "0"), kFailsCheck, kServes, false, SearchColor::kRed},
        {"memory_exhausted", [](Cluster& status) { second(status).mutable_memory()->set_full(true); }, kUnavailable},
        {"unavailable", without_majority(1, 0), kUnavailable, kServes, false},
        {"unavailable", without_majority(0, 1), kUnavailable, kServes, true, SearchColor::kRed},
        {"unavailable", lose_leader, kUnavailable, kServesNothing, false, SearchColor::kRed},
    };
    for (HeldProblem& warning : held_warnings()) all.push_back(std::move(warning));
    return all;
}

HttpAnswerText response_to(std::string_view path, const Cluster& status) {
    return find_status_route(path)->answer(status, "node-2", {});
}

TEST(Health, every_kind_of_problem_has_a_row) {
    const std::vector<HeldProblem> rows = held_problems();
    for (const std::string_view kind : kProblemKinds)
        EXPECT_GT(std::ranges::count(rows, kind, &HeldProblem::kind), 0) << kind;
}

TEST(Health, all_reporters_follow_the_verdict_for_each_kind) {
    for (const HeldProblem& row : held_problems()) {
        SCOPED_TRACE(row.kind);
        Cluster status = status_kit::cluster_of(3);
        row.hold(status);
        const ClusterHealth health = health_of(status);
        const auto problem = std::ranges::find(health.problems, row.kind, &Problem::kind);
        ASSERT_NE(problem, health.problems.end());
        const bool passes = row.effect == HeldEffect::kWarns;
        EXPECT_EQ(health.state,
                  row.effect == HeldEffect::kUnavailable ? HealthState::kUnavailable : HealthState::kDegraded);
        EXPECT_EQ(health.passes, passes);
        EXPECT_EQ(health.has_table_quorum(), row.has_table_quorum);
        EXPECT_EQ(health.search_color(), row.color);

        const HttpAnswerText check = response_to("/health", status);
        EXPECT_EQ(check.code, passes ? 200 : 503);
        EXPECT_NE(check.body.find(problem->message), std::string::npos) << check.body;
        std::string error;
        const Json::Value json = parse_json(response_to("/status", status).body, &error).value();
        EXPECT_EQ(json["health"]["status"].asString(), health.name());
        EXPECT_EQ(json["health"]["yes"].asBool(), passes);
        std::set<std::string> kinds;
        for (const Json::Value& listed : json["problems"]) kinds.insert(listed["kind"].asString());
        EXPECT_TRUE(kinds.contains(std::string(row.kind)));

        Cluster local;
        *local.add_nodes() = second(status);
        EXPECT_EQ(node_serves(local, NodeUse::kWrites).yes, row.node == SecondNode::kServes);
        EXPECT_EQ(node_serves(local, NodeUse::kReads).yes, row.node != SecondNode::kServesNothing);
        EXPECT_EQ(response_to("/readyz", local).code == 200, row.node == SecondNode::kServes);
    }
}

}  // namespace
}  // namespace sandstore
