#include "services/status/problem_gauges.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "net/sleep.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"
#include "services/status/health.h"
#include "services/status/host_checks.h"
#include "services/status/problems.h"

namespace sandstore {
namespace {

constexpr uint64_t kProblemsEveryUs = 10'000'000;
constexpr std::string_view kProblemsMetric = "sandstore_problems";
constexpr std::string_view kProblemsHelp =
    "On the leader, or on every node that has none: the problems that /health lists.";

Task<Message> ask_own_status(Dispatcher& dispatcher, bool local) {
    constexpr uint64_t kStatusMaxUs = 30'000'000;
    pb::ClusterStatusRequest request;
    request.set_local(local);
    const Awaited<Message> reply;
    dispatcher.ask(pb::ACTOR_STATUS, message_of(request), kStatusMaxUs, reply.callback());
    co_return co_await reply;
}

// NaN on all nodes but the leader, and while the margin is not known.
void export_margin(const std::optional<pb::FailureMargin>& margin, MetricsRegistry& metrics) {
    const auto set = [&](const char* domain, int32_t count) {
        metrics
            .gauge("sandstore_may_fail", "On the leader: how many more may fail before some data is unavailable.",
                   {{"domain", domain}})
            .set(margin ? count : std::numeric_limits<double>::quiet_NaN());
    };
    set("drive", margin ? margin->drives() : 0);
    set("host", margin ? margin->hosts() : 0);
}

}  // namespace

Task<> export_problems(event_base* base, Dispatcher& dispatcher) {
    dispatcher.metrics().gauge(kProblemsMetric, kProblemsHelp,
                               {{"kind", "unavailable"}, {"level", "critical"}, {"member", ""}});
    export_margin(std::nullopt, dispatcher.metrics());
    std::multiset<Gauge*> raised;
    while (true) {
        co_await sleep_on(base, kProblemsEveryUs);
        Message reply = co_await ask_own_status(dispatcher, true);
        if (reply->cluster_status().nodes().empty()) continue;
        const std::string leader = reply->cluster_status().leader_id();
        // A removed node knows no leader, but that says nothing about the cluster.
        const bool is_removed = reply->cluster_status().nodes(0).raft().removed();
        const bool is_silent = is_removed || (!leader.empty() && leader != dispatcher.node_id());
        // If all nodes of a large cluster asked each other, they would slow down the election.
        const bool votes =
            std::ranges::count(reply->cluster_status().nodes(0).raft().voters(), dispatcher.node_id()) > 0;
        const bool asks_all = !is_silent && (votes || !leader.empty());
        if (asks_all) reply = co_await ask_own_status(dispatcher, false);
        if (reply->cluster_status().nodes().empty()) continue;
        for (Gauge* gauge : std::exchange(raised, {})) gauge->set(0);
        export_margin(is_silent ? std::nullopt : failure_margin(reply->cluster_status()), dispatcher.metrics());
        if (is_silent) continue;
        const ClusterHealth health = health_of(reply->cluster_status());
        for (const Problem& problem : health.problems) {
            const MetricLabels labels = {
                {"kind", std::string(problem.kind)}, {"level", problem.severity()}, {"member", problem.node}};
            Gauge* gauge = *raised.insert(&dispatcher.metrics().gauge(kProblemsMetric, kProblemsHelp, labels));
            gauge->set(static_cast<double>(raised.count(gauge)));
        }
    }
}

}  // namespace sandstore
