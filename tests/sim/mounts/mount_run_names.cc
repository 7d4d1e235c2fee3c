// Scenarios for the names that the kernel caches, and for what a slow mount costs other clients.
#include <memory>
#include <optional>
#include <utility>

#include "actors/mount/kernel_names.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "tests/sim/mounts/mount_run.h"
#include "tests/sim/mounts/requirements.h"
#include "tests/sim/runs/time_units.h"

namespace sandstore {

namespace {

constexpr uint64_t kUnhinderedUs = 200'000;

pb::Mutation renaming(const std::string& from, const std::string& to) {
    pb::Mutation mutation;
    mutation.mutable_rename()->mutable_from()->set_path(from);
    mutation.mutable_rename()->mutable_to()->set_path(to);
    return mutation;
}

}  // namespace

// A thread stores the reply to its lookup only after another client has replaced the file. The mount may be paused for
// that time, as between computing a timeout and delivering it, and a second thread may be late with the directory.
void MountRun::late_reply() {
    SimRuntime& runtime = cluster_.runtime();
    const std::string top = new_leased_tree();
    const File start = must_open(*two_, top + "/a", 0);
    const uint64_t outer = std::exchange(two_->working_directory, start.directory);
    write_by_path(top + "-new", files_[top + "/b"] = random_text());
    runtime.run_for(2 * kSecond);
    const uint64_t old_inode = two_->find("b");
    runtime.run_for(KernelNames::kNameUs + random_.below(kSecond / 2));

    const bool pauses = random_.below(2) == 0;
    const uint64_t second_thread = random_.below(3);  // 1: it asks before the change, 2: after it.
    std::optional<SimKernel::SlowStat> slow;
    two_->before_storing_name = [&] {
        if (second_thread == 1) {
            slow = two_->begin_slow_stat(start.directory);
            runtime.run_for(1000);
        }
        if (pauses) runtime.pause_node(two_->id());
        mutate(renaming(top + "-new", top + "/b"), "rename");
        if (pauses && second_thread == 2) runtime.resume_node(two_->id());
        if (second_thread == 2) slow = two_->begin_slow_stat(start.directory);
        runtime.run_for(random_.below(2) * kSecond / 2);
        if (slow && slow->call->reply) two_->end_slow_stat(*std::exchange(slow, std::nullopt));
    };
    two_->find("b");
    require(!two_->before_storing_name, "a name outlasted its timeout");
    if (runtime.is_paused(two_->id()))
        runtime.schedule(1 + random_.below(1000), [&runtime, id = two_->id()] { runtime.resume_node(id); });
    require(two_->find("b") != old_inode, "close-to-open: a late reply revived a replaced name");
    runtime.run_for(1001);
    if (slow) two_->end_slow_stat(*slow);
    two_->working_directory = outer;
    expect_at_open(*two_, top + "/b");
    two_->close(start);
}

// The reply with the directory's attributes is late, while another thread looks the name up in time.
void MountRun::late_directory() {
    SimRuntime& runtime = cluster_.runtime();
    const std::string top = new_leased_tree();
    const File start = must_open(*two_, top + "/a", 0);
    const uint64_t outer = std::exchange(two_->working_directory, start.directory);
    write_by_path(top + "-new", files_[top + "/b"] = random_text());
    runtime.run_for(2 * kSecond);
    const uint64_t old_inode = two_->find("b");
    runtime.run_for(2 * KernelNames::kNameUs);
    const SimKernel::SlowStat slow = two_->begin_slow_stat(start.directory);
    two_->await(slow.call);
    two_->before_storing_name = [&] {
        runtime.pause_node(two_->id());
        mutate(renaming(top + "-new", top + "/b"), "rename");
        two_->end_slow_stat(slow);
    };
    two_->find("b");
    runtime.schedule(1, [&runtime, id = two_->id()] { runtime.resume_node(id); });
    require(two_->find("b") != old_inode, "close-to-open: a late reply revived a replaced name");
    runtime.run_for(2);
    two_->working_directory = outer;
    two_->close(start);
}

// --- Costs, without faults of the nodes ------------------------------------------------------------------------------

void MountRun::cached_names() {
    const std::string top = new_leased_tree();
    cluster_.runtime().run_for(2 * kSecond);
    two_->list(top);
    const uint64_t before = two_->lookups();
    for (int pass = 0; pass < 10; ++pass) two_->find(top + "/b");
    require(two_->lookups() == before, "the kernel looked up a name that it had listed");
}

// The mount keeps polling one file, and has not used the others for some seconds.
void MountRun::unused_keys() {
    const std::string top = new_leased_tree();
    for (int poll = 0; poll < 20; ++poll) {
        cluster_.runtime().run_for(kSecond / 4);
        expect_at_open(*two_, top + "/b");
    }
    cluster_.runtime().pause_node(two_->id());
    require(time_to_write(top + "/a") <= kUnhinderedUs, "a key that is not in use delayed a writer");
    write_by_path(top + "/b", files_[top + "/b"] = random_text());
    cluster_.runtime().resume_node(two_->id());
    expect_tree(*two_, top);
}

void MountRun::unrelated_paths() {
    const std::string top = new_leased_tree();
    const std::string other = new_name();
    require_ok(one_->make_directory(other), "mkdir");
    cluster_.runtime().run_for(2 * kSecond);
    expect_tree(*two_, top);
    cluster_.runtime().pause_node(two_->id());
    const auto is_renamed = std::make_shared<bool>();
    cluster_.ask("client-3", message_of(renaming(top + "/b", top + "/c")), 30 * kSecond,
                 [is_renamed](const Message&) { *is_renamed = true; });
    cluster_.runtime().run_for(20'000);
    const uint64_t began_us = cluster_.runtime().now_us();
    write_by_path(other + "/file", "unrelated");
    stored(other + "/file");
    require(cluster_.runtime().now_us() - began_us <= kUnhinderedUs && !*is_renamed, "a recall held an unrelated path");
    stored(top + "/c");
    require(cluster_.runtime().now_us() - began_us > kSecond / 2, "a path revealed a recalled change");
    cluster_.runtime().resume_node(two_->id());
    cluster_.runtime().run_until([is_renamed] { return *is_renamed; }, 30 * kSecond);
}

}  // namespace sandstore
