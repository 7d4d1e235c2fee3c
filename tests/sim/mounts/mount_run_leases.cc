// Scenarios for read leases: a mount that answers from its cache, while others change the tree and faults last.
#include <array>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "actors/mount/kernel_names.h"
#include "runtime/features/mounts.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "tests/sim/mounts/mount_run.h"
#include "tests/sim/mounts/requirements.h"
#include "tests/sim/runs/time_units.h"

namespace sandstore {

namespace {

constexpr uint64_t kWriterDelayMaxUs = 2'000'000;  // One lease, and the simulated client's short attempts.
constexpr uint64_t kUndelayedUs = 200'000;

pb::Mutation renaming(const std::string& from, const std::string& to) {
    pb::Mutation mutation;
    mutation.mutable_rename()->mutable_from()->set_path(from);
    mutation.mutable_rename()->mutable_to()->set_path(to);
    return mutation;
}

}  // namespace

// --- Tools -----------------------------------------------------------------------------------------------------------

// Has the files "a" and "b". "a" has a second name outside the directory.
std::string MountRun::new_leased_tree() {
    std::string top = new_name();
    require_ok(one_->make_directory(top), "mkdir");
    for (const char* name : {"/a", "/b"}) put(*one_, top + name, files_[top + name] = random_text());
    pb::Mutation link;
    link.mutable_link_file()->mutable_from()->set_path(top + "/a");
    link.mutable_link_file()->mutable_to()->set_path(top + "-link");
    mutate(std::move(link), "link");
    cluster_.runtime().run_for(3 * kSecond);
    for (int pass = 0; pass < 3; ++pass) expect_tree(*two_, top);
    return top;
}

void MountRun::expect_tree(SimKernel& kernel, const std::string& top) {
    std::set<std::string> names;
    for (const char* name : {"a", "b", "c"}) {
        const std::string path = str_cat(top, "/", name);
        if (random_.below(2) == 0) expect_at_open(kernel, path);
        if (files_.contains(path)) names.insert(name);
    }
    require(kernel.list(top) == names, "close-to-open: a listing is old");
    for (const char* name : {"/a", "/b", "/c"}) expect_at_open(kernel, top + name);
}

void MountRun::write_by_path(const std::string& path, const std::string& content) {
    pb::ClientWrite write;
    write.mutable_at()->set_path(path);
    write.set_create(true);
    write.set_truncate(true);
    require_ok(cluster_.call("client-3", message_of(write, Payload(content)))->client_write_reply().status().code(),
               "write");
}

// As the S3 gateway of the leader's node does, in a directory bucket. A put leaves the file empty.
void MountRun::change_object(const std::string& top, const std::string& key, bool removes) {
    const auto send = [this](const pb::Mutation& mutation) {
        for (int attempt = 0; attempt < 100; ++attempt, cluster_.runtime().run_for(kSecond / 5)) {
            if (cluster_.leader().empty()) continue;
            const auto reply = std::make_shared<Message>();
            cluster_.runtime()
                .node(cluster_.leader())
                ->ask(pb::ACTOR_FILES, message_of(mutation), 3 * kSecond,
                      [reply](Message answer) { *reply = std::move(answer); });
            cluster_.runtime().run_until([&] { return (*reply)->body_case() != 0; }, 4 * kSecond);
            const pb::MutationResult& result = (*reply)->mutation_result();
            if ((*reply)->has_mutation_result() && result.status().code() == pb::STATUS_OK) return result;
        }
        throw MountViolation("a gateway's mutation has failed");
    };
    pb::Query query;
    query.mutable_stat()->mutable_at()->set_path(top);
    const pb::Attributes bucket = cluster_.call("client-3", message_of(query))->query_result().attributes();
    pb::Mutation mutation;
    mutation.mutable_open_session();
    mutation.set_session_id(send(mutation).session_id());
    mutation.set_sequence(1);
    pb::ChangeFileObject& change = *mutation.mutable_change_file_object();
    change.mutable_directory()->set_inode(bucket.inode());
    change.mutable_directory()->set_birth_time_us(bucket.birth_time_us());
    change.mutable_change()->set_key(key);
    removes ? static_cast<void>(change.mutable_change()->mutable_remove())
            : static_cast<void>(change.mutable_change()->mutable_put());
    send(mutation);
}

// A client without a mount sends what one of any release does. Only the first change keeps the hard link.
void MountRun::change_leased_tree(const std::string& top, bool is_linked) {
    const std::string name(1, static_cast<char>('a' + random_.below(3)));
    const std::string path = str_cat(top, "/", name);
    const std::string text = random_text();
    const uint64_t kind = random_.below(is_linked ? 7 : 6);
    if (kind == 6) return write_by_path(top + "-link", files_[top + "/a"] = text);
    if (kind == 0) return write_by_path(path, files_[path] = text);
    if (kind == 1) return put(*one_, path, files_[path] = text);
    if (kind == 2) {
        put(*one_, top + "-new", files_[path] = text);
        return require_ok(one_->rename(top + "-new", path), "rename");
    }
    if (kind == 3 && files_.erase(path) > 0) return change_object(top, name, true);
    if (kind <= 4) {
        files_[path] = "";
        return change_object(top, name, false);
    }
    require_ok(one_->rename(top, new_name()), "rename");
    require_ok(one_->make_directory(top), "mkdir");
    std::erase_if(files_, [&top](const auto& file) { return file.first.starts_with(top + "/"); });
}

// --- Scenarios -------------------------------------------------------------------------------------------------------

void MountRun::leased_tree() {
    SimRuntime& runtime = cluster_.runtime();
    const std::string top = new_leased_tree();
    for (int round = 0; round < 3; ++round) {
        runtime.set_clock_rate(two_->id(), static_cast<int64_t>(random_.below(3)) * 150'000 - 150'000);
        runtime.run_for(random_.below(2) * 1'500'000);
        expect_tree(*two_, top);
        const uint64_t fault = random_.below(5);
        if (fault == 1) runtime.pause_node(two_->id());
        if (fault >= 2) cut_off(*two_, fault == 2);
        const std::string leader = cluster_.leader();
        if (random_.below(3) == 0 && !leader.empty() && cluster_.can_spare(leader)) {
            cluster_.kill(leader);
            cluster_.start(leader);
        }
        change_leased_tree(top, round == 0);
        if (random_.below(3) == 0) runtime.jump_wall_clock(two_->id(), -static_cast<int64_t>(random_.below(kSecond)));
        if (fault == 1) runtime.resume_node(two_->id());
        cluster_.network().heal();
        expect_tree(*two_, top);
        expect_tree(*one_, top);
    }
    runtime.set_clock_rate(two_->id(), 0);
}

// The leader hands over at once, while a mount that hears nothing has just renewed its leases.
void MountRun::leased_across_terms() {
    const std::string top = new_leased_tree();
    const std::string leader = cluster_.leader();
    cluster_.runtime().run_for(kSecond);
    expect_tree(*two_, top);
    cut_off(*two_, true);
    if (!leader.empty() && cluster_.can_spare(leader)) {
        pb::TransferLeadership transfer;
        transfer.set_node_id(cluster_.ids()[cluster_.ids()[0] == leader ? 1 : 0]);
        cluster_.runtime().node(leader)->ask(pb::ACTOR_RAFT, message_of(transfer), kSecond, [](const Message&) {});
        cluster_.runtime().run_for(20'000);
    }
    write_by_path(top + "/a", files_[top + "/a"] = std::string(files_[top + "/a"].size(), 'N'));
    cluster_.network().heal();
    expect_tree(*two_, top);
}

// One client finds the directory that another one is still waiting for, and closes a file in it.
void MountRun::revealed_change() {
    const std::string top = new_leased_tree();
    const std::string path = top + "/directory/file";
    expect_at_open(*two_, path);
    cut_off(*two_, true);
    pb::Mutation mutation;
    mutation.mutable_make_directory()->mutable_at()->set_path(top + "/directory");
    mutation.mutable_make_directory()->set_mode(0755);
    const auto is_made = std::make_shared<bool>();
    cluster_.ask("client-3", message_of(mutation), 30 * kSecond, [is_made](const Message&) { *is_made = true; });
    cluster_.runtime().run_for(50'000);
    const File file = one_->open(path, kCreateToWrite);
    if (file.error == pb::STATUS_OK) require_ok(one_->close(file), "close");
    cluster_.network().heal();
    if (file.error == pb::STATUS_OK) files_[path] = "";
    expect_at_open(*two_, path);
    cluster_.runtime().run_until([is_made] { return *is_made; }, 30 * kSecond);
}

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
    runtime.run_for(2 * KernelNames::kNameUs + random_.below(kSecond / 2));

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
        constexpr std::array<uint64_t, 3> kDelaysUs = {0, 20'000, kSecond / 2};
        runtime.run_for(kDelaysUs.at(random_.below(kDelaysUs.size())));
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

// The name's lease ends before its reply is stored, while other threads keep that of the directory in use.
void MountRun::lapsed_name() {
    SimRuntime& runtime = cluster_.runtime();
    const std::string top = new_leased_tree();
    const File start = must_open(*two_, top + "/a", 0);
    const uint64_t outer = std::exchange(two_->working_directory, start.directory);
    write_by_path(top + "-new", files_[top + "/b"] = random_text());
    runtime.run_for(2 * kSecond);
    const uint64_t old_inode = two_->find("b");
    runtime.run_for(2 * KernelNames::kNameUs);
    std::optional<SimKernel::SlowStat> held;  // The mount holds a call if it cannot renew the name's lease.
    two_->before_storing_name = [&] {
        for (int poll = 0; poll < 16 && !held; ++poll) {
            runtime.run_for(kSecond / 4);
            const SimKernel::SlowStat other = two_->begin_slow_stat(start.directory);
            if (runtime.run_until([&] { return other.call->reply.has_value(); }, 2 * kSecond)) {
                two_->end_slow_stat(other);
            } else {
                held = other;
            }
        }
    };
    two_->find("b");
    if (held) two_->end_slow_stat(*held);
    two_->find("b");
    runtime.pause_node(two_->id());
    mutate(renaming(top + "-new", top + "/b"), "rename");
    runtime.schedule(1, [&runtime, id = two_->id()] { runtime.resume_node(id); });
    require(two_->find("b") != old_inode, "close-to-open: a late reply revived a replaced name");
    runtime.run_for(2);
    two_->working_directory = outer;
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

uint64_t MountRun::time_to_write(const std::string& path) {
    const uint64_t began_us = cluster_.runtime().now_us();
    write_by_path(path, files_[path] = random_text());
    return cluster_.runtime().now_us() - began_us;
}

void MountRun::unchanged_tree() {
    const std::string top = new_leased_tree();
    int queries = 0;
    int changes = 0;
    cluster_.network().take_over = [&](const std::string& from, const std::string& to, const Message& message) {
        if (from == two_->id() && message->has_query() && !message->query().has_watch_changes()) ++queries;
        if (to == two_->id()) changes += message->query_result().changes().changes_size();
        return false;
    };
    const std::string elsewhere = new_name();
    require_ok(one_->make_directory(elsewhere), "mkdir");
    cluster_.runtime().run_for(3 * kSecond);
    expect_tree(*two_, top);
    queries = changes = 0;
    for (int pass = 0; pass < 10; ++pass) {
        put(*one_, str_cat(elsewhere, "/", pass), "unrelated");
        expect_tree(*two_, top);
    }
    cluster_.runtime().run_for(3 * kSecond);
    cluster_.network().take_over = nullptr;
    require(queries <= 1, str_cat("reading an unchanged tree took ", queries, " queries"));
    require(changes == 0, "a mount heard of files that it has not cached");
}

// Its requests may still arrive, and ask for the leases to be renewed.
void MountRun::silent_reader() {
    const std::string top = new_leased_tree();
    Message request;
    cluster_.network().take_over = [&](const std::string& from, const std::string&, const Message& message) {
        if (from == two_->id() && message->query().has_stat()) request = message.clone();
        return false;
    };
    cluster_.runtime().run_for(kSecond);
    expect_tree(*two_, top);
    cluster_.network().take_over = nullptr;
    cut_off(*two_, false);
    require(time_to_write(top + "/a") <= kWriterDelayMaxUs, "a silent reader delayed a writer for too long");
    cluster_.network().deliver_later(two_->id(), cluster_.leader(), std::move(request), 1);
    cluster_.runtime().run_for(10'000);
    require(time_to_write(top + "/b") <= kUndelayedUs, "a silent reader delayed writers twice");
    cluster_.network().heal();
    expect_tree(*two_, top);
}

void MountRun::changing_directory() {
    const std::string top = new_leased_tree();
    for (int round = 0; round < 5; ++round) {
        time_to_write(str_cat(top, "/", round));
        two_->list(top);
    }
    cluster_.runtime().pause_node(two_->id());
    require(time_to_write(top + "/last") <= kUndelayedUs, "a directory that keeps changing was leased");
    cluster_.runtime().resume_node(two_->id());
}

// A program of low priority has looked a name up, makes no further call, and gets little or no CPU time.
void MountRun::starved_thread() {
    SimRuntime& runtime = cluster_.runtime();
    const std::string top = new_leased_tree();
    const File start = must_open(*two_, top + "/a", 0);
    const uint64_t outer = std::exchange(two_->working_directory, start.directory);
    write_by_path(top + "-new", files_[top + "/b"] = random_text());
    runtime.run_for(2 * kSecond);
    const uint64_t old_inode = two_->find("b");
    runtime.run_for(2 * KernelNames::kNameUs);
    two_->busy_threads_cpu_ms = 0;
    two_->find("b");
    for (int round = 0; round < 3; ++round) {
        runtime.run_for(2 * kSecond);
        const SimKernel::SlowStat other = two_->begin_slow_stat(start.directory);
        runtime.run_for(kSecond / 10);
        require(other.call->reply.has_value(), "a starved thread held up the paths beside an unchanged name");
        two_->end_slow_stat(other);
    }
    runtime.run_for(2 * kSecond);
    mutate(renaming(top + "-new", top + "/b"), "rename");
    const SimKernel::SlowStat other = two_->begin_slow_stat(start.directory);
    runtime.run_for(kSecond / 2);
    require(!other.call->reply.has_value(), "a path passed a changed name whose reply is unconfirmed");
    two_->busy_threads_cpu_ms = 10;
    runtime.run_for(kSecond / 2);
    require(other.call->reply.has_value(), "a starved thread held up paths although it had run");
    two_->end_slow_stat(other);
    require(two_->find("b") != old_inode, "close-to-open: a late reply revived a replaced name");
    two_->busy_threads_cpu_ms.reset();
    two_->working_directory = outer;
    two_->close(start);
}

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
    require(time_to_write(top + "/a") <= kUndelayedUs, "a key that is not in use delayed a writer");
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
    require(cluster_.runtime().now_us() - began_us <= kUndelayedUs && !*is_renamed, "a recall held an unrelated path");
    // The response has no inode, so only the names on its path can hold it back.
    pb::Query missing;
    missing.mutable_stat()->mutable_at()->set_path(top + "/b");
    const Message reply = cluster_.call("client-3", message_of(std::move(missing)));
    require(reply->query_result().status().code() == pb::STATUS_ENOENT, "a renamed file was found");
    require(cluster_.runtime().now_us() - began_us > kSecond / 2, "a path revealed a recalled change");
    cluster_.runtime().resume_node(two_->id());
    cluster_.runtime().run_until([is_renamed] { return *is_renamed; }, 30 * kSecond);
}

std::string MountRun::run_without_faults(Scenario scenario) {
    disturbs_ = false;
    return run(2, scenario);
}

// The mounts are told of a level at which a leader would not wait for leases, or would ignore their conditions.
std::string MountRun::run_below_the_lease_level(int scenarios, uint32_t level) {
    bool has_asked = false;
    const auto lower = [&](const std::string&, const std::string&, Message& message) {
        if (message->query_result().has_changes())
            message->mutable_query_result()->mutable_changes()->set_feature_level(level);
        // A watch tells a new leader that it need not wait for the mount.
        const bool may_ask = level >= feature::kReadLeases && message->query().has_watch_changes();
        has_asked = has_asked || (message->query().has_read_lease() && !may_ask);
        return false;
    };
    cluster_.network().take_over = lower;
    put(*one_, new_name(), "wakes both mounts");
    cluster_.runtime().run_for(15 * kSecond);
    has_asked = false;
    const std::string violation = run(scenarios, &MountRun::leased_tree);
    cluster_.network().take_over = nullptr;
    return has_asked ? "a mount asked an older cluster for a lease" : violation;
}

}  // namespace sandstore
