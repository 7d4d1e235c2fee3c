#include "apps/operator/node_calls.h"

#include <algorithm>

#include "net/refusal_counter.h"
#include "net/transport.h"
#include "runtime/event_runtime.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"
#include "runtime/text.h"

namespace sandstore {

namespace {
constexpr uint64_t kStatusAttemptMinUs = 4'000'000;
}  // namespace

struct NodeCalls::Inside {
    explicit Inside(const std::vector<std::string>& servers) : runtime({.node_id = ""}, logger, metrics) {
        TransportOptions options = TransportOptions::of_client(pb::Hello::OPERATOR);
        options.give_up_after_dial = RefusalCounter(servers);
        options.equal_servers = servers;
        runtime.own_port({pb::PORT_TRANSPORT},
                         std::make_unique<Transport>(runtime.base(), runtime.dispatcher(), std::move(options)));
    }
    Logger logger;
    MetricsRegistry metrics;
    EventRuntime runtime;
    SystemClock clock;
};

NodeCalls::NodeCalls(std::vector<std::string> servers)
    : servers_(std::move(servers)), inside_(std::make_unique<Inside>(servers_)) {}
NodeCalls::~NodeCalls() = default;

uint64_t NodeCalls::now_us() const {
    return inside_->clock.monotonic_us();
}

void NodeCalls::pause(uint64_t microseconds) {
    inside_->runtime.run_until([] { return false; }, microseconds);
}

Message NodeCalls::ask(Message request, uint64_t timeout_us) {
    const auto attempt = [&] {
        std::vector<Question> questions;
        questions.push_back({server(), pb::ACTOR_STATUS, request.clone()});
        return std::move(ask_all(std::move(questions), timeout_us).front());
    };
    Message reply = attempt();
    // The transport returns a first request unsent if another server has completed its handshake sooner.
    const auto winner = std::ranges::find(servers_, reply->request_failed().status().leader_address());
    if (!reply->request_failed().not_sent() || winner == servers_.end()) return reply;
    current_ = static_cast<size_t>(winner - servers_.begin());
    return attempt();
}

std::vector<Message> NodeCalls::ask_all(std::vector<Question> questions, uint64_t timeout_us) {
    // One that comes after its time finds nobody: what it is written to outlives this call.
    struct Answers {
        std::vector<std::optional<Message>> all;
        size_t outstanding = 0;
    };
    const auto answers = std::make_shared<Answers>();
    answers->all.resize(questions.size());
    answers->outstanding = questions.size();
    for (size_t i = 0; i < questions.size(); ++i) {
        inside_->runtime.dispatcher().ask(
            Address("@" + questions[i].address, questions[i].actor, questions[i].instance),
            std::move(questions[i].request), timeout_us, [answers, i](Message reply) {
                answers->all[i] = std::move(reply);
                answers->outstanding--;
            });
    }
    // The requests end by themselves at their deadline.
    inside_->runtime.run_until([&] { return answers->outstanding == 0; }, 2 * timeout_us + 1'000'000);
    std::vector<Message> result;
    for (std::optional<Message>& answer : answers->all) {
        result.push_back(answer ? std::move(*answer) : request_failed(pb::STATUS_DEADLINE_EXCEEDED, "no response"));
    }
    return result;
}

std::optional<pb::ClusterStatus> NodeCalls::cluster_status(bool state_hash, uint64_t timeout_us, std::string* error,
                                                           uint32_t node_timeout_ms) {
    pb::ClusterStatusRequest request;
    request.set_node_timeout_ms(static_cast<uint32_t>(std::clamp<uint64_t>(timeout_us / 2'000, 1, node_timeout_ms)));
    request.set_state_hash(state_hash);
    return cluster_status(request, timeout_us, error);
}

std::optional<pb::ClusterStatus> NodeCalls::cluster_status(const pb::ClusterStatusRequest& request, uint64_t timeout_us,
                                                           std::string* error) {
    const uint64_t deadline_us = now_us() + timeout_us;
    const uint64_t attempt_us = std::max(
        kStatusAttemptMinUs, StatusTimeouts::of(request.node_timeout_ms(), request.state_hash()).response_us());
    error->clear();
    was_denied_ = false;
    std::optional<pb::ClusterStatus> of_minority;  // Is returned unless another server reaches the majority.
    size_t minority_server = 0;
    for (size_t tried = 0; tried < servers_.size(); ++tried) {
        const uint64_t started_us = now_us();
        if (started_us >= deadline_us) break;
        Message reply =
            ask(message_of(pb::ClusterStatusRequest(request)), std::min(attempt_us, deadline_us - started_us));
        const pb::Status& status =
            reply->has_cluster_status() ? reply->cluster_status().status() : reply->request_failed().status();
        if (reply->has_cluster_status() && status.code() == pb::STATUS_OK) {
            const auto is_cut_off = [](const pb::NodeStatus& node) { return node.view().cut_off(); };
            const pb::ClusterStatus& found = reply->cluster_status();
            if (!found.leader_id().empty() || std::ranges::none_of(found.nodes(), is_cut_off))
                return std::move(*reply->mutable_cluster_status());
            if (!of_minority) std::tie(of_minority, minority_server) = std::tie(found, current_);
        }
        if (status.code() == pb::STATUS_EACCES) {  // The others would say the same.
            was_denied_ = true;
            *error = str_cat("Permission denied: ", status.message());
            break;
        }
        str_append(error, error->empty() ? "" : "; ", server(), ": ", status.message());
        current_ = (current_ + 1) % servers_.size();
    }
    if (of_minority) current_ = minority_server;
    return of_minority;
}

void NodeCalls::learn(const pb::ClusterStatus& status) {
    for (const pb::NodeStatus& node : status.nodes()) {
        if (node.address().empty() || !node.up()) continue;
        if (std::find(servers_.begin(), servers_.end(), node.address()) == servers_.end()) {
            servers_.push_back(node.address());
        }
    }
}

std::string NodeCalls::why_no_status(const std::string& error) const {
    return was_denied_
               ? error
               : str_cat("cannot get the cluster status from any node (", error, "); check --servers and --timeout");
}

}  // namespace sandstore
