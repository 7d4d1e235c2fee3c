// Accidents at the first site, and writes at the second one under a wrong clock, against each kind of target.
#include <gtest/gtest.h>

#include "runtime/planted.h"
#include "runtime/text.h"
#include "tests/sim/replication/two_sites.h"

namespace sandstore::feed {
namespace {

using Accident = void (*)(TwoSites&);
using Targets = std::vector<TwoSites::Options>;

constexpr int kAccidentKeys = 12;
constexpr TwoSites::Options kPlainTarget{.of_directory = true};
constexpr TwoSites::Options kVersionedTarget{.of_directory = true, .has_versions = true, .has_parts = true};
constexpr TwoSites::Options kSandstoreTarget{.has_versions = true, .has_lineage = true};
constexpr TwoSites::Options kUnversionedSandstoreTarget{.has_lineage = true, .has_parts = true};

// Site a begins with the keys 0 to 11, which have been replicated by a rule that deletes.
std::string violation_after(Accident accident, TwoSites::Options options) {
    TwoSites sites(1, options);
    for (int key = 0; key < kAccidentKeys; ++key) sites.put("a", str_cat(key));
    sites.command("add", "a", R"({"delete": true})");
    sites.check(sites.await_sync("a", 30), "the first copy does not end");
    accident(sites);
    sites.check_history();
    return sites.violation;
}

// The injected bug must be found at the first of the targets.
void expect_harmless(const char* bug, const Targets& targets, Accident accident) {
    for (size_t at = 0; at < targets.size(); ++at)
        EXPECT_EQ(violation_after(accident, targets[at]), "") << "target " << at;
    if (bug == nullptr) return;
    planted_fault = bug;
    EXPECT_NE(violation_after(accident, targets[0]), "") << bug << " was not found";
    planted_fault.clear();
}

void expect_status(TwoSites& sites, const char* name, bool is_positive) {
    const Json::Value status = sites.command("list")[0];
    sites.check((status[name].asUInt64() != 0) == is_positive, str_cat("unexpected ", name, ": ", json_line(status)));
}

size_t count_with_data(TwoSites& sites) {
    return std::ranges::count_if(sites.objects("b"), [](const auto& one) { return !one.second.content.empty(); });
}

TEST(SimAccidents, files_that_are_moved_onto_one_name_are_held) {
    expect_harmless("only-deletes-are-losses", {kPlainTarget, kVersionedTarget}, [](TwoSites& sites) {
        for (int key = 0; key < kAccidentKeys; ++key) sites.rename(str_cat(key), "archive");
        sites.pass(20);
        expect_status(sites, "held_deletes", true);
        sites.check(count_with_data(sites) > kAccidentKeys, "replicas are gone: " + sites.keys("b"));
    });
}

// Each delete is a harmless rename when its turn comes. The loss is the next file's arrival.
TEST(SimAccidents, files_that_are_moved_onto_one_name_slowly_are_held) {
    expect_harmless("only-deletes-are-losses", {kVersionedTarget, kPlainTarget}, [](TwoSites& sites) {
        sites.command("set", "a", R"({"delete_limit": 1})");
        for (const char* key : {"0", "1", "2"}) {
            sites.rename(key, "archive");
            sites.pass(14);
        }
        expect_status(sites, "held_deletes", true);
    });
}

TEST(SimAccidents, renaming_every_file_is_no_loss) {
    expect_harmless(nullptr, {kPlainTarget, kVersionedTarget}, [](TwoSites& sites) {
        for (int key = 0; key < kAccidentKeys; ++key) sites.rename(str_cat(key), str_cat("new", key));
        sites.check(sites.await_sync("a", 30), "the renames are held");
    });
}

TEST(SimAccidents, emptied_objects_are_held_as_spares_where_no_version_keeps_them) {
    expect_harmless("only-deletes-are-losses", {kPlainTarget, kUnversionedSandstoreTarget}, [](TwoSites& sites) {
        for (int key = 0; key < kAccidentKeys; ++key) sites.make_empty(str_cat(key));
        sites.pass(20);
        expect_status(sites, "held_deletes", true);
        sites.check(count_with_data(sites) == kAccidentKeys, "content is gone: " + sites.keys("b"));
    });
}

TEST(SimAccidents, a_versioned_target_keeps_everything_without_spares) {
    expect_harmless("target-stays-unversioned", {kSandstoreTarget, kVersionedTarget}, [](TwoSites& sites) {
        sites.command("pause");
        sites.rename("0", "between");
        sites.rename("1", "0");
        sites.rename("between", "1");
        for (int key = 2; key < kAccidentKeys; ++key)
            key % 2 == 0 ? sites.make_empty(str_cat(key)) : sites.put("a", str_cat(key));
        sites.command("resume");
        sites.check(sites.await_sync("a", 30) && sites.spares == 0, "the changes do not simply arrive");
        sites.check(sites.command("list")[0]["notice"].asString().empty(), "the rule warns");
    });
}

TEST(SimAccidents, spares_return_with_the_first_write_that_creates_no_version) {
    expect_harmless("suspension-unnoticed", {kSandstoreTarget}, [](TwoSites& sites) {
        sites.suspend_versioning();
        sites.put("a", "0");
        sites.pass(4);
        sites.make_empty("0");
        sites.pass(4);
        sites.check(sites.spares == 1 && !sites.command("list")[0]["notice"].asString().empty(),
                    "the rule still relies on versions");
    });
}

TEST(SimAccidents, an_unchanged_source_replaces_no_write_whatever_the_clock_and_the_file_time_say) {
    const Targets all = {kPlainTarget, kVersionedTarget, kSandstoreTarget, kUnversionedSandstoreTarget};
    expect_harmless("clocks-decide-overwrites", all, [](TwoSites& sites) {
        sites.shift_clock(-600);
        for (const char* key : {"0", "1"}) sites.put("b", key);
        sites.touch("1", 600);
        sites.check(!sites.await_sync("a", 5), "in sync with other data");
        sites.command("remove");
        sites.command("add");
        sites.pass(5);
        expect_status(sites, "set_aside", true);
    });
}

TEST(SimAccidents, the_loser_of_a_conflict_stays_as_a_version_or_is_set_aside) {
    expect_harmless("clocks-decide-overwrites", {kPlainTarget, kVersionedTarget, kSandstoreTarget},
                    [](TwoSites& sites) {
                        sites.put("b", "0");
                        sites.pass(2);
                        sites.put("a", "0");
                        sites.check(sites.await_sync("a", 8) == sites.is_versioned("b"), "the conflict ends wrongly");
                    });
}

TEST(SimAccidents, a_write_that_has_seen_the_original_returns_to_a_site_without_versions) {
    expect_harmless("lineage-ignored", {kUnversionedSandstoreTarget}, [](TwoSites& sites) {
        sites.command("remove");  // Nothing else shows what has reached site b.
        for (int round = 0; round < 2; ++round) sites.put("b", "0");
        sites.command("add", "b");
        const bool is_synced = sites.await_sync("b", 30);
        sites.check(is_synced, "the write does not return: " + json_line(sites.command("list", "b")));
    });
}

TEST(SimAccidents, a_version_that_a_client_restores_is_a_clients_write) {
    expect_harmless("restored-version-is-a-replica", {kVersionedTarget, kSandstoreTarget}, [](TwoSites& sites) {
        sites.put("a", "0");
        sites.check(sites.await_sync("a", 10), "the change does not arrive");
        sites.restore_version("0");
        sites.check(!sites.await_sync("a", 5), "the restore is undone");
    });
}

template <bool kIsSuspendedFirst>
void restore_beside_suspension(TwoSites& sites) {
    sites.put("a", "0");
    sites.check(sites.await_sync("a", 10), "the change does not arrive");
    sites.command("pause");
    sites.pass(5);
    if (kIsSuspendedFirst) sites.suspend_versioning();
    sites.restore_version("0");
    sites.suspend_versioning();
    sites.command("resume");
    sites.pass(5);
    sites.check(!sites.await_sync("a", 10), "the restore is undone");
}

TEST(SimAccidents, a_restored_version_stays_when_versioning_is_suspended) {
    expect_harmless("restore-needs-versioning", {kVersionedTarget}, restore_beside_suspension<false>);
    expect_harmless("restore-needs-versioning", {kVersionedTarget}, restore_beside_suspension<true>);
}

TEST(SimAccidents, overwrite_newer_covers_no_later_write_after_the_clock_is_set_back) {
    expect_harmless("overwrite-newer-lasts", {kPlainTarget}, [](TwoSites& sites) {
        sites.shift_clock(600);
        sites.put("b", "0");
        sites.command("resync", "a", R"({"overwrite_newer": true})");
        sites.check(sites.await_sync("a", 10), "a fast clock defeats the flag");
        sites.shift_clock(0);
        sites.put("b", "0");
        sites.check(!sites.await_sync("a", 5), "the later write is replaced");
    });
}

TEST(SimAccidents, overwrite_newer_covers_a_write_from_before_the_clock_was_corrected) {
    expect_harmless(nullptr, {kPlainTarget}, [](TwoSites& sites) {
        sites.shift_clock(600);
        sites.put("b", "0");
        sites.shift_clock(0);
        sites.command("resync", "a", R"({"overwrite_newer": true})");
        sites.check(sites.await_sync("a", 30), "the object's time defeats the flag");
    });
}

TEST(SimAccidents, an_object_that_was_equal_from_the_start_follows_its_source) {
    for (const bool has_versions : {false, true}) {
        TwoSites sites(1, {.has_versions = has_versions});
        sites.put("b", "0");
        sites.command("add", "b", R"({"keep_versions_days": 0})");
        sites.check(sites.await_sync("b", 10), "the first copy does not end");
        sites.command("remove", "b");
        sites.command("add");
        sites.check(sites.await_sync("a", 10), "the sites differ");
        sites.put("a", "0");
        sites.check(sites.await_sync("a", 10), "the change is set aside");
        EXPECT_EQ(sites.violation, "") << "versions " << has_versions;
    }
}

}  // namespace
}  // namespace sandstore::feed
