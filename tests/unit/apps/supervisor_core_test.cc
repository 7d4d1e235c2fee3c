// Drives the supervisor's decisions with generated faults: hangs, swaps, and empty, foreign and returning drives. The
// model has one host. It does not cover the files on a drive, or the other hosts (tests/s3/growing_server_test.py).
#include "apps/minio/supervisor_core.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <stdexcept>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "runtime/text.h"

namespace sandstore {
namespace {

using ModelKind = SupervisorAction::Kind;

constexpr uint64_t kModelTickUs = 500'000;
const HostKeys kModelKeys{std::string(64, 'k')};

class ModelHost {
 public:
    explicit ModelHost(uint32_t seed) : random_(seed) {
        for (size_t i = 0, drives = 2 + pick(5); i < drives; ++i) slots_.push_back({new_disk(false)});
        restart();
    }

    void run(int ticks) {
        for (int i = 0; i < ticks && !::testing::Test::HasFailure(); ++i) tick();
    }

    void do_something() {
        Slot& slot = slots_[pick(slots_.size())];
        const bool is_movable = slot.disk && !slot.disk->hangs && !slot.disk->is_stranger;
        switch (pick(10)) {
            case 0:  // It is unmounted.
                if (is_movable) shelf_.push_back(std::exchange(slot.disk, nullptr));
                break;
            case 1:
            case 2:  // A drive returns, often to another mount point.
                if (slot.disk || shelf_.empty()) break;
                std::swap(shelf_[pick(shelf_.size())], shelf_.back());
                slot.disk = shelf_.back();
                shelf_.pop_back();
                break;
            case 3:
                if (slot.disk) slot.disk->hangs = !slot.disk->hangs;
                break;
            case 4:
                end_child(&slot - slots_.data());
                break;
            case 5:  // It fails, and is replaced. Its label's copies on the other drives must outlive it.
                if (is_movable && are_labels_current()) slot.disk = new_disk(true);
                break;
            case 6:
                if (pick(3) == 0 && slots_.size() < 9) slots_.push_back({new_disk(true)});
                restart();
                break;
            case 7:
                if (members_.size() > 3 && has_quorum()) {
                    removed_.push_back(members_.extract(std::next(members_.begin(), pick(members_.size()))).value());
                    ++index_;
                }
                break;
            case 8:  // Another server's drive is mounted by mistake, or taken away again.
                if (slot.disk && slot.disk->is_stranger) {
                    slot.disk = nullptr;
                } else if (!slot.disk &&
                           std::ranges::none_of(slots_, [](const Slot& s) { return s.disk && s.disk->is_stranger; })) {
                    slot.disk = new_disk(false);
                    slot.disk->is_stranger = true;
                    slot.disk->contents.label = {{"stranger", 4}, 1, 4};
                }
                break;
            default:
                break;
        }
    }

    void heal() {
        for (Slot& slot : slots_) {
            if (slot.disk && slot.disk->is_stranger) slot.disk = nullptr;
            if (!slot.disk) {
                slot.disk = shelf_.back();
                shelf_.pop_back();
            }
            slot.disk->hangs = false;
        }
    }

    void expect_all_serve() const {
        ASSERT_TRUE(core_);
        EXPECT_TRUE(core_->offline().empty()) << core_->offline().begin()->second.reason;
        EXPECT_TRUE(core_->is_open()) << "its last exit: " << last_exit_;
        std::set<std::string> serving;
        for (const size_t i : core_->fittest(0)) serving.insert(slots_[i].node);
        EXPECT_EQ(serving, members_);
        for (const Slot& slot : slots_) EXPECT_TRUE(slot.disk->contents.has_label());
    }

 private:
    struct Disk {
        DriveContents contents;
        bool hangs = false;
        bool is_stranger = false;
    };
    struct Slot {
        std::shared_ptr<Disk> disk;  // Null: the directory below the mount.
        bool has_child = false;
        bool is_stopping = false;
        std::weak_ptr<Disk> served = {};
        std::string node = {};  // Empty: the child inspects.
    };

    size_t pick(size_t count) { return random_() % count; }

    std::shared_ptr<Disk> new_disk(bool is_marked) {
        auto disk = std::make_shared<Disk>();
        disk->contents.is_marked_new = is_marked;
        disk->contents.device = disk->contents.inode = disks_.size() + 1;
        disks_.push_back(disk);
        return disk;
    }

    bool are_labels_current() const {
        return core_ && core_->drives().record() && std::ranges::all_of(slots_, [this](const Slot& slot) {
                   return slot.disk && slot.disk->contents.label.record == core_->drives().record();
               });
    }

    bool has_quorum() const {
        const auto serves = [this](const Slot& s) { return members_.contains(s.node) && s.disk && !s.disk->hangs; };
        return members_.empty() || 2 * static_cast<size_t>(std::ranges::count_if(slots_, serves)) > members_.size();
    }

    void restart() {
        HostWishes wishes{.new_server = str_cat("server-", ++starts_)};
        for (Slot& slot : slots_) {
            slot = {slot.disk};
            wishes.paths.push_back(str_cat("/data", wishes.paths.size()));
        }
        core_.emplace(wishes);
        now_us_ = 0;
    }

    void end_child(size_t i) {
        if (!slots_[i].has_child) return;
        slots_[i] = {slots_[i].disk};
        core_->on_ended(i, "it ended");
    }

    void report(size_t i) {
        Slot& slot = slots_[i];
        if (!slot.has_child) return;
        if (!slot.node.empty() && (!slot.disk || slot.served.lock() != slot.disk)) return end_child(i);
        if (slot.disk && slot.disk->hangs) return;
        if (slot.is_stopping) return end_child(i);
        if (slot.node.empty()) {
            DriveContents below;
            below.missing_mount = "a file system was mounted there";
            return core_->on_contents(i, slot.disk ? slot.disk->contents : below);
        }
        DriveHeartbeat heartbeat{.is_removed = std::ranges::count(removed_, slot.node) > 0};
        if (!heartbeat.is_removed && (has_quorum() || members_.contains(slot.node)) &&
            members_.insert(slot.node).second)
            ++index_;
        heartbeat.is_ready = members_.contains(slot.node) && has_quorum();
        if (heartbeat.is_ready) {
            ClusterNews& news = heartbeat.news.emplace(ClusterNews{.cluster = "c", .removed = removed_});
            for (const std::string& id : members_) news.members.push_back({id, "address:1"});
            heartbeat.news_index = index_;
        }
        core_->on_heartbeat(i, heartbeat);
    }

    void admit(size_t i, const DriveLabel& label) {
        Slot& slot = slots_[i];
        ASSERT_TRUE(slot.has_child && slot.node.empty());
        ASSERT_TRUE(slot.disk) << "a node would write below a mount";
        ASSERT_FALSE(slot.disk->is_stranger);
        if (server_.empty()) server_ = label.record.server;
        ASSERT_EQ(label.record.server, server_);
        ASSERT_EQ(std::ranges::count(slots_, label.node_id(), &Slot::node), 0) << "two nodes with one ID";
        ASSERT_FALSE(label.record.retired.contains(label.number));
        DriveContents& contents = slot.disk->contents;
        if (contents.has_label()) {
            ASSERT_EQ(contents.label.number, label.number);
        } else {
            ASSERT_TRUE(contents.is_marked_new);
            for (const std::weak_ptr<Disk>& each : disks_) {
                const std::shared_ptr<Disk> other = each.lock();
                ASSERT_FALSE(other && !other->is_stranger && other->contents.label.number == label.number)
                    << "a new drive displaces one that may return";
            }
        }
        contents = {.error = "",
                    .label = label,
                    .keys = kModelKeys,
                    .missing_mount = "",
                    .is_rotational = {},
                    .device = contents.device,
                    .inode = contents.inode};
        slot.served = slot.disk;
        slot.node = label.node_id();
    }

    void carry_out(const SupervisorAction& action) {
        Slot& slot = slots_[action.drive];
        if (action.kind == ModelKind::kSpawn) {
            ASSERT_FALSE(std::exchange(slot.has_child, true));
        } else if (action.kind == ModelKind::kDismiss) {
            slot = {slot.disk};
        } else if (action.kind == ModelKind::kStop) {
            slot.is_stopping = true;
        } else if (action.kind == ModelKind::kMarkAll) {
            ASSERT_EQ(server_, "") << "a second server is created";
            for (const Slot& each : slots_) {
                ASSERT_TRUE(each.disk) << "a mark would land below a mount";
                each.disk->contents.is_marked_new = true;
            }
        } else if (action.kind == ModelKind::kCreateKeys) {
            ASSERT_EQ(server_, "") << "the keys are replaced";
            core_->on_keys(kModelKeys);
        } else if (action.kind == ModelKind::kAdmit) {
            admit(action.drive, action.label);
        } else if (action.kind == ModelKind::kRelabel && slot.disk && !slot.disk->hangs) {
            DriveLabel& present = slot.disk->contents.label;
            if (present.record.server == server_ && present.number == action.label.number) present = action.label;
        }
    }

    void tick() {
        core_->set_time(now_us_ += kModelTickUs);
        for (size_t i = 0; i < slots_.size(); ++i) report(i);
        // With only a stranger's drive in sight, that is the server that the operator has started.
        const auto is_own = [](const Slot& s) {
            return s.disk && !s.disk->is_stranger && s.disk->contents.has_label();
        };
        if (!server_.empty() && !core_->drives().record() && std::ranges::none_of(slots_, is_own) &&
            std::ranges::any_of(slots_, [](const Slot& s) { return s.disk != nullptr; }))
            return;
        try {
            for (const SupervisorAction& action : core_->decide()) carry_out(action);
        } catch (const std::runtime_error& why) {
            last_exit_ = why.what();
            return restart();  // As a service manager does.
        }
        for (const size_t i : core_->fittest(0)) {
            ASSERT_FALSE(slots_[i].node.empty()) << "a client is passed to a process without a node";
        }
    }

    std::mt19937 random_;
    std::vector<Slot> slots_;
    std::vector<std::shared_ptr<Disk>> shelf_;  // Unmounted.
    std::vector<std::weak_ptr<Disk>> disks_;
    std::optional<SupervisorCore> core_;
    std::set<std::string> members_;
    std::vector<std::string> removed_;
    std::string server_;
    std::string last_exit_;
    uint64_t index_ = 0;
    uint64_t now_us_ = 0;
    int starts_ = 0;
};

TEST(SupervisorCore, no_generated_fault_misplaces_a_node_and_all_serve_afterwards) {
    const uint32_t seeds = std::getenv("SANDSTORE_TEST_LONG") != nullptr ? 1000 : 50;
    for (uint32_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
        SCOPED_TRACE(str_cat("seed ", seed));
        ModelHost host(seed);
        std::mt19937 pauses(seed);
        host.run(8);
        for (int step = 0; step < 60; ++step) {
            host.do_something();
            host.run(pauses() % 8 == 0 ? 25 : 1 + static_cast<int>(pauses() % 3));
        }
        host.heal();
        host.run(100);
        host.expect_all_serve();
    }
}

HostWishes listed_wishes(bool is_first) {
    return {.form = HostWishes::Form::kListed,
            .paths = {"/a", "/b", "/c"},
            .new_server = "0123456789",
            .name = "one",
            .first_address = {"one", 19000},
            .list = "one two",
            .is_first = is_first};
}

DriveSet set_of_empty_drives(const HostWishes& wishes, const std::vector<bool>& spinning = {}) {
    DriveSet set(wishes);
    for (size_t i = 0; i < wishes.paths.size(); ++i) {
        DriveContents empty;
        if (i < spinning.size()) empty.is_rotational = spinning[i];
        set.note(i, empty);
    }
    return set;
}

TEST(DriveSet, only_the_first_host_creates_a_cluster_and_only_if_all_are_empty) {
    const HostGreeting empty{.state = HostGreeting::State::kEmpty, .list = "one two", .drives = 3};
    HostGreeting reordered = empty;
    reordered.list = "two one";
    for (const auto& [is_first, other, creates] : {std::tuple(true, empty, true),
                                                   {false, empty, false},
                                                   {true, HostGreeting(), false},
                                                   {true, reordered, false}}) {
        DriveSet set = set_of_empty_drives(listed_wishes(is_first));
        EXPECT_FALSE(set.decide(true));
        set.note_greetings({other});
        EXPECT_EQ(set.decide(true), creates);
        EXPECT_EQ(set.news().forming, creates ? 6u : 0u);
    }
}

TEST(DriveSet, a_joining_host_takes_no_removed_id_and_does_not_exceed_the_limit) {
    HostGreeting running{.state = HostGreeting::State::kRunning,
                         .news = {"c", {{"two-1", "two:19000", "two"}}, {"one-1", "one-2"}},
                         .keys = {kModelKeys.cluster_key, {"certificate", "key"}}};
    DriveSet set = set_of_empty_drives(listed_wishes(true));
    set.note_greetings({running});
    EXPECT_TRUE(set.decide(true));
    std::string reason;
    const DriveLabel label = set.admit(0, &reason).value_or(DriveLabel());
    EXPECT_EQ(label.node_id(), "one-3");
    EXPECT_EQ(label.founders, 0u);

    running.news.members.resize(kDrivesMax - 2, running.news.members[0]);
    DriveSet surplus = set_of_empty_drives(listed_wishes(true));
    surplus.note_greetings({running});
    EXPECT_THROW(surplus.decide(true), std::runtime_error);
}

TEST(DriveSet, an_ssd_holds_metadata_only_among_more_spinning_drives) {
    for (const bool second_spins : {true, false}) {
        DriveSet set =
            set_of_empty_drives({.paths = {"/a", "/b", "/c"}, .new_server = "0123456789"}, {false, second_spins, true});
        ASSERT_TRUE(set.decide(true));
        set.note_keys(kModelKeys);
        std::string reason;
        for (size_t i = 0; i < 3; ++i)
            EXPECT_EQ(set.admit(i, &reason).value_or(DriveLabel()).is_metadata, i == 0 && second_spins);
    }
}

}  // namespace
}  // namespace sandstore
