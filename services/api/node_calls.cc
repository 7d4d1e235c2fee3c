// How the cluster is, and who belongs to it.
#include "runtime/members.h"
#include "runtime/node_pools.h"
#include "runtime/node_profile.h"
#include "runtime/text.h"
#include "services/api/calls.h"
#include "services/status/departure.h"
#include "services/status/feed_status.h"
#include "services/status/maintenance.h"
#include "services/status/replicated_data.h"
#include "services/status/status_json.h"

namespace sandstore::api {
namespace {

using Change = pb::ChangeMembership::Change;

constexpr uint64_t kLookEveryUs = 1'000'000;

bool is_leaving(const pb::NodeStatus& informed, const std::string& node) {
    return std::ranges::count(informed.raft().configuration().leaving(), node) > 0;
}

// Why it cannot be removed without a loss. Empty: it can.
std::string what_keeps(const pb::ClusterStatus& status, const std::string& node) {
    const Verdict drained = is_drained(status, node);
    return drained.yes ? "" : drained.why;
}

Json::Value remaining_on(const pb::ClusterStatus& status, const pb::NodeStatus& informed, const std::string& node) {
    Json::Value json;
    json["chunks"] = 0;
    if (informed.copies_report().rounds() == 0) json["counted"] = false;
    for (const pb::CopiesReport::Node& count : informed.copies_report().nodes()) {
        if (count.node_id() == node) json["chunks"] = count.places();
    }
    json["ranges"] = ranges_on(status, node).replicas();
    return json;
}

Json::Value warnings_of(const pb::ClusterStatus& status, const std::string& node, Departure departure) {
    Json::Value json(Json::arrayValue);
    const pb::NodeStatus* informed = best_informed(status);
    if (informed == nullptr || !members_of(informed->raft().configuration()).contains(node)) return json;
    const pb::RaftConfiguration after = after_departure(informed->raft().configuration(), {node}, departure);
    for (const std::string& warning : departure_warnings(status, {node}, after)) json.append(warning);
    return json;
}

// With a leader, who knows the node as a member.
Task<pb::ClusterStatus> look_at(s3::Router& router, std::string node) {
    const pb::ClusterStatus status = co_await router.status_with_leader();
    const pb::NodeStatus* leader = best_informed(status);
    if (leader == nullptr || leader->id() != status.leader_id())
        s3::fail(s3::kUnavailable, "the cluster has no leader");
    if (!members_of(leader->raft().configuration()).contains(node))
        s3::fail(kNotFound, str_cat(node, " is not a member of the cluster"));
    co_return status;
}

bool is_applied(const pb::ClusterStatus& status, Change::Kind kind, const std::string& node) {
    const pb::NodeStatus* leader = best_informed(status);
    if (leader == nullptr || leader->id() != status.leader_id()) return false;
    if (!members_of(leader->raft().configuration()).contains(node)) return kind == Change::REMOVE;
    return kind != Change::REMOVE && is_leaving(*leader, node) == (kind == Change::LEAVE);
}

// Retries through an election. An attempt without a response may have succeeded, so the membership is read first.
Task<> change(s3::Router& router, const Permit& permit, Change::Kind kind, std::string node) {
    const uint64_t until_us = router.now_us() + s3::kElectionWaitUs;
    bool is_outcome_unknown = false;
    while (true) {
        co_await permit.confirm();
        Message request;
        Change* step = request->mutable_change_membership()->add_changes();
        step->set_kind(kind);
        step->set_node_id(node);
        const Message reply = co_await router.ask_node("", pb::ACTOR_STATUS, 0, std::move(request));
        const pb::Status& status = s3::status_of(reply);
        if (status.code() == pb::STATUS_OK) co_return;
        const bool is_unanswered = reply->has_request_failed() || status.code() == pb::STATUS_UNAVAILABLE ||
                                   status.code() == pb::STATUS_DEADLINE_EXCEEDED;
        is_outcome_unknown = is_outcome_unknown || is_unanswered;
        const bool is_transient =
            is_unanswered || status.code() == pb::STATUS_EBUSY || status.code() == pb::STATUS_NOT_LEADER;
        if (is_transient) co_await router.world().sleep(s3::kElectionPollUs);
        if (is_outcome_unknown) {
            const pb::ClusterStatus current = co_await router.status_with_leader();
            if (is_applied(current, kind, node)) co_return;
        }
        if (!is_transient) s3::fail(kConflict, status.message());
        if (router.now_us() >= until_us) {
            s3::fail(
                s3::kUnavailable,
                str_cat(is_outcome_unknown ? "the change may or may not have been applied: " : "", status.message()));
        }
    }
}

// A node that is down tells of no replicas: the first group knows.
Task<> remove(s3::Router& router, const Permit& permit, std::string node) {
    const std::vector<pb::Group> groups = co_await router.groups("");
    for (const pb::Group& group : groups) {
        if (group.gone_at_us() == 0 && std::ranges::count(group.replicas(), node, &pb::GroupReplica::node) > 0) {
            s3::fail(s3::kUnavailable, str_cat("Raft group ", group.id(), " has not removed the node yet"));
        }
    }
    co_await change(router, permit, Change::REMOVE, node);
}

// It ends, too, when anybody takes the draining back, or when its caller has lost the permission.
Task<> remove_when_drained(s3::Router& router, Permit permit, std::string node) {
    std::string said;
    while (true) {
        co_await router.world().sleep(kLookEveryUs);
        try {
            const pb::ClusterStatus status = co_await look_at(router, node);
            if (!is_leaving(*best_informed(status), node)) co_return;
            if (!what_keeps(status, node).empty()) continue;
            co_await remove(router, permit, node);
            co_return;
        } catch (const s3::Error& error) {
            if (error.code == kNotFound) co_return;
            if (error.code == s3::kAccessDenied) {
                router.world().dispatcher.logger().write(LogLevel::kWarning, router.wall_us(), "api",
                                                         "Decommission was cancelled",
                                                         {{"of", node}, {"reason", error.what()}});
                co_return;
            }
            if (std::exchange(said, error.what()) == error.what()) continue;
            router.world().dispatcher.logger().write(LogLevel::kWarning, router.wall_us(), "api",
                                                     "Decommission is waiting", {{"of", node}, {"reason", said}});
        }
    }
}

}  // namespace

Json::Value nodes_of(const pb::ClusterStatus& status) {
    Json::Value nodes = status_json(status)["nodes"];
    const pb::NodeStatus* informed = best_informed(status);
    for (Json::Value& line : nodes) {
        const std::string id = line["id"].asString();
        if (informed == nullptr || !members_of(informed->raft().configuration()).contains(id)) {
            line["state"] = "outside";
        } else if (!is_leaving(*informed, id)) {
            line["state"] = "active";
        } else {
            line["waits_for"] = what_keeps(status, id);
            line["state"] = line["waits_for"] == "" ? "drained" : "draining";
            line["remaining"] = remaining_on(status, *informed, id);
        }
    }
    return nodes;
}

Task<pb::ClusterStatus> ClusterApi::named_status() {
    std::optional<pb::ClusterStatus> status;
    if (ask_status != nullptr) {
        const Awaited<std::optional<pb::ClusterStatus>> answer;
        (*ask_status)({}, [done = answer.callback()](const pb::ClusterStatus* given, const std::string& /*error*/) {
            done(given == nullptr ? std::nullopt : std::optional(*given));
        });
        status = co_await answer;
    }
    if (status) co_return std::move(*status);
    co_return co_await store.router().status(false);  // It reports a failure in the API's terms.
}

Answer get_health(Call& call) {
    const pb::ClusterStatus status = co_await call.api.named_status();
    const std::string lost = co_await call.router.lost_partner();
    const Verdict serves = cluster_serves(status);
    const Verdict intact = copies_are_intact(status);
    Json::Value json;
    Json::Value& reasons = json["reasons"] = Json::arrayValue;
    if (!serves.yes || !intact.yes) reasons.append(serves.yes ? intact.why : serves.why);
    for (const Json::Value& node : nodes_of(status)) {
        if (!node["up"].asBool() && node["state"] != "outside") reasons.append(node["id"].asString() + " is down");
    }
    for (const std::string& warning : warnings(status)) reasons.append(warning);
    std::vector<Problem> of_feeds;
    for (const pb::NodeStatus& node : status.nodes()) add_feed_problems(node, &of_feeds);
    for (const Problem& problem : of_feeds) reasons.append(str_cat(problem.message, ". ", problem.advice));
    json["status"] = !lost.empty()     ? "read-only"
                     : !serves.yes     ? "unavailable"
                     : reasons.empty() ? "healthy"
                                       : "degraded";
    if (json["status"] == "unavailable") call.code = s3::kUnavailable.http;
    co_return json;
}

Answer get_status(Call& call) {
    const pb::ClusterStatus status = co_await call.api.named_status();
    co_return status_json(status);
}

Answer get_nodes(Call& call) {
    const pb::ClusterStatus status = co_await call.router.status(false);
    co_return nodes_of(status);
}

Answer get_node(Call& call) {
    const pb::ClusterStatus status = co_await call.api.named_status();
    Json::Value nodes = nodes_of(status);
    for (Json::Value& line : nodes) {
        if (line["id"] != call.name) continue;
        line["drain_warnings"] = warnings_of(status, call.name, Departure::kDrain);
        line["removal_warnings"] = warnings_of(status, call.name, Departure::kRemove);
        co_return line;
    }
    s3::fail(kNotFound, "no such node");
}

Answer get_groups(Call& call) {
    const std::vector<pb::Group> tables = co_await call.router.groups("");
    const pb::ClusterStatus status = co_await call.router.status(false);
    co_return groups_json(status, tables);
}

Answer drain(Call& call) {
    const pb::ClusterStatus status = co_await look_at(call.router, call.name);
    const pb::RaftConfiguration& members = best_informed(status)->raft().configuration();
    if (!is_leaving(*best_informed(status), call.name)) {
        const PoolSizes staying = staying_nodes(members);
        const bool is_last = is_data_node(members, call.name)
                                 ? pool_size(staying, kDataPool) <= 1
                                 : std::ssize(members_of(members)) <= members.leaving_size() + 1;
        if (is_last) s3::fail(kConflict, "no other node can store chunks; add a node first");
        co_await change(call.router, call.permit, Change::LEAVE, call.name);
    }
    call.code = kAccepted;
    Json::Value node = co_await get_node(call);
    node["warnings"] = warnings_of(status, call.name, Departure::kDrain);
    co_return node;
}

Answer undrain(Call& call) {
    call.api.removals.erase(call.name);
    const pb::ClusterStatus status = co_await look_at(call.router, call.name);
    if (is_leaving(*best_informed(status), call.name))
        co_await change(call.router, call.permit, Change::STAY, call.name);
    co_return co_await get_node(call);
}

Answer decommission(Call& call) {
    const pb::ClusterStatus status = co_await look_at(call.router, call.name);
    Json::Value node = co_await drain(call);
    node["warnings"] = warnings_of(status, call.name, Departure::kRemove);
    call.api.removals.erase(call.name);
    call.api.removals.emplace(call.name, remove_when_drained(call.router, call.permit, call.name));
    co_return node;
}

Answer remove_node(Call& call) {
    const pb::ClusterStatus status = co_await look_at(call.router, call.name);
    if (const std::string why = what_keeps(status, call.name); !why.empty()) {
        s3::fail(kConflict, str_cat(why, ": POST ", call.exchange.head().path(),
                                    "/decommission drains the node and then removes it"));
    }
    co_await remove(call.router, call.permit, call.name);
    Json::Value json(Json::objectValue);
    const Json::Value warnings = warnings_of(status, call.name, Departure::kRemove);
    if (!warnings.empty()) json["warnings"] = warnings;
    co_return json;
}

// Repeating the declaration changes nothing, so an attempt without a response is simply retried.
Answer shrink(Call& call) {
    const uint64_t until_us = call.router.now_us() + s3::kElectionWaitUs;
    while (true) {
        const pb::ClusterStatus status = co_await call.router.status_with_leader();
        const pb::NodeStatus* leader = best_informed(status);
        if (leader == nullptr || leader->id() != status.leader_id())
            s3::fail(s3::kUnavailable, "the cluster has no leader");
        co_await call.permit.confirm();
        Message request;
        *request->mutable_change_membership()->mutable_expected_nodes() = declared_size(leader->raft().configuration());
        const Message reply = co_await call.router.ask_node("", pb::ACTOR_STATUS, 0, std::move(request));
        const pb::Status& result = s3::status_of(reply);
        if (result.code() == pb::STATUS_OK) co_return Json::objectValue;
        if (result.code() == pb::STATUS_INVALID_ARGUMENT) s3::fail(kConflict, result.message());
        if (call.router.now_us() >= until_us) s3::fail(s3::kUnavailable, result.message());
        co_await call.router.world().sleep(s3::kElectionPollUs);
    }
}

}  // namespace sandstore::api
