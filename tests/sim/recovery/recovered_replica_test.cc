// Two moments after a forced recovery in which a replica without the newest data looks like an ordinary one.
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "actors/groups/balancer.h"
#include "apps/cluster/forced_recovery.h"
#include "apps/cluster/range_adoption.h"
#include "runtime/message_of.h"
#include "tests/kit/step_kit.h"
#include "tests/sim/recovery/recovery_kit.h"
#include "tests/sim/runs/time_units.h"

namespace sandstore {
namespace {

void change_directory(SimDisk& disk, const std::function<std::string(OfflineDirectory&)>& change) {
    FailingDisk copy(disk.copy(), 1);
    OfflineDirectory directory;
    require(copy.open(&directory).empty() && change(directory).empty(), "cluster recover failed");
    disk.put_back(copy.files());
}

// The recovered root log still lists a node that has since deleted its replica. That node and the outdated survivor
// would be a majority, and would overwrite the newer replicas when those are released.
void recover_beside_a_deleted_replica() {
    TableSite site(3, 1, {});
    SimCluster& cluster = site.cluster();
    require(site.write("key", "old", 10 * kSecond), "the write failed");
    cluster.runtime().run_for(kSecond);
    for (const std::string& node : cluster.ids()) cluster.kill(node);
    for (const char* folder : {"groups", "group-1"}) cluster.disk("node-2").remove_directory(folder);
    std::string founding;
    change_directory(cluster.disk("node-1"), [&founding](OfflineDirectory& directory) {
        OfflineLog log;
        std::string problem = directory.read_log(&log);
        if (problem.empty()) problem = prepare_to_lead(directory, log, 7);
        founding = directory.identity().recover_founding();
        return problem;
    });
    change_directory(cluster.disk("node-2"), [&founding](OfflineDirectory& directory) {
        std::string set_aside;
        return prepare_to_follow(directory, founding, 7, &set_aside);
    });
    for (const char* node : {"node-1", "node-2"}) site.start(node);
    pb::ChangeMembership request;
    request.add_changes()->set_node_id("node-2");
    request.mutable_changes(0)->set_address(SimNetwork::address_of("node-2"));
    site.change_members(request);
    require(!site.read("key", 10 * kSecond), "the outdated replica serves");
    require(cluster.runtime().node("node-2")->actor({pb::ACTOR_RAFT, 1}) != nullptr,
            "the empty replica has not started");
}

TEST(RecoveredReplica, is_not_elected_by_a_node_that_has_deleted_its_replica) {
    EXPECT_EQ(failure_of(recover_beside_a_deleted_replica), "");
}

TEST(RecoveredReplica, is_not_given_up_before_it_has_begun_its_new_life) {
    StepKit kit(std::make_unique<Balancer>(), {pb::ACTOR_BALANCER});
    pb::StartBalancer start;
    start.set_node_id("n1");
    kit.deliver(message_of(std::move(start)), {pb::ACTOR_BOOTSTRAP});
    pb::GroupsChanged changed;
    pb::Group& group = *changed.add_groups();
    group.set_id(7);
    group.set_recovered_at(20);
    group.add_replicas()->set_node("n1");
    kit.deliver(message_of(std::move(changed)), {pb::ACTOR_STATE_MACHINE});
    pb::RoleChanged leads;
    leads.set_role(pb::RoleChanged::LEADER);
    kit.deliver(message_of(std::move(leads)), {pb::ACTOR_RAFT});
    pb::Mutation inspect;
    inspect.mutable_recover_group()->set_id(7);
    inspect.mutable_recover_group()->set_inspect(true);
    const uint64_t request = kit.request(message_of(std::move(inspect)), {pb::ACTOR_FILES});
    pb::RaftStatus before;
    before.set_feature_level(6);
    before.set_last_index(60);
    for (const char* node : {"n1", "n2", "n3"}) before.mutable_configuration()->add_voters(node);
    kit.answer(kit.take(pb::Envelope::kRaftStatusRequest), message_of(std::move(before)));
    const Message reply = kit.take_answer(request);
    ASSERT_TRUE(reply->mutation_result().has_recovery());
    EXPECT_FALSE(is_lost(reply->mutation_result().recovery()));
}

}  // namespace
}  // namespace sandstore
