// The gateways' ObjectStore and sweeper on simulated nodes, which are killed, lose power and are cut off while ranges
// split and merge. Clients race wherever two may not both win. In the end every version has its bytes, and every blob
// belongs to a version. SANDSTORE_OBJECT_SEEDS: how many runs.
#include <gtest/gtest.h>

#include <cstdlib>
#include <tuple>

#include "actors/range/table_state.h"
#include "actors/state/state_machine.h"
#include "client/client_actor.h"
#include "runtime/hex.h"
#include "runtime/planted.h"
#include "runtime/text.h"
#include "services/objects/anti_entropy.h"
#include "services/objects/blob_registration.h"
#include "services/objects/blobs.h"
#include "services/objects/sweeper.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kMs = 1000, kSecond = 1000 * kMs;
constexpr StoreOptions kOptions{.inline_bytes_max = 64,
                                .transfer_memory_bytes = 0,
                                .reclaim_delay_us = kSecond,
                                .abandon_delay_us = kSecond,
                                .day_us = 400 * kMs};

// An object's ETag is a number, and its bytes follow from that.
std::string content_of(uint64_t number, size_t size) {
    return std::string(size, static_cast<char>(number));
}

pb::ChangeObject put_of(uint64_t number) {
    pb::ChangeObject step;
    step.mutable_put()->mutable_object()->set_etag(big_endian(number));
    return step;
}

class ObjectsRun {
 public:
    explicit ObjectsRun(uint64_t seed, int nodes = 3) : dice_(seed, 15), cluster_(nodes, seed, options(nodes)) {
        for (const std::string& id : cluster_.ids()) addresses_[id] = SimNetwork::address_of(id);
        for (const std::string& id : cluster_.ids()) start(id);
    }

    // Empty: all was right.
    std::string run() {
        cluster_.runtime().run_for(3 * kSecond);
        finish(prepare(any_store()));
        for (int step = 0; step < 12 && problem_.empty(); ++step) {
            for (auto& [id, gateway] : gateways_) {
                while (gateway.clients.size() < 3) gateway.clients.push_back(be_client(gateway.store));
            }
            cluster_.runtime().run_for(dice_.below(1500 * kMs));
            step % 2 == 0 ? break_something() : heal();
        }
        if (!problem_.empty()) return problem_;
        is_over_ = true;
        for (auto& [id, gateway] : gateways_) {
            for (Task<>& client : gateway.clients) finish(std::move(client));
        }
        finish(check_end(any_store()));
        return problem_;
    }

    // The same, of one story on a quiet cluster that has the bucket "main".
    std::string run_story(const std::function<Task<>(ObjectStore&)>& story) {
        cluster_.runtime().run_for(3 * kSecond);
        finish(prepare(any_store()));
        finish(story(any_store()));
        return problem_;
    }

    // One machine breaks Raft's promise.
    std::string run_with_a_wrong_row_on(const std::string& node) {
        return run_story([&](ObjectStore& store) { return lose_a_row(store, node); });
    }
    std::string run_with_a_row_left_on(const std::string& node) {
        return run_story([&](ObjectStore& store) { return lose_a_row_twice(store, node); });
    }
    std::string run_with_a_flipped_bit() { return run_story(std::bind_front(&ObjectsRun::flip_a_bit, this)); }
    std::string run_beyond_outvoted_bounds() { return run_story(std::bind_front(&ObjectsRun::outvote_much, this)); }
    std::string run_with_an_unreadable_bucket() { return run_story(std::bind_front(&ObjectsRun::spoil_bucket, this)); }
    std::string run_with_a_busy_bucket() { return run_story(std::bind_front(&ObjectsRun::keep_finding, this)); }

    size_t increments() const { return won_.size(); }
    int ranges() const { return ranges_; }

 private:
    struct Gateway {
        explicit Gateway(World world) : store(std::move(world), kOptions), sweeper(keep_sweeping(store)) {}
        ObjectStore store;
        Task<> sweeper;
        Task<> block_closer = keep_closing_abandoned_blocks(store.router());
        std::vector<Task<>> clients;
    };

    static SimOptions options(int nodes) {
        SimOptions options;
        for (int i = 1; nodes > 3 && i <= nodes; ++i) options.host_labels[str_cat("node-", i)] = "a";  // Five replicas.
        options.range_rows_max = 24;
        options.snapshot_log_bytes = 20'000;
        return options;
    }

    void start(const std::string& id) {
        cluster_.start(id);
        const auto random = [this](size_t bytes) { return big_endian(dice_.next(), bytes); };
        gateways_.emplace(
            id, World{*cluster_.runtime().node(id), addresses_, [] { return std::make_unique<ClientActor>(); },
                      std::bind_front(&ObjectsRun::sleep, this), random, 3 * kSecond});
    }

    void break_something() {
        const std::string id = cluster_.ids()[dice_.below(cluster_.ids().size())];
        if (dice_.below(3) == 0) return cluster_.network().partition({id});
        gateways_.erase(id);
        dice_.below(2) == 0 ? cluster_.kill(id) : cluster_.power_cut(id);
    }

    void heal() {
        cluster_.network().heal();
        for (const std::string& id : cluster_.ids()) {
            if (!gateways_.contains(id)) start(id);
        }
    }

    ObjectStore& any_store() { return gateways_.begin()->second.store; }

    Task<> sleep(uint64_t delay_us) {
        const Awaited<bool> over;
        cluster_.runtime().schedule(delay_us, std::bind_front(over.callback(), true));
        co_await over;
    }

    void finish(Task<> task) {
        if (!cluster_.runtime().run_until([&task] { return task.is_done(); }, 300 * kSecond))
            return expect(false, "it never ends");
        try {
            task.take();
        } catch (const Error& error) {
            expect(false, error.what());
        }
    }

    void expect(bool holds, std::string_view otherwise) {
        if (!holds && problem_.empty()) problem_ = otherwise;
    }

    // --- What clients do

    Task<> prepare(ObjectStore& store) {
        pb::Bucket bucket;
        bucket.set_name("main");
        bucket.set_versioning(static_cast<pb::Versioning>(dice_.below(3)));
        pb::LifecycleRule& tidy = *bucket.add_lifecycle();
        tidy.set_noncurrent_days(1);
        tidy.set_upload_days(3);
        tidy.set_lone_markers(true);
        pb::LifecycleRule& expiry = *bucket.add_lifecycle();
        expiry.add_tags()->set_name("expired");
        expiry.set_date_us(1);
        co_await store.buckets().create(bucket);
        bucket_ = co_await store.buckets().find("main");
    }

    Task<> be_client(ObjectStore& store) {
        static constexpr Task<> (ObjectsRun::*kWork[])(ObjectStore&) = {
            &ObjectsRun::count,        &ObjectsRun::count,          &ObjectsRun::count,
            &ObjectsRun::race_upload,  &ObjectsRun::race_lifecycle, &ObjectsRun::race_deletion,
            &ObjectsRun::write_slowly, &ObjectsRun::read_stale,     &ObjectsRun::count_in_pairs,
            &ObjectsRun::compare};
        while (!is_over_) {
            try {
                const Task<> work = (this->*kWork[dice_.below(std::size(kWork))])(store);
                co_await work;
            } catch (const Error&) {
                // Refused, or not known: what that may mean is looked at where it is read.
            }
            co_await sleep(dice_.below(200 * kMs));
        }
    }

    Task<std::string> write(ObjectStore& store, std::string key, pb::ChangeObject step, std::string bytes,
                            uint64_t pause_us = 0) {
        BlobWriter writer(store, bucket_, key, pb::ACKNOWLEDGE_QUORUM);
        co_await writer.write(bytes);
        co_await sleep(pause_us);
        co_await writer.commit(std::move(step));
        co_return writer.id();
    }

    Task<bool> succeeds(ObjectStore& store, BucketPointer bucket, std::string key, pb::ChangeObject step) {
        co_await sleep(dice_.below(6 * kMs));
        const pb::ObjectChanged changed = co_await store.change(bucket, key, std::move(step));
        co_return changed.refusal() == pb::REFUSAL_NONE;
    }

    Task<> check_bytes(ObjectStore& store, const pb::ObjectVersion& object) {
        for (BlobReader reader(store, bucket_, object, 0, object.size()); !reader.is_done();) {
            const BlobReader::Piece piece = co_await reader.next();
            expect(piece.bytes.to_string() == content_of(from_big_endian(object.etag()), piece.bytes.size()),
                   "bytes of another version");
        }
    }

    // With these two rules the history of a counter is linearizable: no value is made twice, and no read gives less
    // than anybody knew when it began.
    Task<> count(ObjectStore& store) {
        const std::string key = str_cat("counter-", dice_.below(2));
        const uint64_t known = known_[key];
        const pb::ObjectsRead found = co_await store.get(*bucket_, key, kCurrentVersion, true);
        const uint64_t value = from_big_endian(found.object().etag());
        expect(value >= known, "a stale read");
        known_[key] = std::max(known_[key], value);
        co_await check_bytes(store, found.object());
        pb::ChangeObject step = put_of(value + 1);
        value == 0 ? step.mutable_put()->set_if_absent(true) : step.set_if_match(etag_of(found.object()));
        co_await write(store, key, step, content_of(value + 1, dice_.below(200)), dice_.below(50 * kMs));
        expect(won_.emplace(std::pair(key, value + 1), cluster_.runtime().now_us()).second,
               "two conditional writes have won");
        known_[key] = std::max(known_[key], value + 1);
    }

    Task<> read_stale(ObjectStore& store) {
        for (int reads = 0; reads < 8; ++reads) {
            const uint64_t began_us = cluster_.runtime().now_us();
            Reading reading{pb::CONSISTENCY_ONE};
            const pb::ObjectsRead found = co_await store.get(*bucket_, "counter-0", kCurrentVersion, false, &reading);
            const auto missed = won_.find({"counter-0", from_big_endian(found.object().etag()) + 1});
            expect(missed == won_.end() || !reading.staleness_us || missed->second + *reading.staleness_us >= began_us,
                   "staler than it says");
            co_await sleep(dice_.below(200 * kMs));
        }
    }

    // Two keys that are only ever changed together, by batches whose second step may be refused.
    Task<> count_in_pairs(ObjectStore& store) {
        const std::vector<std::string> keys = {"pair-a", "pair-b"};
        const pb::ObjectsRead found = co_await store.get_all(*bucket_, keys);
        demand(found.refusal());
        expect(found.entries(0).object().etag() == found.entries(1).object().etag(), "half a batch");
        pb::ChangeObject both;
        ++names_;
        for (const std::string& key : keys) (*both.mutable_batch()->add_steps() = put_of(names_)).set_key(key);
        both.mutable_batch()->mutable_steps(1)->mutable_put()->set_if_absent(dice_.below(2) == 0);
        co_await store.change(bucket_, keys[0], both);
    }

    Task<> compare(ObjectStore& store) {
        const std::vector<pb::Group> groups = co_await store.router().groups(bucket_->table());
        Comparison found;
        for (const pb::Group& group : groups) {
            co_await compare_replicas(store.router(), group, group.range(), &found);
            expect(found.differences.empty(), "replicas are said to differ");
        }
    }

    // A complete against an abort, and against the same part sent anew.
    Task<> race_upload(ObjectStore& store) {
        const std::string key = str_cat("upload-", ++names_);
        pb::ChangeObject step;
        step.mutable_begin_upload();
        const pb::ObjectChanged begun = co_await store.change(bucket_, key, step);
        step.mutable_put_part()->set_upload(begun.version());
        step.mutable_put_part()->mutable_part()->set_number(1);
        const std::string blob = co_await write(store, key, step, content_of(1, 100));
        const Task<std::string> anew = write(store, key, step, content_of(2, 100));
        co_await sleep(dice_.below(5 * kMs));
        pb::ChangeObject complete = put_of(1);
        pb::ObjectVersion& object = *complete.mutable_put()->mutable_object();
        pb::ObjectPart& part = *object.add_parts() = step.put_part().part();
        part.set_blob(blob);
        part.set_size(100);
        object.set_size(100);
        object.set_upload(begun.version());
        step.set_abort_upload(begun.version());
        const Task<bool> abort = succeeds(store, bucket_, key, step);
        const bool is_complete = co_await succeeds(store, bucket_, key, complete);
        if (is_complete) known_[key] = 1;
        const bool is_aborted = co_await abort;
        expect(!is_complete || !is_aborted, "an upload was completed and aborted");
        co_await anew;
    }

    // What has expired is overwritten by something that has not, while a sweep is about it.
    Task<> race_lifecycle(ObjectStore& store) {
        const std::string key = str_cat("expiry-", ++names_);
        pb::ChangeObject step = put_of(1);
        step.mutable_put()->mutable_object()->add_tags()->set_name("expired");
        co_await write(store, key, step, content_of(1, 100));
        const Task<> sweeping = sweep(store, bucket_);
        const bool is_put = co_await succeeds(store, bucket_, key, put_of(2));
        if (is_put) known_[key] = 2;
        co_await sweeping;
    }

    Task<> race_deletion(ObjectStore& store) {
        pb::Bucket settings;
        settings.set_name(str_cat("bucket-", ++names_));
        co_await store.buckets().create(settings);
        const BucketPointer bucket = co_await store.buckets().find(settings.name());
        co_await store.get(*bucket, "key", kCurrentVersion, false);  // Until its range has a leader.
        const Task<bool> put = succeeds(store, bucket, "key", put_of(1));
        co_await store.delete_bucket(bucket);
        const bool is_put = co_await put;
        expect(!is_put, "a bucket was deleted under an object");
    }

    // Its blob may be given up at any moment before the commit.
    Task<> write_slowly(ObjectStore& store) {
        const std::string key = str_cat("slow-", ++names_);
        BlobWriter writer(store, bucket_, key, pb::ACKNOWLEDGE_QUORUM);
        const std::string bytes = content_of(1, dice_.below(4) == 0 ? 140'000 : 100);
        co_await writer.write(bytes);
        if (bytes.size() > 100) co_await sleep(dice_.below(2 * kOptions.abandon_delay_us));
        pb::ChangeObject release;
        release.set_release(writer.id());
        const Task<bool> released = succeeds(store, bucket_, key, release);
        const Task<> reclaimed = reclaim_at_once(store, key, released);
        co_await writer.commit(put_of(1));
        known_[key] = 1;
        co_await reclaimed;
    }

    // As a sweeper would whose clock is far ahead.
    Task<> reclaim_at_once(ObjectStore& store, std::string key, const Task<bool>& released) {
        co_await released;
        const pb::ObjectsRead found = co_await store.list(bucket_, row_of(key), list_of(ObjectStore::List::LOOSE));
        for (const pb::ObjectEntry& entry : found.entries()) {
            if (entry.key() != key || entry.loose().reserved()) continue;
            Message removal;
            removal->mutable_mutation()->mutable_remove_file()->mutable_at()->set_path(
                blob_path(bucket_->table(), entry.blob()));
            co_await store.router().ask_root(std::move(removal), pb::STATUS_ENOENT);
        }
    }

    RowTable& rows_on(const std::string& node, uint32_t group) {
        const Actor* actor = cluster_.runtime().node(node)->actor({pb::ACTOR_STATE_MACHINE, group});
        const auto& state = dynamic_cast<const TableState&>(dynamic_cast<const StateMachine&>(*actor).state());
        return const_cast<RowTable&>(state.rows());
    }

    Task<> lose_a_row(ObjectStore& store, std::string node) {
        co_await store.change(bucket_, "kept", put_of(7));
        co_await sleep(kSecond);
        const std::vector<pb::Group> groups = co_await store.router().groups(bucket_->table());
        rows_on(node, groups[0].id()).remove_unwatched(row_of("kept"), 1);
        Reading all{pb::CONSISTENCY_ALL};
        int refusals = 0;
        for (bool is_read = false; !is_read;) {
            try {
                const pb::ObjectsRead found = co_await store.get(*bucket_, "kept", kCurrentVersion, false, &all);
                expect(found.object().etag() == big_endian(uint64_t{7}), "the wrong copy was believed");
                is_read = true;
            } catch (const Error&) {
                ++refusals;
            }
            co_await sleep(100 * kMs);
        }
        expect(refusals > 0, "the difference was not seen");
        co_await sleep(15 * kSecond);
        for (const std::string& id : cluster_.ids())
            expect(rows_on(id, groups[0].id()).rows().find(row_of("kept")) != nullptr, "not mended on " + id);
    }

    // As when one replica has lost it, and another was made from that one.
    Task<> lose_a_row_twice(ObjectStore& store, std::string right_node) {
        co_await store.change(bucket_, "common", put_of(6));
        co_await store.change(bucket_, "kept", put_of(7));
        co_await sleep(kSecond);
        const std::vector<pb::Group> groups = co_await store.router().groups(bucket_->table());
        const uint32_t group = groups[0].id();
        const std::string value(rows_on(right_node, group).rows().find(row_of("kept"))->unpack().value);
        for (const std::string& id : cluster_.ids()) {
            if (id != right_node) rows_on(id, group).remove_unwatched(row_of("kept"), 1);
        }
        Comparison found;
        co_await compare_and_mend(store.router(), groups[0], groups[0].range(), &found);
        expect(found.given_up == 1, "it was not outvoted");
        Message all;
        all->mutable_query()->mutable_read_rows();
        const Message reply = co_await store.router().ask_table(outvoted_table(group), "", std::move(all));
        const auto& rows = reply->query_result().rows().rows();
        expect(rows.size() == 1 && rows[0].key() == row_of("kept") && rows[0].value() == value, "it is gone for good");
    }

    Task<> flip_a_bit(ObjectStore& store) {
        co_await store.change(bucket_, "kept", put_of(7));
        co_await sleep(kSecond);
        const std::vector<pb::Group> groups = co_await store.router().groups(bucket_->table());
        const auto value_on = [&](const char* node) {
            return rows_on(node, groups[0].id()).rows().find(row_of("kept"))->unpack().value;
        };
        const_cast<char&>(value_on("node-2").back()) ^= 1;
        Comparison found;
        co_await compare_and_mend(store.router(), groups[0], groups[0].range(), &found);
        expect(found.given_up == 1 && found.damaged.contains("node-2"), "the flipped bit was not found");
        co_await sleep(15 * kSecond);
        expect(value_on("node-2") == value_on("node-1"), "the replica was not rebuilt");
    }

    Task<> expect_no_rebuild(ObjectStore& store, pb::Group group, std::string reason) {
        Comparison found;
        std::string refusal;
        try {
            co_await compare_and_mend(store.router(), group, group.range(), &found);
        } catch (const Error& error) {
            refusal = error.what();
        }
        expect(refusal.find(reason) != std::string::npos && found.differences.size() == 2, "not refused: " + refusal);
        const std::vector<pb::Group> all = co_await store.router().groups("");
        expect(std::ranges::count(all, outvoted_table(group.id()), &pb::Group::name) == 0, "its table was created");
    }

    Task<> outvote_much(ObjectStore& store) {
        co_await store.change(bucket_, "common", put_of(6));
        co_await sleep(kSecond);
        const std::vector<pb::Group> groups = co_await store.router().groups(bucket_->table());
        RowTable& rows = rows_on("node-2", groups[0].id());
        const uint64_t index = rows.version();
        for (size_t i = 0; i <= kOutvotedRowsMax; ++i) rows.put_unwatched(str_cat("own-", i), "", index);
        co_await expect_no_rebuild(store, groups[0], "limit 10000 rows");
        for (size_t i = 1; i <= kOutvotedRowsMax; ++i) rows.remove_unwatched(str_cat("own-", i), index);
        for (uint32_t i = 0; i < kOutvotedTablesMax; ++i) {
            Message make;
            make->mutable_mutation()->mutable_make_table()->set_name(outvoted_table(1000 + i));
            co_await store.router().ask_root(std::move(make));
        }
        co_await expect_no_rebuild(store, groups[0], "already 16 tables");
        rows.remove_unwatched("own-0", index);
    }

    Task<> spoil_bucket(ObjectStore& store) {
        Bucket absent;
        absent.settings.set_name("later");
        (*absent.settings.mutable_documents())["policy"] = "what only a later release reads";
        co_await store.buckets().replace(absent, absent.settings);
        const std::vector<BucketPointer> all = co_await store.buckets().list();
        expect(all.size() == 2 && all[0]->settings.name() == "later", "not both are listed");
        try {
            co_await store.buckets().find("later");
            expect(false, "it is used without its policy");
        } catch (const Error& error) {
            expect(error.code == kInternalError, error.what());
        }
    }

    Task<> keep_finding(ObjectStore& store) {
        for (uint64_t passed_us = 0; passed_us < 10 * Buckets::kFreshUs; passed_us += 10 * kMs) {
            expect(store.buckets().find("main").is_done(), "a request had to wait");
            co_await sleep(10 * kMs);
        }
        cluster_.network().partition({gateways_.begin()->first});
        for (uint64_t passed_us = 0; passed_us < Buckets::kFreshUs; passed_us += 10 * kMs) {
            std::ignore = store.buckets().find("main");
            co_await sleep(10 * kMs);
        }
        expect(!store.buckets().find("main").is_done(), "it is believed for too long");
    }

    // --- In the end

    static ObjectStore::List list_of(ObjectStore::List::Kind kind) {
        ObjectStore::List list;
        list.set_kind(kind);
        list.set_limit(10'000);
        return list;
    }

    Task<> check_end(ObjectStore& store) {
        co_await sleep(10 * kSecond);
        for (const auto& known : known_) {
            const pb::ObjectsRead found = co_await store.get(*bucket_, known.first, kCurrentVersion, false);
            expect(from_big_endian(found.object().etag()) >= known.second, "lost: " + known.first);
        }
        std::set<std::string> named;
        const pb::ObjectsRead versions = co_await store.list(bucket_, "", list_of(ObjectStore::List::VERSIONS));
        for (const pb::ObjectEntry& entry : versions.entries()) {
            expect(entry.latest() && !entry.object().marker(), "not expired: " + entry.key());
            const pb::ObjectsRead found = co_await store.get(*bucket_, entry.key(), version_of(entry.object()), true);
            co_await check_bytes(store, found.object());
            for (const pb::ObjectPart& part : found.object().parts()) named.insert(to_hex(part.blob()));
        }
        Message question;
        question->mutable_query()->mutable_list_directory()->mutable_at()->set_path(blob_directory(bucket_->table()));
        const Message files = co_await store.router().ask_root(question.clone());
        for (const pb::DirectoryEntry& file : files->query_result().entries())
            expect(named.contains(file.name()), "a blob is never reclaimed");
        question->mutable_query()->mutable_list_groups()->set_table(bucket_->table());
        const Message groups = co_await store.router().ask_root(std::move(question));
        ranges_ = groups->query_result().groups_size();
    }

    RandomStream dice_;
    SimCluster cluster_;
    std::map<std::string, std::string> addresses_;
    BucketPointer bucket_;
    std::map<std::string, uint64_t> known_;                     // By key: somebody was told of this number.
    std::map<std::pair<std::string, uint64_t>, uint64_t> won_;  // By key and number: when that was acknowledged.
    uint64_t names_ = 0;
    int ranges_ = 0;
    bool is_over_ = false;
    std::string problem_;
    std::map<std::string, Gateway> gateways_;
};

TEST(SimObjects, nothing_acknowledged_is_lost_and_nothing_else_stays) {
    const char* wanted = std::getenv("SANDSTORE_OBJECT_SEEDS");
    const uint64_t seeds = wanted == nullptr ? 6 : std::strtoull(wanted, nullptr, 10);
    uint64_t increments = 0, ranges = 0;
    for (uint64_t seed = 1; seed <= seeds; ++seed) {
        ObjectsRun run(seed);
        EXPECT_EQ(run.run(), "") << "seed " << seed;
        increments += run.increments();
        ranges += static_cast<uint64_t>(run.ranges());
    }
    EXPECT_GT(increments, 10 * seeds);
    EXPECT_GT(ranges, 2 * seeds);
}

TEST(SimObjects, a_replica_that_differs_is_made_anew_whether_it_leads_or_not) {
    for (uint64_t seed = 1; seed <= 4; ++seed) {
        for (const char* node : {"node-1", "node-2", "node-3"})
            EXPECT_EQ(ObjectsRun(seed).run_with_a_wrong_row_on(node), "") << node << ", seed " << seed;
    }
}

TEST(SimObjects, one_of_five_replicas_that_differs_is_rebuilt) {
    for (const char* node : {"node-1", "node-3", "node-5"})
        EXPECT_EQ(ObjectsRun(1, 5).run_with_a_wrong_row_on(node), "") << node;
}

TEST(SimObjects, rows_that_only_the_outvoted_replica_has_are_put_aside) {
    for (const char* node : {"node-1", "node-2", "node-3"}) EXPECT_EQ(ObjectsRun(1).run_with_a_row_left_on(node), "");
}

TEST(SimObjects, a_replica_with_a_flipped_bit_is_rebuilt) {
    EXPECT_EQ(ObjectsRun(1).run_with_a_flipped_bit(), "");
}

TEST(SimObjects, a_replica_whose_own_rows_exceed_the_bounds_is_kept) {
    EXPECT_EQ(ObjectsRun(1).run_beyond_outvoted_bounds(), "");
}

TEST(SimObjects, a_bucket_that_cannot_be_read_is_listed_and_not_used) {
    EXPECT_EQ(ObjectsRun(1).run_with_an_unreadable_bucket(), "");
}

TEST(SimObjects, a_bucket_in_use_is_known_without_waiting_as_long_as_a_majority_is_reached) {
    EXPECT_EQ(ObjectsRun(1).run_with_a_busy_bucket(), "");
}

TEST(SimObjects, each_planted_fault_is_found) {
    const std::pair<const char*, const char*> faults[] = {{"seal-ignored", "a bucket was deleted"},
                                                          {"lifecycle-trusts-its-list", "lost: expiry"},
                                                          {"half-a-batch-kept", "half a batch"},
                                                          {"staleness-understated", "staler than"},
                                                          {"local-read-unconfirmed", "a stale read"},
                                                          {"object-condition-ignored", "two conditional writes"},
                                                          {"replaced-blobs-forgotten", "a blob is never"},
                                                          {"replaced-part-completed", "The object's data file"},
                                                          {"released-blob-claimed", "The object's data file"}};
    for (const auto& [fault, symptom] : faults) {
        planted_fault = fault;
        uint64_t seed = 1;
        while (seed <= 20 && !ObjectsRun(seed).run().starts_with(symptom)) ++seed;
        EXPECT_LE(seed, 20u) << fault;
    }
    planted_fault.clear();
}

}  // namespace
}  // namespace sandstore::s3
