// The etcd gateway's KeyspaceClient and WatchHub on simulated nodes that are 50 ms apart, and are killed, lose power
// and are cut off. SANDSTORE_KEYSPACE_SEEDS sets the number of runs. The HTTP layer is not covered.
#include <gtest/gtest.h>

#include <cstdlib>
#include <list>

#include "client/client_actor.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "services/cluster/rows.h"
#include "services/etcd/watch_hub.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore::etcd {
namespace {

constexpr uint64_t kMs = 1000;
constexpr uint64_t kSecond = 1000 * kMs;
constexpr uint64_t kRoundTripUs = 50 * kMs;

pb::ChangeKeyspace put_of(const std::string& key, const std::string& value, int64_t lease = 0) {
    pb::ChangeKeyspace change;
    Etcd::PutRequest& put = *change.mutable_txn()->add_success()->mutable_request_put();
    put.set_key(key);
    put.set_value(value);
    put.set_lease(lease);
    return change;
}

pb::ReadKeyspace get_of(const std::string& key) {
    pb::ReadKeyspace read;
    read.mutable_page()->set_key(key);
    return read;
}

Etcd::KeyValue pair_in(const pb::KeyspaceResult& result) {
    return result.page().kvs().empty() ? Etcd::KeyValue() : result.page().kvs(0);
}

class KeyspaceRun {
 public:
    struct Gateway {
        explicit Gateway(cluster::World world) : router(std::move(world)), client(router), hub(client) {}
        cluster::Router router;
        KeyspaceClient client;
        WatchHub hub;
        WatchHub::Watch watch;
        std::list<Task<>> tasks;
    };

    explicit KeyspaceRun(uint64_t seed, uint64_t probe_ms = 0) : dice_(seed, 36), cluster_(3, seed, options(probe_ms)) {
        cluster_.network().set_faults({.delay_min_us = kRoundTripUs / 2, .delay_max_us = kRoundTripUs / 2 + 100});
        for (const std::string& id : cluster_.ids()) addresses_[id] = SimNetwork::address_of(id);
        heal();
        cluster_.runtime().run_for(3 * kSecond);
        for (auto& [id, gateway] : gateways_) finish(gateway.client.change(put_of("ready", id)));
    }

    template <typename Value>
    Value finish(Task<Value> task) {
        const bool has_ended = cluster_.runtime().run_until([&task] { return task.is_done(); }, 60 * kSecond);
        if (!has_ended) throw std::runtime_error("a call does not end");
        return task.take();
    }

    uint64_t time_of(Task<pb::KeyspaceResult> call) {
        const uint64_t since_us = cluster_.runtime().now_us();
        EXPECT_EQ(finish(std::move(call)).refusal(), pb::KeyspaceResult::NONE);
        return cluster_.runtime().now_us() - since_us;
    }

    SimCluster& cluster() { return cluster_; }
    KeyspaceClient& client(const std::string& id) { return gateways_.at(id).client; }
    cluster::Router& router(const std::string& id) { return gateways_.at(id).router; }
    std::string leader() { return gateways_.begin()->second.client.leader(); }
    std::string follower() { return cluster_.ids()[cluster_.ids()[0] == leader() ? 1 : 0]; }

    void run_with_faults() {
        cluster_.network().set_faults({.loss_per_mille = dice_.below(10),
                                       .duplicate_per_mille = dice_.below(20),
                                       .delay_min_us = kMs,
                                       .delay_max_us = kRoundTripUs / 2});
        for (int step = 0; step < 10; ++step) {
            keep_busy(dice_.below(step % 2 == 0 ? 3 * kSecond : 10 * kSecond));
            step % 2 == 0 ? break_a_node() : heal();
        }
        cluster_.network().set_faults({});
        keep_busy(2 * kSecond);
        is_over_ = true;
        cluster_.runtime().run_for(15 * kSecond);
        const Etcd::KeyValue counter = pair_in(finish(gateways_.begin()->second.client.read(get_of("counter"))));
        EXPECT_GT(counter.version(), 20);
        for (const std::string& id : cluster_.ids()) EXPECT_EQ(watched_[id].version(), counter.version()) << id;
        for (const auto& [key, is_acknowledged] : unique_puts_) {
            const int64_t puts = pair_in(finish(gateways_.begin()->second.client.read(get_of(key)))).version();
            EXPECT_TRUE(puts == 1 || (puts == 0 && !is_acknowledged)) << key << " was put " << puts << " times";
        }
    }

 private:
    static SimOptions options(uint64_t probe_ms) {
        SimOptions options;
        options.probe_ms = probe_ms;
        options.election_min_ms = 300;
        options.election_max_ms = 600;
        options.heartbeat_ms = 50;
        options.range_rows_max = 24;
        options.snapshot_log_bytes = 20'000;
        return options;
    }

    void heal() {
        cluster_.network().heal();
        for (const std::string& id : cluster_.ids()) {
            if (gateways_.contains(id)) continue;
            cluster_.start(id);
            gateways_.emplace(id, cluster::World{*cluster_.runtime().node(id), addresses_,
                                                 [] { return std::make_unique<ClientActor>(); },
                                                 std::bind_front(&KeyspaceRun::sleep, this), nullptr});
        }
    }

    void break_a_node() {
        const std::string id = dice_.below(2) == 0 && !leader().empty() ? leader() : cluster_.ids()[dice_.below(3)];
        if (dice_.below(2) == 0) return cluster_.network().partition({id});
        gateways_.erase(id);
        dice_.below(2) == 0 ? cluster_.kill(id) : cluster_.vanish(id);
    }

    void keep_busy(uint64_t time_us) {
        for (auto& [id, gateway] : gateways_) {
            if (!gateway.tasks.empty()) continue;
            gateway.tasks.push_back(keep_watching(id, gateway));
            for (int i = 0; i < 2; ++i) gateway.tasks.push_back(keep_writing(gateway.client));
        }
        cluster_.runtime().run_for(time_us);
    }

    Task<> sleep(uint64_t delay_us) {
        const Awaited<bool> over;
        cluster_.runtime().schedule(delay_us, std::bind_front(over.callback(), true));
        co_await over;
    }

    Task<> keep_writing(KeyspaceClient& client) {
        while (!is_over_) {
            try {
                const Task<> write = dice_.below(8) == 0 ? put_once(client) : increment(client);
                co_await write;
            } catch (const Error& error) {
                EXPECT_EQ(error.code, Code::kUnavailable) << error.what();
            }
            co_await sleep(dice_.below(400 * kMs));
        }
    }

    // A counter is linearizable if no value is made twice and no read returns less than what was known when it began.
    Task<> increment(KeyspaceClient& client) {
        const int64_t known = known_;
        const pb::KeyspaceResult found = co_await client.read(get_of("counter"));
        const Etcd::KeyValue before = pair_in(found);
        EXPECT_GE(before.version(), known) << "a stale read";
        known_ = std::max(known_, before.version());
        pb::ChangeKeyspace change = put_of("counter", str_cat(before.version() + 1));
        Etcd::Compare& unchanged = *change.mutable_txn()->add_compare();
        unchanged.set_key("counter");
        unchanged.set_target(Etcd::Compare::MOD);
        unchanged.set_mod_revision(before.mod_revision());
        const pb::KeyspaceResult changed = co_await client.change(change);
        if (!changed.txn().succeeded()) co_return;
        EXPECT_TRUE(made_.insert(before.version() + 1).second) << "two compare-and-swaps have won";
        known_ = std::max(known_, before.version() + 1);
        const pb::KeyspaceResult again = co_await client.read(get_of("counter"), true);
        EXPECT_GT(pair_in(again).version(), before.version()) << "a serializable read misses the gateway's own write";
    }

    Task<> put_once(KeyspaceClient& client) {
        const std::string key = str_cat("unique-", unique_puts_.size());
        unique_puts_[key] = false;
        co_await client.change(put_of(key, ""));
        unique_puts_[key] = true;
    }

    // Resumes after the last event that it has seen, as an etcd client does, and must see every version once.
    Task<> keep_watching(std::string id, Gateway& gateway) {
        WatchHub::Watch& watch = gateway.watch;
        while (true) {
            try {
                const pb::KeyspaceResult current = co_await gateway.client.read(pb::ReadKeyspace());
                watch = {"counter", "", watched_[id].mod_revision() + 1, false, std::nullopt, [] {}};
                gateway.hub.add(&watch, current.revision());
                while (!watch.failure) {
                    co_await sleep(20 * kMs);
                    if (watch.is_behind) co_await read_events(id, gateway);
                }
            } catch (const Error& error) {
                EXPECT_EQ(error.code, Code::kUnavailable) << error.what();
            }
        }
    }

    Task<> read_events(std::string id, Gateway& gateway) {
        pb::ReadKeyspace::Events query;
        query.set_key("counter");
        query.set_from_revision(gateway.watch.next_revision);
        const std::optional<pb::KeyspaceResult> page = co_await gateway.client.read_events(query, kSecond);
        if (!page) co_return;
        for (const Etcd::Event& event : page->events()) {
            EXPECT_EQ(event.kv().value(), str_cat(watched_[id].version() + 1)) << "an event is missing or repeated";
            watched_[id] = event.kv();
        }
        gateway.hub.catch_up(&gateway.watch, page->next_revision());
    }

    RandomStream dice_;
    SimCluster cluster_;
    std::map<std::string, std::string> addresses_;
    bool is_over_ = false;
    int64_t known_ = 0;
    std::set<int64_t> made_;
    std::map<std::string, bool> unique_puts_;        // Whether each was acknowledged.
    std::map<std::string, Etcd::KeyValue> watched_;  // The last event, by node.
    std::map<std::string, Gateway> gateways_;
};

TEST(SimKeyspace, writes_are_linearizable_and_watches_complete_under_faults) {
    const char* wanted = std::getenv("SANDSTORE_KEYSPACE_SEEDS");
    const uint64_t seeds = wanted == nullptr ? 4 : std::strtoull(wanted, nullptr, 10);
    for (uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
        SCOPED_TRACE(str_cat("seed ", seed));
        KeyspaceRun(seed).run_with_faults();
    }
}

TEST(SimKeyspace, a_write_takes_one_round_trip_on_the_leader_and_two_elsewhere) {
    KeyspaceRun run(1);
    EXPECT_LT(run.time_of(run.client(run.leader()).change(put_of("a", ""))), kRoundTripUs * 3 / 2);
    EXPECT_LT(run.time_of(run.client(run.follower()).change(put_of("a", ""))), kRoundTripUs * 5 / 2);
}

TEST(SimKeyspace, a_write_follows_the_new_leader_before_its_attempt_times_out) {
    KeyspaceRun run(2);
    KeyspaceClient& client = run.client(run.follower());
    run.cluster().network().partition({run.leader()});
    EXPECT_LT(run.time_of(client.change(put_of("a", ""))), 2 * kSecond);
    EXPECT_EQ(pair_in(run.finish(client.read(get_of("a")))).version(), 1);
}

TEST(SimKeyspace, a_lease_expires_in_an_idle_group_and_outlives_an_outage) {
    KeyspaceRun run(3);
    KeyspaceClient& client = run.client(run.follower());
    pb::ChangeKeyspace grant;
    grant.mutable_grant()->set_ttl(5);
    run.finish(client.change(put_of("a", "", run.finish(client.change(grant)).lease().id())));
    const auto& ids = run.cluster().ids();
    for (const std::string& from : ids) {
        for (const std::string& to : ids) run.cluster().network().block(from, to);
    }
    run.cluster().runtime().run_for(10 * kSecond);
    run.cluster().network().heal();
    EXPECT_EQ(run.finish(client.read(get_of("a"))).page().count(), 1);
    run.cluster().runtime().run_for(6 * kSecond);
    EXPECT_EQ(run.finish(client.read(get_of("a"))).page().count(), 0);
}

TEST(SimKeyspace, keepalives_hold_a_lease_across_a_leader_change_with_few_log_entries) {
    KeyspaceRun run(7);
    KeyspaceClient& client = run.client(run.follower());
    pb::ChangeKeyspace grant;
    grant.mutable_grant()->set_ttl(5);
    const int64_t lease = run.finish(client.change(grant)).lease().id();
    run.finish(client.change(put_of("a", "", lease)));
    const uint64_t index = run.finish(client.read(pb::ReadKeyspace())).applied_index();
    for (int i = 0; i < 100; ++i) {
        if (i == 50) run.cluster().network().partition({client.leader()});
        ASSERT_EQ(run.finish(client.keep_alive(lease)).lease().ttl(), 5) << i;
        run.cluster().runtime().run_for(i % 50 == 49 ? 4500 * kMs : 200 * kMs);
    }
    const pb::KeyspaceResult last = run.finish(client.read(get_of("a")));
    EXPECT_EQ(last.page().count(), 1);
    EXPECT_LT(last.applied_index(), index + 20);
    run.cluster().runtime().run_for(kSecond);
    EXPECT_EQ(run.finish(client.keep_alive(lease)).lease().ttl(), 0);
}

// Behind a congested link, neither keepalives nor a transfer of leadership get through, but heartbeats do.
TEST(SimKeyspace, an_impaired_leader_leaves_leases_to_its_successor) {
    KeyspaceRun run(7, 100);
    SimNetwork& network = run.cluster().network();
    const std::string leader = run.leader();
    KeyspaceClient& client = run.client(leader);
    pb::ChangeKeyspace grant;
    grant.mutable_grant()->set_ttl(2);
    const int64_t lease = run.finish(client.change(grant)).lease().id();
    bool is_impaired = false;
    network.take_over = [&](const std::string& from, const std::string&, Message& message) {
        if (from != leader || !message->has_timeout_now()) return false;
        is_impaired = true;
        return true;
    };
    for (const std::string& id : run.cluster().ids()) {
        if (id != leader) network.slow_down(leader, id, 250 * kMs);
    }
    for (int i = 0; i < 200 && !is_impaired; ++i) ASSERT_EQ(run.finish(client.keep_alive(lease)).lease().ttl(), 2);
    ASSERT_TRUE(is_impaired);
    run.cluster().runtime().run_for(3 * kSecond);
    EXPECT_EQ(run.finish(client.keep_alive(lease)).lease().ttl(), 2);
    EXPECT_NE(client.leader(), leader);
    network.take_over = nullptr;
}

TEST(SimKeyspace, an_impaired_leader_that_stays_ends_leases_after_a_limited_time) {
    KeyspaceRun run(7);
    KeyspaceClient& client = run.client(run.leader());
    pb::ChangeKeyspace grant;
    grant.mutable_grant()->set_ttl(2);
    const int64_t lease = run.finish(client.change(grant)).lease().id();
    run.finish(client.change(put_of("a", "", lease)));
    run.finish(client.keep_alive(lease));
    pb::PeerView view;  // Raft is not told, so the node goes on leading.
    view.mutable_condition()->set_slow(true);
    run.cluster().runtime().node(run.leader())->send({pb::ACTOR_FILES, 1}, message_of(view));
    run.cluster().runtime().run_for(25 * kSecond);
    EXPECT_EQ(run.finish(client.read(get_of("a"))).page().count(), 1);
    run.cluster().runtime().run_for(7 * kSecond);
    EXPECT_EQ(run.finish(client.read(get_of("a"))).page().count(), 0);
}

// Applying takes no virtual time, so the test checks what a keepalive would wait for.
TEST(SimKeyspace, a_keepalive_does_not_wait_for_entries_to_be_applied) {
    KeyspaceRun run(7);
    KeyspaceClient& client = run.client(run.follower());
    pb::ChangeKeyspace grant;
    grant.mutable_grant()->set_ttl(5);
    const int64_t lease = run.finish(client.change(grant)).lease().id();
    std::vector<uint64_t> awaited;
    run.cluster().on_deliver = [&awaited](const std::string&, const Message& message) {
        if (message->to_actor() == pb::ACTOR_STATE_MACHINE && message->query().read_keyspace().renews())
            awaited.push_back(message->query().minimum_index());
    };
    EXPECT_EQ(run.finish(client.keep_alive(lease)).lease().ttl(), 5);
    EXPECT_EQ(awaited, std::vector<uint64_t>{0});
    run.cluster().on_deliver = nullptr;
}

TEST(SpanIndex, finds_the_spans_of_a_key_and_examines_few_others) {
    RandomStream dice(8, 8);
    std::vector<WatchHub::Watch> watches(4000);
    SpanIndex<WatchHub::Watch> index;
    for (uint64_t id = 0; id < watches.size(); ++id) {
        const uint64_t first = 10'000 + dice.below(5000);
        watches[id].key = str_cat(first);
        if (id % 3 != 0) watches[id].range_end = id < 5 ? std::string(1, '\0') : str_cat(first + 1 + dice.below(9));
        index.insert(watches[id].span(), id, &watches[id]);
    }
    for (; watches.size() > 3000; watches.pop_back()) index.erase(watches.back().span(), watches.size() - 1);
    for (int i = 0; i < 200; ++i) {
        const std::string key = str_cat(10'000 + dice.below(5000));
        int found = 0;
        EXPECT_LT(index.find(key, [&found](const auto*) { ++found; }), 100u);
        EXPECT_EQ(found, std::ranges::count_if(watches, [&key](const auto& one) { return one.span().contains(key); }));
    }
}

TEST(SimKeyspace, a_write_that_waits_for_a_leader_is_withdrawn_when_its_guard_fails) {
    KeyspaceRun run(4);
    const std::string follower = run.follower();
    KeyspaceClient& client = run.client(follower);
    bool is_allowed = true;
    const KeyspaceClient::Guard guard = [&is_allowed]() -> Task<> {
        if (!is_allowed) fail(Code::kUnauthenticated, kInvalidToken);
        co_return;
    };
    run.cluster().network().partition({follower});
    Task<pb::KeyspaceResult> write = client.change(put_of("a", ""), guard);
    run.cluster().runtime().run_for(kSecond);
    is_allowed = false;
    run.cluster().network().heal();
    EXPECT_THROW(run.finish(std::move(write)), Error);
    EXPECT_EQ(run.finish(client.read(get_of("a"))).page().count(), 0);
}

// --- The same client serves every other table

pb::ChangeRows row_of(const std::string& value) {
    pb::ChangeRows change;
    cluster::add_put(&change, "key", value);
    return change;
}

TEST(SimTables, a_write_follows_the_new_leader_before_its_attempt_times_out) {
    KeyspaceRun run(5);
    cluster::Router& first = run.router("node-1");
    run.finish(cluster::Rows(first, "rows").change(row_of("old")));
    const std::string leader = run.finish(first.find("rows", "", Deadline(first, kSecond)))->leader();
    const cluster::Rows rows(run.router(leader == "node-1" ? "node-2" : "node-1"), "rows");
    const uint64_t version = run.finish(rows.change(row_of("newer"))).version();
    run.cluster().network().partition({leader});
    const Deadline attempt(first, 2 * kSecond);
    EXPECT_GT(run.finish(rows.change(row_of("newest"))).version(), version);
    EXPECT_FALSE(attempt.has_passed());
}

TEST(SimTables, a_read_finds_a_table_that_another_node_has_dropped_and_recreated) {
    KeyspaceRun run(6);
    const cluster::Rows reader(run.router("node-1"), "rows"), writer(run.router("node-2"), "rows");
    run.finish(reader.change(row_of("old")));
    Message drop;
    drop->mutable_mutation()->mutable_remove_table()->set_name("rows");
    run.finish(writer.router().ask_root(std::move(drop)));
    run.finish(writer.change(row_of("new")));
    EXPECT_EQ(run.finish(reader.get("key")).value(), "new");
}

}  // namespace
}  // namespace sandstore::etcd
