// One fault is held while every gateway that a load balancer would use writes and reads objects. From five seconds
// after it began, each request must succeed in about its usual virtual time. SANDSTORE_OBJECT_SEEDS sets the runs.
#include <gtest/gtest.h>

#include <cstdlib>

#include "actors/raft/raft_core.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/text.h"
#include "services/objects/blobs.h"
#include "services/status/maintenance.h"
#include "services/status/problems.h"
#include "services/status/readiness.h"
#include "tests/sim/objects/partial_fault.h"
#include "tests/sim/search/sim_gateways.h"

namespace sandstore::s3 {
namespace {

class HeldFault {
 public:
    using Kind = PartialFault::Kind;
    using Story = void (HeldFault::*)();
    static constexpr uint64_t kSecondUs = 1'000'000;
    static constexpr int64_t kMonthUs = int64_t{30} * 86'400'000'000;

    // The victim leads the root group with odd seeds.
    explicit HeldFault(uint64_t seed, bool draws_priorities = false)
        : seed_(seed), cluster_(3, seed, options(draws_priorities ? seed : 0)), worlds_(cluster_, seed) {}

    // Returns the violation, or an empty string.
    std::string run(Story story) {
        try {
            set_up();
            (this->*story)();
        } catch (const std::runtime_error& error) {
            return str_cat(situation_, error.what(), " at ", now_us() / kSecondUs, " s");
        }
        return "";
    }

    void frozen() {
        cluster_.runtime().pause_node(victim_);
        expect_service(others_, "node_down");
        cluster_.runtime().resume_node(victim_);
        expect_service(cluster_.ids(), "");
    }

    void cut_off() {
        cluster_.network().partition({victim_});
        expect_service(others_, "node_down");
        const uint64_t since_us = now_us();
        EXPECT_THROW(worlds_.finish(put(victim_, "refused", 10)), Error);
        require(now_us() - since_us < kSecondUs, "a node without a majority keeps its client waiting");
    }

    void one_direction_cut() {
        cluster_.network().block(victim_, others_[0]);
        expect_service(cluster_.ids(), "broken_link");
        cluster_.network().heal();
        expect_service(cluster_.ids(), "");
    }

    void one_link_cut() {
        cluster_.network().block(others_[0], victim_);
        cluster_.network().break_connection(others_[0], victim_);
        cluster_.network().block(victim_, others_[0]);
        expect_service(cluster_.ids(), "broken_link");
        require(cluster_.leader() == others_[1], "the leader does not reach all nodes");
        // The relay cannot speak for another node in Raft.
        const uint64_t term = cluster_.core_of(victim_)->term();
        Message forged;
        forged->mutable_heartbeat()->set_term(term + 100);
        forged->mutable_relay()->set_from(others_[0]);
        cluster_.runtime().node(others_[1])->send(Address(victim_, pb::ACTOR_RAFT), std::move(forged));
        cluster_.runtime().run_for(kSecondUs);
        require(cluster_.core_of(victim_)->term() == term, "a relayed heartbeat is accepted");
    }

    void slow_disk() {
        cluster_.disk(victim_).set_delays({.operation_us = 150'000});
        expect_service(cluster_.ids(), "slow_disk");
    }

    void hung_disk() {
        cluster_.disk(victim_).set_hung(true);
        expect_service(cluster_.ids(), "slow_disk");
    }

    void stopping() {
        cluster_.runtime().node(victim_)->send(pb::ACTOR_PEERS, message_of(pb::Drain()));
        expect_service(cluster_.ids(), "node_not_ready");
        require(cluster_.leader() != victim_, "a stopping node still leads");
    }

    // No request happens to see the node down. Its replicas open a second or two after it has connected again.
    void quick_restart() {
        const auto is_asked_last = [this](const std::string& gateway) {
            cluster::Router& router = stores_.at(gateway).router();
            return worlds_.finish(router.locate(bucket_->table(), cluster::GroupClient::Order::kRead)).nodes.back() ==
                   victim_;
        };
        cluster_.runtime().node(victim_)->send(pb::ACTOR_PEERS, message_of(pb::Drain()));
        cluster_.runtime().run_for(3 * kSecondUs);
        require(std::ranges::all_of(others_, is_asked_last), "a stopping node is preferred");
        stores_.erase(victim_);
        cluster_.kill(victim_);
        cluster_.start(victim_);
        cluster_.runtime().run_for(2 * kSecondUs);
        require(std::ranges::all_of(others_, is_asked_last), "a node that has just restarted is preferred");
    }

    // In the end only the wrong clock and one other are left. First one of their nodes restarts, and then both.
    void wrong_clock() {
        cluster_.runtime().jump_wall_clock(victim_, seed_ % 4 < 2 ? kMonthUs : -kMonthUs);
        expect_true_time();
        expect_service(cluster_.ids(), "clock_offset");
        stores_.erase(others_[1]);
        stores_.erase(victim_);
        cluster_.kill(others_[1]);
        cluster_.kill(victim_);
        cluster_.start(victim_);
        require(cluster_.runtime().run_until([this] { return cluster_.core_of(victim_) != nullptr; }, 10 * kSecondUs),
                "no restart");
        expect_true_time();
        stores_.clear();
        for (const std::string& id : {victim_, others_[0]}) cluster_.kill(id);
        for (const std::string& id : {victim_, others_[0]}) cluster_.start(id);
        cluster_.runtime().run_for(5 * kSecondUs);
        expect_true_time();
    }

    void all_clocks_set() {
        for (const std::string& id : cluster_.ids()) cluster_.runtime().jump_wall_clock(id, kMonthUs);
        expect_service(cluster_.ids(), "");
        expect_true_time();
    }

    void distant() {
        constexpr uint64_t kRoundTripUs = 120'000;
        for (const std::string& from : cluster_.ids()) {
            for (const std::string& to : cluster_.ids()) cluster_.network().slow_down(from, to, kRoundTripUs / 2);
        }
        for (int round = 0; round < 12; ++round) {
            for (const std::string& id : cluster_.ids()) {
                const uint64_t since_us = now_us();
                worlds_.finish(put(id, "far", round % 2 == 0 ? 100 : 20'000));
                const uint64_t trips = (now_us() - since_us + kRoundTripUs / 2) / kRoundTripUs;
                require(round < 4 || trips <= 3, str_cat("a put takes ", trips, " round trips in round ", round));
            }
            cluster_.runtime().run_for(round * kSecondUs / 3);
        }
        // The longer cache hides no change.
        worlds_.finish(
            stores_.at(victim_).buckets().change(bucket_, [](pb::Bucket* edited) { edited->set_default_days(7); }));
        for (auto& [id, store] : stores_)
            require(worlds_.finish(store.buckets().find("main"))->settings.default_days() == 7, "a change is missed");
    }

    void starved() { hold_partial(Kind::kCpu, 1000, 1); }
    void lossy() { hold_partial(Kind::kLoss, 500, 1); }
    void flapping() { hold_partial(Kind::kFlapping, seed_ <= 2 ? 800 : 300, 1); }
    void all_disks_slow() { hold_partial(Kind::kDisk, seed_ % 2 == 1 ? 1000 : 225, 3); }

    void any_partial_fault() {
        RandomStream dice(seed_, 93);
        const uint64_t degree = std::clamp<uint64_t>(dice.below(1300), 101, 1100) - 100;  // Often an end of the range.
        const uint64_t kinds = static_cast<uint64_t>(Kind::kCount);
        hold_partial(static_cast<Kind>(seed_ % kinds), degree, 1 + seed_ % 3);
    }

    // With even seeds the survivors' disks differ, so neither can tell from its own what an election takes.
    void failover_on_slow_disks() {
        const std::string leader = cluster_.leader();
        fault_.emplace(cluster_, Kind::kDisk, 1000, seed_ % 2 == 1 ? cluster_.ids() : std::vector{victim_});
        expect_failover(20 * kSecondUs);
        cluster_.runtime().run_for(20 * kSecondUs);
        work_for(30 * kSecondUs);
        fault_->heal();
        cluster_.start(leader);
        // Nodes remember a slow sync for eight election timeouts, and meanwhile wait longer after a split vote.
        cluster_.runtime().run_for(15 * kSecondUs);
        expect_failover(2 * kSecondUs);
    }

    void probation_of_a_needed_node() {
        fault_.emplace(cluster_, Kind::kCpu, 500, std::vector{victim_});
        work_for(20 * kSecondUs);
        require(!is_ready(victim_), "a starved node is ready");
        const Verdict stop = may_be_stopped(worlds_.finish(stores_.at(others_[0]).router().status(false)), others_[1]);
        require(stop.why.find("probation") == std::string::npos, "a node on probation does not count as a voter");
        stores_.erase(others_[1]);
        cluster_.kill(others_[1]);
        cluster_.runtime().run_for(8 * kSecondUs);
        require(is_ready(victim_) && is_ready(others_[0]), "one of the last two nodes is not ready");
        work_for(40 * kSecondUs);
        const std::string text = problems_text(problems(), "");
        require(text.find(victim_ + " responds far more slowly") != std::string::npos, "the problems are: " + text);
    }

    void one_slow_link() {
        cluster_.network().slow_down(victim_, others_[0], 200'000);
        work_for(30 * kSecondUs);
        expect_service({others_[1]}, "poor_link");
        require(cluster_.leader() == others_[1], "the leader uses the slow link");
        require(is_ready(victim_) && is_ready(others_[0]), "an end of the link is blamed");
    }

    // A congested node is silent for one peer after the other, and is too far behind to learn of their verdicts.
    void links_fail_in_turn() {
        cluster_.network().take_over = [this](const std::string&, const std::string& to, Message& message) {
            if (to == victim_ && message->has_peer_probe()) message->mutable_peer_probe()->clear_probation();
            return false;
        };
        uint64_t term = 0;
        for (size_t turn = 0; turn < 12; ++turn) {
            if (turn == 6) term = cluster_.core_of(others_[0])->term();
            cluster_.network().block(victim_, others_[turn % 2]);
            cluster_.runtime().run_for(4 * kSecondUs);
            cluster_.network().heal();
            cluster_.runtime().run_for(kSecondUs);
        }
        require(cluster_.leader() != victim_, "the bad node leads");
        require(cluster_.core_of(others_[0])->term() == term, "the leader follows the link that works for a moment");
    }

    // During a handover, the old leader refuses requests before it knows its successor.
    void leader_sought_beside_a_bad_node() {
        cluster_.network().slow_down(victim_, others_[0], 400'000);
        cluster_.network().slow_down(victim_, others_[1], 400'000);
        work_for(30 * kSecondUs);
        std::map<uint32_t, size_t> results;  // By group.
        std::set<uint32_t> misled;
        cluster_.network().take_over = [&](const std::string& from, const std::string& to, Message& message) {
            const bool is_request = message->has_query() || message->has_mutation() || message->has_allocate_chunks();
            if (is_request && to == victim_) misled.insert(message->to_instance());
            const bool is_result = message->has_query_result() || message->has_allocate_chunks_reply();
            if (is_result && from != victim_ && to != victim_ && ++results[message->from_instance()] % 3 == 0)
                *message->mutable_request_failed()->mutable_status() = make_status(pb::STATUS_NOT_LEADER, "handover");
            return false;
        };
        for (size_t turn = 0; turn < 60; ++turn) {
            worlds_.finish(put(others_[turn % 2], "new", kSizes[turn % 3]));
            worlds_.finish(get(others_[turn % 2], "new", kSizes[turn % 3]));
        }
        cluster_.network().take_over = nullptr;
        require(misled.empty(), "the bad node is asked in the groups " + testing::PrintToString(misled));
        require(std::ranges::any_of(results, [](const auto& group) { return group.second >= 3; }),
                "nothing is refused");
    }

    void crash_loop() {
        stores_.erase(victim_);
        for (int crashes = 1; crashes <= 4; ++crashes) {
            cluster_.kill(victim_);
            cluster_.runtime().run_for(3 * kSecondUs);
            cluster_.start(victim_);
            cluster_.runtime().run_for(5 * kSecondUs);
            require(is_named(victim_, "node_unreliable") == (crashes >= 3), str_cat("after ", crashes, " crashes"));
        }
        cluster_.runtime().node(victim_)->send(pb::ACTOR_PEERS, message_of(pb::Drain()));
        cluster_.runtime().run_for(kSecondUs);
        cluster_.kill(victim_);
        cluster_.start(victim_);
        cluster_.runtime().run_for(5 * kSecondUs);
        require(!is_named(victim_, "node_unreliable"), "a graceful restart does not end the probation");
    }

    // The cluster's clocks, disks and network are well, but each node stalls now and then.
    void passing_stalls() {
        const uint64_t term = cluster_.core_of(victim_)->term();
        RandomStream dice(seed_, 94);
        for (int round = 0; round < 12; ++round) {
            const std::string& id = cluster_.ids()[dice.below(3)];
            cluster_.runtime().pause_node(id);
            cluster_.runtime().run_for(dice.below(800'000));
            cluster_.runtime().resume_node(id);
            for (const std::string& node : cluster_.ids()) cluster_.disk(node).set_hung(true);
            const Task<> write = put(id, "stalled", 100);
            cluster_.runtime().run_for(dice.below(3 * kSecondUs));
            for (const std::string& node : cluster_.ids()) cluster_.disk(node).set_hung(false);
            work_for(3 * kSecondUs);
            require(problems().empty(), problems_text(problems(), ""));
        }
        require(cluster_.core_of(victim_)->term() == term, "a stall has moved the leader");
    }

    // The ports of a node open before it has read the list of members.
    void request_before_the_members_are_known() {
        std::map<std::string, std::string> members;
        const cluster::World known = worlds_.world(victim_);
        stores_.erase(victim_);
        cluster_.kill(victim_);
        cluster_.start(victim_);
        ObjectStore store({*cluster_.runtime().node(victim_), members, known.make_client, known.sleep, known.random},
                          {});
        Task<BucketPointer> found = store.buckets().find("main");
        cluster_.runtime().run_for(kSecondUs);
        members = known.nodes;
        require(worlds_.finish(std::move(found)) != nullptr, "the bucket is missing");
    }

 private:
    void hold_partial(Kind kind, uint64_t degree, size_t node_count) {
        std::vector nodes{victim_, others_[0], others_[1]};
        nodes.resize(node_count);
        situation_ = str_cat("fault ", static_cast<int>(kind), " of degree ", degree, " on ", node_count, " nodes: ");
        work_for(10 * kSecondUs);  // The highest priority takes over.
        const uint64_t term = cluster_.core_of(victim_)->term();
        fault_.emplace(cluster_, kind, degree, nodes);
        work_for((kind == Kind::kFlapping && degree < 500 ? 35 : 30) *
                 kSecondUs);  // Short stalls count from the third.
        const bool is_severe = degree >= (kind == Kind::kDisk ? 150 : kind == Kind::kFlapping ? 300 : 500);
        for (int round = 0; round < 3 && is_severe && node_count == 1; ++round) {
            expect_prompt_requests(others_);
            cluster_.runtime().run_until([this] { return !cluster_.runtime().is_paused(victim_); }, 10 * kSecondUs);
            cluster_.runtime().run_for(kSecondUs / 2);
            require(cluster_.leader() != victim_, "the bad node leads");
            require(is_named(victim_), "the bad node is not named");
            require(kind == Kind::kDisk || !is_named(victim_, "slow_disk"), "its disk is blamed");
            require(kind == Kind::kDisk || !is_ready(victim_), "the bad node is ready");
            require(is_ready(others_[0]) && is_ready(others_[1]), "a good node is not ready");
        }
        if (kind == Kind::kDisk && node_count > 1) {
            require(cluster_.core_of(victim_)->term() == term, "the leader has left for nothing");
            for (const std::string& id : nodes) require(is_ready(id), "a node with a slow disk is not ready");
            for (const std::string& id : nodes) require(!is_severe || is_named(id, "slow_disk"), "a disk is not named");
        }
        fault_->heal();
        const uint64_t healed_us = now_us();
        do {
            work_for(5 * kSecondUs);
            require(now_us() < healed_us + 300 * kSecondUs, "it does not end: " + problems_text(problems(), ""));
        } while (!problems().empty());
        expect_prompt_requests(cluster_.ids());
    }

    // Requests may be slow, but none may fail.
    void work_for(uint64_t duration_us) {
        const uint64_t until_us = now_us() + duration_us;
        for (size_t turn = 0; now_us() < until_us; ++turn) {
            const std::string& id = cluster_.ids()[turn % 3];
            const size_t bytes = kSizes[turn / 3 % std::size(kSizes)];
            if (stores_.contains(id) && !cluster_.runtime().is_paused(id)) {
                worlds_.finish(put(id, "work", bytes));
                worlds_.finish(get(id, "work", bytes));
            }
            cluster_.runtime().run_for(kSecondUs / 3);
        }
    }

    void expect_failover(uint64_t within_us) {
        const std::string leader = cluster_.leader();
        stores_.erase(leader);
        cluster_.kill(leader);
        require(cluster_.runtime().run_until([this] { return !cluster_.leader().empty(); }, within_us),
                str_cat("no leader within ", within_us, " us"));
    }

    bool is_ready(const std::string& id) {
        return not_ready(worlds_.finish(stores_.at(id).router().status(true)).nodes(0)).empty();
    }

    std::vector<Problem> problems() {
        return problems_of(worlds_.finish(stores_.at(others_[0]).router().status(false)));
    }

    bool is_named(const std::string& id, std::string_view kind = "") {
        return std::ranges::any_of(problems(), [&](const Problem& problem) {
            return problem.node == id && (kind.empty() || problem.kind == kind);
        });
    }

    static SimOptions options(uint64_t priority_seed) {
        SimOptions options;
        if (priority_seed != 0) {
            RandomStream dice(priority_seed, 95);
            options.priorities[str_cat("node-", 1 + dice.below(4))] = 0;
            options.priorities[str_cat("node-", 1 + dice.below(4))] = dice.below(2) == 0 ? 1 : kElectionPriorityMax;
        }
        options.election_min_ms = 1000;
        options.election_max_ms = 1250;
        options.heartbeat_ms = 50;
        options.probe_ms = 250;
        options.code_after_us = 3600 * kSecondUs;
        return options;
    }

    static void require(bool holds, const std::string& violation) {
        if (!holds) throw std::runtime_error(violation);
    }

    uint64_t now_us() { return cluster_.runtime().now_us(); }

    void set_up() {
        cluster_.start_all();
        cluster_.runtime().run_for(6 * kSecondUs);
        for (const std::string& id : cluster_.ids()) {
            stores_.try_emplace(id, worlds_.world(id), StoreOptions{.cache_bytes = 0});
            const bool is_victim = victim_.empty() && (id == cluster_.leader()) == (seed_ % 2 == 1);
            (is_victim ? victim_ : others_.emplace_back()) = id;
        }
        ObjectStore& store = stores_.at(victim_);
        pb::Bucket settings;
        settings.set_name("main");
        worlds_.finish(store.buckets().create(settings));
        bucket_ = worlds_.finish(store.buckets().find("main"));
        Message request;
        pb::SetAttributes& set = *request->mutable_mutation()->mutable_set_attributes();
        set.mutable_at()->set_path(blob_directory(bucket_->table()));
        set.mutable_coding()->set_data(2);
        set.mutable_coding()->set_parity(1);
        worlds_.finish(store.router().ask_root(std::move(request)));
        cluster_.runtime().run_for(2 * kSecondUs);
        for (const size_t bytes : kSizes) worlds_.finish(put(victim_, str_cat("old-", bytes), bytes));
    }

    Task<> put(std::string gateway, std::string key, size_t bytes) {
        ObjectStore& store = stores_.at(gateway);
        const BucketPointer bucket = co_await store.buckets().find("main");
        const std::string content(bytes, 'x');
        BlobWriter writer(store, bucket, key, pb::ACKNOWLEDGE_QUORUM);
        co_await writer.write(content);
        pb::ChangeObject step;
        step.mutable_put();
        co_await writer.commit(std::move(step));
    }

    Task<> get(std::string gateway, std::string key, size_t bytes) {
        ObjectStore& store = stores_.at(gateway);
        const pb::ObjectsRead found = co_await store.get(*bucket_, key, kCurrentVersion, true);
        std::string content;
        for (BlobReader reader(store, bucket_, found.object(), 0, found.object().size()); !reader.is_done();) {
            const auto piece = co_await reader.next();
            content += piece.bytes.to_string();
        }
        require(content == std::string(bytes, 'x'), "an object reads wrong");
    }

    void expect_prompt_requests(const std::vector<std::string>& gateways) {
        constexpr uint64_t kPromptUs = 130'000;  // Each read at a follower may wait for a heartbeat.
        for (int round = 0; round < 9; ++round) {
            const size_t bytes = kSizes[round % std::size(kSizes)];
            for (const std::string& id : gateways) {
                const uint64_t since_us = now_us();
                worlds_.finish(put(id, "new", bytes));
                worlds_.finish(get(id, "new", bytes));
                worlds_.finish(get(id, str_cat("old-", bytes), bytes));
                require(now_us() - since_us < kPromptUs, str_cat("requests wait ", now_us() - since_us, " us at ", id,
                                                                 " in round ", round, "; victim ", victim_));
            }
            cluster_.runtime().run_for(kSecondUs);
        }
    }

    void expect_service(const std::vector<std::string>& gateways, std::string_view problem) {
        cluster_.runtime().run_for(5 * kSecondUs);
        expect_prompt_requests(gateways);
        const std::vector<Problem> found = problems();
        require(problem.empty() ? found.empty() : std::ranges::count(found, problem, &Problem::kind) > 0,
                "the problems are: " + problems_text(found, ""));
    }

    void expect_true_time() {
        const auto error_us =
            static_cast<int64_t>(cluster_.runtime().node(victim_)->wall_us() - cluster_.runtime().wall_us(others_[0]));
        require(std::abs(error_us) <= kClockToleranceUs, "a node acts on its wrong clock");
    }

    static constexpr size_t kSizes[] = {100, 20'000, 140'000};  // Inline, replicated and coded.

    const uint64_t seed_;
    std::string situation_;
    std::optional<PartialFault> fault_;
    SimCluster cluster_;
    SimGateways worlds_;
    std::map<std::string, ObjectStore> stores_;
    BucketPointer bucket_;
    std::string victim_;
    std::vector<std::string> others_;
};

uint64_t held_seeds(uint64_t usual) {
    const char* wanted = std::getenv("SANDSTORE_OBJECT_SEEDS");  // NOLINT(concurrency-mt-unsafe): there is one thread.
    return wanted == nullptr ? usual : std::stoul(wanted);
}

void hold(HeldFault::Story story, const std::string& bug = "") {
    for (uint64_t seed = 1; seed <= held_seeds(4); ++seed) EXPECT_EQ(HeldFault(seed).run(story), "") << "seed " << seed;
    if (bug.empty()) return;
    planted_fault = bug;
    EXPECT_NE(HeldFault(1).run(story), "") << bug << " was not found";
    planted_fault.clear();
}

TEST(SimHeldFaults, no_request_waits_for_a_frozen_node) {
    hold(&HeldFault::frozen, "silent-peer-not-noticed");
}

TEST(SimHeldFaults, a_node_that_is_cut_off_refuses_promptly) {
    hold(&HeldFault::cut_off);
}

TEST(SimHeldFaults, a_broken_link_is_relayed) {
    hold(&HeldFault::one_link_cut, "broken-link-not-relayed");
}

TEST(SimHeldFaults, a_link_that_works_in_one_direction_is_relayed_until_it_heals) {
    hold(&HeldFault::one_direction_cut);
}

TEST(SimHeldFaults, no_request_waits_for_a_slow_disk) {
    hold(&HeldFault::slow_disk, "slow-disk-not-noticed");
}

TEST(SimHeldFaults, no_request_waits_for_a_hung_disk) {
    hold(&HeldFault::hung_disk);
}

TEST(SimHeldFaults, a_stopping_node_serves_and_gives_up_its_leadership) {
    hold(&HeldFault::stopping);
}

TEST(SimHeldFaults, a_restarted_node_is_read_from_last_while_it_starts) {
    hold(&HeldFault::quick_restart);
}

TEST(SimHeldFaults, one_clock_does_not_move_the_time) {
    hold(&HeldFault::wrong_clock, "own-clock-trusted");
}

TEST(SimHeldFaults, a_majority_of_clocks_moves_the_time) {
    hold(&HeldFault::all_clocks_set);
}

TEST(SimPartialFaults, a_starved_node_is_avoided_and_named) {
    hold(&HeldFault::starved, "peers-have-no-record");
}

TEST(SimPartialFaults, a_lossy_node_is_avoided_and_named) {
    hold(&HeldFault::lossy, "peers-have-no-record");
}

TEST(SimPartialFaults, a_flapping_node_is_avoided_and_named) {
    hold(&HeldFault::flapping, "peers-have-no-record");
}

TEST(SimPartialFaults, slow_disks_everywhere_serve_and_move_no_leader) {
    hold(&HeldFault::all_disks_slow);
}

TEST(SimPartialFaults, an_election_finishes_on_slow_disks) {
    hold(&HeldFault::failover_on_slow_disks, "elections-ignore-slow-disks");
}

TEST(SimPartialFaults, a_probation_ends_when_the_node_is_needed) {
    hold(&HeldFault::probation_of_a_needed_node);
}

TEST(SimPartialFaults, a_slow_link_blames_neither_end) {
    hold(&HeldFault::one_slow_link);
}

TEST(SimPartialFaults, leaders_stay_if_no_node_has_a_good_link_to_a_peer) {
    hold(&HeldFault::links_fail_in_turn);
}

TEST(SimPartialFaults, the_search_for_a_leader_passes_over_a_bad_node) {
    hold(&HeldFault::leader_sought_beside_a_bad_node);
}

TEST(SimPartialFaults, a_crash_loop_is_named) {
    hold(&HeldFault::crash_loop);
}

TEST(SimPartialFaults, passing_stalls_raise_no_problem) {
    hold(&HeldFault::passing_stalls);
}

TEST(SimPartialFaults, a_request_waits_for_a_starting_node) {
    hold(&HeldFault::request_before_the_members_are_known);
}

TEST(SimPartialFaults, any_degree_on_any_number_of_nodes) {
    for (uint64_t seed = 1; seed <= held_seeds(15); ++seed)
        EXPECT_EQ(HeldFault(seed, true).run(&HeldFault::any_partial_fault), "") << "seed " << seed;
}

TEST(SimHeldFaults, a_small_put_takes_three_round_trips) {
    hold(&HeldFault::distant);
}

}  // namespace
}  // namespace sandstore::s3
