// A search shard on four simulated nodes, with the real engine and the gateway's ShardClient. Nodes are killed, lose
// power, are cut off, fill or lose their disks and get damaged segments, and the Balancer moves replicas meanwhile.
// SANDSTORE_SHARD_SEEDS sets the number of runs and SANDSTORE_SHARD_FIRST_SEED the first. HTTP and queries are not
// covered.
#include <gtest/gtest.h>

#include <cstdlib>
#include <list>

#include "actors/raft/raft_node.h"
#include "actors/shard/shard_service.h"
#include "actors/table/search_tables.h"
#include "client/client_actor.h"
#include "runtime/planted.h"
#include "search/index/index_definition.h"
#include "services/cluster/router.h"
#include "services/search/core/shard_client.h"
#include "tests/sim/search/sim_search_port.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kMs = 1000;
constexpr uint64_t kSecond = 1000 * kMs;
constexpr size_t kCreatesMin = 6;
constexpr const char* kUuid = "0123456789012345678901";

using Action = WriteItem::Action;

WriteItem item_of(Action action, const std::string& id, int64_t number) {
    WriteItem item;
    item.action = action;
    item.id = id;
    if (action != Action::kDelete) item.body = str_cat(R"({"n":)", number, R"(,"text":"document )", id, "\"}");
    return item;
}

class ShardRun {
 public:
    explicit ShardRun(uint64_t seed) : dice_(seed, 37), cluster_(4, seed, options()) {
        const Json body = Json::parse(R"({"mappings":{"properties":{"n":{"type":"long"},"text":{"type":"text"}}}})");
        index_ = std::make_shared<const IndexDefinition>(IndexDefinition::create("logs", kUuid, body));
        for (const std::string& id : cluster_.ids()) addresses_[id] = SimNetwork::address_of(id);
        cluster_.on_stop = [this](const std::string& id, const std::string&) { stopped_.push_back(id); };
        heal();
        cluster_.runtime().run_for(3 * kSecond);
        Message make;
        make->mutable_mutation()->mutable_make_table()->set_name(shard_table(kUuid, 0));
        make->mutable_mutation()->mutable_make_table()->mutable_shard()->set_data_replicas(2 + dice_.below(3) / 2);
        finish(any_node().router.ask_root(std::move(make)));
    }

    // Returns what went wrong, or nothing.
    std::string run_with_faults(bool only_power_cuts = false) {
        try {
            for (int step = 0; step < 8 && problem_.empty(); ++step) {
                keep_busy(dice_.below(2 * kSecond));
                if (only_power_cuts) {
                    cut_all_power();
                } else {
                    dice_.below(3) == 0 ? destroy_a_copy() : disturb();
                }
            }
            check_everything();
        } catch (const std::exception& error) {
            expect(false, error.what());
        }
        return problem_;
    }

    void lose_a_data_node_and_write() {
        await_health();
        const pb::Group group = record();
        for (const pb::GroupReplica& replica : group.replicas()) {
            if (replica.witness()) continue;
            stop(replica.node(), &SimCluster::vanish);
            const uint64_t since_us = cluster_.runtime().now_us();
            finish(put_once(any_node().client));
            EXPECT_LT(cluster_.runtime().now_us() - since_us, 15 * kSecond);
            break;
        }
        EXPECT_EQ(once_, (std::map<std::string, bool>{{"once-0", true}}));
    }

    void search_beside_a_replica_that_is_behind() {
        finish(put_once(any_node().client));
        await_health();
        const std::string behind = data_follower();
        cluster_.disk(behind).set_hung(true);
        ShardClient& client = nodes_.at(behind).client;
        ASSERT_FALSE(finish(client.write(index_, 0, {item_of(Action::kIndex, "new", 1)}, {.refresh = true})).error);
        for (int count = 0; count < 3; ++count) EXPECT_TRUE(finish(client.get(index_, 0, {"new"}, false)).at(0));
    }

    void stall_a_replica_and_lose_the_other() {
        await_health();
        const pb::Group group = record();
        const std::string stalled = data_follower();
        const auto is_other = [&](const pb::GroupReplica& replica) {
            return !replica.witness() && replica.node() != stalled;
        };
        const std::string other = std::ranges::find_if(group.replicas(), is_other)->node();
        cluster_.network().partition({stalled});
        for (const uint64_t end_us = cluster_.runtime().now_us() + 3 * kSecond; cluster_.runtime().now_us() < end_us;)
            finish(put_once(nodes_.at(other).client));
        wipe(other);
        heal();
        check_everything();
        EXPECT_EQ(problem_, "");
    }

    // Returns what the recovery says is lost. If that is nothing, every acknowledged write is checked.
    std::string damage_every_replica_and_recover() {
        keep_busy(4 * kSecond);
        // The operations are drawn at random, so a few seeds have too few of this kind.
        while (once_.size() < kCreatesMin) finish(put_once(any_node().client));
        is_over_ = true;
        cluster_.runtime().run_for(15 * kSecond);
        await_health();
        const pb::Group group = record();
        std::vector<std::string> damaged;
        for (const pb::GroupReplica& replica : group.replicas()) {
            SimDisk& disk = cluster_.disk(replica.node());
            std::vector<std::string> files = disk.files();
            std::erase_if(files, [](const std::string& file) { return file.find("/index/") == std::string::npos; });
            if (files.empty()) continue;
            const std::string& file = files[dice_.below(files.size())];
            disk.flip_bit(file, dice_.below(disk.contents(file).size()));
            damaged.push_back(replica.node());
        }
        for (const std::string& id : damaged)
            finish(any_node().client.call(index_, 0, ShardRequest::Kind::kVerify, "", {id}));
        cluster_.runtime().run_for(dice_.below(5 * kSecond));
        pb::ShardReply reply;
        for (int attempt = 0; attempt < 20; ++attempt) {
            reply = finish(ask_to_recover(group.id(), damaged.front()))->shard_reply();
            if (reply.status().code() != pb::STATUS_UNAVAILABLE) break;
            cluster_.runtime().run_for(200 * kMs);
        }
        if (reply.report().empty()) {
            check_everything();
        } else {
            await_health();
            finish(put_once(any_node().client));
            const std::vector<ShardAnswer> answers = await_health();
            for (const ShardAnswer& answer : answers) expect(answer.body == answers[0].body, "the replicas differ");
        }
        EXPECT_EQ(problem_, "");
        return reply.report();
    }

 private:
    struct Node {
        Node(cluster::World world, std::unique_ptr<SimSearchPort> engine)
            : port(std::move(engine)), router(std::move(world)), client(router, nullptr) {}
        std::unique_ptr<SimSearchPort> port;
        cluster::Router router;
        ShardClient client;
        std::list<Task<>> tasks;
    };
    // A document that is written with rising external versions, so the order of late writes does not matter.
    struct Versions {
        std::vector<bool> is_delete = {true};  // By version.
        int64_t acknowledged = 0;
    };

    static SimOptions options() {
        SimOptions options;
        options.snapshot_log_bytes = 20'000;
        return options;
    }

    void expect(bool holds, const std::string& otherwise) {
        if (!holds && problem_.empty()) problem_ = str_cat(otherwise, " after ", faults_);
    }

    template <typename Value>
    Value finish(Task<Value> task) {
        const bool has_ended = cluster_.runtime().run_until([&task] { return task.is_done(); }, 100 * kSecond);
        if (!has_ended) throw std::runtime_error("a call does not end");
        return task.take();
    }

    Task<> sleep(uint64_t delay_us) {
        const Awaited<bool> over;
        cluster_.runtime().schedule(delay_us, std::bind_front(over.callback(), true));
        co_await over;
    }

    Task<Message> ask_to_recover(uint32_t group, std::string node) {
        Message call;
        call->mutable_shard_call()->set_group(group);
        call->mutable_shard_call()->set_kind(pb::ShardCall::RECOVER);
        call.payload = Payload(index_->encode());
        const Awaited<Message> reply;
        cluster_.runtime().node(node)->ask(pb::ACTOR_SHARDS, std::move(call), 60 * kSecond, reply.callback());
        co_return co_await reply;
    }

    Node& any_node() { return nodes_.begin()->second; }
    pb::Group record() { return finish(any_node().router.groups(shard_table(kUuid, 0))).at(0); }
    std::string random_id() { return cluster_.ids()[dice_.below(cluster_.ids().size())]; }

    std::string data_follower() {
        const pb::Group group = record();
        const auto is_follower = [&](const pb::GroupReplica& replica) {
            const auto* raft =
                static_cast<RaftNode*>(cluster_.runtime().node(replica.node())->actor({pb::ACTOR_RAFT, group.id()}));
            return !replica.witness() && !raft->core()->is_leader();
        };
        return std::ranges::find_if(group.replicas(), is_follower)->node();
    }

    void start(const std::string& id) {
        cluster_.start(id);
        Dispatcher& dispatcher = *cluster_.runtime().node(id);
        auto port = std::make_unique<SimSearchPort>(cluster_.runtime(), dispatcher, cluster_.disk(id), dice_.next());
        dispatcher.add_port({pb::PORT_SEARCH}, port.get());
        const ShardLimits limits{.flush_bytes = 500 + dice_.below(8000),
                                 .flush_after_us = dice_.below(5 * kSecond),
                                 .tail_bytes = dice_.below(10'000)};
        dispatcher.add_actor({{pb::ACTOR_SHARDS}, [limits] { return std::make_unique<ShardService>(limits); }});
        const auto random = [this](size_t bytes) { return str_cat(dice_.next(), dice_.next()).substr(0, bytes); };
        nodes_.try_emplace(id,
                           cluster::World{dispatcher, addresses_, [] { return std::make_unique<ClientActor>(); },
                                          std::bind_front(&ShardRun::sleep, this), random},
                           std::move(port));
    }

    void stop(const std::string& id, void (SimCluster::*how)(const std::string&)) {
        if (nodes_.erase(id) > 0) (cluster_.*how)(id);
    }

    void wipe(const std::string& id) {
        stop(id, &SimCluster::power_cut);
        cluster_.disk(id).wipe();
        cluster_.invariants().node_wiped(id);
    }

    void heal() {
        cluster_.network().heal();
        cluster_.network().set_faults({});
        expect(stopped_.empty(), stopped_.empty() ? "" : cluster_.stops().at(stopped_[0]));
        for (const std::string& id : cluster_.ids()) {
            cluster_.disk(id).set_capacity(SimDisk::kCapacityBytes);
            cluster_.disk(id).clear_faults();
            if (!nodes_.contains(id)) start(id);
        }
    }

    // These faults destroy nothing, so any number of them may overlap.
    void disturb() {
        cluster_.network().set_faults({.loss_per_mille = dice_.below(20),
                                       .duplicate_per_mille = dice_.below(30),
                                       .delay_max_us = 100 + dice_.below(10 * kMs)});
        for (uint64_t count = 1 + dice_.below(3); count > 0; --count) {
            const std::string id = random_id();
            const uint64_t kind = dice_.below(7);
            str_append(&faults_, " ", kind, ":", id);
            if (kind == 0) stop(id, &SimCluster::kill);
            if (kind == 1) stop(id, &SimCluster::vanish);
            if (kind == 2) cluster_.network().partition({id});
            if (kind == 3) cluster_.network().partition({id, random_id()});
            if (kind == 6)
                cluster_.disk(id).add_fault({pb::DiskOperation::kWrite, EIO, "group-1/index", 0, UINT64_MAX});
            if (kind == 4) cluster_.disk(id).set_capacity(cluster_.disk(id).used_bytes() + dice_.below(2000));
            for (size_t at = 0; kind == 5 && at < cluster_.ids().size(); ++at) {
                stop(cluster_.ids()[at], &SimCluster::power_cut);
            }
            keep_busy(dice_.below(kind == 5 ? kMs : 5 * kSecond));
        }
        heal();
    }

    // Only the log has the writes that no replica has flushed.
    void cut_all_power() {
        keep_busy(4 * kSecond);
        faults_ += " power-cut";
        for (const std::string& id : cluster_.ids()) stop(id, &SimCluster::power_cut);
        heal();
    }

    void destroy_a_copy() {
        await_health();
        const pb::Group group = record();
        const std::string id = group.replicas(static_cast<int>(dice_.below(group.replicas_size()))).node();
        SimDisk& disk = cluster_.disk(id);
        std::vector<std::string> files = disk.files();
        std::erase_if(files, [](const std::string& file) { return file.find("/index/") == std::string::npos; });
        const uint64_t kind = files.empty() ? 0 : dice_.below(3);
        str_append(&faults_, " destroy-", kind, ":", id);
        if (kind == 0) {
            wipe(id);
        } else if (const std::string& file = files[dice_.below(files.size())]; kind == 1) {
            disk.flip_bit(file, dice_.below(disk.contents(file).size()));
        } else {
            disk.remove_file(file);
        }
        keep_busy(dice_.below(2 * kSecond));
        if (kind != 0) find_damage_during_writes(id);
        heal();
    }

    void find_damage_during_writes(const std::string& id) {
        ShardClient& client = nodes_.at(id).client;
        std::list<Task<>> writes;
        for (int count = 0; count < 3; ++count) writes.push_back(put_once(client));
        cluster_.runtime().run_for(dice_.below(3 * kMs));
        finish(client.call(index_, 0, ShardRequest::Kind::kVerify, "", {id}));
    }

    // Waits until every replica has verified its files, and the root group has all its voters again.
    std::vector<ShardAnswer> await_health() {
        std::string why;
        for (int attempt = 0; attempt < 60; ++attempt) {
            cluster_.runtime().run_for(kSecond);
            const pb::Group group = record();
            const auto status = finish(any_node().router.status(false));
            why = str_cat(group.ShortDebugString(), " ", status.groups().ShortDebugString());
            const auto stays = [](const pb::GroupReplica& replica) {
                return replica.phase() == pb::GroupReplica::STAYS;
            };
            const auto can_spare = [this](const std::string& id) { return cluster_.can_spare(id); };
            if (!std::ranges::all_of(group.replicas(), stays) || !std::ranges::all_of(cluster_.ids(), can_spare) ||
                status.groups().under_replicated().count() + status.groups().with_node_down() > 0) {
                continue;
            }
            std::vector<ShardAnswer> answers;
            for (const pb::GroupReplica& replica : group.replicas()) {
                if (replica.witness()) continue;
                answers.push_back(
                    finish(any_node().client.call(index_, 0, ShardRequest::Kind::kVerify, "", {replica.node()})));
                if (answers.back().error) why += answers.back().error->reason;
            }
            if (std::ranges::none_of(answers, [](const ShardAnswer& answer) { return answer.error.has_value(); })) {
                return answers;
            }
        }
        throw std::runtime_error("the shard does not become healthy: " + why);
    }

    void keep_busy(uint64_t time_us) {
        for (auto& [id, node] : nodes_) {
            if (node.tasks.empty()) node.tasks.push_back(keep_working(node.client));
        }
        cluster_.runtime().run_for(time_us);
    }

    Task<> keep_working(ShardClient& client) {
        while (!is_over_) {
            const std::string id = str_cat("document-", dice_.below(12));
            const uint64_t kind = dice_.below(6);
            try {
                if (kind == 0) co_await put_once(client);
                if (kind == 1) co_await increment(client);
                if (kind == 2) co_await read_version(client, id);
                if (kind > 2) co_await write_version(client, id);
            } catch (const Error& error) {
                expect(error.status == 503 || error.status == 429, error.reason);
            }
            co_await sleep(dice_.below(200 * kMs));
        }
    }

    // Returns nothing after a version conflict.
    Task<std::optional<WriteResult>> write(ShardClient& client, WriteItem item) {
        std::vector<WriteItem> items(1, item);
        const ShardWriteOptions options{.refresh = dice_.below(10) == 0, .timeout_us = 12 * kSecond};
        const ShardWriteOutcome outcome = co_await client.write(index_, 0, std::move(items), options);
        const WriteResult& result = outcome.results.at(0);
        if (result.error && result.error->status != 409) throw Error(*result.error);
        co_return result.error ? std::nullopt : std::optional(result);
    }

    Task<std::optional<StoredDocument>> get(ShardClient& client, std::string id) {
        std::vector<std::string> ids(1, id);
        const auto documents = co_await client.get(index_, 0, std::move(ids));
        co_return documents.at(0);
    }

    Task<> put_once(ShardClient& client) {
        const std::string id = str_cat("once-", once_.size());
        once_[id] = false;
        const auto result = co_await write(client, item_of(Action::kIndex, id, 0));
        expect(result && result->version == 1, id + " was written twice");
        once_[id] = true;
    }

    Task<> increment(ShardClient& client) {
        const int64_t known = counter_;
        const auto before = co_await get(client, "counter");
        const int64_t version = before ? before->version : 0;
        expect(version >= known, "a stale read of the counter");
        WriteItem item = item_of(before ? Action::kIndex : Action::kCreate, "counter", version + 1);
        if (before) item.if_seq_no = before->seq_no;
        item.if_primary_term = kPrimaryTerm;
        const auto result = co_await write(client, item);
        if (!result) co_return;
        expect(counted_.insert(version + 1).second, "two compare-and-swaps have won");
        counter_ = std::max(counter_, version + 1);
    }

    Task<> write_version(ShardClient& client, std::string id) {
        Versions& versions = versions_[id];
        const auto version = static_cast<int64_t>(versions.is_delete.size());
        versions.is_delete.push_back(dice_.below(3) == 0);
        WriteItem item = item_of(versions.is_delete.back() ? Action::kDelete : Action::kIndex, id, version);
        item.versioning = WriteItem::Versioning::kExternal;
        item.version = version;
        const auto result = co_await write(client, item);
        if (result) versions.acknowledged = std::max(versions.acknowledged, version);
    }

    Task<> read_version(ShardClient& client, std::string id) {
        const Versions& versions = versions_[id];
        const int64_t acknowledged = versions.acknowledged;
        const auto found = co_await get(client, id);
        if (found) {
            expect(found->version >= acknowledged, id + " has returned with an old version");
            expect(found->source == item_of(Action::kIndex, id, found->version).body, id + " has another source");
        } else {
            expect(std::count(versions.is_delete.begin() + acknowledged, versions.is_delete.end(), true) > 0,
                   id + " is lost");
        }
    }

    void check_everything() {
        await_health();
        keep_busy(kSecond);
        is_over_ = true;
        cluster_.runtime().run_for(15 * kSecond);
        const std::vector<ShardAnswer> answers = await_health();
        for (const ShardAnswer& answer : answers) expect(answer.body == answers[0].body, "the replicas differ");
        expect(counter_ > 0 && once_.size() >= kCreatesMin, "too few writes succeeded");
        ShardClient& client = any_node().client;
        for (const auto& [id, versions] : versions_) finish(read_version(client, id));
        for (const auto& [id, is_acknowledged] : once_) {
            const auto found = finish(get(client, id));
            expect(found ? found->version == 1 : !is_acknowledged, id + " is lost, or was written twice");
        }
    }

    RandomStream dice_;
    SimCluster cluster_;
    IndexPointer index_;
    std::map<std::string, std::string> addresses_;
    std::vector<std::string> stopped_;
    std::string faults_;
    std::string problem_;
    bool is_over_ = false;
    int64_t counter_ = 0;
    std::set<int64_t> counted_;
    std::map<std::string, bool> once_;  // Whether each was acknowledged.
    std::map<std::string, Versions> versions_;
    std::map<std::string, Node> nodes_;
};

uint64_t setting(const char* name, uint64_t otherwise) {
    const char* value = std::getenv(name);
    return value == nullptr ? otherwise : std::strtoull(value, nullptr, 10);
}

TEST(SimShard, no_acknowledged_document_is_lost_and_no_deleted_one_returns) {
    const uint64_t first = setting("SANDSTORE_SHARD_FIRST_SEED", 1);
    for (uint64_t seed = first; seed < first + setting("SANDSTORE_SHARD_SEEDS", 6); ++seed) {
        EXPECT_EQ(ShardRun(seed).run_with_faults(), "") << "seed " << seed;
    }
}

TEST(SimShard, unflushed_writes_survive_power_cuts_on_all_nodes) {
    for (uint64_t seed = 1; seed <= 2; ++seed) EXPECT_EQ(ShardRun(seed).run_with_faults(true), "") << "seed " << seed;
}

TEST(SimShard, a_witness_keeps_writes_going_without_one_data_node) {
    for (uint64_t seed = 1; seed <= 4; ++seed) ShardRun(seed).lose_a_data_node_and_write();
}

TEST(SimShard, a_replica_that_is_behind_serves_no_stale_search) {
    ShardRun(1).search_beside_a_replica_that_is_behind();
}

TEST(SimShard, a_short_stall_of_a_replica_leaves_no_write_on_one_disk) {
    for (uint64_t seed = 1; seed <= 3; ++seed) ShardRun(seed).stall_a_replica_and_lose_the_other();
}

TEST(SimShard, replicas_that_are_all_damaged_recover_and_report_any_loss) {
    int without_loss = 0;
    const uint64_t first = setting("SANDSTORE_SHARD_FIRST_SEED", 1);
    for (uint64_t seed = first; seed < first + setting("SANDSTORE_SHARD_SEEDS", 3); ++seed) {
        SCOPED_TRACE(seed);
        without_loss += ShardRun(seed).damage_every_replica_and_recover().empty() ? 1 : 0;
    }
    EXPECT_GT(without_loss, 0);
}

TEST(SimShard, injected_bugs_are_found) {
    if (std::getenv("SANDSTORE_TEST_LONG") == nullptr) GTEST_SKIP() << "runs with SANDSTORE_TEST_LONG=1";
    for (const char* bug :
         {"shard-append-without-condition", "shard-read-without-waiting", "shard-drops-unflushed-batches"}) {
        planted_fault = bug;
        uint64_t seed = 1;
        const bool needs_power_cuts = planted_fault == "shard-drops-unflushed-batches";
        while (seed <= 40 && ShardRun(seed).run_with_faults(needs_power_cuts).empty()) ++seed;
        planted_fault.clear();
        EXPECT_LE(seed, 40U) << bug;
    }
}

}  // namespace
}  // namespace sandstore::search
