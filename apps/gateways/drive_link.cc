#include "apps/gateways/drive_link.h"

#include <sys/socket.h>

#include <algorithm>

#include "apps/common/server_socket.h"
#include "apps/gateways/minio_mode.h"
#include "runtime/features/coding.h"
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
constexpr uint64_t kOfflineReportUs = 4 * kDriveHeartbeatUs;

// Until then the cluster may make no promise, and would store replicas instead of stripes.
bool waits_for_host_label(const pb::NodeStatus& self) {
    const pb::RaftConfiguration& members = self.raft().configuration();
    return !self.node_profile().host().empty() && members.feature_level() >= feature::kAutoCoding &&
           !has_host_labels(members);
}

void report_offline_drives(Dispatcher& dispatcher, const Json::Value& reasons) {
    for (const std::string& directory : reasons.getMemberNames()) {
        pb::ReportedProblem problem;
        problem.set_kind(pb::ReportedProblem::DRIVE_OFFLINE);
        problem.set_subject(directory);
        problem.set_detail(reasons[directory].asString());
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

Task<> keep_drive_link(cluster::Router& router, HttpServer& http, std::function<bool()> is_starting) {
    const int link = minio_mode().supervisor;
    bool is_draining = false;
    for (bool is_eager = true;;) {
        const uint64_t pause_us = is_eager ? kEagerHeartbeatUs : kDriveHeartbeatUs;
        co_await router.sleep(pause_us);
        while (const std::optional<Json::Value> message = receive_drive_message(link)) {
            report_offline_drives(router.world().dispatcher, (*message)["offline"]);
            if (!(*message)["drain"].asBool() || std::exchange(is_draining, true)) continue;
            for (HttpDoor* door : http.doors()) door->stop_accepting();
        }
        const pb::NodeStatus self = co_await read_own_status(router);
        const bool is_ready = not_ready(self).empty();
        const bool is_preparing = is_starting() || (is_ready && waits_for_host_label(self));
        Json::Value heartbeat;
        heartbeat["ready"] = is_ready && !is_preparing;
        heartbeat["hung"] = has_hung_disk(self);
        heartbeat["drained"] = is_draining && std::ranges::none_of(http.doors(), &HttpDoor::is_busy);
        // One node at a time can hold the announcement, and any may end.
        announce_http_address("", flag_value("http_listen"));
        send_drive_message(link, heartbeat);
        is_eager = is_preparing || is_draining;
    }
}

}  // namespace sandstore
