// The whole procedure of docs/operations/disaster-recovery.md, on generated disasters.
//
// A table splits, merges and moves under load while its nodes stop at different times, so the survivors know different
// parts of its history. `cluster recover` then fails at each of its disk operations and is repeated, and
// `cluster recover-tables` is interrupted after each of its changes and repeated. In the end, no row may be older than
// what any survivor had applied. Keys that only an outdated replica had may instead be reported as lost.
//
// Not covered: buckets and search shards, and survivors that return only after the recovery.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actors/cluster/identity.h"
#include "actors/groups/group_marks.h"
#include "actors/range/table_state.h"
#include "actors/state/state_machine.h"
#include "apps/cluster/forced_recovery.h"
#include "apps/cluster/table_recovery.h"
#include "runtime/members.h"
#include "runtime/random.h"
#include "runtime/text.h"
#include "tests/sim/recovery/recovery_kit.h"
#include "tests/sim/runs/time_units.h"

namespace sandstore {
namespace {

// --- cluster recover

// Returns "" or what failed. It decides as the command does, so it may be repeated.
using DirectoryCommand = std::function<std::string(OfflineDirectory&)>;

std::string lead(OfflineDirectory& directory) {
    if (!directory.identity().recover_founding().empty()) return "";
    OfflineLog log;
    std::string problem = directory.read_log(&log);
    if (problem.empty()) problem = why_not_recoverable(directory.identity(), log);
    return problem.empty() ? prepare_to_lead(directory, log, 7) : problem;
}

DirectoryCommand follow(const std::string& founding) {
    return [founding](OfflineDirectory& directory) {
        std::string set_aside;
        if (kinship_with(directory.identity(), founding) != Kinship::kStranger) return std::string();
        return prepare_to_follow(directory, founding, 7, &set_aside);
    };
}

std::string run_on(FailingDisk& disk, const DirectoryCommand& command) {
    OfflineDirectory directory;
    const std::string problem = disk.open(&directory);
    return problem.empty() ? command(directory) : problem;
}

void require_nothing_deleted(const SimDisk::Copy& before, const SimDisk::Copy& after) {
    for (const auto& file : before) {
        const auto has_its_bytes = [&file](const auto& other) { return other.second == file.second; };
        require(file.first == kIdentityFile || std::ranges::any_of(after, has_its_bytes), file.first + " is deleted");
    }
}

// Returns the files after the command. Wherever it fails, its repetition must lead to the same ones.
SimDisk::Copy fail_each_operation(const SimDisk::Copy& before, const DirectoryCommand& command) {
    FailingDisk undisturbed(before, 1);
    const std::string problem = run_on(undisturbed, command);
    require(problem.empty(), problem);
    SimDisk::Copy expected = undisturbed.files();
    require_nothing_deleted(before, expected);
    for (const auto failure : {FailingDisk::Failure::kPowerCut, FailingDisk::Failure::kError}) {
        for (uint64_t operation = 0;; ++operation) {
            FailingDisk disk(before, operation);
            disk.fail_at(operation, failure);
            const bool has_succeeded = run_on(disk, command).empty();
            if (!disk.has_failed()) break;
            disk.reboot();
            if (!has_succeeded) require(run_on(disk, command).empty(), str_cat("no repetition after ", operation));
            require(disk.files() == expected,
                    str_cat("the directory differs after a failure at operation ", operation));
        }
    }
    return expected;
}

// --- cluster recover-tables

// The command's view of a simulated cluster. The command is killed after each change that no earlier run has made.
class InterruptingCluster final : public RecoveryCluster {
 public:
    struct Killed {};

    explicit InterruptingCluster(TableSite& site) : site_(site) {}

    Message ask(Message request) override {
        const std::string change = change_in(request->mutation().recover_group());
        Message reply = site_.cluster().call(TableSite::kClient, std::move(request));
        const bool is_applied =
            reply->has_mutation_result() && reply->mutation_result().status().code() == pb::STATUS_OK;
        if (is_applied && !change.empty() && changes.insert(change).second) throw Killed();
        return reply;
    }
    Result<std::vector<pb::Group>> list_groups() override {
        std::optional<std::vector<pb::Group>> groups = site_.list_groups(30 * kSecond);
        if (!groups) return ClientStatus(pb::STATUS_UNAVAILABLE, "the root group does not respond");
        return std::move(*groups);
    }
    ClientStatus make_blob_directory(const std::string& path) override {
        return ClientStatus(pb::STATUS_INTERNAL, "the table is no bucket, and needs no " + path);
    }
    ClientStatus recover_shards(const std::vector<pb::Group>&, bool, std::vector<ShardRecovery>*) override {
        return ClientStatus(pb::STATUS_INTERNAL, "the cluster has no shards");
    }
    uint64_t now_us() override { return site_.cluster().runtime().now_us(); }
    void pause(uint64_t duration_us) override { site_.cluster().runtime().run_for(duration_us); }

    std::set<std::string> changes;

 private:
    // Empty: the request only reads.
    static std::string change_in(const pb::RecoverGroup& request) {
        if (request.inspect()) return "";
        if (request.step_case() == pb::RecoverGroup::STEP_NOT_SET) return str_cat("recover ", request.id());
        std::string text;
        for (const uint32_t id : request.set_aside().release())
            str_append(&text, "release ", id, " on ", request.set_aside().node(), " ");
        for (const pb::Group& group : request.adopt().groups()) {
            str_append(&text, "adopt ", group.id(), " ", group.gone_at_us() != 0 ? "gone" : group.range().to(), " ",
                       group.joins(), " ");
        }
        return text;
    }

    TableSite& site_;
};

// --- One disaster

class Disaster {
 public:
    explicit Disaster(uint64_t seed) : dice_(seed, 2), site_(kNodes, seed, options_for(seed)) {}

    // Returns the changes that `recover-tables` has made.
    std::set<std::string> run() {
        site_.await("every node has joined", [this] {
            return std::ranges::all_of(cluster().ids(),
                                       [this](const auto& node) { return cluster().core_of(node) != nullptr; });
        });
        const bool loses_root = dice_.below(4) != 0;
        work_until_all_have_stopped(loses_root);
        if (loses_root) {
            recover_root();
        } else {
            for (const std::string& node : survivors_) site_.start(node);
        }
        std::set<std::string> changes = recover_table();
        check_rows();
        return changes;
    }

 private:
    static constexpr int kNodes = 6;
    static constexpr uint64_t kKeys = 24;
    static constexpr uint64_t kWrites = 120;
    static constexpr uint64_t kWriteTimeoutUs = kSecond;

    struct Write {
        std::string key;
        bool is_delete = false;
        bool is_acknowledged = false;
    };

    static SimOptions options_for(uint64_t seed) {
        SimOptions options;
        options.voters = 3;
        options.range_rows_max = 12;
        options.heartbeat_ms = 100;
        options.election_min_ms = 400;
        options.election_max_ms = 800;
        options.segment_bytes = 64 << 10;
        options.snapshot_log_bytes = seed % 2 == 0 ? 2'000 : 0;
        return options;
    }
    static std::string key_of(uint64_t number) { return str_cat("k", 10 + number); }
    SimCluster& cluster() { return site_.cluster(); }

    // The table fills and empties in turn. Each value is the number of its write.
    void write_once() {
        const uint64_t number = writes_.size();
        const bool empties = number / 30 % 2 == 1;
        Write write{key_of(number * 7 % kKeys), empties && number % 12 != 0};
        if (number % 6 == 5) write = {key_of(dice_.below(3) * (kKeys / 2 - 1)), false};
        if (empties && number % 6 == 5 && number % 30 < 20) write = {key_of(number * 7 % kKeys), true};
        site_.refresh_ranges(kWriteTimeoutUs / 4);
        const std::optional<std::string> value = write.is_delete ? std::nullopt : std::optional(str_cat(number));
        write.is_acknowledged = site_.write(write.key, value, kWriteTimeoutUs);
        writes_.push_back(std::move(write));
        cluster().runtime().run_for(dice_.below(kSecond / (empties ? 2 : 8)));
    }

    // Of a survivor, notes the rows that it has applied. It is cut off first, so that they are on its disk.
    void stop(const std::string& node) {
        if (!cluster().is_running(node)) return;
        cluster().network().partition({node});
        cluster().runtime().run_for(kSecond / 50);
        for (const std::string& file : cluster().disk(node).files()) {
            const std::optional<GroupMark> mark = GroupMark::parse(file.substr(file.find('/') + 1));
            if (!survivors_.contains(node) || !file.starts_with("groups/") || !mark) continue;
            const Actor* actor = cluster().runtime().node(node)->actor({pb::ACTOR_STATE_MACHINE, mark->group});
            if (actor == nullptr) continue;
            const auto& state = static_cast<const TableState&>(static_cast<const StateMachine*>(actor)->state());
            const bool is_current =
                !state.rows().is_closed() && std::ranges::any_of(site_.ranges(), [&](const auto& range) {
                    return range.id() == mark->group && range.range().to() == state.rows().to();
                });
            for (auto row = state.rows().rows().begin(); row.valid(); row.next()) {
                const uint64_t number = std::stoull(std::string(row.value().unpack().value));
                uint64_t& newest = newest_on_survivors_[std::string(row.key().view())];
                newest = std::max(newest, number);
                if (writes_.size() == writes_max_ && is_current) is_in_current_replica_.emplace(row.key().view());
            }
        }
        cluster().kill(node);
        cluster().network().heal();
    }

    void work_until_all_have_stopped(bool loses_root) {
        const std::vector<std::string> voters(site_.members().voters().begin(), site_.members().voters().end());
        leader_ = voters[dice_.below(voters.size())];
        const uint64_t end = writes_max_ = 20 + dice_.below(kWrites - 20);
        std::multimap<uint64_t, std::string> stops;
        for (const std::string& node : cluster().ids()) {
            const bool is_voter = std::ranges::count(voters, node) > 0;
            if (node == leader_ || (is_voter && !loses_root) || dice_.below(2) == 0) survivors_.insert(node);
            // The longer the root log that is lost, the more there is to adopt.
            const uint64_t early = node == leader_ ? dice_.below(end) : dice_.below(dice_.below(3) == 0 ? end : 4);
            if (loses_root || !is_voter) stops.emplace(end - early, node);
        }
        while (writes_.size() < end) {
            for (auto [stop_at, last] = stops.equal_range(writes_.size()); stop_at != last; ++stop_at)
                stop(stop_at->second);
            write_once();
        }
        for (const std::string& node : cluster().ids()) stop(node);
    }

    void recover_root() {
        SimDisk& disk = cluster().disk(leader_);
        disk.put_back(fail_each_operation(disk.copy(), lead));
        std::string error;
        const std::string founding = parse_identity(disk.contents(kIdentityFile), &error).value().recover_founding();
        site_.start(leader_);
        for (const std::string& node : survivors_) {
            if (node == leader_) continue;
            cluster().disk(node).put_back(fail_each_operation(cluster().disk(node).copy(), follow(founding)));
            site_.start(node);
            pb::ChangeMembership request;
            pb::ChangeMembership::Change& change = *request.add_changes();
            change.set_kind(dice_.below(2) == 0 ? pb::ChangeMembership::Change::ADD_HOST
                                                : pb::ChangeMembership::Change::ADD_LEARNER);
            change.set_node_id(node);
            change.set_address(SimNetwork::address_of(node));
            site_.change_members(request);
        }
    }

    std::set<std::string> recover_table() {
        InterruptingCluster interrupting(site_);
        cluster().runtime().run_for(2 * kSecond);
        for (int run = 0;; ++run) {
            require(run < 100, "recover-tables does not finish");
            TableRecoveryOptions options;
            options.root = site_.members();
            for (const std::string& node : members_of(options.root)) {
                if (cluster().is_running(node)) options.up.insert(node);
            }
            options.force = true;
            options.timeout_us = 30 * kSecond;
            RangeOutcomes outcomes;
            try {
                const std::string problem = recover_tables(interrupting, options, &outcomes);
                require(problem.empty(), "recover-tables failed: " + problem);
                for (const auto& [group, outcome] : outcomes) str_append(&reported_, outcome.problem);
                return interrupting.changes;
            } catch (const InterruptingCluster::Killed&) {
                cluster().runtime().run_for(dice_.below(3) == 0 ? dice_.below(5 * kSecond) : 0);
            }
        }
    }

    // A write whose outcome is unknown may have been applied after later ones.
    bool may_follow(uint64_t number, uint64_t earlier) const {
        return number >= earlier || !writes_[number].is_acknowledged;
    }

    void check_rows() {
        site_.refresh_ranges(30 * kSecond);
        for (const auto& [key, newest] : newest_on_survivors_) {
            std::optional<std::string> value = site_.read(key, 10 * kSecond);
            for (int again = 0; !value && reported_.empty() && again < 20; ++again) {  // A merge is being completed.
                cluster().runtime().run_for(kSecond);
                site_.refresh_ranges(30 * kSecond);
                value = site_.read(key, kSecond);
            }
            if (!value) {
                require(reported_.find("no surviving replica holds") != std::string::npos,
                        str_cat(key, " cannot be read, and the command reported: ", reported_));
                require(!is_in_current_replica_.contains(key), str_cat(key, " is given up: ", reported_));
                continue;
            }
            bool is_current = !value->empty() && may_follow(std::stoull(*value), newest);
            for (uint64_t number = 0; value->empty() && number < writes_.size(); ++number) {
                const Write& write = writes_[number];
                is_current = is_current || (write.key == key && write.is_delete && may_follow(number, newest));
            }
            require(is_current, str_cat(key, " has \"", *value, "\", but a survivor had write ", newest));
        }
    }

    RandomStream dice_;
    TableSite site_;
    std::vector<Write> writes_;
    uint64_t writes_max_ = 0;
    std::string leader_;  // The survivor whose root log is recovered.
    std::set<std::string> survivors_;
    std::map<std::string, uint64_t> newest_on_survivors_;  // By key: the number of the write.
    // Keys that a survivor of the last moment had in a range of the last moment. Other keys may be reported as lost,
    // because an outdated replica gives way to a newer one that no longer has them.
    std::set<std::string> is_in_current_replica_;
    std::string reported_;  // The problems that the last run has printed.
};

TEST(ForcedRecovery, keeps_the_newest_surviving_rows_wherever_it_is_interrupted) {
    const uint64_t first = setting_or("SANDSTORE_TEST_RECOVERY_FROM", 1);
    std::set<std::string> kinds;
    for (uint64_t seed = first; seed < first + setting_or("SANDSTORE_TEST_RECOVERY_SEEDS", 8); ++seed) {
        std::set<std::string> changes;
        EXPECT_EQ(failure_of([&] { changes = Disaster(seed).run(); }), "") << "seed " << seed;
        for (const std::string& change : changes) kinds.insert(change.substr(0, change.find(' ')));
    }
    EXPECT_TRUE(first != 1 || kinds == (std::set<std::string>{"adopt", "recover", "release"})) << "too few disasters";
}

TEST(ForcedRecovery, detects_an_identity_that_is_written_too_early) {
    EXPECT_TRUE(failure_with_bug("identity-written-before-markers", [] {
                    for (uint64_t seed = 1; seed <= 10; ++seed) Disaster(seed).run();
                }).starts_with("the directory differs"));
}

}  // namespace
}  // namespace sandstore
