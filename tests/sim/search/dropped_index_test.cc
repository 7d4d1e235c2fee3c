// A gateway that is cut off from the catalog keeps writing to the index that it knows. So an index is not created again
// while a shard of the deleted one can still accept those writes.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>

#include "actors/table/search_tables.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "search/base/error.h"
#include "services/cluster/router.h"
#include "services/search/catalog/catalog.h"
#include "tests/sim/search/sim_gateways.h"

namespace sandstore::search {
namespace {

class DroppedIndexRun {
 public:
    DroppedIndexRun() : cluster(3, 1), gateways_(cluster, 1) {
        cluster.start_all();
        for (const std::string& id : cluster.ids()) nodes_.try_emplace(id, gateways_, id);
        cluster.runtime().run_for(3'000'000);
    }

    // Deletes the index while the only replica of its shard is down, or has a hanging disk. Returns another node.
    std::string delete_beside_fault(bool is_down) {
        const std::string first = cluster.ids()[0];
        EXPECT_TRUE(can_create(first));
        for (const pb::Group& group : gateways_.finish(nodes_.at(first).router.groups(""))) {
            if (!is_shard_table(group.name())) continue;
            EXPECT_EQ(group.replicas_size(), 1);
            holder = group.replicas(0).node();
        }
        is_down ? cluster.network().partition({holder}) : cluster.disk(holder).set_hung(true);
        // A real transport reports a silent peer after its keepalive, but the simulated network does not.
        for (const std::string& node : cluster.ids()) {
            pb::PeerDown down;
            down.set_node_id(holder);
            if (is_down && node != holder) cluster.runtime().node(node)->send(pb::ACTOR_BALANCER, message_of(down));
        }
        cluster.runtime().run_for(3'000'000);
        const std::string other = cluster.ids()[holder == first ? 1 : 0];
        gateways_.finish(nodes_.at(other).catalog.change([](Metadata* draft) { draft->remove("logs"); }));
        return other;
    }

    bool can_create(const std::string& node) {
        const Json body = Json::parse(R"({"settings": {"number_of_shards": 1, "number_of_replicas": 0}})");
        try {
            gateways_.finish(nodes_.at(node).catalog.create_index("logs", body));
        } catch (const Error& error) {
            EXPECT_EQ(error.status, 503) << error.reason;
            return false;
        }
        return true;
    }

    bool exists(const std::string& node) {
        return gateways_.finish(nodes_.at(node).catalog.read_latest())->find("logs") != nullptr;
    }

    SimCluster cluster;
    std::string holder;  // Of the shard.

 private:
    struct Node {
        Node(SimGateways& gateways, const std::string& id)
            : port(gateways.add_shard_service(id)), router(gateways.world(id)), catalog(router, {}) {}
        std::unique_ptr<SimSearchPort> port;
        cluster::Router router;
        Catalog catalog;
    };

    SimGateways gateways_;
    std::map<std::string, Node> nodes_;
};

TEST(DroppedIndex, its_name_is_reserved_while_a_node_cannot_stop_its_shard) {
    DroppedIndexRun run;
    const std::string node = run.delete_beside_fault(false);
    EXPECT_FALSE(run.can_create(node));
    EXPECT_FALSE(run.exists(node));
    run.cluster.disk(run.holder).set_hung(false);
    run.cluster.runtime().run_for(70'000'000);  // The catalog's repair finishes the creation.
    EXPECT_TRUE(run.exists(node));
}

TEST(DroppedIndex, a_red_index_can_be_created_again_at_once) {
    DroppedIndexRun run;
    EXPECT_TRUE(run.can_create(run.delete_beside_fault(true)));
}

TEST(DroppedIndex, without_the_reservation_it_is_created_beside_the_old_shard) {
    planted_fault = "dropped-table-not-fenced";
    DroppedIndexRun run;
    EXPECT_TRUE(run.can_create(run.delete_beside_fault(false)));
    planted_fault.clear();
}

}  // namespace
}  // namespace sandstore::search
