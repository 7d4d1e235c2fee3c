// One fault is held while every gateway that a load balancer would use writes and reads objects. From five seconds
// after it began, each request must succeed in about its usual virtual time. SANDSTORE_OBJECT_SEEDS sets the runs.
#include <gtest/gtest.h>

#include <cstdlib>

#include "actors/raft/raft_core.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/text.h"
#include "services/objects/blobs.h"
#include "services/status/problems.h"
#include "tests/sim/search/sim_gateways.h"

namespace sandstore::s3 {
namespace {

class HeldFault {
 public:
    using Story = void (HeldFault::*)();
    static constexpr uint64_t kSecondUs = 1'000'000;
    static constexpr int64_t kMonthUs = int64_t{30} * 86'400'000'000;

    // The victim leads the root group with odd seeds.
    explicit HeldFault(uint64_t seed) : seed_(seed), cluster_(3, seed, options()), worlds_(cluster_, seed) {}

    // Returns the violation, or an empty string.
    std::string run(Story story) {
        try {
            set_up();
            (this->*story)();
        } catch (const std::runtime_error& error) {
            return error.what();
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

 private:
    static SimOptions options() {
        SimOptions options;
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

    void expect_service(const std::vector<std::string>& gateways, std::string_view problem) {
        constexpr uint64_t kPromptUs = 130'000;  // Each read at a follower may wait for a heartbeat.
        cluster_.runtime().run_for(5 * kSecondUs);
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
        const std::vector<Problem> found = problems_of(worlds_.finish(stores_.at(others_[0]).router().status(false)));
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
    SimCluster cluster_;
    SimGateways worlds_;
    std::map<std::string, ObjectStore> stores_;
    BucketPointer bucket_;
    std::string victim_;
    std::vector<std::string> others_;
};

void hold(HeldFault::Story story, const std::string& bug = "") {
    const char* wanted = std::getenv("SANDSTORE_OBJECT_SEEDS");  // NOLINT(concurrency-mt-unsafe): there is one thread.
    for (uint64_t seed = 1; seed <= (wanted == nullptr ? 4 : std::stoul(wanted)); ++seed)
        EXPECT_EQ(HeldFault(seed).run(story), "") << "seed " << seed;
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

TEST(SimHeldFaults, one_clock_does_not_move_the_time) {
    hold(&HeldFault::wrong_clock, "own-clock-trusted");
}

TEST(SimHeldFaults, a_majority_of_clocks_moves_the_time) {
    hold(&HeldFault::all_clocks_set);
}

TEST(SimHeldFaults, a_small_put_takes_three_round_trips) {
    hold(&HeldFault::distant);
}

}  // namespace
}  // namespace sandstore::s3
