// How the cluster is, and who belongs to it.
#include <optional>

#include "runtime/features/membership.h"
#include "runtime/members.h"
#include "runtime/pending_removals.h"
#include "runtime/text.h"
#include "runtime/tolerance.h"
#include "services/api/calls.h"
#include "services/status/departure.h"
#include "services/status/health.h"
#include "services/status/maintenance.h"
#include "services/status/membership_plan.h"
#include "services/status/problems.h"
#include "services/status/replicated_data.h"
#include "services/status/status_json.h"

namespace sandstore::api {
namespace {

using StepKind = MembershipStep::Kind;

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
    for (const DepartureWarning& warning : departure_warnings(status, {node}, after)) json.append(warning.text);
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

// One attempt at a change, or at a transfer of leadership.
Task<Message> send_step(s3::Router& router, Permit permit, const MembershipStep& step) {
    if (step.kind == StepKind::kPromoteStandby) {  // As for the command.
        permit.need.rights.push_back(
            {"cluster:PromoteNode", str_cat("arn:aws:cluster:::node/", step.change.changes(0).node_id())});
    }
    co_await permit.confirm();
    Message request;
    if (step.is_change()) {
        *request->mutable_change_membership() = step.change;
    } else {
        request->mutable_transfer_leadership();
    }
    co_return co_await router.ask_node("", pb::ACTOR_STATUS, 0, std::move(request));
}

// Carries out the planner's steps, also through an election, and returns the first one that is left to the caller:
// done, a refusal, or a wait for data to move. An attempt without a response may have succeeded, and the next status
// shows that.
Task<MembershipStep> advance(s3::Router& router, const Permit& permit, MembershipGoal* goal) {
    const uint64_t until_us = router.now_us() + s3::kElectionWaitUs;
    std::optional<StepKind> refused;
    std::string last_error;
    bool is_outcome_unknown = false;
    for (bool is_first = true;; is_first = false) {
        const pb::ClusterStatus status = co_await router.status_with_leader();
        std::optional<std::vector<pb::Group>> groups;
        if (!status.has_groups() && !status.leader_id().empty() && goal->kind == MembershipGoal::Kind::kRemove)
            groups = co_await router.groups("");
        MembershipStep step = next_step(status, *goal, groups ? &*groups : nullptr);
        goal->stage = step.stage;
        if (step.kind == StepKind::kDone || step.is_refusal() || step.awaits_data()) co_return step;
        if (refused == step.kind) s3::fail(kConflict, last_error);
        if (!step.why.empty()) last_error = step.why;
        if (step.kind == StepKind::kAwaitLeader || (!is_first && router.now_us() >= until_us)) {
            s3::fail(s3::kUnavailable,
                     str_cat(is_outcome_unknown ? "the change may or may not have been applied: " : "",
                             last_error.empty() ? "the membership is still changing" : last_error));
        }
        if (step.kind != StepKind::kAwaitChange) {
            const Message reply = co_await send_step(router, permit, step);
            const pb::Status& result = s3::status_of(reply);
            const bool is_preparation = step.kind == StepKind::kPromoteStandby || step.kind == StepKind::kHandOver;
            if (result.code() == pb::STATUS_OK && is_preparation) continue;
            // No further status is read, because a node that has removed itself gets none.
            if (result.code() == pb::STATUS_OK) {
                const bool drains = step.kind == StepKind::kBeginDrain || step.kind == StepKind::kRecordRemoval;
                step.kind = drains ? StepKind::kAwaitCount : StepKind::kDone;
                co_return step;
            }
            const bool is_unanswered = reply->has_request_failed() || result.code() == pb::STATUS_UNAVAILABLE ||
                                       result.code() == pb::STATUS_DEADLINE_EXCEEDED;
            is_outcome_unknown = is_outcome_unknown || is_unanswered;
            last_error = result.message();
            if (!is_unanswered && result.code() != pb::STATUS_EBUSY && result.code() != pb::STATUS_NOT_LEADER) {
                refused = step.kind;  // It is final only if the step is still needed.
                continue;
            }
        }
        co_await router.world().sleep(s3::kElectionPollUs);
    }
}

// Returns when the goal is reached, or only data has yet to move.
Task<> begin_goal(Call& call, MembershipGoal::Kind kind) {
    MembershipGoal goal;
    goal.kind = kind;
    goal.node = call.name;
    goal.force = kind == MembershipGoal::Kind::kShrink;  // Each request writes a declaration.
    const MembershipStep step = co_await advance(call.router, call.permit, &goal);
    if (step.is_refusal()) s3::fail(step.kind == StepKind::kNotMember ? kNotFound : kConflict, step.why);
}

// The removal of a node whose drain has begun. It does not begin one.
MembershipGoal removal_after_drain(const std::string& node) {
    return {.kind = MembershipGoal::Kind::kRemove, .node = node, .stage = DrainStage::kDraining};
}

// The node keeps draining. Returns false if the removal may still be recorded.
Task<bool> cancel_removal(s3::Router& router, std::string node) {
    const pb::ClusterStatus status = co_await router.status_with_leader();
    const pb::NodeStatus* leader = best_informed(status);
    if (leader == nullptr || leader->id() != status.leader_id()) co_return false;
    if (pending_removal_of(leader->raft().configuration(), node) == nullptr) co_return true;
    Message request;
    request->mutable_change_membership()->add_cancel_removals(node);
    const Message reply = co_await router.ask_node("", pb::ACTOR_STATUS, 0, std::move(request));
    co_return s3::status_of(reply).code() == pb::STATUS_OK;
}

// It ends, too, when anybody takes the draining back. It cancels the removal when its caller has lost the permission.
Task<> remove_when_drained(s3::Router& router, Permit permit, std::string node) {
    MembershipGoal goal = removal_after_drain(node);
    const auto warn = [&](std::string_view text, const std::string& reason) {
        router.world().dispatcher.logger().write(LogLevel::kWarning, router.wall_us(), "api", text,
                                                 {{"of", node}, {"reason", reason}});
    };
    std::string said;
    std::string denial;
    while (true) {
        co_await router.world().sleep(kLookEveryUs);
        try {
            if (!denial.empty()) {
                const bool is_cancelled = co_await cancel_removal(router, node);
                if (!is_cancelled) continue;
                warn("Decommission was cancelled", denial);
                co_return;
            }
            co_await permit.confirm();
            const MembershipStep step = co_await advance(router, permit, &goal);
            if (step.kind == StepKind::kDone || step.kind == StepKind::kNotDraining) co_return;
            if (step.is_refusal()) s3::fail(kConflict, step.why);
        } catch (const s3::Error& error) {
            if (error.code == s3::kAccessDenied) {
                denial = error.what();
            } else if (std::exchange(said, error.what()) != error.what()) {
                warn("Decommission is waiting", said);
            }
        }
    }
}

// From then on the leader finishes the removal, whatever becomes of this node. Returns whether it is done already.
Task<bool> record_removal(Call& call) {
    const pb::ClusterStatus status = co_await look_at(call.router, call.name);
    if (best_informed(status)->raft().configuration().feature_level() < feature::kPendingRemovals) co_return false;
    MembershipGoal goal = removal_after_drain(call.name);
    goal.is_recorded = true;
    const MembershipStep step = co_await advance(call.router, call.permit, &goal);
    co_return step.kind == StepKind::kDone;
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
    const bool is_read_only = co_await serves_only_reads(call.router);
    const ClusterHealth health = health_of(status);
    Json::Value json;
    Json::Value& reasons = json["reasons"] = Json::arrayValue;
    for (const Problem& problem : health.problems) {
        // The reason of a feed has included its advice since the first release that had feeds.
        reasons.append(problem.kind.starts_with("feed_") ? str_cat(problem.message, ". ", problem.advice)
                                                         : problem.message);
    }
    json["status"] = std::string(health.name(is_read_only));
    if (json["status"] == "unavailable") call.code = s3::kUnavailable.http;
    co_return json;
}

Answer get_status(Call& call) {
    const pb::ClusterStatus status = co_await call.api.named_status();
    co_return status_json(status);
}

Answer get_nodes(Call& call) {
    const pb::ClusterStatus status = co_await call.api.named_status();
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
    co_await begin_goal(call, MembershipGoal::Kind::kDrain);
    call.code = kAccepted;
    Json::Value node = co_await get_node(call);
    node["warnings"] = warnings_of(status, call.name, Departure::kDrain);
    co_return node;
}

Answer undrain(Call& call) {
    call.api.removals.erase(call.name);
    co_await look_at(call.router, call.name);
    co_await begin_goal(call, MembershipGoal::Kind::kUndrain);
    co_return co_await get_node(call);
}

Answer decommission(Call& call) {
    const pb::ClusterStatus status = co_await look_at(call.router, call.name);
    Json::Value node = co_await drain(call);
    node["warnings"] = warnings_of(status, call.name, Departure::kRemove);
    const bool is_done = co_await record_removal(call);
    call.api.removals.erase(call.name);
    if (!is_done) call.api.removals.emplace(call.name, remove_when_drained(call.router, call.permit, call.name));
    co_return node;
}

Answer remove_node(Call& call) {
    const pb::ClusterStatus status = co_await look_at(call.router, call.name);
    MembershipGoal goal = removal_after_drain(call.name);
    const MembershipStep step = co_await advance(call.router, call.permit, &goal);
    if (step.kind == StepKind::kImpossible) s3::fail(kConflict, step.why);
    if (step.kind != StepKind::kDone) {
        s3::fail(kConflict, str_cat(step.awaits_data() ? step.why : "the node is not drained", ": POST ",
                                    call.exchange.head().path(), "/decommission drains the node and then removes it"));
    }
    Json::Value json(Json::objectValue);
    const Json::Value warnings = warnings_of(status, call.name, Departure::kRemove);
    if (!warnings.empty()) json["warnings"] = warnings;
    co_return json;
}

Answer shrink(Call& call) {
    co_await begin_goal(call, MembershipGoal::Kind::kShrink);
    co_return Json::objectValue;
}

Answer get_tolerance(Call& call) {
    const pb::ClusterStatus status = co_await call.router.status_with_leader();
    const pb::NodeStatus* leader = best_informed(status);
    if (leader == nullptr || leader->id() != status.leader_id())
        s3::fail(s3::kUnavailable, "the cluster has no leader");
    co_return tolerance_json(leader->raft().configuration());
}

Answer set_tolerance(Call& call) {
    const uint32_t failures = parse_tolerance(call.name);
    if (failures == 0) s3::fail(kNotFound, str_cat("the number of failures must be from 1 to ", kPromisedFailuresMax));
    Message request;
    request->mutable_change_membership()->set_tolerate(failures);
    const Message reply = co_await call.router.ask_node("", pb::ACTOR_STATUS, 0, std::move(request));
    const pb::Status& result = s3::status_of(reply);
    if (result.code() != pb::STATUS_OK)
        s3::fail(result.code() == pb::STATUS_INVALID_ARGUMENT ? kConflict : s3::kUnavailable, result.message());
    call.code = kAccepted;
    co_return tolerance_json(reply->membership_changed().configuration());
}

}  // namespace sandstore::api
