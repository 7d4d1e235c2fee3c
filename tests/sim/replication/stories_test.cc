// One ordinary mistake or accident each, for a bucket and a directory, and the injected bug that it must find.
#include <gtest/gtest.h>

#include "runtime/planted.h"
#include "runtime/text.h"
#include "services/feed/jobs/replication_state.h"
#include "services/feed/jobs/rule_scanner.h"
#include "services/feed/jobs/sweep_schedule.h"
#include "tests/sim/replication/two_sites.h"

namespace sandstore::feed {
namespace {

using Story = void (*)(TwoSites&);

// Site a begins with d/1, d/2 and e/3, which have been replicated by a rule that deletes.
std::string tell(Story story, TwoSites::Options options) {
    TwoSites sites(1, options);
    for (const char* key : {"d/1", "d/2", "e/3"}) sites.put("a", key);
    sites.command("add", "a", R"({"delete": true})");
    sites.check(sites.await_sync("a", 30), "the first copy does not end");
    story(sites);
    sites.check_history();
    return sites.violation;
}

void expect_story(const char* bug, Story story, uint64_t journal_bytes = journal::kDefaultBytes) {
    for (const bool of_directory : {false, true})
        EXPECT_EQ(tell(story, {of_directory, journal_bytes}), "") << "directory " << of_directory;
    if (bug == nullptr) return;
    planted_fault = bug;
    EXPECT_NE(tell(story, {true, journal_bytes}), "") << bug << " was not found";
    planted_fault.clear();
}

void expect_keys(TwoSites& sites, const std::string& keys, const std::string& site = "b") {
    sites.check(sites.keys(site) == keys, str_cat("site ", site, " has ", sites.keys(site), " instead of ", keys));
}

void expect_synced(TwoSites& sites, const std::string& keys) {
    const bool is_synced = sites.await_sync("a", 200);
    sites.check(is_synced, "not in sync: " + json_line(sites.command("list")));
    expect_keys(sites, keys);
}

void expect_count(TwoSites& sites, const char* name, uint64_t count) {
    const Json::Value status = sites.command("list")[0];
    sites.check(status[name].asUInt64() == count, str_cat(name, " is not ", count, ": ", json_line(status)));
}

TEST(SimReplication, a_delete_waits_for_renames_behind_a_slow_link) {
    expect_story("replicas-change-in-any-order", [](TwoSites& sites) {
        sites.link.slow_prefix = "slow";
        sites.rename("d/", "between/");
        sites.rename("between/", "slow/");
        expect_synced(sites, "e/3 slow/1 slow/2");
    });
}

TEST(SimReplication, a_replacement_waits_for_the_rotated_file) {
    expect_story("replicas-change-in-any-order", [](TwoSites& sites) {
        sites.link.slow_prefix = "d/old";
        sites.rename("d/1", "d/old");
        sites.rename("d/2", "d/1");
        sites.put("a", "d/2");
        expect_synced(sites, "d/1 d/2 d/old e/3");
    });
}

void swap_names(TwoSites& sites, const std::string& one, const std::string& other) {
    const std::string between = one.ends_with('/') ? "between/" : "between";
    sites.command("pause");
    sites.rename(one, between);
    sites.rename(other, one);
    sites.rename(between, other);
    sites.command("resume");
}

TEST(SimReplication, swapped_files_and_directories_stay_at_the_target) {
    expect_story("no-spares", [](TwoSites& sites) {
        sites.put("a", "e/1");
        swap_names(sites, "d/1", "d/2");
        expect_synced(sites, "d/1 d/2 e/1 e/3");
        swap_names(sites, "d/", "e/");
        expect_synced(sites, "d/1 d/3 e/1 e/2");
    });
}

// With the small journal, the renames fall into a gap.
TEST(SimReplication, a_file_that_is_renamed_twice_outlasts_the_reuse_of_its_name) {
    const Story story = [](TwoSites& sites) {
        sites.link.slow_prefix = "slow";
        sites.command("pause");
        sites.rename("d/1", "between");
        sites.put("a", "d/1");
        sites.rename("between", "slow");
        for (int round = 0; round < 20; ++round) sites.put("a", "e/3");
        sites.command("resume");
        sites.pass(5);
        sites.crash_a_node();
        expect_synced(sites, "d/1 d/2 e/3 slow");
    };
    expect_story("no-spares", story);
    expect_story("no-spares", story, 500);
}

TEST(SimReplication, a_scan_after_a_gap_replaces_the_periodic_one) {
    const Story story = [](TwoSites& sites) {
        sites.put("a", "slow");
        expect_synced(sites, "d/1 d/2 e/3 slow");
        sites.remove("b", "slow");
        sites.link.slow_prefix = "slow";
        sites.age_last_scan();
        sites.pass(5);
        sites.command("pause");
        sites.pass(2);
        sites.put("a", "lost");
        for (int round = 0; round < 20; ++round) sites.put("a", "e/3");
        sites.command("resume");
        sites.pass(15);
        expect_keys(sites, "d/1 d/2 e/3 lost");
        expect_synced(sites, "d/1 d/2 e/3 lost slow");
    };
    expect_story(nullptr, story, 500);
}

TEST(SimReplication, the_pause_between_periodic_scans_follows_their_work) {
    constexpr uint64_t kDayUs = 86'400'000'000;
    EXPECT_EQ(RuleScanner::pause_after_us(kDayUs / 24, 2'000'000), kDayUs);
    EXPECT_EQ(RuleScanner::pause_after_us(15 * kDayUs, 850'000'000), 150 * kDayUs);
    EXPECT_EQ(RuleScanner::pause_after_us(15 * kDayUs, 1000), kDayUs) << "an outage is no work";
}

TEST(SimReplication, a_copy_outlasts_the_overwrite_of_its_original) {
    expect_story("copies-have-another-time", [](TwoSites& sites) {
        sites.link.slow_prefix = "d/copy";
        sites.copy("d/1", "d/copy");
        sites.put("a", "d/1");
        expect_synced(sites, "d/1 d/2 d/copy e/3");
    });
}

TEST(SimReplication, a_copy_that_the_target_refuses_keeps_the_replica_of_its_original) {
    expect_story("copies-have-another-time", [](TwoSites& sites) {
        sites.link.refused_prefix = "bad";
        sites.copy("d/1", "bad");
        sites.remove("a", "d/1");
        sites.pass(20);
        sites.command("confirm");
        sites.pass(10);
        expect_keys(sites, "d/1 d/2 e/3");
    });
}

TEST(SimReplication, a_file_that_keeps_moving_outlasts_the_reuse_of_its_name) {
    const Story story = [](TwoSites& sites) {
        constexpr int kRenames = 400;
        sites.link.slow_prefix = "slow";
        sites.rename("d/1", "slow0");
        sites.put("a", "d/1");
        for (int at = 0; at < kRenames; ++at) sites.rename(str_cat("slow", at), str_cat("slow", at + 1));
        expect_synced(sites, str_cat("d/1 d/2 e/3 slow", kRenames));
    };
    EXPECT_EQ(tell(story, {.of_directory = true}), "");
    planted_fault = "rename-chains-unnoticed";
    EXPECT_NE(tell(story, {.of_directory = true}), "");
    planted_fault.clear();
}

TEST(SimReplication, a_spare_that_cannot_be_deleted_is_extra_and_is_not_copied_back) {
    expect_story(nullptr, [](TwoSites& sites) {
        sites.link = {.may_copy = false, .may_delete = false};
        sites.command("set", "a", R"({"delete": false})");
        swap_names(sites, "d/1", "d/2");
        sites.pass(25);
        sites.check(sites.await_sync("a", 30) && sites.spares != 0, "the swap does not arrive");
        expect_count(sites, "extra", sites.spares);
        sites.link = {};
        sites.command("pause");
        sites.command("add", "b");
        sites.check(sites.await_sync("b", 30), "the way back does not end");
        expect_keys(sites, "d/1 d/2 e/3", "a");
        sites.command("remove", "b");
        sites.command("resume");
        sites.command("prune");
        expect_synced(sites, "d/1 d/2 e/3");
    });
}

TEST(SimReplication, an_overwrite_takes_two_requests_and_no_spare) {
    expect_story(nullptr, [](TwoSites& sites) {
        sites.object_requests = 0;
        sites.put("a", "d/1");
        sites.pass(3);
        sites.check(sites.object_requests == 2, str_cat(sites.object_requests, " requests"));
        for (int round = 0; round < 60; ++round) sites.put("a", round % 2 == 0 ? "d/1" : "d/2");
        expect_synced(sites, "d/1 d/2 e/3");
        sites.check(sites.spares == 0, str_cat(sites.spares, " spares"));
    });
}

TEST(SimReplication, a_refused_write_holds_deletes_and_after_a_confirmation_only_that_of_its_data) {
    expect_story("replicas-change-in-any-order", [](TwoSites& sites) {
        sites.link.refused_prefix = "bad";
        sites.rename("d/1", "bad");
        sites.remove("a", "d/2");
        sites.pass(30);
        expect_keys(sites, "d/1 d/2 e/3");
        sites.command("confirm");
        sites.pass(10);
        expect_keys(sites, "d/1 e/3");
    });
}

TEST(SimReplication, a_longer_delay_outlasts_a_crash) {
    expect_story("delete-without-delay", [](TwoSites& sites) {
        sites.command("set", "a", R"({"delete_delay_ms": 60000})");
        sites.remove("a", "d/1");
        sites.crash_a_node();
        sites.check(!sites.await_sync("a", 30), "in sync with a pending delete");
        expect_keys(sites, "d/1 d/2 e/3");
        expect_synced(sites, "d/2 e/3");
    });
}

TEST(SimReplication, a_mass_deletion_waits_for_a_confirmation) {
    expect_story("mass-deletion-not-held", [](TwoSites& sites) {
        sites.command("pause");
        for (const char* key : {"d/1", "d/2", "e/3"}) sites.remove("a", key);
        sites.command("confirm");  // It must not cover what the operator has not seen.
        sites.command("resume");
        sites.pass(5);
        sites.put("a", "d/2");
        sites.crash_a_node();
        sites.pass(25);
        expect_count(sites, "held_deletes", 3);  // The old data of d/2 is in a spare.
        const TwoSites::Objects kept = sites.objects("b");
        sites.check(kept.size() == 4 && kept.contains("d/1") && kept.contains("e/3"), "site b has " + sites.keys("b"));
        sites.command("confirm");
        expect_synced(sites, "d/2");
    });
}

TEST(SimReplication, kept_replicas_outlast_their_directory) {
    expect_story("tree-delete-reaches-into-the-past", [](TwoSites& sites) {
        sites.remove("a", "d/1");
        sites.command("keep");
        expect_synced(sites, "d/1 d/2 e/3");
        sites.remove("a", "d/2");
        sites.put("a", "d/4");
        sites.rename("d/", "f/");
        sites.rename("e/", "g/");
        sites.check(sites.await_sync("a", 60) && sites.objects("b").contains("d/1"), "the kept replica is gone");
        sites.check(!sites.objects("b").contains("e/3"), "another directory stays");
    });
}

TEST(SimReplication, a_scan_reports_extra_objects_and_only_prune_deletes_them) {
    const Story story = [](TwoSites& sites) {
        sites.command("pause");
        sites.remove("a", "d/1");
        for (int round = 0; round < 20; ++round) sites.put("a", "e/3");
        sites.put("b", "theirs");
        sites.remove("b", "d/2");
        sites.command("resume");
        expect_synced(sites, "d/1 d/2 e/3 theirs");
        expect_count(sites, "extra", 2);
        sites.command("prune");
        expect_synced(sites, "d/2 e/3 theirs");
        expect_count(sites, "extra", 1);
    };
    expect_story("scans-delete", story, 500);
}

TEST(SimReplication, a_restored_source_replaces_nothing_newer_without_the_flag) {
    expect_story("replication-overwrites-newer", [](TwoSites& sites) {
        const TwoSites::Objects backup = sites.back_up();
        sites.put("a", "d/1");
        sites.put("a", "new");
        expect_synced(sites, "d/1 d/2 e/3 new");
        sites.put("b", "d/2");
        sites.restore(backup);
        sites.pass(20);
        expect_count(sites, "pending_deletes", 0);
        sites.command("resync");
        sites.pass(10);
        expect_count(sites, "set_aside", 2);
        sites.command("resync", "a", R"({"overwrite_newer": true})");
        expect_synced(sites, "d/1 d/2 e/3 new");
        sites.command("prune");
        sites.pass(20);
        expect_count(sites, "held_deletes", 1);
    });
}

TEST(SimReplication, switching_back_copies_only_differences) {
    const Story story = [](TwoSites& sites) {
        sites.command("pause");
        sites.pass(1);
        sites.put("a", "unsent");
        sites.put("b", "d/1");
        sites.put("b", "added");
        sites.remove("b", "d/2");
        sites.uploads = 0;
        sites.command("add", "b");
        sites.command("prune", "b");
        sites.check(sites.await_sync("b", 60), "the way back does not end");
        sites.command("remove", "b");
        sites.command("resume");
        expect_synced(sites, "added d/1 e/3 unsent");
        sites.check(sites.uploads == 3, str_cat(sites.uploads, " uploads"));
        sites.remove("a", "added");
        expect_synced(sites, "d/1 e/3 unsent");
    };
    // With neither a lineage nor versions, the changed key would be set aside.
    for (const bool of_directory : {false, true}) {
        EXPECT_EQ(tell(story, {.of_directory = of_directory, .has_lineage = true}), "") << of_directory;
    }
    EXPECT_EQ(tell(story, {.has_versions = true}), "");
    planted_fault = "prune-deletes-the-last-copy";
    EXPECT_NE(tell(story, {.of_directory = true, .has_lineage = true}), "");
    planted_fault.clear();
}

TEST(SimReplication, a_replica_that_is_rewritten_with_its_stamp_returns) {
    const Story story = [](TwoSites& sites) {
        sites.command("pause");
        sites.pass(2);
        sites.rewrite("b", "d/1", true);
        sites.uploads = 0;
        sites.command("add", "b");
        sites.check(sites.await_sync("b", 60), "the way back does not end");
        sites.command("remove", "b");
        sites.command("resume");
        expect_synced(sites, "d/1 d/2 e/3");
        sites.check(sites.uploads == 1, str_cat(sites.uploads, " uploads"));
    };
    // With neither a lineage nor versions, the key would be set aside.
    EXPECT_EQ(tell(story, {.has_versions = true}), "");
    EXPECT_EQ(tell(story, {.of_directory = true, .has_lineage = true}), "");
    planted_fault = "stamps-prove-data";
    EXPECT_NE(tell(story, {.has_versions = true}), "");
    planted_fault.clear();
}

TEST(SimReplication, opaque_etags_cost_no_download_and_hide_no_rewritten_replica) {
    const Story story = [](TwoSites& sites) {
        sites.command("resync");
        expect_synced(sites, "d/1 d/2 e/3");
        sites.check(sites.downloads == 0 && sites.uploads == 3, "equal data is transferred again");
        for (const char* key : {"d/1", "d/2"}) sites.rewrite("b", key, false);
        sites.remove("a", "d/2");
        sites.check(!sites.await_sync("a", 30), "in sync with a rewritten replica");
        expect_count(sites, "set_aside", 1);
        expect_keys(sites, "d/1 d/2 e/3");
    };
    for (const bool of_directory : {false, true})
        EXPECT_EQ(tell(story, {.of_directory = of_directory, .has_opaque_etags = true}), "") << of_directory;
    planted_fault = "stamps-prove-data";
    EXPECT_NE(tell(story, {.has_opaque_etags = true}), "");
    planted_fault.clear();
}

TEST(SimReplication, prune_keeps_what_was_renamed_or_refused_before_the_switch) {
    expect_story("prune-deletes-the-last-copy", [](TwoSites& sites) {
        sites.link.refused_prefix = "bad";
        for (const char* key : {"bad/1", "bad2", "sent"}) sites.put("a", key);
        sites.pass(15);
        sites.command("pause");
        sites.link = {};
        sites.rename("bad/", "moved/");
        sites.remove("b", "sent");
        sites.command("add", "b");
        sites.command("prune", "b");
        sites.check(sites.await_sync("b", 60), "the way back does not end");
        expect_keys(sites, "bad2 d/1 d/2 e/3 moved/1", "a");
    });
}

TEST(SimReplication, a_rename_does_not_hide_a_mass_deletion) {
    expect_story("mass-deletion-not-held", [](TwoSites& sites) {
        sites.command("pause", "a", R"({"delete_limit": 1})");
        sites.rename("d/", "old/");
        for (const char* key : {"old/1", "old/2"}) sites.remove("a", key);
        sites.command("resume");
        sites.pass(20);
        expect_count(sites, "held_deletes", 2);
    });
}

TEST(SimReplication, a_confirmed_delete_frees_a_full_target) {
    expect_story(nullptr, [](TwoSites& sites) {
        sites.link.objects_max = 3;
        sites.put("a", "new");
        sites.remove("a", "d/1");
        sites.pass(20);
        expect_keys(sites, "d/1 d/2 e/3");
        sites.command("confirm");
        expect_synced(sites, "d/2 e/3 new");
    });
}

TEST(SpareKeys, fit_the_limits_of_keys_and_names) {
    EXPECT_TRUE(spare_key_for("d/log", "1", 1024).starts_with("d/log.sandstore-spare-"));
    EXPECT_FALSE(is_spare_key("d/log.sandstore-spare-parts-of-a-truck"));
    const std::string name = std::string(221, 'n') + "\u00e9";
    EXPECT_EQ(spare_key_for("d/" + name, "1", 1024).size(), 2U + 254);
    EXPECT_EQ(spare_key_for(name, "1", 100).size(), 100U);
    EXPECT_TRUE(is_spare_key(spare_key_for(name, "1", 100)));
    EXPECT_NE(spare_key_for(name + "a", "1", 100), spare_key_for(name + "b", "1", 100));
}

// For an hour, one delete is added and one falls due in each second.
TEST(SweepSchedule, the_rows_read_follow_the_changes) {
    constexpr uint64_t kRows = 3600, kSecondUs = 1'000'000;
    SweepSchedule schedule(kRows * kSecondUs);
    uint64_t sweeps = 0;
    for (uint64_t now_us = 0; now_us < kRows * kSecondUs; now_us += kSecondUs) {
        schedule.note_change();
        if (schedule.next_us(kRows, true, now_us) > now_us) continue;
        ++sweeps;
        schedule.begin();
        for (uint64_t row = 1; row <= kRows; ++row) schedule.note_due(now_us + row * kSecondUs);
        schedule.end(now_us);
    }
    EXPECT_EQ(sweeps, 20U);
    schedule.begin();
    EXPECT_EQ(schedule.next_us(kRows, true, 0), 0U) << "a failed sweep is repeated";
    for (uint64_t row = 0; row < kRows; ++row) schedule.note_unordered(5);
    schedule.end(10);
    EXPECT_GT(schedule.next_us(kRows, true, 5), 10U);
    EXPECT_EQ(schedule.next_us(kRows, true, 6), 0U);
}

TEST(ReplicationState, unknown_members_stay_and_missing_ones_have_defaults) {
    std::string error;
    Json::Value json =
        parse_json(R"({"later": 1, "scan": {"after": "k", "later": 2}, "pauses": [[1, 2]]})", &error).value();
    const auto progress = read_state<RuleProgress>(json);
    EXPECT_EQ(progress.scan.value().after, "k");
    EXPECT_EQ(progress.pauses.at(0).at(1), 2U);
    write_state(progress, &json);
    EXPECT_EQ(json["later"].asInt() + json["scan"]["later"].asInt(), 3);
    EXPECT_FALSE(json.isMember("next_scan") || json.isMember("scanned_us"));
}

}  // namespace
}  // namespace sandstore::feed
