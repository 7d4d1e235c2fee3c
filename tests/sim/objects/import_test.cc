// An import into a closed bucket whose steps arrive late and twice, through three gateways, while its ranges split.
// The source changes between the runs. After a run without steps the bucket is opened, and must then never change.
// Not covered: the command's own algorithm, and content in blobs.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "runtime/planted.h"
#include "runtime/text.h"
#include "services/objects/bucket_import.h"
#include "services/objects/object_store.h"
#include "tests/sim/search/sim_gateways.h"

namespace sandstore::s3 {
namespace {

class ImportRun {
 public:
    explicit ImportRun(uint64_t seed) : cluster_(3, seed, options()), worlds_(cluster_, seed), dice_(seed, 121) {
        cluster_.start_all();
        cluster_.runtime().run_for(3 * kSecondUs);
        for (const std::string& id : cluster_.ids()) stores_.try_emplace(id, worlds_.world(id), StoreOptions());
        cluster_.network().take_over = [this](const std::string& from, const std::string& to, Message& message) {
            if (!message->mutation().change_object().has_import() || dice_.below(4) != 0) return false;
            ++delayed_;
            cluster_.network().deliver_later(from, to, std::move(message), dice_.below(kLateUs));
            return true;
        };
    }

    // Returns the first violation, or "".
    std::string run() {
        worlds_.finish(create());
        for (int round = 0; round < kRounds; ++round) {
            change_source();
            worlds_.finish(pass());
        }
        for (bool has_steps = true; has_steps && problem_.empty();) has_steps = worlds_.finish(pass());
        worlds_.finish(open_imported_bucket(any_store(), bucket_, run_));
        cluster_.runtime().run_for(3 * kLateUs);
        worlds_.finish(check_opened());
        return problem_;
    }

    int delayed() const { return delayed_; }

 private:
    using History = std::vector<uint64_t>;  // Version numbers, the oldest first. Every third is a delete marker.
    using Histories = std::map<std::string, History>;

    static constexpr uint64_t kSecondUs = 1'000'000, kLateUs = 2 * kSecondUs;
    static constexpr int kRounds = 3, kKeys = 6, kChangesPerRound = 12;

    static SimOptions options() {
        SimOptions options;
        options.range_rows_max = 16;
        return options;
    }

    ObjectStore& any_store() { return stores_.at(cluster_.ids()[dice_.below(stores_.size())]); }
    void expect(bool holds, const std::string& otherwise) {
        if (!holds && problem_.empty()) problem_ = otherwise;
    }

    Task<> create() {
        pb::Bucket settings;
        settings.set_name("main");
        settings.set_versioning(pb::VERSIONING_ENABLED);
        settings.set_object_lock(true);
        settings.mutable_import()->set_source("old");
        co_await any_store().buckets().create(settings);
        bucket_ = co_await any_store().buckets().find("main");
    }

    void change_source() {
        for (int i = 0; i < kChangesPerRound; ++i) {
            History& history = source_[str_cat("key-", dice_.below(kKeys))];
            const auto position = static_cast<ptrdiff_t>(dice_.below(history.size() + 1));
            const bool has_null = std::ranges::count(history, kNullVersion) != 0;
            if (dice_.below(4) == 0 && history.size() > 1) {
                history.erase(history.begin() + std::max<ptrdiff_t>(position - 1, 0));
            } else {
                history.insert(history.begin() + position, !has_null && dice_.below(4) == 0 ? kNullVersion : ++last_);
            }
        }
    }

    pb::ChangeObject append(uint64_t number, uint64_t after) const {
        pb::ChangeObject step;
        if (number % 3 == 0) {
            step.mutable_remove();
        } else {
            pb::ObjectVersion& object = *step.mutable_put()->mutable_object();
            object.set_etag("etag");
            object.mutable_retention()->set_mode(pb::Retention::COMPLIANCE);
            object.mutable_retention()->set_until_us(UINT64_MAX);
        }
        pb::ChangeObject::Import& imported = *step.mutable_import();
        imported.set_run(run_);
        imported.set_after(after);
        imported.set_modified_us(number);
        imported.mutable_version()->set_fingerprint("print");
        if (number == kNullVersion) return step;
        imported.mutable_version()->set_id(str_cat("id-", number));
        imported.mutable_version()->set_number(number);
        return step;
    }

    pb::ChangeObject removal(uint64_t number) const {
        pb::ChangeObject step;
        step.mutable_remove()->set_version(number);
        step.mutable_import()->set_run(run_);
        return step;
    }

    // Returns whether the step was applied.
    Task<bool> attempt(std::string key, pb::ChangeObject step, uint64_t delay_us) {
        co_await worlds_.sleep(delay_us);
        try {
            const pb::ObjectChanged changed = co_await any_store().change(bucket_, std::move(key), std::move(step));
            co_return changed.refusal() == pb::REFUSAL_NONE;
        } catch (const Error&) {
            co_return false;
        }
    }

    // As a client that has timed out, or a proxy that repeats a request.
    Task<bool> send(std::string key, pb::ChangeObject step) {
        if (dice_.below(2) == 0) echoes_.push_back(attempt(key, step, dice_.below(2) * dice_.below(2 * kLateUs)));
        return attempt(std::move(key), std::move(step), 0);
    }

    Task<Histories> list() {
        ObjectStore::List all;
        all.set_kind(ObjectStore::List::VERSIONS);
        all.set_limit(1000);
        const pb::ObjectsRead read = co_await any_store().list(bucket_, "", all);
        Histories found;
        for (const pb::ObjectEntry& entry : read.entries()) {
            History& history = found[entry.key()];
            const uint64_t number = version_of(entry.object());
            expect(std::ranges::count(history, number) == 0, "a version exists twice");
            expect(entry.object().modified_us() == number, "a version has another time");
            history.insert(history.begin(), number);
        }
        co_return found;
    }

    Task<> converge(std::string key, History wanted, History present) {
        const auto kept = static_cast<size_t>(std::ranges::mismatch(wanted, present).in1 - wanted.begin());
        for (size_t i = present.size(); i-- > kept;) co_await send(key, removal(present[i]));
        for (size_t i = kept; i < wanted.size(); ++i) {
            const bool is_applied = co_await send(key, append(wanted[i], i == 0 ? 0 : wanted[i - 1]));
            if (!is_applied) co_return;
        }
    }

    // Returns whether it has sent a step.
    Task<bool> pass() {
        run_ = co_await begin_import_run(any_store(), bucket_);
        Histories present = co_await list();
        const bool differs = present != source_;
        std::vector<Task<>> keys;
        for (const auto& [key, wanted] : source_) keys.push_back(converge(key, wanted, present[key]));
        for (const Task<>& key : keys) co_await key;
        co_return differs;
    }

    Task<> check_opened() {
        const Histories found = co_await list();
        expect(found == source_, "the opened bucket has changed");
        for (const auto& [key, history] : source_) {
            for (const uint64_t number : history) {
                const pb::ObjectsRead read = co_await any_store().get(*bucket_, key, number, false);
                expect(read.has_object() && version_of(read.object()) == number, "a version is not found by its ID");
                pb::ChangeObject plain = removal(number);
                plain.clear_import();
                const bool is_imported_away = co_await attempt(key, removal(number), 0);
                expect(!is_imported_away, "the opened bucket has taken an import step");
                if (number % 3 == 0) continue;
                const bool is_deleted = co_await attempt(key, plain, 0);
                expect(!is_deleted, "a locked version was deleted");
            }
        }
    }

    SimCluster cluster_;
    SimGateways worlds_;
    RandomStream dice_;
    std::map<std::string, ObjectStore> stores_;
    BucketPointer bucket_;
    Histories source_;
    uint64_t last_ = uint64_t{1} << 20;
    std::string run_;
    std::string problem_;
    int delayed_ = 0;
    std::vector<Task<bool>> echoes_;
};

TEST(SimImport, late_and_repeated_steps_change_nothing_after_the_opening) {
    int delayed = 0;
    for (uint64_t seed = 1; seed <= 20; ++seed) {
        ImportRun run(seed);
        EXPECT_EQ(run.run(), "") << "seed " << seed;
        delayed += run.delayed();
    }
    EXPECT_GT(delayed, 100);
}

TEST(SimImport, each_planted_fault_is_found) {
    const std::pair<const char*, const char*> faults[] = {
        {"import-run-not-sealed", "the opened bucket has changed"},
        {"import-step-outlives-its-run", "the opened bucket has changed"},
        {"import-order-unchecked", "a version exists twice"}};
    for (const auto& [fault, symptom] : faults) {
        planted_fault = fault;
        uint64_t seed = 1;
        while (seed <= 40 && ImportRun(seed).run() != symptom) ++seed;
        EXPECT_LE(seed, 40u) << fault;
    }
    planted_fault.clear();
}

}  // namespace
}  // namespace sandstore::s3
