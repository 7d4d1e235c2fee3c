// Users, faults and an operator act in any order, while TwoSites checks each change that a rule makes.
// SANDSTORE_REPLICATION_SEEDS sets the number of runs, and SANDSTORE_REPLICATION_FROM the first seed.
#include <gtest/gtest.h>

#include <cstdlib>

#include "runtime/planted.h"
#include "runtime/text.h"
#include "tests/sim/replication/two_sites.h"

namespace sandstore::feed {
namespace {

constexpr int64_t kWrongTimeS = 600;  // S3 accepts clocks that are 15 minutes apart.

class OperatorRun {
 public:
    explicit OperatorRun(uint64_t seed)
        : sites_(seed, {.of_directory = seed % 2 == 0,
                        .journal_bytes = seed % 3 == 0 ? 500 : journal::kDefaultBytes,
                        .has_opaque_etags = seed % 5 == 0,
                        .has_versions = seed / 2 % 2 == 1,
                        .has_lineage = seed % 5 % 2 == 1,
                        .has_parts = seed % 7 % 2 == 1}),
          begins_with_slow_clock_(seed % 8 == 7) {}

    // Returns the first violation with the steps that led to it, or an empty string.
    std::string run() {
        for (uint64_t left = 4 + draw(16); left > 0; --left) sites_.put("a", new_key());
        backup_ = sites_.back_up();
        command("add", "a", R"({"delete": true})");
        sites_.pass(draw(5));
        if (begins_with_slow_clock_) write_under_slow_clock();
        for (int step = 0; step < 40 && sites_.violation.empty(); ++step) {
            const uint64_t kind = draw(20);
            kind < 10 ? use("a") : kind < 15 ? operate() : disturb();
        }
        if (sites_.violation.empty()) converge();
        sites_.check_history();
        return sites_.violation.empty() ? "" : str_cat(sites_.violation, ", after", steps_);
    }

 private:
    uint64_t draw(uint64_t count) { return sites_.dice.below(count); }
    void log(const auto&... words) { str_append(&steps_, " ", words..., ";"); }
    std::string new_key() { return str_cat("d", draw(3), "/", ++names_); }
    void command(const std::string& action, const std::string& rule = "a", const std::string& json = "{}") {
        const bool has_failed = sites_.command(action, rule, json).isNull();
        log(action, " ", rule, json == "{}" ? "" : json, has_failed ? " fails" : "");
    }
    void await_sync(const std::string& rule) { log("wait ", rule, sites_.await_sync(rule, 20) ? "" : " fails"); }

    void rename(const std::string& from, const std::string& to) {
        log("rename ", from, " ", to);
        sites_.rename(from, to);
        if (draw(4) == 0) sites_.pass(draw(3));
    }

    // Gives the name of a file or a directory to other data: by a swap, a rotation, or a new file.
    void reuse(const std::string& name, const std::string& key, const std::string& other) {
        const auto fresh = [&] { return str_cat("r", ++names_, name.ends_with('/') ? "/" : ""); };
        const std::string aside = name.ends_with('/') ? fresh() : name + fresh();
        rename(name, aside);
        if (other != name && draw(3) != 0) {
            rename(other, name);
            if (draw(3) != 0) return rename(aside, other);
        } else {
            log("put a ", key);
            sites_.put("a", key);
        }
        if (draw(2) == 0) rename(aside, name.ends_with('/') ? fresh() : name + fresh());
    }

    void use(const std::string& site) {
        TwoSites::Objects objects = sites_.objects(site);
        std::erase_if(objects, [](const auto& one) { return is_spare_key(one.first); });
        const auto any_key = [&] { return std::next(objects.begin(), static_cast<int>(draw(objects.size())))->first; };
        const uint64_t kind = objects.empty() ? 0 : draw(site == "a" ? 36 : 12);
        const std::string key = kind < 4 ? new_key() : any_key();
        const std::string directory = key.substr(0, key.find('/') + 1);
        if (kind == 6 || kind == 7) {
            log("rewrite ", site, " ", key, kind == 7 ? " in parts" : "");
            sites_.rewrite(site, key, kind == 7);
        } else if (kind == 8 && site == "b") {
            log("restore the version of ", key);
            sites_.restore_version(key);
        } else if (kind < 12) {
            log(kind < 8 ? "put " : "delete ", site, " ", key);
            kind < 8 ? sites_.put(site, key) : sites_.remove(site, key);
        } else if (kind < 20) {
            const std::string from = kind < 16 ? key : directory;
            const std::string to = kind < 16 ? str_cat(directory, ++names_) : str_cat("m", ++names_, "/");
            rename(from, to);
        } else if (kind < 27) {
            const std::string other = any_key();
            if (kind == 20 && other != key) return rename(other, key);
            kind < 25 ? reuse(key, key, other) : reuse(directory, key, other.substr(0, other.find('/') + 1));
        } else if (kind < 30) {
            const std::string copy = str_cat(key, "c", ++names_);
            log("copy ", key, " ", copy, "; put a ", key);
            sites_.copy(key, copy);
            sites_.put("a", key);
        } else if (kind < 32) {
            log("touch ", key);
            sites_.touch(key, kind == 30 ? kWrongTimeS : -kWrongTimeS);
        } else {
            have_accident(objects);
        }
    }

    // One command at site a that destroys nearly everything.
    void have_accident(const TwoSites::Objects& objects) {
        constexpr const char* kAccidents[] = {"delete all", "empty all", "overwrite all", "move all onto one name"};
        const uint64_t kind = draw(std::size(kAccidents));
        const std::string& first = objects.begin()->first;
        const std::string archive = str_cat(first.substr(0, first.find('/')), "/archive", ++names_);
        log(kAccidents[kind]);
        for (const auto& [key, object] : objects) {
            if (kind == 0) sites_.remove("a", key);
            if (kind == 1) sites_.make_empty(key);
            if (kind == 2) sites_.put("a", key);
            if (kind == 3) sites_.rename(key, archive);
        }
    }

    // Later in a run the rule is often paused or behind, and then this is rarely put to the test.
    void write_under_slow_clock() {
        await_sync("a");
        const std::string key = sites_.objects("a").begin()->first;
        log("clock ", -kWrongTimeS, "; put b ", key);
        sites_.shift_clock(-kWrongTimeS);
        sites_.put("b", key);
        await_sync("a");
    }

    void disturb() {
        const uint64_t kind = draw(7);
        if (kind == 5) {
            const int64_t offset_s = (static_cast<int64_t>(draw(3)) - 1) * kWrongTimeS;
            log("clock ", offset_s);
            sites_.shift_clock(offset_s);
            if (draw(2) == 0) return;
            for (int count = 0; count < 3; ++count) use("b");
            return await_sync("a");
        }
        if (kind == 6) return use("b");
        log(kind == 0 ? "crash" : kind == 1 ? "link" : "pass");
        if (kind == 0) return sites_.crash_a_node();
        if (kind > 1) return sites_.pass(draw(15));
        sites_.link = {.upload_us = draw(2) == 0 ? 10'000U : 30'000'000U, .fault_percent = draw(3) * 15};
    }

    void operate() {
        const uint64_t kind = draw(16);
        constexpr const char* kPlain[] = {"pause", "resume", "resume", "resync", "confirm", "keep", "remove"};
        if (kind < std::size(kPlain)) return command(kPlain[kind]);
        if (kind < 10)
            return command(kind == 7 ? "set" : "add", "a",
                           draw(4) == 0 ? R"({"delete": false})" : R"({"delete": true})");
        if (kind < 12) return await_sync("a");
        if (kind < 14) return switch_over_and_back();
        log(kind == 14 ? "backup" : "restore");
        if (kind == 14) return static_cast<void>(backup_ = sites_.back_up());
        sites_.restore(draw(3) == 0 ? TwoSites::Objects() : backup_);
        sites_.pass(draw(15));
        if (draw(2) == 0) command("resync");
    }

    // The manual's steps, each of which may be left out or repeated.
    void switch_over_and_back() {
        const std::function<void()> steps[] = {[this] { await_sync("a"); },
                                               [this] { command("pause"); },
                                               [this] {
                                                   sites_.pass(4);  // The applications move.
                                                   for (int count = 0; count < 3; ++count) use("b");
                                               },
                                               [this] { command("add", "b"); },
                                               [this] { command("prune", "b"); },
                                               [this] { await_sync("b"); },
                                               [this] { command("remove", "b"); },
                                               [this] { command("resume"); }};
        for (const auto& step : steps) {
            for (uint64_t times = draw(5) == 0 ? 2 * draw(2) : 1; times > 0; --times) step();
            if (draw(10) == 0) command("resume");
        }
        sites_.pass(4);
    }

    void converge() {
        sites_.link = {};
        sites_.pass(5);
        command("remove", "b");
        command("add", "a", R"({"overwrite_newer": true})");
        command("resume");
        bool is_synced = sites_.await_sync("a", 100);
        if (!is_synced && sites_.command("list")[0]["held_deletes"].asUInt64() != 0) {  // Spares of emptied objects.
            command("confirm");
            is_synced = sites_.await_sync("a", 100);
        }
        sites_.check(is_synced, "it does not converge: " + json_line(sites_.command("list")));
    }

    TwoSites sites_;
    const bool begins_with_slow_clock_;
    TwoSites::Objects backup_;
    uint64_t names_ = 0;
    std::string steps_;
};

uint64_t setting(const char* name, uint64_t otherwise) {
    const char* given = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): there is one thread.
    return given == nullptr ? otherwise : std::stoul(given);
}

TEST(SimReplication, no_order_of_commands_and_faults_erases_the_second_site) {
    const uint64_t first = setting("SANDSTORE_REPLICATION_FROM", 1);
    for (uint64_t seed = first; seed < first + setting("SANDSTORE_REPLICATION_SEEDS", 6); ++seed)
        EXPECT_EQ(OperatorRun(seed).run(), "") << "seed " << seed;
}

// The seeds begin at one that has found the bug, which saves time.
void expect_generator_finds(const char* bug, uint64_t first_seed, std::string_view start) {
    planted_fault = bug;
    std::string violation;
    uint64_t seed = first_seed;
    for (; seed < first_seed + 60 && !violation.starts_with(start); ++seed) violation = OperatorRun(seed).run();
    planted_fault.clear();
    EXPECT_TRUE(violation.starts_with(start)) << bug << ": " << violation;
    testing::Test::RecordProperty(bug, str_cat("seed ", seed - 1));
}

TEST(SimReplication, the_generator_finds_a_replica_that_is_replaced_too_early) {
    expect_generator_finds("no-spares", 5, "content that the source has is lost");
}

TEST(SimReplication, the_generator_finds_a_write_that_a_wrong_clock_loses) {
    expect_generator_finds("clocks-decide-overwrites", 7, "an unchanged source replaces");
}

TEST(SimReplication, the_generator_finds_a_target_that_forgets) {
    expect_generator_finds("target-stays-unversioned", 2, "a version cannot be brought back");
    expect_generator_finds("expiry-replaces-lifecycle", 2, "a lifecycle rule is lost");
}

}  // namespace
}  // namespace sandstore::feed
