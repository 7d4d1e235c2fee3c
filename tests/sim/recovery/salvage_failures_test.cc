// `sandstore salvage` fails at each of its disk operations and is repeated. It must end with the state of an
// undisturbed run, and every loss of that run must have reached the operator.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "actors/range/table_state.h"
#include "actors/root/file_state.h"
#include "apps/fsck/offline_replica.h"
#include "apps/fsck/replica_salvage.h"
#include "apps/node/state_settings.h"
#include "runtime/message_of.h"
#include "runtime/random.h"
#include "runtime/text.h"
#include "tests/sim/recovery/recovery_kit.h"
#include "tests/sim/runs/time_units.h"

namespace sandstore {
namespace {

constexpr const char* kSeedsVariable = "SANDSTORE_TEST_SALVAGE_SEEDS";

enum class Damage { kFlippedBit, kLostManifest };

class DamagedNode {
 public:
    DamagedNode(uint64_t seed, bool is_of_table, Damage damage) : site_(1, seed, paged_options()) {
        for (int i = 0; i < kRows; ++i) {
            require(site_.write(key_of(i), value_of(i), 10 * kSecond), "a write failed");
            pb::Mutation mutation;
            mutation.mutable_make_directory()->mutable_at()->set_path("/" + value_of(i).substr(0, 200));
            site_.cluster().call(TableSite::kClient, message_of(std::move(mutation)));
        }
        site_.cluster().runtime().run_for(2 * kSecond);
        site_.cluster().kill(kNode);
        group_ = is_of_table ? site_.ranges().front().id() : 0;
        files_ = site_.cluster().disk(kNode).copy();
        const std::string victim = value_of(static_cast<int>(mix64(seed) % (kRows / 2))).substr(0, 100);
        for (auto& [name, bytes] : files_) {
            if (name.find("pages-") == std::string::npos || name.starts_with("group-") != is_of_table) continue;
            if (damage == Damage::kLostManifest && name.find("MANIFEST") != std::string::npos) bytes.clear();
            for (size_t at = 0; damage == Damage::kFlippedBit && (at = bytes.find(victim, at)) != std::string::npos;)
                bytes[at += 50] ^= 1;
        }
    }

    void fail_each_operation() {
        FailingDisk undisturbed(files_, 1);
        std::set<std::string> losses;
        require(salvage(undisturbed, false, &losses).empty() && undisturbed.files() == files_, "the dry run differs");
        require(!losses.empty(), "nothing is damaged");
        const uint64_t operations_before = undisturbed.operations();
        const std::string problem = salvage(undisturbed, true, &losses);
        const uint64_t operations = undisturbed.operations() - operations_before;
        require(problem.empty(), problem);
        const uint64_t expected = state_hash(undisturbed, "");
        // The lines about the replica as a whole name no loss.
        const std::string whole = group_ == 0 ? "file metadata: " : "Raft group ";
        std::erase_if(losses, [&whole](const std::string& loss) { return loss.starts_with(whole); });
        using enum FailingDisk::Failure;
        for (const auto failure : {kPowerCut, kError, kNoMemory}) {
            for (uint64_t operation = operations; operation-- > 0;) {
                // The last ones replace and delete. Of the others, which mostly read, the ordinary run takes a sample.
                const bool is_sampled = operation + 16 >= operations || operation % 32 == 0 ||
                                        (failure != kPowerCut && undisturbed.is_listing(operations_before + operation));
                if (!is_sampled && setting_or(kSeedsVariable, 0) == 0) continue;
                const std::string when = str_cat(" after failure ", static_cast<int>(failure), " at ", operation);
                FailingDisk disk(files_, operation);
                disk.fail_at(operation, failure);
                std::set<std::string> named;
                const bool has_succeeded = salvage(disk, true, &named).empty();
                if (!disk.has_failed()) continue;
                disk.reboot();
                const std::string again = has_succeeded ? "" : salvage(disk, true, &named);
                require(again.empty(), str_cat("the repetition fails", when, ": ", again));
                require(state_hash(disk, when) == expected, "the state differs" + when);
                require(std::ranges::includes(named, losses), "a loss was never named" + when);
                if (!has_succeeded) last_ = disk.files();
            }
        }
        check_node(losses);
    }

 private:
    static constexpr int kRows = 100;
    static constexpr const char* kNode = "node-1";

    static SimOptions paged_options() {
        SimOptions options;
        options.pages_state = true;
        options.snapshot_log_bytes = 20'000;
        options.segment_bytes = 64 << 10;
        return options;
    }
    static std::string key_of(int row) { return str_cat("row-", 100 + row); }
    static std::string value_of(int row) {
        RandomStream dice(static_cast<uint64_t>(row), 3);
        std::string value(400, ' ');
        for (char& letter : value) letter = static_cast<char>('a' + dice.below(26));
        return value;
    }

    // `named` receives what the operator sees. Output that is still buffered is lost when the command fails.
    std::string salvage(FailingDisk& disk, bool force, std::set<std::string>* named) const {
        OfflineDirectory directory;
        if (std::string problem = disk.open(&directory); !problem.empty()) return problem;
        std::set<std::string> buffered;
        SalvageOptions options;
        options.force = force;
        options.on_loss = [&](const std::string& name, const std::string& why) { buffered.insert(name + ": " + why); };
        options.keep_losses = [&] {
            named->merge(buffered);
            return true;
        };
        std::string problem = thrown_by([&] { salvage_replica(directory, group_, options); });
        if (problem.empty()) options.keep_losses();
        return problem;
    }

    uint64_t state_hash(FailingDisk& disk, const std::string& when) const {
        OfflineDirectory directory;
        require(disk.open(&directory).empty(), "the identity is damaged");
        OfflineReplica replica(directory, group_);
        require(replica.find_damage(false).empty(), "damage is left" + when);
        DamagedPages pages = replica.pages();
        pb::StartStateMachine settings;
        set_replicated_settings(&settings);
        FileState files;
        TableState rows;
        ReplicatedState& state = group_ == 0 ? static_cast<ReplicatedState&>(files) : rows;
        state.configure(settings);
        require(pages.open(&state), "the first page is lost");
        return state.hash();
    }

    // The node starts from a directory that was salvaged in two runs, and has every row that was not named.
    void check_node(const std::set<std::string>& losses) {
        site_.cluster().disk(kNode).put_back(last_);
        site_.start(kNode);
        for (int i = 0; i < kRows; ++i) {
            const bool is_named = losses.contains(str_cat("table:rows/", key_of(i), ": the row is lost"));
            require(site_.read(key_of(i), 30 * kSecond) == (is_named ? "" : value_of(i)), key_of(i) + " differs");
        }
    }

    TableSite site_;
    uint32_t group_ = 0;
    SimDisk::Copy files_;  // With the damage.
    SimDisk::Copy last_;   // After the last repetition.
};

void salvage_under_failures(bool is_of_table, Damage damage) {
    for (uint64_t seed = 1; seed <= setting_or(kSeedsVariable, 1); ++seed)
        DamagedNode(seed, is_of_table, damage).fail_each_operation();
}

TEST(SalvageFailures, of_a_table_lose_only_what_is_named) {
    EXPECT_EQ(failure_of([] { salvage_under_failures(true, Damage::kFlippedBit); }), "");
}

TEST(SalvageFailures, of_file_metadata_lose_only_what_is_named) {
    EXPECT_EQ(failure_of([] { salvage_under_failures(false, Damage::kFlippedBit); }), "");
}

TEST(SalvageFailures, of_a_database_without_its_manifest_lose_nothing) {
    EXPECT_EQ(failure_of([] { salvage_under_failures(true, Damage::kLostManifest); }), "");
}

TEST(SalvageFailures, detect_a_snapshot_that_is_replaced_too_early) {
    EXPECT_NE(
        failure_with_bug("salvage-replaces-before-copy", [] { salvage_under_failures(true, Damage::kFlippedBit); }),
        "");
}

TEST(SalvageFailures, detect_losses_that_are_named_too_late) {
    EXPECT_TRUE(failure_with_bug("losses-named-after-salvage", [] {
                    salvage_under_failures(true, Damage::kFlippedBit);
                }).starts_with("a loss was never named"));
}

TEST(Salvage, gives_up_no_data_that_another_node_has) {
    pb::RaftConfiguration root;
    root.add_voters("master");
    pb::Group table;
    table.set_id(1);
    for (const char* node : {"master", "data-1", "data-2"}) table.add_replicas()->set_node(node);
    EXPECT_TRUE(may_lose_data(root, table, false)) << "a single node, whose record and snapshot are outdated";
    root.add_hosts("data-1");
    EXPECT_FALSE(may_lose_data(root, table, false));
    EXPECT_FALSE(may_lose_data(root, table, true));
    EXPECT_TRUE(may_lose_data(root, pb::Group(), true)) << "data nodes have no replica of the file metadata";
    table.mutable_replicas()->DeleteSubrange(1, 2);
    EXPECT_TRUE(may_lose_data(root, table, true));
    root.add_learners("standby");
    EXPECT_FALSE(may_lose_data(root, pb::Group(), true));
}

}  // namespace
}  // namespace sandstore
