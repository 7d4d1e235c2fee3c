// Reads of blobs through a voter of the root group that lags, is silent or names chunks that are gone
// (services/objects/blob_locator.h). Five nodes vote, and the sixth is a host.
#include <gtest/gtest.h>

#include <map>
#include <stdexcept>
#include <string>

#include "runtime/planted.h"
#include "runtime/text.h"
#include "services/objects/blobs.h"
#include "tests/sim/search/sim_gateways.h"

namespace sandstore::s3 {
namespace {

class StaleReadsRun {
 public:
    using Story = void (StaleReadsRun::*)();
    static constexpr uint64_t kSecondUs = 1'000'000;
    static constexpr const char* kHost = "node-6";

    explicit StaleReadsRun(uint64_t seed) : cluster_(6, seed, options()), worlds_(cluster_, seed) {}

    // Returns the violation, or an empty string.
    std::string run(Story story) {
        try {
            prepare();
            (this->*story)();
        } catch (const std::runtime_error& error) {
            return error.what();
        }
        return "";
    }

    void healthy() {
        for (const std::string& id : cluster_.ids()) expect_object(id, "first");
        require(lookups_[leader_] == 1, "the leader was asked by another node");
        lookups_.clear();
        for (int i = 0; i < 8; ++i) expect_object(kHost, "first");
        require(lookups_.size() == 4 && !lookups_.contains(leader_), "a host does not ask all followers in turn");
    }

    void unknown_blob() {
        lagging_ = follower_;
        put("new");
        expect_object(follower_, "new");
        require(lookups_[follower_] == 1 && lookups_[leader_] == 1, "the voter did not lag");
    }

    // A restore can write the end of a blob first.
    void blob_with_a_gap() {
        BlobReservation blob(stores_.at(leader_), bucket_, "gap");
        const std::string bytes = bytes_of("gap");
        worlds_.finish(blob.keep());
        write(blob.path(), 1000, bytes.substr(1000));
        cluster_.runtime().run_for(kSecondUs + kSecondUs / 2);
        expect_object(follower_, "first");  // The follower needs no read index for a second.
        lagging_ = follower_;
        write(blob.path(), 0, bytes.substr(0, 1000));
        pb::ChangeObject step;
        pb::ObjectVersion& object = *step.mutable_put()->mutable_object();
        object.set_size(bytes.size());
        object.add_parts()->set_blob(blob.id());
        object.mutable_parts(0)->set_size(bytes.size());
        demand(worlds_.finish(stores_.at(leader_).change(bucket_, "gap", step)).refusal());
        blob.note_committed();
        expect_object(follower_, "gap");
        for (int i = 0; i < 6; ++i) expect_object(follower_, "gap", pb::CONSISTENCY_ONE);
    }

    // The voter's response arrives with chunks that no node has.
    void replaced_chunks() {
        cluster_.network().take_over = [this](const std::string& from, const std::string& to, Message& message) {
            if (to != kHost || from == leader_ || !message->has_query_result()) return false;
            for (pb::Extent& extent : *message->mutable_query_result()->mutable_extents())
                extent.mutable_chunk()->mutable_id()->set_number(1'000'000);
            return false;
        };
        expect_object(kHost, "first");
        require(lookups_[leader_] == 1, "the leader was not asked");
    }

    void silent_voter() {
        int lost = 0;
        cluster_.network().take_over = [&](const std::string& from, const std::string& to, Message& message) {
            const bool is_lost = from == kHost && to == follower_ && message->query().stale();
            lost += is_lost && message->query().has_read_extents();
            return is_lost;
        };
        read_for_a_while();
        cluster_.network().take_over = nullptr;
        require(lost == 1, str_cat(lost, " reads have waited for the silent voter"));
        read_for_a_while();
        require(lookups_[follower_] > 0, "the voter is not used again");
    }

 private:
    static SimOptions options() {
        SimOptions options;
        options.voters = 5;
        options.election_min_ms = 1500;
        options.election_max_ms = 2000;
        options.heartbeat_ms = 150;
        return options;
    }

    static void require(bool holds, const std::string& violation) {
        if (!holds) throw std::runtime_error(violation);
    }

    static std::string bytes_of(const std::string& key) {
        std::string bytes;
        while (bytes.size() < 5000) bytes += key;
        return bytes;
    }

    void prepare() {
        cluster_.start_all();
        cluster_.runtime().run_for(10 * kSecondUs);
        for (const std::string& id : cluster_.ids())
            stores_.try_emplace(id, worlds_.world(id), StoreOptions{.cache_bytes = 0});
        leader_ = cluster_.leader();
        follower_ = leader_ == "node-1" ? "node-2" : "node-1";
        pb::Bucket settings;
        settings.set_name("main");
        worlds_.finish(stores_.at(leader_).buckets().create(settings));
        bucket_ = worlds_.finish(stores_.at(leader_).buckets().find("main"));
        put("first");
        for (int rounds = 0; rounds < 2; ++rounds) {  // The first read makes a gateway learn the voters.
            cluster_.runtime().run_for(kSecondUs + kSecondUs / 2);
            for (const std::string& id : cluster_.ids()) expect_object(id, "first");
        }
        cluster_.on_deliver = [this](const std::string& id, const Message& message) {
            if (message->to_actor() == pb::ACTOR_FILES && message->query().has_read_extents()) ++lookups_[id];
        };
        cluster_.network().take_over = [this](const std::string&, const std::string& to, Message& message) {
            return to == lagging_ && message->to_actor() == pb::ACTOR_RAFT && message->to_instance() == 0;
        };
    }

    // With a reservation, so that the row does not carry the blob's chunks.
    void put(const std::string& key) {
        BlobWriter writer(stores_.at(leader_), bucket_, key, pb::ACKNOWLEDGE_ALL);
        const std::string bytes = bytes_of(key);
        worlds_.finish(writer.write(bytes));
        pb::ChangeObject step;
        step.mutable_put();
        worlds_.finish(writer.attach(&step));
        demand(worlds_.finish(stores_.at(leader_).change(bucket_, key, step)).refusal());
        writer.note_committed();
    }

    void write(const std::string& path, uint64_t offset, const std::string& bytes) {
        Message request;
        request->mutable_client_write()->mutable_at()->set_path(path);
        request->mutable_client_write()->set_offset(offset);
        request->mutable_client_write()->set_create(true);
        request.payload = Payload(bytes);
        worlds_.finish(stores_.at(leader_).router().ask_root(std::move(request)));
    }

    void expect_object(const std::string& id, const std::string& key, pb::Consistency level = pb::CONSISTENCY_QUORUM) {
        const pb::ObjectsRead row = worlds_.finish(stores_.at(leader_).get(*bucket_, key, kCurrentVersion, true));
        std::string bytes;
        for (BlobReader reader(stores_.at(id), bucket_, row.object(), 0, row.object().size(), level);
             !reader.is_done();) {
            bytes += worlds_.finish(reader.next()).bytes.to_string();
        }
        require(bytes == bytes_of(key), "wrong bytes");
    }

    void read_for_a_while() {
        for (int i = 0; i < 60; ++i) {
            expect_object(kHost, "first");
            cluster_.runtime().run_for(kSecondUs / 4);
        }
    }

    SimCluster cluster_;
    SimGateways worlds_;
    std::map<std::string, ObjectStore> stores_;
    BucketPointer bucket_;
    std::string leader_;
    std::string follower_;
    std::string lagging_;                 // It gets no messages of the root group's Raft.
    std::map<std::string, int> lookups_;  // Of extents, by the node that was asked.
};

void expect_stale_story(StaleReadsRun::Story story, const std::string& symptom_of_bug = "") {
    for (uint64_t seed = 1; seed <= 3; ++seed) EXPECT_EQ(StaleReadsRun(seed).run(story), "") << "seed " << seed;
    if (symptom_of_bug.empty()) return;
    planted_fault = "stale-blob-read-without-fallback";
    const std::string violation = StaleReadsRun(1).run(story);
    planted_fault.clear();
    EXPECT_TRUE(violation.starts_with(symptom_of_bug)) << "the injected bug was not found: " << violation;
}

TEST(SimStaleReads, voters_ask_themselves_and_hosts_ask_the_followers) {
    expect_stale_story(&StaleReadsRun::healthy);
}

TEST(SimStaleReads, a_blob_that_the_voter_lacks_is_read_through_the_leader) {
    expect_stale_story(&StaleReadsRun::unknown_blob, "The object's data file");
}

TEST(SimStaleReads, a_gap_in_what_the_voter_knows_is_not_read_as_zeros) {
    expect_stale_story(&StaleReadsRun::blob_with_a_gap, "wrong bytes");
}

TEST(SimStaleReads, chunks_that_were_replaced_are_looked_up_again) {
    expect_stale_story(&StaleReadsRun::replaced_chunks);
}

TEST(SimStaleReads, only_one_read_waits_for_a_silent_voter) {
    expect_stale_story(&StaleReadsRun::silent_voter);
}

}  // namespace
}  // namespace sandstore::s3
