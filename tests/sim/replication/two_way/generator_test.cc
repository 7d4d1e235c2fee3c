// Clients write at both sites, while faults and an operator act in any order. PairModel checks the results.
// SANDSTORE_TEST_PAIR_SEEDS sets the number of runs, and SANDSTORE_TEST_PAIR_FROM the first seed.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <optional>
#include <string>

#include "runtime/planted.h"
#include "runtime/text.h"
#include "tests/sim/replication/two_way/pair_model.h"

namespace sandstore::feed {
namespace {

constexpr int64_t kAcceptedSkewS = 400;  // For each site. S3 accepts clocks that are 15 minutes apart.
constexpr int64_t kWildSkewS = 86'400;

class PairRun {
 public:
    explicit PairRun(uint64_t seed)
        : sites_(seed,
                 {.nodes = seed % 8 == 0 ? 3 : 1, .journal_bytes = seed % 3 == 0 ? 500 : journal::kDefaultBytes}) {}

    // Returns the first violation with the steps that led to it, or an empty string.
    std::string run() {
        for (uint64_t left = draw(6); left > 0; --left) {
            const std::string key = any_key();
            log("old ", key);
            left == 1   ? model_.put_at_both(key)
            : left == 2 ? model_.remove(any_site(), key)
                        : model_.put(any_site(), key);
        }
        command(any_site(), "add");
        for (int step = 0; step < 50 && model_.violation.empty(); ++step) {
            const uint64_t kind = draw(20);
            kind < 13 ? use(any_site()) : kind < 18 ? disturb(any_site()) : operate(any_site());
            if (draw(3) == 0) sites_.pass_ms(draw(1500));
        }
        if (model_.violation.empty()) converge();
        return model_.violation.empty() ? "" : str_cat(model_.violation, ", after", steps_);
    }

 private:
    uint64_t draw(uint64_t count) { return sites_.dice.below(count); }
    int any_site() { return static_cast<int>(draw(2)); }
    std::string any_key() { return std::array{"a", "b", "expiring", "expiring", "purged"}.at(draw(5)); }
    void log(const auto&... words) { str_append(&steps_, " ", words..., ";"); }
    bool command(int site, const std::string& action, const std::string& json = "{}") {
        const bool has_succeeded = !sites_.command(site, action, json).isNull();
        log(action, " ", site, json == "{}" ? "" : json, has_succeeded ? "" : " fails");
        return has_succeeded;
    }

    void use(int site) {
        const std::string key = any_key();
        const uint64_t kind = draw(10);
        if (kind < 4) {
            log("put ", site, " ", key);
            model_.put(site, key);
        } else if (kind < 6 || (kind < 8 && key == "expiring")) {
            log("delete ", site, " ", key);
            model_.remove(site, key);
            if (kind >= 6) log("expire"), model_.expire(site, key);
        } else if (key == "purged") {
            log("purge ", site);
            model_.purge(site, key);
        } else {
            log("tag ", site, " ", key);
            model_.tag(site, key);
            if (draw(2) == 0) log("and there"), model_.tag(1 - site, key);
        }
    }

    void disturb(int site) {
        const uint64_t kind = draw(14);
        if (kind < 4) {
            sites_.link.is_cut = {draw(3) != 0, draw(3) != 0};
            log("cut ", sites_.link.is_cut[0], " ", sites_.link.is_cut[1]);
        } else if (kind < 6) {
            sites_.link = {.fault_percent = draw(2) * 30};
            log("heal, with faults ", sites_.link.fault_percent);
            sites_.pass_ms(draw(6000));
        } else if (kind < 9) {
            const int64_t offset_s = (draw(3) == 0 ? kWildSkewS : kAcceptedSkewS) * (static_cast<int64_t>(draw(3)) - 1);
            log("clock ", site, " ", offset_s);
            sites_.shift_clock(site, offset_s);
        } else if (kind == 9) {
            log("crash ", site);
            sites_.crash_a_node(site);
        } else if (kind < 12 || !backups_.at(site)) {
            log("back up ", site);
            backups_.at(site) = model_.back_up(site);
        } else {
            const bool is_empty = draw(3) == 0;
            log(is_empty ? "rebuild " : "restore ", site);
            model_.replace(site, is_empty ? nullptr : &backups_.at(site).value());
        }
    }

    void operate(int site) {
        const uint64_t kind = draw(8);
        if (kind < 6) {
            command(site, std::array{"add", "pause", "resume", "resync", "remove", "add"}.at(kind));
        } else if (kind == 6) {
            log("wait ", site);
            sites_.command(site, "verify");
            for (int second = 0; second < 10; ++second, sites_.pass_ms(1000)) {
                if (sites_.status(site)["in_sync"].asBool()) return model_.check_converged();
            }
        } else if (!sites_.status(site).isNull()) {
            const int code =
                sites_.try_request(site, "PUT /data?versioning",
                                   "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>");
            model_.check(code == 409, "a paired bucket loses its versioning");
        }
    }

    // The operator does only what the status advises, and asks for no scan.
    bool follow_advice(int site) {
        const Json::Value status = sites_.status(site);
        if (status["state"] == "paused" && command(site, "resume")) return false;
        const bool needs_resync = status["state"] == "paused" || status["state"] == "stopped";
        if (needs_resync && command(site, "resync")) return false;
        if (needs_resync || status.isNull() || status["error"].asString().find("--two-way") != std::string::npos)
            command(site, "add");
        return status["in_sync"].asBool();
    }

    void converge() {
        sites_.link = {};
        for (const int site : {0, 1}) sites_.shift_clock(site, site * kAcceptedSkewS);
        int calm_rounds = 0;
        for (int round = 0; round < 60 && calm_rounds < 3; ++round) {
            const bool is_calm = follow_advice(0);
            calm_rounds = follow_advice(1) && is_calm ? calm_rounds + 1 : 0;
            sites_.pass_ms(4000);
        }
        model_.check(calm_rounds == 3, str_cat("the pair is never in sync: ", json_line(sites_.status(0)),
                                               json_line(sites_.status(1)), sites_.last_error));
        model_.check_converged();
        const uint64_t sent = sites_.sent_writes;
        sites_.command(0, "verify");
        for (int second = 0; second < 60 && !sites_.status(0)["in_sync"].asBool(); ++second) sites_.pass_ms(1000);
        model_.check(sites_.sent_writes == sent, "an idle pair writes");
        // A range that splits can deliver its last records a second time, so the cheaper of two writes counts.
        uint64_t requests = UINT64_MAX;
        for (const char* key : {"last", "last-2"}) {
            const uint64_t before = sites_.sent_writes;
            model_.put(0, key);
            sites_.pass_ms(3000);
            requests = std::min(requests, sites_.sent_writes - before);
        }
        model_.check(requests == 1, str_cat("a write causes ", requests, " requests"));
    }

    PairedSites sites_;
    PairModel model_{sites_};
    std::array<std::optional<PairModel::Backup>, 2> backups_;
    std::string steps_;
};

uint64_t pair_setting(const char* name, uint64_t otherwise) {
    const char* given = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): there is one thread.
    return given == nullptr ? otherwise : std::stoul(given);
}

TEST(SimTwoWay, both_sites_converge_after_any_order_of_writes_faults_and_commands) {
    const uint64_t first = pair_setting("SANDSTORE_TEST_PAIR_FROM", 1);
    for (uint64_t seed = first; seed < first + pair_setting("SANDSTORE_TEST_PAIR_SEEDS", 8); ++seed)
        EXPECT_EQ(PairRun(seed).run(), "") << "seed " << seed;
}

struct InjectedPairBug {
    const char* name;
    uint64_t first_seed;  // One that has found it, which saves time.
};

// stories_test.cc has the bugs that need a rarer order of events.
constexpr InjectedPairBug kInjectedPairBugs[] = {
    {"arrivals-echo", 1}, {"equal-objects-sent", 1},  {"last-arrival-wins", 1},
    {"loser-dropped", 1}, {"conflict-unreported", 1}, {"removed-version-forgotten", 1},
};

class SimTwoWayBug : public testing::TestWithParam<InjectedPairBug> {};

TEST_P(SimTwoWayBug, is_found_by_the_generator) {
    planted_fault = GetParam().name;
    std::string violation;
    const uint64_t first = pair_setting("SANDSTORE_TEST_PAIR_FROM", GetParam().first_seed);
    uint64_t seed = first;
    for (; seed < first + 200 && violation.empty(); ++seed) violation = PairRun(seed).run();
    planted_fault.clear();
    EXPECT_NE(violation, "") << GetParam().name;
    RecordProperty(GetParam().name, str_cat("seed ", seed - 1, ": ", violation.substr(0, violation.find(','))));
}

INSTANTIATE_TEST_SUITE_P(Each, SimTwoWayBug, testing::ValuesIn(kInjectedPairBugs));

}  // namespace
}  // namespace sandstore::feed
