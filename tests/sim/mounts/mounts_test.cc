// Two mounts under kernels that cache (mount_run.h). SANDSTORE_MOUNT_SEEDS sets the number of seeds, and
// SANDSTORE_MOUNT_FIRST_SEED the first one.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <set>
#include <string>

#include "runtime/features/mounts.h"
#include "runtime/planted.h"
#include "tests/sim/mounts/mount_run.h"

namespace sandstore {
namespace {

constexpr int kScenariosPerSeed = 20;
constexpr uint64_t kSeedsPerBug = 20;

uint64_t number_from_environment(const char* name, uint64_t otherwise) {
    const char* value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): there is one thread.
    return value == nullptr ? otherwise : std::strtoull(value, nullptr, 10);
}

TEST(SimMounts, keep_their_guarantees_under_faults) {
    const uint64_t first = number_from_environment("SANDSTORE_MOUNT_FIRST_SEED", 1);
    for (uint64_t seed = first; seed < first + number_from_environment("SANDSTORE_MOUNT_SEEDS", 20); ++seed) {
        EXPECT_EQ(MountRun(seed, seed % 5 == 0).run(kScenariosPerSeed), "") << "seed " << seed;
    }
}

TEST(SimMounts, overlapping_readers_see_no_padding) {
    const uint64_t first = number_from_environment("SANDSTORE_MOUNT_FIRST_SEED", 1);
    for (uint64_t seed = first; seed < first + number_from_environment("SANDSTORE_MOUNT_SEEDS", 20) / 5; ++seed) {
        EXPECT_EQ(MountRun(seed).run(kScenariosPerSeed, &MountRun::resized_under_readers), "") << "seed " << seed;
    }
}

TEST(SimMounts, the_reply_to_a_change_restores_no_old_size) {
    const uint64_t first = number_from_environment("SANDSTORE_MOUNT_FIRST_SEED", 1);
    for (uint64_t seed = first; seed < first + number_from_environment("SANDSTORE_MOUNT_SEEDS", 20) / 2; ++seed) {
        EXPECT_EQ(MountRun(seed).run(kScenariosPerSeed, &MountRun::shortened_beside_change), "") << "seed " << seed;
    }
}

TEST(SimMounts, a_slow_writer_uncovers_no_padding_after_a_truncation) {
    const uint64_t first = number_from_environment("SANDSTORE_MOUNT_FIRST_SEED", 1);
    for (uint64_t seed = first; seed < first + number_from_environment("SANDSTORE_MOUNT_SEEDS", 20) / 2; ++seed) {
        EXPECT_EQ(MountRun(seed).run(kScenariosPerSeed / 2, &MountRun::shortened_beside_slow_writer), "") << seed;
    }
    // Hidden readers delay the write's reply, until the mount offers the size that the kernel still has.
    EXPECT_EQ(MountRun(90020).run(kScenariosPerSeed / 2, &MountRun::shortened_beside_slow_writer), "");
}

TEST(SimMounts, a_held_write_fails_no_read_after_a_truncation) {
    const uint64_t first = number_from_environment("SANDSTORE_MOUNT_FIRST_SEED", 1);
    for (uint64_t seed = first; seed < first + number_from_environment("SANDSTORE_MOUNT_SEEDS", 20) / 3; ++seed) {
        EXPECT_EQ(MountRun(seed).run(kScenariosPerSeed / 8, &MountRun::shortened_beside_held_write), "") << seed;
    }
}

TEST(SimMounts, a_slow_reader_sees_no_padding_unless_a_bug_is_injected) {
    const uint64_t first = number_from_environment("SANDSTORE_MOUNT_FIRST_SEED", 1);
    for (const auto scenario : {&MountRun::appended_under_slow_reader, &MountRun::extended_under_slow_reader,
                                &MountRun::grown_under_slow_reader}) {
        for (uint64_t seed = first; seed < first + number_from_environment("SANDSTORE_MOUNT_SEEDS", 20) / 5; ++seed)
            EXPECT_EQ(MountRun(seed).run(kScenariosPerSeed / 4, scenario), "") << "seed " << seed;
        for (const char* bug : {"size-grows-under-reader", "size-grows-under-cached-page"}) {
            planted_fault = bug;
            EXPECT_EQ(MountRun(1).run(kScenariosPerSeed, scenario), "a slow reader got zeros that nobody wrote") << bug;
        }
        planted_fault.clear();
    }
}

TEST(SimMounts, a_hidden_reader_sees_no_padding_unless_a_bug_is_injected) {
    constexpr uint64_t kHidingSeed = 6;  // Its second mount cannot see threads, as with each seventh seed.
    const auto appended = &MountRun::appended_beside_hidden_reader;
    std::set<std::string> with_bug;
    for (uint64_t seed = kHidingSeed; seed < 70; seed += 7) {
        EXPECT_EQ(MountRun(seed).run_without_faults(appended), "") << "seed " << seed;
        planted_fault = "unconfirmed-append-kept";
        with_bug.insert(MountRun(seed).run_without_faults(appended));
        planted_fault.clear();
    }
    EXPECT_TRUE(with_bug.contains("a slow reader got an append at the wrong offset"));
    EXPECT_EQ(MountRun(kHidingSeed).run(kScenariosPerSeed, &MountRun::appended_under_slow_reader), "");
    for (const auto scenario : {&MountRun::extended_under_slow_reader, &MountRun::grown_under_slow_reader}) {
        for (const char* bug :
             {"size-grows-under-hidden-reader", "padded-page-dropped-in-use", "suspected-reader-not-awaited"}) {
            planted_fault = bug;
            EXPECT_EQ(MountRun(kHidingSeed).run(kScenariosPerSeed, scenario),
                      "a slow reader got zeros that nobody wrote")
                << bug;
        }
        planted_fault.clear();
        EXPECT_EQ(MountRun(kHidingSeed).run(kScenariosPerSeed, scenario), "");
    }
}

TEST(SimMounts, growth_waits_for_just_those_hidden_readers_that_may_have_an_orphan) {
    const auto first_violation = [](const char* bug) {
        std::string found;
        planted_fault = bug;
        for (uint64_t seed = 6; seed < 40 && found.empty(); seed += 7)
            found = MountRun(seed).run_without_faults(&MountRun::orphaned_beside_hidden_readers);
        planted_fault.clear();
        return found;
    };
    EXPECT_EQ(first_violation(""), "");
    for (const char* bug : {"unwatched-filler-not-suspected", "overread-not-suspected"})
        EXPECT_EQ(first_violation(bug), "a slow reader got wrong bytes") << bug;
    EXPECT_EQ(first_violation("every-filler-suspected"), "an exact reader has delayed growth");
}

TEST(SimMounts, a_busy_reader_delays_an_append_for_a_limited_time) {
    EXPECT_EQ(MountRun(1).run_without_faults(&MountRun::busy_reader), "");
}

TEST(SimMounts, readers_that_come_and_go_follow_a_growing_file) {
    const uint64_t first = number_from_environment("SANDSTORE_MOUNT_FIRST_SEED", 1);
    for (uint64_t seed = first; seed < first + number_from_environment("SANDSTORE_MOUNT_SEEDS", 20) / 5; ++seed) {
        EXPECT_EQ(MountRun(seed).run(kScenariosPerSeed, &MountRun::growing_under_visitors), "") << "seed " << seed;
    }
}

TEST(SimMounts, readers_follow_a_growing_file_beside_a_local_writer) {
    const uint64_t first = number_from_environment("SANDSTORE_MOUNT_FIRST_SEED", 1);
    for (uint64_t seed = first; seed < first + number_from_environment("SANDSTORE_MOUNT_SEEDS", 20) / 5; ++seed) {
        EXPECT_EQ(MountRun(seed).run(kScenariosPerSeed / 2, &MountRun::growing_beside_writer), "") << "seed " << seed;
    }
}

TEST(SimMounts, keep_their_guarantees_across_handovers) {
    const uint64_t first = number_from_environment("SANDSTORE_MOUNT_FIRST_SEED", 1);
    for (uint64_t seed = first; seed < first + number_from_environment("SANDSTORE_MOUNT_SEEDS", 20) / 4; ++seed) {
        EXPECT_EQ(MountRun(seed, seed % 5 == 0).run_with_handovers(kScenariosPerSeed), "") << "seed " << seed;
    }
}

TEST(SimMounts, leases_keep_close_to_open) {
    const uint64_t first = number_from_environment("SANDSTORE_MOUNT_FIRST_SEED", 1);
    for (uint64_t seed = first; seed < first + number_from_environment("SANDSTORE_MOUNT_SEEDS", 20) / 5; ++seed) {
        EXPECT_EQ(MountRun(seed, seed % 2 == 0).run(kScenariosPerSeed / 2, &MountRun::leased_tree), "")
            << "seed " << seed;
    }
    for (const uint32_t level : {feature::kReadLeases - 1, feature::kLeaseConditions - 1})
        EXPECT_EQ(MountRun(first).run_below_the_lease_level(5, level), "") << "level " << level;
}

TEST(SimMounts, a_closed_directory_is_closed_at_once) {
    const uint64_t first = number_from_environment("SANDSTORE_MOUNT_FIRST_SEED", 1);
    for (uint64_t seed = first; seed < first + number_from_environment("SANDSTORE_MOUNT_SEEDS", 20) / 5; ++seed) {
        for (const auto scenario : {&MountRun::closed_to_the_key, &MountRun::closed_to_a_local_user})
            EXPECT_EQ(MountRun(seed, seed % 2 == 0).run(kScenariosPerSeed / 4, scenario), "") << "seed " << seed;
    }
}

TEST(SimMounts, leases_cost_readers_and_writers_little_unless_a_bug_is_injected) {
    for (const auto scenario : {&MountRun::unchanged_tree, &MountRun::silent_reader, &MountRun::changing_directory})
        EXPECT_EQ(MountRun(1).run_without_faults(scenario), "");
    planted_fault = "deaf-holder-renewed";
    EXPECT_EQ(MountRun(1).run_without_faults(&MountRun::silent_reader), "a silent reader delayed writers twice");
    planted_fault = "contended-key-leased";
    EXPECT_EQ(MountRun(1).run_without_faults(&MountRun::changing_directory),
              "a directory that keeps changing was leased");
    planted_fault.clear();
}

TEST(SimMounts, a_late_reply_revives_no_name) {
    const uint64_t first = number_from_environment("SANDSTORE_MOUNT_FIRST_SEED", 1);
    for (uint64_t seed = first; seed < first + number_from_environment("SANDSTORE_MOUNT_SEEDS", 20) / 5; ++seed) {
        EXPECT_EQ(MountRun(seed).run(kScenariosPerSeed / 2, &MountRun::late_reply), "") << "seed " << seed;
        EXPECT_EQ(MountRun(seed).run(2, &MountRun::late_directory), "") << "seed " << seed;
    }
}

// With the simulator's short attempt timeout an idle watch times out, and the mount avoids the leader for a second.
std::string run_with_real_timeout(void (MountRun::*scenario)()) {
    return MountRun(1, false, 2000).run_without_faults(scenario);
}

TEST(SimMounts, a_local_writer_hides_no_append_unless_a_bug_is_injected) {
    const std::string missed = "close-to-open: a reader missed an append";
    for (const auto scenario : {&MountRun::grown_beside_appender, &MountRun::grown_beside_slow_appender,
                                &MountRun::grown_beside_overwriter}) {
        EXPECT_EQ(run_with_real_timeout(scenario), "");
        planted_fault = "write-supersedes-found-size";
        EXPECT_EQ(run_with_real_timeout(scenario), missed);
        planted_fault.clear();
    }
    planted_fault = "unfinished-write-counted";
    EXPECT_EQ(run_with_real_timeout(&MountRun::grown_beside_slow_appender), missed);
    planted_fault = "writer-starves-reply";
    EXPECT_EQ(run_with_real_timeout(&MountRun::grown_beside_overwriter), "a steady writer starved a reader");
    planted_fault.clear();
}

TEST(SimMounts, a_local_writer_hides_no_truncation_unless_the_bug_is_injected) {
    EXPECT_EQ(run_with_real_timeout(&MountRun::truncated_beside_overwriter), "");
    planted_fault = "open-keeps-truncated-size";
    EXPECT_EQ(run_with_real_timeout(&MountRun::truncated_beside_overwriter),
              "close-to-open: an open missed a truncation");
    planted_fault.clear();
}

TEST(SimMounts, an_append_at_an_outdated_size_does_not_show_in_a_stat_unless_the_bug_is_injected) {
    EXPECT_EQ(run_with_real_timeout(&MountRun::stat_beside_outdated_append), "");
    planted_fault = "outdated-append-counted";
    EXPECT_EQ(run_with_real_timeout(&MountRun::stat_beside_outdated_append),
              "a stat got a size that the file has never had");
    planted_fault.clear();
}

TEST(SimMounts, a_steady_writer_starves_no_reader_without_the_inode_lock) {
    EXPECT_EQ(run_with_real_timeout(&MountRun::grown_without_inode_lock), "");
}

TEST(SimMounts, a_starved_thread_does_not_hold_up_other_paths) {
    EXPECT_EQ(run_with_real_timeout(&MountRun::starved_thread), "");
}

TEST(SimMounts, a_name_ends_with_its_lease_unless_the_bug_is_injected) {
    EXPECT_EQ(run_with_real_timeout(&MountRun::lapsed_name), "");
    planted_fault = "late-name-trusted";
    EXPECT_EQ(run_with_real_timeout(&MountRun::lapsed_name), "close-to-open: a late reply revived a replaced name");
    planted_fault.clear();
}

TEST(SimMounts, a_slow_mount_costs_only_itself_unless_a_bug_is_injected) {
    for (const auto scenario : {&MountRun::cached_names, &MountRun::unused_keys, &MountRun::unrelated_paths})
        EXPECT_EQ(run_with_real_timeout(scenario), "");
    planted_fault = "unused-keys-renewed";
    EXPECT_EQ(run_with_real_timeout(&MountRun::unused_keys), "a key that is not in use delayed a writer");
    planted_fault = "recall-holds-every-path";
    EXPECT_EQ(run_with_real_timeout(&MountRun::unrelated_paths), "a recall held an unrelated path");
    planted_fault = "path-reveals-change";
    EXPECT_EQ(run_with_real_timeout(&MountRun::unrelated_paths), "a path revealed a recalled change");
    planted_fault.clear();
}

TEST(SimMounts, async_close_loses_no_update_under_a_lock_file) {
    EXPECT_EQ(MountRun(1, true).run(kScenariosPerSeed, &MountRun::paused_lock_holder), "");
}

TEST(SimMounts, overload_loses_no_write_unless_the_bug_is_injected) {
    EXPECT_EQ(MountRun(2).run_overload(), "");
    planted_fault = "overload-drops-writes";
    EXPECT_NE(MountRun(2).run_overload().find("under overload failed"), std::string::npos);
    planted_fault.clear();
}

struct InjectedBug {
    const char* name;
    MountRun::Scenario scenario;  // Running only the one that finds it saves time.
    const char* symptom;
};

class SimMountBugs : public testing::TestWithParam<InjectedBug> {
 protected:
    void TearDown() override { planted_fault.clear(); }
};

TEST_P(SimMountBugs, is_found) {
    planted_fault = GetParam().name;
    std::string violation;
    for (uint64_t seed = 1; seed <= kSeedsPerBug; ++seed) {
        violation = MountRun(seed).run(kScenariosPerSeed, GetParam().scenario);
        if (violation.find(GetParam().symptom) != std::string::npos) return;
    }
    FAIL() << GetParam().name << " was not found; the last run gave: " << violation;
}

constexpr InjectedBug kInjectedBugs[] = {
    {"close-consumes-error", &MountRun::refused_write, "fsync did not report a lost write"},
    {"writes-continue-after-failure", &MountRun::refused_write, "would leave a hole"},
    {"outage-drops-writes", &MountRun::outage, "an outage"},
    {"append-repeated", &MountRun::outage, "differs from what was written during an outage"},
    {"mapped-pages-dropped-at-exit", &MountRun::mapped_page, "a mapped page was not stored"},
    {"mapped-page-appended", &MountRun::mapped_page, "a mapped page was not stored"},
    {"fragmented-read-unanswered", &MountRun::fragmented_file, "never answered"},
    {"misplaced-append-cached", &MountRun::shared_log, "cached at the wrong offset"},
    {"short-read-not-held", &MountRun::resized_under_readers, "zeros that nobody wrote"},
    {"size-grows-over-padding", &MountRun::resized_under_readers, "zeros that nobody wrote"},
    {"size-grows-over-new-padding", &MountRun::resized_under_readers, "zeros that nobody wrote"},
    {"change-guesses-size", &MountRun::shortened_beside_change, "zeros that nobody wrote"},
    {"late-change-restores-size", &MountRun::shortened_beside_change, "zeros that nobody wrote"},
    {"late-write-raises-size", &MountRun::shortened_beside_slow_writer, "zeros that nobody wrote"},
    {"held-write-fails-read", &MountRun::shortened_beside_held_write, "a reader failed with STATUS_ESTALE"},
    {"probe-outdates-itself", &MountRun::growing_under_visitors, "a reader failed with STATUS_DEADLINE_EXCEEDED"},
    {"held-lookup-blocks-probe", &MountRun::growing_under_visitors, "a reader failed with STATUS_DEADLINE_EXCEEDED"},
    {"write-supersedes-found-size", &MountRun::growing_beside_writer, "a reader got an old size"},
    {"moved-file-loses-writes", &MountRun::moved_under_writer, "ENOENT"},
    {"missing-name-cached", &MountRun::close_to_open, "close-to-open: opening"},
    {"open-without-catching-up", &MountRun::leased_across_terms, "close-to-open: the content"},
    {"open-keeps-old-pages", &MountRun::close_to_open, "close-to-open: the content"},
    {"overwrite-keeps-pages", &MountRun::close_to_open, "close-to-open: the content"},
    {"kernel-keeps-name", &MountRun::leased_tree, "close-to-open"},
    {"reply-trusted-at-once", &MountRun::late_reply, "a late reply revived"},
    {"two-timeouts-unconfirmed", &MountRun::late_reply, "a late reply revived"},
    {"unconfirmed-directory-guards", &MountRun::late_directory, "a late reply revived"},
    {"renewed-key-not-recalled", &MountRun::leased_tree, "close-to-open"},
    {"lease-not-recalled", &MountRun::leased_tree, "close-to-open"},
    {"lease-conditions-ignored", &MountRun::closed_to_the_key, "stayed readable"},
    {"kernel-outlasts-lease", &MountRun::closed_to_a_local_user, "stayed readable"},
    {"kernel-keeps-attributes", &MountRun::closed_to_a_local_user, "stayed readable"},
    {"any-signal-ends-call", &MountRun::signal_in_a_pause, "STATUS_EINTR"},
    {"lease-outlives-pause", &MountRun::leased_tree, "close-to-open"},
    {"own-change-not-applied", &MountRun::leased_tree, "open failed with STATUS_ENOENT"},
    {"new-leader-ignores-leases", &MountRun::leased_across_terms, "close-to-open"},
    {"recalled-change-revealed", &MountRun::revealed_change, "close-to-open: opening"},
    {"overtaken-reply-cached", &MountRun::slow_lookup, "should be missing"},
    {"create-opens-existing-file", &MountRun::created_while_opening, "private file"},
    {"replaced-file-stale", &MountRun::replaced_while_opening, "opening a replaced file"},
    {"missed-changes-ignored", &MountRun::missed_changes, "after missed changes"},
    {"extents-outlive-invalidation", &MountRun::shared_record, "a stale page was read under a lock"},
    {"lock-without-catching-up", &MountRun::shared_record, "a stale page was read under a lock"},
    {"lock-before-invalidation", &MountRun::shared_record, "a stale page was read under a lock"},
    {"unlock-before-store", &MountRun::shared_record, "a stale page was read under a lock"},
    {"description-lock-kept", &MountRun::locks_end, "still held"},
    {"abandoned-lock-kept", &MountRun::locks_end, "still held"},
    {"lock-wait-ignores-signal", &MountRun::locks_end, "never answered"},
    {"lost-lock-not-fenced", &MountRun::lost_lock, "a write under a lost lock was stored"},
    {"lookup-misses-recall", &MountRun::recalled_file, "a lookup missed a new file"},
    {"ancestor-misses-recall", &MountRun::recalled_file, "a snapshot missed a new file"},
    {"own-call-overtakes-create", &MountRun::recalled_file, "renaming a new file"},
    {"dead-mount-not-fenced", &MountRun::silent_holder, "a silent mount overwrote"},
    {"late-create-not-fenced", &MountRun::silent_holder, "had found it missing"},
    {"lock-file-deferred", &MountRun::paused_lock_holder, "two holders"},
    {"delegation-outlives-lease", &MountRun::silent_holder, "an expired delegation"},
    {"lost-lock-unnoticed", &MountRun::lost_lock, "a write under a lost lock was stored"},
};

INSTANTIATE_TEST_SUITE_P(All, SimMountBugs, testing::ValuesIn(kInjectedBugs), [](const auto& bug) {
    std::string name = bug.param.name;
    std::ranges::replace(name, '-', '_');
    return name;
});

}  // namespace
}  // namespace sandstore
