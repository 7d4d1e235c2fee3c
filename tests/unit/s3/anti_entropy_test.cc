// Replicas that really differ, which no cluster of the other tests has.
#include "services/objects/anti_entropy.h"

#include <gtest/gtest.h>

#include "actors/table/row_table.h"
#include "runtime/event_runtime.h"
#include "runtime/logging.h"
#include "runtime/metrics.h"
#include "runtime/text.h"
#include "services/objects/sweeper.h"

namespace sandstore::s3 {
namespace {

// It stands in for the network, and all behind it.
class Replicas : public ::testing::Test, public Port {
 protected:
    Replicas() {
        runtime.dispatcher().add_port({pb::PORT_TRANSPORT}, this);
        for (int i = 0; i < 10'000; ++i) rows["a"].put_unwatched(str_cat("key-", i), "value", 1);
        rows["b"] = rows["c"] = rows["a"];
    }

    void handle(Message question) override {
        Message reply;
        const RowTable& table = rows[question->to_node()];
        pb::QueryResult* result = reply->mutable_query_result();
        if (question->query().has_read_rows()) {
            EXPECT_TRUE(table.read(question->query().read_rows(), result).ok());
            note_rehashed(question->query().read_rows().range(), result->rows(), table);
        } else {
            before_each(++questions);
            EXPECT_TRUE(table.digest(question->query().digest_rows(), result->mutable_digest()).ok());
        }
        reply->set_from_node(question->to_node());
        reply->set_from_actor(pb::ACTOR_FILES);
        reply->set_to_actor(pb::ACTOR_EXTERNAL);
        reply->set_reply_to(question->request_id());
        runtime.dispatcher().deliver(std::move(reply));
    }

    void note_rehashed(const pb::KeyRange& range, const pb::RowsRead& page, const RowTable& table) {
        pb::KeyRange done = range;
        if (!page.rehash_next().empty()) done.set_to(page.rehash_next());
        pb::RowsDigest digest;
        EXPECT_TRUE(table.digest(done, &digest).ok());
        rehashed += digest.rows();
    }

    std::string compare(RehashSchedule* schedule = nullptr) {
        const std::map<std::string, std::string> nodes;
        Router router({runtime.dispatcher(), nodes, nullptr, nullptr, nullptr});
        pb::Group group;
        for (const auto& replica : rows) group.add_replicas()->set_node(replica.first);
        Comparison found;
        Task<> work = compare_replicas(router, group, {}, &found, schedule == nullptr ? kRehashAllPages : 1, schedule);
        runtime.run_until([&work] { return work.is_done(); }, UINT64_MAX);
        work.take();
        last = found;
        std::string text;
        for (const Difference& one : found.differences) str_append(&text, one.node, one.other_node, " ", one.row, "; ");
        return text;
    }

    Logger logger;
    MetricsRegistry metrics;
    EventRuntime runtime{{.node_id = "asks"}, logger, metrics};
    std::map<std::string, RowTable> rows;
    Comparison last;
    uint64_t questions = 0;
    uint64_t rehashed = 0;  // Rows.
    std::function<void(uint64_t)> before_each = [](uint64_t) {};
};

TEST_F(Replicas, a_row_that_is_wrong_missing_or_too_many_is_found_by_halving) {
    EXPECT_EQ(compare(), "");
    EXPECT_EQ(questions, 6u);
    rows["b"].put_unwatched("key-777", "other", 1);
    EXPECT_EQ(compare(), "ab key-777; bc key-777; ");
    EXPECT_LT(questions, 140u);
    (rows["b"] = rows["a"]).remove_unwatched("key-0", 1);
    EXPECT_EQ(compare(), "ab key-0; bc key-0; ");
    (rows["b"] = rows["a"]).put_unwatched("last", "", 1);
    EXPECT_EQ(compare(), "ab last; bc last; ");
}

TEST_F(Replicas, a_row_that_comes_and_goes_is_no_difference_and_hides_none) {
    before_each = [this](uint64_t number) {
        for (auto& [node, table] : rows)
            number % 2 == 0 ? table.put_unwatched("key-5", "", number) : table.remove_unwatched("key-5", number);
    };
    EXPECT_EQ(compare(), "");
    rows["c"].remove_unwatched("key-50", questions);
    EXPECT_EQ(compare(), "bc key-50; ca key-50; ");
}

TEST(Sweeper, a_gateway_reaches_every_idle_bucket_with_a_bounded_number_per_turn) {
    constexpr uint64_t kNodes = 3;
    for (const uint64_t count : {30u, 1500u}) {
        std::vector<Bucket> buckets(count);
        for (uint64_t i = 0; i < count; ++i) buckets[i].settings.set_id(str_cat("id-", i));
        std::set<std::string> swept;
        for (uint64_t turn = 0; turn < count / kIdleBucketsPerTurn + kNodes; ++turn) {
            const size_t before = swept.size();
            for (const Bucket& bucket : buckets) {
                if (is_idle_bucket_due(bucket, count, 1, kNodes, turn)) swept.insert(bucket.settings.id());
            }
            EXPECT_LE(swept.size() - before, 2 * kIdleBucketsPerTurn);
        }
        EXPECT_EQ(swept.size(), count);
    }
}

TEST_F(Replicas, a_bit_that_flipped_in_memory_is_found_on_any_page) {
    for (const size_t place : {size_t{0}, RowTable::kRehashRowsMax, size_t{9999}}) {
        const std::string key(rows["a"].rows().nth(place).key().view());
        (rows["b"] = rows["a"]).put_unwatched(key, "value", 1);  // Its own copy of the bytes.
        EXPECT_EQ(compare(), "");
        const_cast<char&>(rows["b"].rows().find(key)->unpack().value.front()) ^= 1;
        EXPECT_EQ(compare(), str_cat("ab ", key, "; bc ", key, "; "));
    }
    rows.erase("a");
    rows.erase("c");
    EXPECT_EQ(compare(), "bb key-9999; ");
}

TEST_F(Replicas, hourly_slices_cover_all_rows_in_14_days_although_the_node_restarts_daily) {
    constexpr uint64_t kHourUs = 3600'000'000, kFirstHour = 490'000;
    rows.erase("b");
    rows.erase("c");
    std::set<std::string> unseen;  // One or more in each slice behind the first page.
    for (size_t place = RowTable::kRehashRowsMax + 1; place < 10'000; place += 13)
        unseen.emplace(rows["a"].rows().nth(place).key().view());
    for (const std::string& key : unseen) const_cast<char&>(rows["a"].rows().find(key)->unpack().value.front()) ^= 1;
    for (uint64_t day = 0; day < 14; ++day) {
        // It is down for an hour, and makes its first comparison an hour after its start.
        RehashSchedule schedule((kFirstHour + 24 * day + 1) * kHourUs);
        for (uint64_t hour = 2; hour < 24; ++hour) {
            schedule.advance_to((kFirstHour + 24 * day + hour) * kHourUs);
            rehashed = 0;
            compare(&schedule);
            ASSERT_LE(rehashed, RowTable::kRehashRowsMax + 5 * 40) << "the first page, and at most five slices";
            for (const std::string& key : last.damaged["a"]) unseen.erase(key);
        }
    }
    EXPECT_EQ(unseen, std::set<std::string>());
}

TEST_F(Replicas, a_small_table_is_rehashed_completely_each_time) {
    rows.clear();
    for (int i = 0; i < 100; ++i) rows["a"].put_unwatched(str_cat("key-", i), "value", 1);
    const_cast<char&>(rows["a"].rows().find(std::string("key-99"))->unpack().value.front()) ^= 1;
    RehashSchedule schedule(0);
    for (int i = 0; i < 2; ++i) {
        schedule.advance_to(1);
        EXPECT_EQ(compare(&schedule), "aa key-99; ");
    }
    EXPECT_EQ(questions, 0u) << "no slice is looked for";
}

}  // namespace
}  // namespace sandstore::s3
