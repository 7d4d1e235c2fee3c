#include "services/access/logouts.h"

#include <gtest/gtest.h>

#include "tests/unit/gates/api_kit.h"

namespace sandstore {
namespace {

constexpr uint64_t kLoginUs = 100 * kWebSessionUs;

void log_out(ApiKit* kit, const std::vector<Logout>& logouts, uint64_t wall_us = kLoginUs) {
    kit->commit(plan_logouts(kit->directory, logouts, wall_us));
}

TEST(Logouts, end_one_session_and_are_removed_after_it_has_expired) {
    ApiKit kit;
    log_out(&kit, {{"a key", kLoginUs}});
    EXPECT_FALSE(is_logged_out(kit.directory, "a key", kLoginUs - 1));
    EXPECT_FALSE(is_logged_out(kit.directory, "another key", kLoginUs));
    log_out(&kit, {}, kLoginUs + kWebSessionUs);
    EXPECT_TRUE(is_logged_out(kit.directory, "a key", kLoginUs));
    EXPECT_TRUE(kit.directory.records().empty());
    log_out(&kit, {}, kLoginUs + 2 * kWebSessionUs);
    EXPECT_TRUE(kit.directory.retired().empty());
}

TEST(Logouts, keep_their_stored_format) {
    ApiKit kit;
    pb::ChangeIdentities stored;
    stored.add_records()->set_path("retired-sessions/2515215f5d2a16578a2c82c5");
    stored.mutable_records(0)->set_json(R"({"before":5,"ids":[7]})");
    kit.commit(stored);
    for (uint64_t id = 4; id <= 8; ++id) EXPECT_EQ(is_logged_out(kit.directory, "a key", id), id == 4 || id == 7) << id;
}

TEST(Logouts, are_bounded_without_reviving_a_session_or_ending_that_of_another_key) {
    ApiKit kit;
    std::vector<Logout> many(2 * kLogoutsPerKeyMax, {"busy"});
    for (size_t i = 0; i < many.size(); ++i) many[i].id = kLoginUs + i;
    log_out(&kit, many);
    for (const Logout& logout : many) EXPECT_TRUE(is_logged_out(kit.directory, "busy", logout.id));
    EXPECT_FALSE(is_logged_out(kit.directory, "busy", kLoginUs + many.size()));
    EXPECT_FALSE(is_logged_out(kit.directory, "idle", kLoginUs));
    ASSERT_EQ(kit.directory.retired().size(), 1U);
    EXPECT_EQ(kit.directory.retired().begin()->second.retired["ids"].size(), kLogoutsPerKeyMax);
}

}  // namespace
}  // namespace sandstore
