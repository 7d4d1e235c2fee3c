#include "apps/gateways/drive_link.h"

#include <sys/socket.h>

#include <algorithm>

#include "apps/common/server_socket.h"
#include "apps/gateways/drive_membership.h"
#include "apps/gateways/minio_mode.h"
#include "runtime/flag_environment.h"
#include "runtime/json/strict_json.h"
#include "runtime/message_of.h"
#include "runtime/tolerance.h"
#include "services/objects/router.h"
#include "services/status/http_server.h"
#include "services/status/readiness.h"

namespace sandstore {
namespace {

constexpr uint64_t kDriveHeartbeatUs = 500'000;
constexpr uint64_t kEagerHeartbeatUs = 50'000;  // While the supervisor waits for a start or a drain.
constexpr uint64_t kRepeatNewsUs = 10'000'000;
constexpr uint64_t kOfflineReportUs = 4 * kDriveHeartbeatUs;

// A server of an earlier release makes no promise until its operator chooses one.
void suggest_tolerance(cluster::Router& router, const pb::NodeStatus& self) {
    constexpr size_t kDrivesForTwoFailures = 5;
    if (promised_failures(self.raft().configuration()) != 0 || minio_mode().drives < kDrivesForTwoFailures ||
        self.raft().role() != pb::RoleChanged::LEADER) {
        return;
    }
    router.world().dispatcher.logger().write(
        LogLevel::kWarning, router.wall_us(), "main",
        "Metadata has three replicas, so the loss of two drives can stop a bucket. For five replicas, finish the "
        "upgrade with `sandstore cluster raise-features`, and run `sandstore cluster tolerate 2`",
        {{"drives", minio_mode().drives}});
}

void report_offline_drives(Dispatcher& dispatcher, const Json::Value& message) {
    const Json::Value& reasons = message["offline"];
    for (const std::string& directory : reasons.getMemberNames()) {
        pb::ReportedProblem problem;
        problem.set_kind(pb::ReportedProblem::DRIVE_OFFLINE);
        problem.set_subject(directory);
        problem.set_detail(reasons[directory].asString());
        problem.set_node_id(message["offline_nodes"][directory].asString());
        problem.set_lifetime_us(kOfflineReportUs);
        dispatcher.send(pb::ACTOR_STATUS, message_of(std::move(problem)));
    }
}

Task<pb::NodeStatus> read_own_status(cluster::Router& router) {
    try {
        const pb::ClusterStatus status = co_await router.status(true);
        co_return status.nodes().empty() ? pb::NodeStatus() : status.nodes(0);
    } catch (const std::runtime_error&) {
        co_return pb::NodeStatus();  // It is not ready.
    }
}

}  // namespace

void send_drive_message(int link, const Json::Value& message) {
    const std::string text = json_line(message);
    ::send(link, text.data(), text.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
}

std::optional<Json::Value> receive_drive_message(int link) {
    char buffer[64 << 10];
    const ssize_t bytes = ::recv(link, buffer, sizeof(buffer), MSG_DONTWAIT);
    std::string ignored;
    return bytes > 0 ? parse_json(std::string_view(buffer, bytes), &ignored) : std::nullopt;
}

// A number that the operator has chosen stays.
Task<> settle_tolerance(cluster::Router& router, uint64_t until_us) {
    co_await await_founding_drives(router);
    while (router.now_us() < until_us || minio_mode().forming != 0) {
        const pb::NodeStatus self = co_await read_own_status(router);
        const pb::RaftConfiguration& members = self.raft().configuration();
        const bool is_labeled = !members.voters().empty() && unrecorded_roles(self, members).empty();
        if (is_labeled && (minio_mode().tolerate == 0 || members.tolerate() != 0)) break;
        if (is_labeled) {
            pb::ChangeMembership request;
            request.set_tolerate(minio_mode().tolerate);
            request.set_if_configuration_index(self.raft().configuration_index());
            co_await router.ask_node("", pb::ACTOR_STATUS, 0, message_of(std::move(request)));
        }
        co_await router.sleep(kEagerHeartbeatUs);
    }
    co_await await_founding_votes(router);
}

Task<> keep_drive_link(cluster::Router& router, HttpServer& http, std::function<bool()> is_starting) {
    const int link = minio_mode().supervisor;
    std::optional<Task<>> settling;  // Until it is done, the cluster may store less than the server promises.
    std::optional<Task<>> growing, recoding;
    uint64_t told_index = 0, tell_again_us = 0;
    bool is_draining = false;
    for (bool is_eager = true;;) {
        const uint64_t pause_us = is_eager ? kEagerHeartbeatUs : kDriveHeartbeatUs;
        co_await router.sleep(pause_us);
        while (const std::optional<Json::Value> message = receive_drive_message(link)) {
            report_offline_drives(router.world().dispatcher, *message);
            if (!(*message)["drain"].asBool() || std::exchange(is_draining, true)) continue;
            for (HttpDoor* door : http.doors()) door->stop_accepting();
        }
        const pb::NodeStatus self = co_await read_own_status(router);
        const bool is_ready = not_ready(self).empty();
        if (is_ready && !settling) {
            suggest_tolerance(router, self);
            recoding.emplace(drop_outgrown_coding(router));
            settling.emplace(settle_tolerance(router, UINT64_MAX));
        }
        if (!growing || growing->is_done()) growing.emplace(follow_growth(router, self));
        const bool is_preparing = is_starting() || (settling && !settling->is_done());
        Json::Value heartbeat;
        heartbeat["ready"] = is_ready && !is_preparing;
        heartbeat["hung"] = has_hung_disk(self);
        heartbeat["drained"] = is_draining && std::ranges::none_of(http.doors(), &HttpDoor::is_busy);
        heartbeat["removed"] = self.raft().removed() && !self.raft().configuration().removed().empty();
        // The list of members is long and rarely changes. A link can drop a message, so it is repeated now and then.
        if (is_eager || told_index != self.raft().configuration_index() || router.now_us() >= tell_again_us) {
            heartbeat["news"] = cluster_news(router, self);
            heartbeat["news_index"] = Json::UInt64{self.raft().configuration_index()};
            if (!heartbeat["news"].isNull()) told_index = self.raft().configuration_index();
            tell_again_us = router.now_us() + kRepeatNewsUs;
        }
        // One node at a time can hold the announcement, and any may end.
        if (minio_mode().is_on) announce_http_address("", flag_value("http_listen"));
        send_drive_message(link, heartbeat);
        is_eager = is_preparing || is_draining;
    }
}

}  // namespace sandstore
