// Cases that the generator does not produce, or whose exact result matters.
#include <gtest/gtest.h>

#include <functional>
#include <string>

#include "runtime/planted.h"
#include "runtime/text.h"
#include "tests/sim/replication/two_way/pair_model.h"

namespace sandstore::feed {
namespace {

class SimTwoWayStory : public testing::Test {
 protected:
    void TearDown() override {
        planted_fault.clear();
        EXPECT_EQ(model_.violation, "");
    }

    void pair() {
        ASSERT_FALSE(sites_.command(0, "add").isNull()) << sites_.last_error;
        settle();
    }
    void settle() {
        sites_.link = {};
        sites_.command(0, "verify");
        for (int second = 0; second < 100 && !sites_.status(0)["in_sync"].asBool(); ++second) sites_.pass_ms(1000);
        ASSERT_TRUE(sites_.status(0)["in_sync"].asBool()) << json_line(sites_.status(0));
        sites_.pass_ms(1000);
    }
    void cut() { sites_.link.is_cut = {true, true}; }
    bool exists(int site, const std::string& key) { return sites_.try_request(site, "GET /data/" + key) == 200; }
    std::string ids(int site, int page_size) {
        std::string text;
        for (const auto& [key, versions] : sites_.list(site, page_size)) {
            for (const PairedSites::Version& version : versions) str_append(&text, key, ":", version.id, " ");
        }
        return text;
    }

    PairedSites sites_{1, {}};
    PairModel model_{sites_};
};

TEST_F(SimTwoWayStory, an_early_write_beats_a_later_delete_and_every_page_size_lists_all_versions) {
    pair();
    cut();
    model_.put(1, "key");
    model_.put(0, "key");
    model_.remove(0, "key");
    model_.put(0, "next");
    settle();
    model_.check_converged();
    for (const int site : {0, 1}) {
        EXPECT_EQ(sites_.request(site, "GET /data/key").body, "content 1");
        for (const int page_size : {1, 2, 3}) EXPECT_EQ(ids(site, page_size), ids(0, 1000));
    }
    EXPECT_EQ(sites_.status(1)["latest_conflicts"][0]["lost"], "delete");
    EXPECT_NE(sites_.command(1, "confirm")["confirmed_conflicts"].asUInt64(), 0U);
    settle();
    EXPECT_EQ(sites_.status(1)["conflicts"].asUInt64(), 0U) << "a scan lists no conflict again";
}

TEST_F(SimTwoWayStory, a_version_that_is_deleted_for_good_stays_at_the_other_site_and_is_counted) {
    pair();
    model_.put(0, "key");
    model_.put(0, "key");
    settle();
    sites_.request(1, "DELETE /data/key?versionId=" + sites_.list(1)["key"][0].id);
    settle();
    EXPECT_EQ(sites_.request(0, "GET /data/key").body, "content 2");
    EXPECT_EQ(sites_.request(1, "GET /data/key").body, "content 1");
    EXPECT_EQ(sites_.status(0)["different"].asUInt64(), 1U);
    EXPECT_EQ(sites_.command(0, "diff")["differences"][0]["kind"], "different");
    sites_.shift_clock(1, -600);
    sites_.request(1, "PUT /data/key", "follows both");
    settle();
    EXPECT_EQ(sites_.request(0, "GET /data/key").body, "follows both");
    EXPECT_EQ(sites_.status(0)["conflicts"].asUInt64() + sites_.status(0)["different"].asUInt64(), 0U);
}

TEST_F(SimTwoWayStory, a_backup_from_before_the_pairing_revives_nothing) {
    for (const char* key : {"deleted", "expired", "kept", "replaced"}) model_.put(0, key);
    const PairModel::Backup backup = model_.back_up(0);
    pair();
    model_.put(1, "replaced");
    for (const char* key : {"deleted", "expired"}) model_.remove(1, key);
    model_.expire(1, "expired");
    model_.replace(0, &backup);
    pair();
    model_.check_converged();
    EXPECT_FALSE(exists(0, "deleted") || exists(0, "expired"));
    EXPECT_EQ(sites_.status(0)["conflicts"].asUInt64() + sites_.status(1)["conflicts"].asUInt64(), 0U);
}

TEST_F(SimTwoWayStory, a_restored_site_gets_an_expired_marker_without_any_command) {
    pair();
    model_.put(0, "key");
    const PairModel::Backup backup = model_.back_up(0);
    settle();
    model_.remove(1, "key");
    model_.expire(1, "key");
    for (const char* bug : {"expired-marker-unsent", ""}) {
        planted_fault = bug;
        model_.replace(0, &backup);
        sites_.pass_ms(30'000);
        EXPECT_EQ(exists(0, "key"), !planted_fault.empty()) << bug;
        EXPECT_FALSE(exists(1, "key"));
    }
}

// The model must accept the story, and refuse it with the bug.
void expect_pair_story(const char* bug, const std::function<void(PairedSites&, PairModel&)>& story) {
    for (const char* active : {"", bug}) {
        planted_fault = active;
        PairedSites sites(1, {});
        PairModel model(sites);
        ASSERT_FALSE(sites.command(0, "add").isNull());
        sites.pass_ms(5000);
        story(sites, model);
        sites.link = {};
        sites.pass_ms(40'000);
        model.check_converged();
        EXPECT_EQ(model.violation.empty(), planted_fault.empty()) << bug << ": " << model.violation;
    }
    planted_fault.clear();
}

TEST(SimTwoWayRule, a_repeated_request_makes_no_second_version) {
    expect_pair_story("arrival-repeated", [](PairedSites& sites, PairModel& model) {
        sites.link.fault_percent = 90;
        for (int key = 0; key < 20; ++key) model.put(0, str_cat(key));
        sites.pass_ms(5000);
    });
}

TEST(SimTwoWayRule, a_write_follows_earlier_ones_after_the_clock_is_set_back) {
    expect_pair_story("sequence-by-clock", [](PairedSites& sites, PairModel& model) {
        for (const int64_t offset_s : {400, 400, 0}) {
            sites.shift_clock(0, offset_s);
            model.put(0, "key");
            sites.pass_ms(2000);
        }
    });
}

TEST(SimTwoWayRule, a_write_beats_a_concurrent_delete) {
    expect_pair_story("delete-beats-write", [](PairedSites& sites, PairModel& model) {
        sites.link.is_cut = {true, true};
        model.put(1, "key");
        model.remove(0, "key");
    });
}

TEST(SimTwoWayRule, old_versions_that_arrive_last_displace_nothing) {
    expect_pair_story("old-write-displaces", [](PairedSites& sites, PairModel& model) {
        sites.link.is_cut = {true, true};
        for (int count = 0; count < 12; ++count) model.put(0, "key");
        model.remove(0, "key");
        sites.pass_ms(3000);
    });
}

TEST_F(SimTwoWayStory, a_one_way_rule_becomes_two_way_without_sending_its_objects_again) {
    for (const char* key : {"deleted", "kept", "replaced"}) model_.put(0, key);
    ASSERT_FALSE(sites_.command(0, "add", R"({"two_way": false})").isNull());
    EXPECT_TRUE(sites_.command(1, "add", R"({"name": "back"})").isNull()) << "that would be a loop";
    settle();
    const uint64_t sent = sites_.sent_writes;
    pair();
    EXPECT_EQ(sites_.sent_writes, sent);
    model_.remove(1, "deleted");
    model_.put(0, "replaced");
    settle();
    EXPECT_FALSE(exists(0, "deleted"));
    EXPECT_EQ(sites_.request(1, "GET /data/replaced").body, "content 4");
    EXPECT_EQ(sites_.status(0)["conflicts"].asUInt64() + sites_.status(1)["conflicts"].asUInt64(), 0U);
}

TEST_F(SimTwoWayStory, a_key_that_is_written_faster_than_it_is_sent_arrives_with_all_versions) {
    pair();
    cut();
    for (int count = 0; count < 300; ++count) sites_.request(0, "PUT /data/hot", str_cat(count));
    settle();
    EXPECT_EQ(ids(1, 1000), ids(0, 1000));
}

TEST_F(SimTwoWayStory, a_third_site_can_follow_but_not_join) {
    pair();
    sites_.make_bucket(1, "third");
    const std::string third = R"("name": "third", "url": "http://site-1.test/third")";
    EXPECT_TRUE(sites_.command(0, "add", "{" + third + "}").isNull());
    EXPECT_NE(sites_.last_error.find("third site"), std::string::npos);
    ASSERT_FALSE(sites_.command(0, "add", "{" + third + R"(, "two_way": false})").isNull()) << sites_.last_error;
    sites_.pass_ms(7000);  // The other site learns of the new rule.
    const std::string ring =
        R"({"name": "ring", "source": "s3://third", "url": "http://site-1.test/data", "two_way": false})";
    EXPECT_TRUE(sites_.command(1, "add", ring).isNull());
    model_.put(1, "key");
    sites_.pass_ms(5000);
    EXPECT_EQ(sites_.request(1, "GET /third/key").body, "content 1");
}

}  // namespace
}  // namespace sandstore::feed
