// A virtual week on three nodes with constant live data, while buckets, indices, tables, files, leases, uploads and
// clients come and go. The nodes run for one day, restart, and run for six more, after which they may hold no more than
// after the first. Tables in memory are measured together, as the heap that stopping the nodes frees.
// SANDSTORE_TEST_WEEK_HOURS sets the length of the second run. HTTP, authentication, mounts and discovery through etcd
// are not covered.
#include <gtest/gtest.h>
#include <jemalloc/jemalloc.h>

#include <cstdlib>
#include <iostream>

#include "actors/frontend/service_shares.h"
#include "runtime/message_of.h"
#include "services/etcd/keyspace_client.h"
#include "services/objects/blobs.h"
#include "services/objects/sweeper.h"
#include "services/search/gateway.h"
#include "services/shards/worker_pool.h"
#include "tests/sim/search/sim_gateways.h"

#pragma weak mallctl  // Sanitizers have another allocator.

namespace sandstore {
namespace {

constexpr uint64_t kMinuteUs = 60'000'000;
constexpr uint64_t kRoundsPerHour = 12;

int64_t heap_bytes() {
    const auto read = [](const char* name) {
        int64_t bytes = 0;
        size_t length = sizeof(bytes);
        if (mallctl != nullptr) mallctl(name, &bytes, &length, nullptr, 0);
        return bytes;
    };
    return read("thread.allocated") - read("thread.deallocated");
}

// The front ends of one node, and what their users do.
class BusyNode {
 public:
    BusyNode(SimGateways& gateways, const std::string& id)
        : port_(gateways.add_shard_service(id)),
          store_(gateways.world(id), {.cache_bytes = 0}),
          search_(store_, std::make_shared<search::WorkerPool>(nullptr, 1), {.buffered_bytes_max = 1 << 30}),
          keyspace_(store_.router()),
          sweeper_(s3::keep_sweeping(store_)) {}

    Task<> prepare() {
        co_await create_bucket("live");
        co_await store_.router().create_table("live");
    }

    Task<> use_objects(std::string name) {
        const s3::BucketPointer live = co_await store_.buckets().find("live");
        pb::ChangeObject step;
        step.mutable_begin_upload();
        const pb::ObjectChanged upload = co_await store_.change(live, name, step);
        step.mutable_put_part()->set_upload(upload.version());
        step.mutable_put_part()->mutable_part()->set_number(1);
        co_await write(live, name, step);
        step.set_abort_upload(upload.version());
        co_await store_.change(live, name, step);
        step.mutable_put();
        co_await write(live, "object", step);
        const s3::BucketPointer brief = co_await create_bucket(name);
        co_await write(brief, "object", step);
        step.mutable_remove()->set_version(kCurrentVersion);
        co_await store_.change(brief, "object", step);
        co_await store_.delete_bucket(brief);
    }

    Task<> use_index(std::string name) {
        search::Catalog& catalog = search_.shared().catalog;
        const search::IndexPointer index = co_await catalog.create_index(name, search::Json());
        std::vector<search::WriteItem> items(1);
        items[0].id = name;
        items[0].body = R"({"text":"words"})";
        const search::ShardWriteOptions options;
        const auto outcome = co_await search_.shared().shards.write(index, 0, std::move(items), options);
        EXPECT_FALSE(outcome.error.has_value());
        const search::Catalog::Edit remove = [name](search::Metadata* draft) { draft->remove(name); };
        co_await catalog.change(remove);
    }

    Task<> use_tables(std::string name) {
        co_await store_.router().create_table(name);
        co_await put_leased_row(name, name);
        co_await put_leased_row("live", name);
        Message drop;
        drop->mutable_mutation()->mutable_remove_table()->set_name(name);
        co_await store_.router().ask_root(std::move(drop));
    }

    Task<> use_keyspace(std::string name) {
        pb::ChangeKeyspace change;
        change.mutable_grant()->set_ttl(30);
        const pb::KeyspaceResult granted = co_await keyspace_.change(change);
        auto& put = *change.mutable_txn()->add_success()->mutable_request_put();
        put.set_key(name);
        put.set_lease(granted.lease().id());
        co_await keyspace_.change(change);
    }

 private:
    Task<s3::BucketPointer> create_bucket(std::string name) {
        pb::Bucket settings;
        settings.set_name(name);
        co_await store_.buckets().create(settings);
        co_return co_await store_.buckets().find(name);
    }

    Task<> write(s3::BucketPointer bucket, std::string key, pb::ChangeObject step) {
        const std::string content(5000, 'x');
        s3::BlobWriter writer(store_, bucket, key, pb::ACKNOWLEDGE_QUORUM);
        co_await writer.write(content);
        co_await writer.commit(std::move(step));
    }

    Task<> put_leased_row(std::string table, std::string key) {
        Message lease;
        lease->mutable_mutation()->mutable_lease_rows()->set_lifetime_us(kMinuteUs);
        const Message granted = co_await store_.router().ask_table(table, key, std::move(lease));
        Message put;
        pb::TableRow& row = *put->mutable_mutation()->mutable_change_rows()->add_changes()->mutable_put();
        row.set_key(key);
        row.set_lease_id(granted->mutation_result().lease_id());
        co_await store_.router().ask_table(table, key, std::move(put));
    }

    std::unique_ptr<search::SimSearchPort> port_;
    s3::ObjectStore store_;
    search::Gateway search_;
    etcd::KeyspaceClient keyspace_;
    Task<> sweeper_;
};

class Week {
 public:
    using Sizes = std::map<std::string, int64_t>;  // Summed over the nodes.

    Week() { cluster_.runtime().after_step = nullptr; }  // The checkers remember the whole history.

    Sizes run(uint64_t hours) {
        cluster_.start_all();
        for (const std::string& id : cluster_.ids()) nodes_.push_back(std::make_unique<BusyNode>(gateways_, id));
        for (const std::string& id : cluster_.ids()) cluster_.runtime().node(id)->set_observer(nullptr);
        cluster_.network().on_send = nullptr;
        cluster_.runtime().run_for(kMinuteUs);
        // Polling etcd would take half of the test's CPU time.
        for (const std::string& id : cluster_.ids()) cluster_.runtime().node(id)->end_actor({pb::ACTOR_ETCD_POLLER});
        if (round_ == 0) gateways_.finish(nodes_[0]->prepare());
        for (const uint64_t end = round_ + hours * kRoundsPerHour; round_ < end; ++round_) {
            shorten_watch_histories();
            const std::string name = str_cat("brief-", 100'000 + round_);
            for (const auto use :
                 {&BusyNode::use_objects, &BusyNode::use_index, &BusyNode::use_tables, &BusyNode::use_keyspace})
                gateways_.finish(std::invoke(use, *nodes_[round_ % nodes_.size()], name));
            visit_and_die(name);
            cluster_.runtime().run_for(60 * kMinuteUs / kRoundsPerHour);
            if ((round_ + 1) % (6 * kRoundsPerHour) == 0)
                std::cerr << "hour " << (round_ + 1) / kRoundsPerHour << ": heap " << heap_bytes() << '\n';
        }
        EXPECT_TRUE(cluster_.stops().empty());
        return measure_and_stop();
    }

 private:
    // A table remembers 20,000 changes, which these users would take months to make.
    void shorten_watch_histories() {
        constexpr uint32_t kLastingGroupsMax = 16;  // The first round creates them all.
        pb::GroupLimits limits;
        limits.set_history_bytes_max(2048);
        for (const std::string& id : cluster_.ids()) {
            Dispatcher& node = *cluster_.runtime().node(id);
            for (uint32_t group = 1; group <= kLastingGroupsMax; ++group) {
                if (node.actor({pb::ACTOR_FILES, group}) != nullptr)
                    node.send({pb::ACTOR_FILES, group}, message_of(limits));
            }
        }
    }

    // The client leaves behind a session, a file in the trash and an unfinished upload.
    void visit_and_die(const std::string& name) {
        const std::string client = "client-1";
        cluster_.add_client(client);
        std::array<Message, 3> requests;
        requests[0]->mutable_client_write()->mutable_at()->set_path("/" + name);
        requests[0]->mutable_client_write()->set_create(true);
        requests[0].payload = Payload(std::string(5000, 'x'));
        requests[1]->mutable_mutation()->mutable_remove_file()->mutable_at()->set_path("/" + name);
        requests[1]->mutable_mutation()->mutable_remove_file()->set_keep_us(10 * kMinuteUs);
        requests[2]->mutable_mutation()->mutable_lease_file()->set_upload(true);
        for (Message& request : requests)
            EXPECT_EQ(cluster::status_of(cluster_.call(client, std::move(request))).code(), pb::STATUS_OK);
        cluster_.kill(client);
    }

    Sizes measure_and_stop() {
        Sizes sizes;
        for (const std::string& id : cluster_.ids()) {
            MetricsRegistry& metrics = cluster_.runtime().node(id)->metrics();
            sizes["metric series"] += std::ranges::count(metrics.render(), '\n');
            for (const std::string_view service : kStateOwnerNames) {
                sizes[str_cat("state of ", service)] += static_cast<int64_t>(
                    metrics.gauge("sandstore_service_state_bytes", "", {{"service", std::string(service)}}).value());
            }
            sizes["files"] += std::ssize(cluster_.disk(id).files());
            sizes["disk"] += static_cast<int64_t>(cluster_.disk(id).used_bytes());
        }
        if (mallctl != nullptr) mallctl("prof.dump", nullptr, nullptr, nullptr, 0);  // With MALLOC_CONF=prof:true.
        const int64_t running = heap_bytes();
        nodes_.clear();
        const int64_t without_front_ends = heap_bytes();
        for (const std::string& id : cluster_.ids()) cluster_.kill(id);
        sizes["heap of actors"] = without_front_ends - heap_bytes();
        sizes["heap of front ends"] = running - without_front_ends;
        return sizes;
    }

    SimCluster cluster_{3,
                        1,
                        {.election_min_ms = 3000,
                         .election_max_ms = 4000,
                         .heartbeat_ms = 1000,
                         .volume_bytes = 64 << 10,
                         .mover_interval_ms = 60'000,
                         .snapshot_log_bytes = 8 << 10,
                         .monitors_resources = true}};
    SimGateways gateways_{cluster_, 1};
    std::vector<std::unique_ptr<BusyNode>> nodes_;
    uint64_t round_ = 0;
};

TEST(VirtualWeek, no_table_grows) {
    const char* wanted = std::getenv("SANDSTORE_TEST_WEEK_HOURS");
    const uint64_t hours = wanted == nullptr ? 3 : std::stoull(wanted);
    Week week;
    const Week::Sizes early = week.run(std::max<uint64_t>(2, hours / 6));
    for (const auto& [name, size] : week.run(hours)) {
        std::cout << name << ": " << early.at(name) << ", then " << size << '\n';
        // These rise and fall with logs, volumes and timers.
        const bool varies = name == "disk" || name == "files" || name.starts_with("heap");
        EXPECT_LE(size, early.at(name) + early.at(name) / (varies ? 2 : 10)) << name;
    }
}

}  // namespace
}  // namespace sandstore
