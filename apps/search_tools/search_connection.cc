#include "apps/search_tools/search_connection.h"

#include <algorithm>
#include <random>

#include "actors/table/search_maintenance.h"
#include "apps/search_tools/tools.h"
#include "client/client_actor.h"
#include "client/security.h"
#include "net/sleep.h"
#include "net/transport.h"
#include "runtime/message_of.h"
#include "runtime/status_reason.h"
#include "services/search/catalog/names_by_uuid.h"
#include "services/status/status_json.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kLoopSliceUs = 1'000'000;
constexpr uint64_t kVerifyTimeoutUs = 3'600'000'000;
// A command leaves the catalog's periodic repair to the nodes.
constexpr uint64_t kNoRepairIntervalUs = uint64_t{365} * 86'400'000'000;

class MaintenanceClient final : public Actor {
 public:
    void receive(Message message, Context& context) override {
        if (message->has_mutation()) message->mutable_mutation()->set_filler(std::string(kSearchMaintenanceMark));
        client_.receive(std::move(message), context);
    }

 private:
    ClientActor client_;
};

std::string system_random_bytes(size_t count) {
    std::random_device device;
    std::string bytes(count, '\0');
    for (char& byte : bytes) byte = static_cast<char>(device());
    return bytes;
}

}  // namespace

SearchConnection::SearchConnection(const ClientOptions& options) {
    TransportOptions transport = TransportOptions::of_client(pb::Hello::CLIENT);
    transport.equal_servers = options.servers;
    if (const ClientStatus status = configure_security(options, &transport); !status.ok()) {
        illegal_argument(status.text());
    }
    Dispatcher& dispatcher = runtime_.dispatcher();
    runtime_.own_port({pb::PORT_TRANSPORT},
                      std::make_unique<Transport>(runtime_.base(), dispatcher, std::move(transport)));
    const auto make_client = [] { return std::make_unique<MaintenanceClient>(); };
    dispatcher.add_actor({{pb::ACTOR_CLIENT}, make_client});
    pb::StartClient start;
    for (const std::string& server : options.servers) start.add_servers(server);
    start.set_retry_min_ms(options.retry_min_ms);
    start.set_retry_max_ms(options.retry_max_ms);
    dispatcher.send(Address(pb::ACTOR_CLIENT), message_of(std::move(start)));
    router_.emplace(cluster::World{.dispatcher = dispatcher,
                                   .nodes = addresses_,
                                   .make_client = make_client,
                                   .sleep = std::bind_front(sleep_on, runtime_.base()),
                                   .random = system_random_bytes,
                                   .timeout_us = options.timeout_us,
                                   .is_outside = true,
                                   .mutation_mark = std::string(kSearchMaintenanceMark)});
    catalog_options_.repair_interval_us = kNoRepairIntervalUs;
    mirror_.emplace(*router_, catalog_options_);
    caller_.emplace(router_->world());
    learn_nodes();
}

void SearchConnection::run_until(const std::function<bool()>& is_done) {
    while (!is_done()) {
        runtime_.run_until(is_done, kLoopSliceUs);
        if (const auto& why = runtime_.dispatcher().stop_reason()) fail(500, "exception", *why);
    }
}

void SearchConnection::learn_nodes() {
    const Message reply = wait(router_->ask_root(message_of(pb::ClusterStatusRequest())));
    for (const pb::NodeStatus& node : reply->cluster_status().nodes()) {
        if (!node.address().empty()) addresses_[node.id()] = node.address();
    }
    const pb::NodeStatus* informed = best_informed(reply->cluster_status());
    if (informed != nullptr) feature_level_ = informed->raft().configuration().feature_level();
}

Task<ReplicaAnswer> SearchConnection::ask_replica(uint32_t group, std::string node, ShardRequest::Kind kind,
                                                  std::string body) {
    const bool verifies = kind == ShardRequest::Kind::kVerify;
    const uint64_t timeout_us = verifies ? kVerifyTimeoutUs : router_->world().timeout_us;
    Message call;
    call->mutable_shard_call()->set_group(group);
    call->mutable_shard_call()->set_kind(verifies ? pb::ShardCall::MAINTAIN : pb::ShardCall::GET);
    call.payload = Payload(ShardRequest{kind, 0, {}, body}.encode());
    const Message reply = co_await caller_->ask(node, std::move(call), timeout_us);

    ReplicaAnswer answer;
    answer.node = std::move(node);
    answer.is_node_up = reply->has_shard_reply();
    const pb::Status& status = cluster::status_of(reply);
    if (status.code() == pb::STATUS_EACCES) cluster::demand(status);
    if (status.code() != pb::STATUS_OK) {
        answer.text = status.message();
        // A replica refuses with UNAVAILABLE whatever the cause. These causes say nothing about its files.
        const bool is_transient =
            has_reason(status, pb::Status::NO_MAJORITY) || has_reason(status, pb::Status::REPLICA_NOT_READY);
        if (answer.is_node_up && status.code() == pb::STATUS_UNAVAILABLE && !is_transient) {
            answer.outcome = ReplicaAnswer::Outcome::kDamaged;
        }
        co_return answer;
    }
    const Payload flat = reply.payload.flat();
    const ShardResponse response = ShardResponse::decode(flat.flat_view());
    if (response.status == ShardResponse::Status::kOk) {
        answer.outcome = ReplicaAnswer::Outcome::kOk;
        answer.text = response.body;
    } else {
        const Error error = Error::decode(response.body);
        if (error.type == kCorruptIndex) answer.outcome = ReplicaAnswer::Outcome::kDamaged;
        answer.text = error.reason;
    }
    co_return answer;
}

std::map<std::string, std::string> read_index_names(const ClientOptions& options) {
    std::map<std::string, std::string> names;
    (void)catch_search_errors([&] {
        names = names_by_uuid(*SearchConnection(options).read_catalog(true));
        return ClientStatus();
    });
    return names;
}

std::vector<std::string> data_nodes_of(const pb::Group& shard) {
    std::vector<std::string> nodes;
    for (const pb::GroupReplica& replica : shard.replicas()) {
        if (!replica.witness() && replica.phase() != pb::GroupReplica::COMES) nodes.push_back(replica.node());
    }
    return nodes;
}

ClientStatus catch_search_errors(const std::function<ClientStatus()>& work) {
    try {
        return work();
    } catch (const Error& error) {
        const pb::StatusCode code = error.status == 403           ? pb::STATUS_EACCES
                                    : error.type == kCorruptIndex ? pb::STATUS_CORRUPTED
                                    : error.status == 429         ? pb::STATUS_RESOURCE_EXHAUSTED
                                    : error.status < 500          ? pb::STATUS_INVALID_ARGUMENT
                                                                  : pb::STATUS_UNAVAILABLE;
        return ClientStatus(code, error.reason);
    } catch (const cluster::Error& error) {
        return ClientStatus(error.code == cluster::kAccessDenied ? pb::STATUS_EACCES : pb::STATUS_UNAVAILABLE,
                            error.what());
    }
}

}  // namespace sandstore::search
