// Long lifecycle passes of three gateways over one bucket.
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/objects/feed_table.h"
#include "runtime/text.h"
#include "services/objects/lifecycle_runner.h"
#include "services/objects/sweeper.h"
#include "tests/sim/search/sim_gateways.h"

namespace sandstore::s3 {
namespace {

class SimLifecycle : public testing::Test {
 protected:
    static constexpr uint64_t kSecondUs = 1'000'000, kDayUs = 60 * kSecondUs;
    static constexpr int kPages = 8, kObjects = kPages * 128 - 1;
    static constexpr uint64_t kLongPassEntries = 200;  // Reached after two pages.

    // The objects that have a tag expire.
    SimLifecycle() {
        cluster_.start_all();
        cluster_.runtime().run_for(3 * kSecondUs);
        for (const std::string& id : cluster_.ids())
            stores_.try_emplace(id, worlds_.world(id), StoreOptions{.reclaim_delay_us = kSecondUs, .day_us = kDayUs});
        pb::Bucket settings;
        settings.set_name("main");
        pb::LifecycleRule& rule = *settings.add_lifecycle();
        rule.add_tags()->set_name("expired");
        rule.set_date_us(1);
        worlds_.finish(store().buckets().create(settings));
        bucket_ = worlds_.finish(store().buckets().find("main"));
        for (int i = 0; i < kObjects; ++i) put(i, i == kObjects - 1);
        cluster_.on_deliver = [this](const std::string&, const Message& message) {
            const bool lists = message->query().read_objects().list().kind() == ObjectStore::List::VERSIONS;
            if (lists && message->to_actor() == pb::ACTOR_STATE_MACHINE) ++pages_;
        };
        pass_to_next_day();
    }

    ObjectStore& store(const std::string& id = "node-1") { return stores_.at(id); }
    static std::string key_of(int number) { return str_format("%04d", number); }
    void put(int number, bool is_expired) {
        pb::ChangeObject step;
        pb::ObjectVersion& object = *step.mutable_put()->mutable_object();
        object.set_etag("etag");
        if (is_expired) object.add_tags()->set_name("expired");
        worlds_.finish(store().change(bucket_, key_of(number), step));
    }
    bool exists(int number) {
        return worlds_.finish(store().get(*bucket_, key_of(number), kCurrentVersion, false)).has_object();
    }
    void pass_to_next_day() { cluster_.runtime().run_for(kDayUs - store().router().wall_us() % kDayUs + 1); }
    int pages_listed() { return std::exchange(pages_, 0); }
    LifecycleRunner runner(const std::string& id) { return {store(id), kLongPassEntries, kSecondUs}; }
    // Returns when the pass has listed so many pages.
    Task<std::optional<LifecycleRunner::Result>> begin(LifecycleRunner& runner, int pages) {
        auto pass = runner.run(bucket_, 0, 0);
        cluster_.runtime().run_until([&] { return pages_ >= pages; }, kDayUs);
        return pass;
    }

    SimCluster cluster_{3, 1};
    SimGateways worlds_{cluster_, 1};
    std::map<std::string, ObjectStore> stores_;
    BucketPointer bucket_;
    int pages_ = 0;
};

TEST_F(SimLifecycle, one_gateway_makes_the_pass_of_a_day) {
    std::vector<Task<>> sweepers;
    sweepers.reserve(stores_.size());
    for (auto& [id, gateway] : stores_) sweepers.push_back(keep_sweeping(gateway, kLongPassEntries));
    for (int day = 0; day < 2; ++day) {
        cluster_.runtime().run_for(kDayUs / 2);
        EXPECT_EQ(pages_listed(), kPages + 2 + 2);
        EXPECT_FALSE(exists(kObjects - 1));
        put(kObjects - 1, true);
        pass_to_next_day();
        EXPECT_EQ(pages_listed(), 0);
    }
}

TEST_F(SimLifecycle, another_gateway_takes_over_from_one_that_has_stopped) {
    LifecycleRunner first = runner("node-1"), second = runner("node-2");
    (void)begin(first, 4);
    EXPECT_FALSE(worlds_.finish(second.run(bucket_, 0, 0)));
    EXPECT_TRUE(exists(kObjects - 1));
    cluster_.runtime().run_for(5 * kSecondUs);
    EXPECT_TRUE(worlds_.finish(second.run(bucket_, 0, 0)));
    EXPECT_FALSE(exists(kObjects - 1));
}

TEST_F(SimLifecycle, a_pass_resumes_after_an_error) {
    LifecycleRunner only = runner("node-1");
    auto pass = begin(only, 6);
    cluster_.network().partition({"node-1"});
    EXPECT_THROW(worlds_.finish(std::move(pass)), Error);
    cluster_.network().heal();
    cluster_.runtime().run_for(3 * kSecondUs);
    pages_listed();
    EXPECT_TRUE(worlds_.finish(only.run(bucket_, 0, 0)));
    EXPECT_LE(pages_listed(), 4);
    EXPECT_FALSE(exists(kObjects - 1));
}

TEST_F(SimLifecycle, a_short_pass_needs_no_lease) {
    LifecycleRunner only(store(), kObjects + 1, kSecondUs);
    EXPECT_TRUE(worlds_.finish(only.run(bucket_, 0, 0)));
    EXPECT_TRUE(worlds_.finish(cluster::Rows(store().router(), kFeedTable).list("", "", true)).empty());
}

}  // namespace
}  // namespace sandstore::s3
