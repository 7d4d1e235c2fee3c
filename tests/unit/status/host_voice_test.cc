// What a node answers for its host.
#include "services/status/host_voice.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "runtime/metrics.h"
#include "services/status/http_answers.h"
#include "services/status/index_names.h"
#include "services/status/problems.h"
#include "tests/unit/status/status_kit.h"

namespace sandstore {
namespace {

// Nodes 1 and 2 are on host a, and 3 and 4 on host b.
pb::ClusterStatus two_hosts() {
    pb::ClusterStatus status = status_kit::cluster_of(4);
    status.mutable_groups()->mutable_margin();
    for (int i = 0; i < 4; ++i) {
        pb::NodeStatus& node = *status.mutable_nodes(i);
        node.set_host(i < 2 ? "a" : "b");
        *node.mutable_raft()->mutable_voters() = node.raft().configuration().voters();
        node.mutable_node_profile()->set_id(node.id());
        node.mutable_node_profile()->set_host(node.host());
        for (pb::NodeStatus& each : *status.mutable_nodes())
            *each.mutable_raft()->mutable_configuration()->add_profiles() = node.node_profile();
    }
    return status;
}

HttpAnswerText for_host(std::string_view path, const pb::ClusterStatus& status, const QueryParameters& query = {}) {
    return find_status_route(path)->host_answer(status, "node-1", query);
}

TEST(HostMetrics, each_metric_is_described_once_with_the_series_of_all_drives) {
    MetricsRegistry first;
    MetricsRegistry second;
    first.gauge("a", "A.").set(1);
    first.declare("a_b", "Empty.", "gauge");
    second.gauge("a", "A.").set(2);
    second.gauge("a_b", "Empty.", {{"x", "# HELP"}}).set(3);
    second.counter("c_total", "C.").add();
    EXPECT_EQ(merge_metrics({first.render({{"drive", "1"}}), "", second.render({{"drive", "2"}})}),
              "# HELP a A.\n# TYPE a gauge\na{drive=\"1\"} 1\na{drive=\"2\"} 2\n"
              "# HELP a_b Empty.\n# TYPE a_b gauge\na_b{drive=\"2\",x=\"# HELP\"} 3\n"
              "# HELP c_total C.\n# TYPE c_total counter\nc_total{drive=\"2\"} 1\n");
}

TEST(HostVerdict, a_host_is_ready_while_one_of_its_nodes_is) {
    pb::ClusterStatus status = two_hosts();
    status.mutable_nodes(0)->mutable_chunks()->set_problem("the disk has failed");
    const HttpAnswerText verbose = for_host("/readyz", status, {{"verbose", ""}});
    EXPECT_EQ(verbose.code, 200);
    EXPECT_TRUE(verbose.body.ends_with("[!] drives: 1 of 2 are ready; node-1: the disk has failed\nready\n"))
        << verbose.body;
    status_kit::take_down(status, 2);
    EXPECT_EQ(for_host("/healthz", status).code, 503) << "the nodes of other hosts do not count";
    EXPECT_EQ(for_host("/readyz", status, {{"exclude", "chunks"}}).code, 200);
}

TEST(HostVerdict, maintenance_is_about_all_nodes_of_the_host) {
    const QueryParameters query{{"maintenance", ""}};
    const HttpAnswerText answer = for_host("/health", two_hosts(), query);
    EXPECT_EQ(answer.code, 412);
    EXPECT_NE(answer.body.find("without host a"), std::string::npos) << answer.body;
    EXPECT_EQ(find_status_route("/health")->answer(status_kit::cluster_of(4), "node-1", query).code, 200);
    EXPECT_EQ(for_host("/health", status_kit::cluster_of(4), query).code, 412) << "a server of release 0.6";
}

TEST(HostVerdict, the_same_directory_is_offline_once_for_each_host) {
    pb::ClusterStatus status = two_hosts();
    for (pb::NodeStatus& node : *status.mutable_nodes()) {
        pb::ReportedProblem& report = *node.add_problems();
        report.set_kind(pb::ReportedProblem::DRIVE_OFFLINE);
        report.set_subject("/data3");
        report.set_detail("it is empty");
        report.set_node_id(node.host() + "-3");
    }
    std::vector<std::string> found;
    for (const Problem& problem : problems_of(status)) {
        if (problem.kind == "drive_offline") found.push_back(problem.node + ": " + problem.message);
    }
    EXPECT_EQ(found, (std::vector<std::string>{"a-3: the drive /data3 of host a is offline: it is empty",
                                               "b-3: the drive /data3 of host b is offline: it is empty"}));
}

TEST(HostVerdict, margins_and_hosts_name_their_indices) {
    pb::ClusterStatus status;
    pb::GroupsReport& report = *status.mutable_groups();
    report.mutable_margin()->set_weakest_by_drives("shard 0 of index uuid1 (group 7)");
    report.mutable_margin()->set_weakest_by_hosts("shard 1 of index uuid1 (group 8)");
    report.add_hosts()->mutable_needed()->add_examples()->set_table("shard 0 of index uuid1");
    for (std::string* text : texts_with_indices(&status)) name_indices({{"uuid1", "logs"}}, text);
    EXPECT_EQ(status.SerializeAsString().find("uuid1"), std::string::npos);
}

}  // namespace
}  // namespace sandstore
