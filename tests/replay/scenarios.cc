#include "tests/replay/scenarios.h"

#include "actors/table/search_tables.h"
#include "messages/envelope.pb.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "search/index/index_definition.h"
#include "services/cluster/rows.h"
#include "services/objects/object_store.h"
#include "services/search/core/shard_client.h"
#include "tests/sim/search/sim_gateways.h"

namespace sandstore {

namespace {

constexpr uint64_t kSecond = 1'000'000;

Message create_file(const std::string& path) {
    pb::Mutation mutation;
    mutation.mutable_create_file()->mutable_at()->set_path(path);
    mutation.mutable_create_file()->set_mode(0644);
    return message_of(std::move(mutation));
}

void await_leader(SimCluster& cluster, const std::string& other_than = "") {
    SANDSTORE_CHECK(cluster.runtime().run_until(
                        [&] { return !cluster.leader().empty() && cluster.leader() != other_than; }, 30 * kSecond),
                    "no leader");
}

void create(SimCluster& cluster, const std::string& path) {
    const Message reply = cluster.call("client-1", create_file(path));
    SANDSTORE_CHECK(reply->mutation_result().status().code() == pb::STATUS_OK,
                    reply->mutation_result().ShortDebugString());
}

void election(const std::string& path) {
    SimCluster cluster(3, 7);
    for (const std::string& id : cluster.ids()) cluster.trace_to(id, id == "node-1" ? path : "/dev/null");
    cluster.start_all();
    await_leader(cluster);
    cluster.runtime().run_for(kSecond / 2);
}

// Seen by a node that follows, sees its leader die, and takes part in electing another.
void failover(const std::string& path) {
    SimCluster cluster(3, 8);
    cluster.trace_to("node-2", path);
    cluster.start_all();
    cluster.add_client("client-1");
    await_leader(cluster);
    create(cluster, "/before");
    const std::string first = cluster.leader();
    cluster.kill(first == "node-2" ? "node-1" : first);
    cluster.runtime().run_for(kSecond);
    await_leader(cluster);
    create(cluster, "/after");
    cluster.runtime().run_for(kSecond / 4);
}

// Seen by the leader.
void writes(const std::string& path) {
    SimCluster cluster(3, 9);
    cluster.trace_to("node-1", path);
    cluster.trace_to("node-2", "/dev/null");
    cluster.start_all();
    cluster.add_client("client-1");
    await_leader(cluster);
    int open = 0;
    for (int i = 0; i < 60; i++) {
        open++;
        cluster.ask("client-1", create_file(str_cat("/file-", i)), 10 * kSecond, [&open](Message) { open--; });
    }
    SANDSTORE_CHECK(cluster.runtime().run_until([&open] { return open == 0; }, 30 * kSecond), "writes did not end");
    pb::ClientWrite write;
    write.mutable_at()->set_path("/file-0");
    cluster.call("client-1", message_of(std::move(write), Payload(std::string(1000, 'x'))));
}

Task<> write_row(cluster::Router& router) {
    const cluster::Rows rows(router, "rows");
    pb::ChangeRows change;
    cluster::add_put(&change, "key", "table value");
    co_await rows.change(std::move(change));
}

Task<> write_object(s3::ObjectStore& store) {
    pb::Bucket settings;
    settings.set_name("bucket");
    co_await store.buckets().create(settings);
    const s3::BucketPointer bucket = co_await store.buckets().find("bucket");
    pb::ChangeObject step;
    step.mutable_put()->mutable_object()->set_data("object value");
    step.mutable_put()->mutable_object()->set_size(step.put().object().data().size());
    const pb::ObjectChanged changed = co_await store.change(bucket, "key", std::move(step));
    s3::demand(changed.refusal());
}

Task<> write_document(cluster::Router& router) {
    const std::string uuid = "0123456789012345678901";
    const auto body = search::Json::parse(R"({"mappings":{"properties":{"text":{"type":"text"}}}})");
    const auto index =
        std::make_shared<const search::IndexDefinition>(search::IndexDefinition::create("logs", uuid, body));
    Message make;
    make->mutable_mutation()->mutable_make_table()->set_name(shard_table(uuid, 0));
    make->mutable_mutation()->mutable_make_table()->mutable_shard()->set_data_replicas(3);
    co_await router.ask_root(std::move(make));
    std::vector<search::WriteItem> items(1);
    items[0].id = "key";
    items[0].body = R"({"text":"shard value"})";
    search::ShardClient client(router, nullptr);
    const search::ShardWriteOptions options;
    const search::ShardWriteOutcome outcome = co_await client.write(index, 0, std::move(items), options);
    SANDSTORE_CHECK(!outcome.results.at(0).error, outcome.results[0].error->reason);
}

// Seen by the node that takes the requests. The groups are the table, the list of buckets, the bucket and the shard.
void groups(const std::string& path) {
    SimCluster cluster(3, 10);
    SimGateways gateways(cluster, 10);
    cluster.trace_to("node-1", path);
    cluster.start_all();
    std::vector<std::unique_ptr<search::SimSearchPort>> engines;
    for (const std::string& id : cluster.ids()) engines.push_back(gateways.add_shard_service(id));
    await_leader(cluster);
    cluster.runtime().run_for(kSecond);
    s3::ObjectStore store(gateways.world("node-1"), {});
    gateways.finish(write_row(store.router()));
    gateways.finish(write_object(store));
    gateways.finish(write_document(store.router()));
    cluster.runtime().run_for(kSecond / 10);
}

}  // namespace

const RecordedRun kRecordedRuns[4] = {
    {"election", "a node boots from etcd and takes part in the first election", election},
    {"failover", "a node sees its leader die and another take over", failover},
    {"writes", "a burst of 60 creations and one write", writes},
    {"groups", "a table write, an object write and a shard write", groups},
};

}  // namespace sandstore
