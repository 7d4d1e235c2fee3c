// Objects whose blobs are registered after they were acknowledged (docs/design/write-paths.md). In each story the
// gateway dies before it has closed its block. SANDSTORE_OBJECT_SEEDS sets the number of runs of each.
#include <gtest/gtest.h>

#include <cstdlib>

#include "runtime/planted.h"
#include "runtime/text.h"
#include "services/objects/blob_registration.h"
#include "services/objects/blobs.h"
#include "tests/sim/search/sim_gateways.h"

namespace sandstore::s3 {
namespace {

class BlocksRun {
 public:
    using Story = void (BlocksRun::*)();
    static constexpr uint64_t kOneSecond = 1'000'000;
    static constexpr uint64_t kGraceUs = 70 * kOneSecond;

    explicit BlocksRun(uint64_t seed) : dice_(seed, 16), cluster_(4, seed, options(seed)), worlds_(cluster_, seed) {}

    // Returns the violation, or an empty string.
    std::string run(Story story) {
        try {
            cluster_.start_all();
            cluster_.runtime().run_for(5 * kOneSecond);
            for (const std::string& id : cluster_.ids()) stores_.try_emplace(id, worlds_.world(id), StoreOptions{});
            pb::Bucket settings;
            settings.set_name("main");
            worlds_.finish(survivor().buckets().create(settings));
            bucket_ = worlds_.finish(survivor().buckets().find("main"));
            if (dice_.below(2) == 0) set_coding();
            cluster_.runtime().run_for(2 * kOneSecond);
            (this->*story)();
        } catch (const std::runtime_error& error) {
            return error.what();
        }
        return "";
    }

    void long_outage() {
        write_and_die();
        for (const std::string& key : keys_) expect_object(key);
        cluster_.runtime().run_for(kGraceUs);
        worlds_.finish(router().create_table("other"));  // An entry advances the cluster clock.
        cluster_.runtime().run_for(10 * kOneSecond);
        start_closers();
        expect_in_root("a chunk was collected");
    }

    void power_cut() {
        write_and_die();
        stores_.clear();
        for (const std::string& id : cluster_.ids()) cluster_.power_cut(id);
        for (const char* id : {"node-2", "node-3", "node-4"}) {
            cluster_.start(id);
            stores_.try_emplace(id, worlds_.world(id), StoreOptions{});
        }
        for (const std::string& key : keys_) expect_object(key);
        start_closers();
        expect_in_root("an object was lost");
    }

    // A backup reads the rows, and then the blobs that its export lacks.
    void backup() {
        write_and_die();
        start_closers();
        expect_in_root("the backup misses a blob");
    }

    void drain() {
        write_and_die();
        Message leave;
        pb::ChangeMembership::Change& change = *leave->mutable_change_membership()->add_changes();
        change.set_kind(pb::ChangeMembership::Change::LEAVE);
        change.set_node_id("node-3");
        cluster::demand(
            status_of(worlds_.finish(router().ask_node(cluster_.leader(), pb::ACTOR_RAFT, 0, std::move(leave)))));
        for (int seconds = 0; !is_drained("node-3"); ++seconds) {
            require(seconds < 60, "the drain does not end");
            if (seconds == 5) start_closers();
            cluster_.runtime().run_for(kOneSecond);
        }
        require(open_blocks().empty(), "the drain misses a blob");
        expect_in_root("an object was lost");
    }

    // Another node closes the block while the gateway still uses it.
    void closed_in_use() {
        worlds_.finish(write());
        const Task<> closing = fence_and_close(router(), open_blocks());
        cluster_.runtime().run_for(dice_.below(2) == 0 ? 100'000 : dice_.below(5000));
        write_and_die();
        start_closers();
        expect_in_root("a closed block took an object");
    }

 private:
    static SimOptions options(uint64_t seed) {
        SimOptions options;
        options.election_min_ms = 600;
        options.election_max_ms = 1000;
        options.heartbeat_ms = 150;
        options.chunk_commit_window_us = 5 * kOneSecond;
        options.orphan_grace_us = kGraceUs;
        options.client_chunk_bytes = 1 << 20;
        options.range_rows_max = 12;
        options.snapshot_log_bytes = 1000;
        options.pages_state = seed % 2 == 0;
        options.code_after_us = 3600 * kOneSecond;
        return options;
    }

    static void require(bool holds, const std::string& violation) {
        if (!holds) throw std::runtime_error(violation);
    }

    // The key begins with the size.
    static std::string bytes_of(const std::string& key) {
        std::string bytes;
        while (bytes.size() < std::stoul(key)) bytes += key;
        return bytes;
    }

    ObjectStore& survivor() { return stores_.at("node-2"); }
    Router& router() { return survivor().router(); }

    void set_coding() {
        Message request;
        pb::SetAttributes& set = *request->mutable_mutation()->mutable_set_attributes();
        set.mutable_at()->set_path(blob_directory(bucket_->table()));
        set.mutable_coding()->set_data(2);
        set.mutable_coding()->set_parity(1);
        worlds_.finish(router().ask_root(std::move(request)));
    }

    Task<> write() {
        const std::string key = str_cat(dice_.below(3) == 0 ? 140'000 : 5000, "-", dice_.next());
        const std::string bytes = bytes_of(key);
        BlobWriter writer(stores_.at("node-1"), bucket_, key, pb::ACKNOWLEDGE_QUORUM);
        co_await writer.write(bytes);
        pb::ChangeObject step;
        step.mutable_put();
        co_await writer.commit(std::move(step));
        keys_.push_back(key);
    }

    void write_and_die() {
        {
            const size_t acknowledged = keys_.size() + 1 + dice_.below(10);
            std::list<Task<>> writes;
            while (writes.size() < 10) writes.push_back(write());
            require(cluster_.runtime().run_until([&] { return keys_.size() >= acknowledged; }, 30 * kOneSecond),
                    "puts fail");
        }
        stores_.erase("node-1");
        cluster_.kill("node-1");
        cluster_.start("node-1");
        stores_.try_emplace("node-1", worlds_.world("node-1"), StoreOptions{});
        cluster_.runtime().run_for(3 * kOneSecond);
    }

    void start_closers() {
        for (auto& [id, store] : stores_) closers_.push_back(keep_closing_abandoned_blocks(store.router()));
    }

    std::vector<pb::BlobBlock> open_blocks() {
        Message query;
        query->mutable_query()->mutable_chunks_of_node()->set_every_node(true);
        query->mutable_query()->mutable_chunks_of_node()->set_only_blocks(true);
        const Message reply = worlds_.finish(router().ask_root(std::move(query)));
        return {reply->query_result().blocks().begin(), reply->query_result().blocks().end()};
    }

    bool is_drained(const std::string& id) {
        const pb::ClusterStatus status = worlds_.finish(router().status(false));
        const auto leader = std::ranges::find(status.nodes(), status.leader_id(), &pb::NodeStatus::id);
        return leader != status.nodes().end() && leader->copies_report().current() &&
               std::ranges::none_of(leader->copies_report().nodes(),
                                    [&](const auto& node) { return node.node_id() == id && node.places() > 0; });
    }

    pb::ObjectVersion object_at(const std::string& key) {
        return worlds_.finish(survivor().get(*bucket_, key, kCurrentVersion, true)).object();
    }

    void expect_object(const std::string& key) {
        const pb::ObjectVersion object = object_at(key);
        std::string bytes;
        for (BlobReader reader(survivor(), bucket_, object, 0, object.size()); !reader.is_done();) {
            bytes += worlds_.finish(reader.next()).bytes.to_string();
        }
        require(bytes == bytes_of(key), "an unregistered object reads wrong");
    }

    void expect_in_root(const std::string& violation) {
        for (const std::string& key : keys_) {
            Message read;
            read->mutable_client_read()->mutable_at()->set_path(
                blob_path(bucket_->table(), object_at(key).parts(0).blob()));
            read->mutable_client_read()->set_length(1 << 20);
            const Message reply = worlds_.finish(router().ask_group({}, std::move(read)));
            require(reply.payload.to_string() == bytes_of(key), str_cat(violation, ": ", status_of(reply).message()));
        }
        cluster_.runtime().run_for(8 * kOneSecond);
        require(open_blocks().empty(), "a block stays open");
        for (const std::string& key : keys_) expect_object(key);
        const std::string difference = cluster_.compare_states();
        require(difference.empty(), difference);
    }

    RandomStream dice_;
    SimCluster cluster_;
    SimGateways worlds_;
    std::map<std::string, ObjectStore> stores_;
    std::vector<Task<>> closers_;
    BucketPointer bucket_;
    std::vector<std::string> keys_;  // Acknowledged.
};

void expect_story(BlocksRun::Story story, const std::string& bug = "", const std::string& symptom = "") {
    const char* wanted = std::getenv("SANDSTORE_OBJECT_SEEDS");  // NOLINT(concurrency-mt-unsafe): there is one thread.
    for (uint64_t seed = 1; seed <= (wanted == nullptr ? 2 : std::stoul(wanted)); ++seed) {
        EXPECT_EQ(BlocksRun(seed).run(story), "") << "seed " << seed;
    }
    planted_fault = bug;
    std::string violation;
    for (uint64_t seed = 1; seed <= 10 && !violation.starts_with(symptom); ++seed)
        violation = BlocksRun(seed).run(story);
    planted_fault.clear();
    EXPECT_TRUE(violation.starts_with(symptom)) << bug << " was not found; the last run gave: " << violation;
}

TEST(SimBlocks, age_alone_deletes_no_chunk) {
    expect_story(&BlocksRun::long_outage, "unregistered-chunk-collected", "a chunk was collected");
}

TEST(SimBlocks, objects_survive_a_power_cut_and_the_loss_of_their_gateway) {
    expect_story(&BlocksRun::power_cut);
}

TEST(SimBlocks, a_backup_waits_for_registration) {
    expect_story(&BlocksRun::backup, "backup-misses-unregistered-blob", "the backup misses");
}

TEST(SimBlocks, a_drain_waits_for_registration) {
    expect_story(&BlocksRun::drain, "drain-misses-unregistered-blob", "the drain misses");
}

TEST(SimBlocks, a_closed_block_takes_no_object) {
    expect_story(&BlocksRun::closed_in_use, "closed-block-not-fenced", "a closed block took");
}

}  // namespace
}  // namespace sandstore::s3
