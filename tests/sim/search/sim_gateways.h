// What a front end needs to run on the nodes of a SimCluster.
#pragma once

#include <stdexcept>

#include "actors/shard/shard_service.h"
#include "client/client_actor.h"
#include "services/cluster/world.h"
#include "tests/sim/search/sim_search_port.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {

class SimGateways {
 public:
    // `nodes` must outlive this, and this the worlds and ports that it returns.
    SimGateways(SimCluster& nodes, uint64_t seed) : nodes_(nodes), dice_(seed, 38) {
        for (const std::string& id : nodes.ids()) addresses_[id] = SimNetwork::address_of(id);
    }

    cluster::World world(const std::string& id) {
        const auto random = [this](size_t count) {
            std::string bytes(count, '\0');
            for (char& byte : bytes) byte = static_cast<char>(dice_.next());
            return bytes;
        };
        return {*nodes_.runtime().node(id), addresses_, [] { return std::make_unique<ClientActor>(); },
                std::bind_front(&SimGateways::sleep, this), random};
    }

    // Starts the node's ShardService. Destroy the result when the node stops.
    std::unique_ptr<search::SimSearchPort> add_shard_service(const std::string& id) {
        Dispatcher& dispatcher = *nodes_.runtime().node(id);
        auto port =
            std::make_unique<search::SimSearchPort>(nodes_.runtime(), dispatcher, nodes_.disk(id), dice_.next());
        dispatcher.add_port({pb::PORT_SEARCH}, port.get());
        dispatcher.add_actor({{pb::ACTOR_SHARDS}, [] { return std::make_unique<ShardService>(ShardLimits()); }});
        return port;
    }

    Task<> sleep(uint64_t delay_us) {
        const Awaited<bool> over;
        nodes_.runtime().schedule(delay_us, std::bind_front(over.callback(), true));
        co_await over;
    }

    // Runs the simulation until the task has ended.
    template <typename Value>
    Value finish(Task<Value> task) {
        const bool has_ended = nodes_.runtime().run_until([&task] { return task.is_done(); }, 100'000'000);
        if (!has_ended) throw std::runtime_error("a call does not end");
        return task.take();
    }

 private:
    SimCluster& nodes_;
    RandomStream dice_;
    std::map<std::string, std::string> addresses_;
};

}  // namespace sandstore
