#include "tests/sim/mounts/mount_run.h"

#include <array>
#include <utility>
#include <vector>

#include "actors/fs/limits.h"
#include "actors/fs/tree_usage.h"
#include "actors/raft/raft_core.h"
#include "client/settings.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "tests/sim/mounts/requirements.h"
#include "tests/sim/runs/time_units.h"

namespace sandstore {

namespace {

SimOptions mount_options(uint64_t seed, uint32_t attempt_timeout_ms) {
    SimOptions options;
    options.attempt_timeout_ms = attempt_timeout_ms;
    options.snapshot_log_bytes = 8 * 1024;
    options.inline_bytes = seed % 2 == 0 ? 4096 : 0;
    options.pages_state = seed % 3 == 0;
    options.election_min_ms = 600;  // Fewer heartbeats during the long stalls.
    options.election_max_ms = 1000;
    options.heartbeat_ms = 150;
    return options;
}

}  // namespace

MountRun::MountRun(uint64_t seed, bool async_close, uint32_t attempt_timeout_ms)
    : async_close_(async_close), random_(seed, 77), cluster_(3, seed, mount_options(seed, attempt_timeout_ms)) {
    cluster_.start_all();
    const auto is_ready = [this] {
        const std::string leader = cluster_.leader();
        return !leader.empty() && cluster_.core_of(leader)->configuration().feature_level() >= kFencingLevel;
    };
    require(cluster_.runtime().run_until(is_ready, 60 * kSecond), "the cluster does not start");
    one_ = std::make_unique<SimKernel>(cluster_, "client-1", seed, async_close);
    two_ = std::make_unique<SimKernel>(cluster_, "client-2", seed + 1, async_close);
    cluster_.add_client("client-3");
    require_ok(one_->make_directory("d", 0777), "mkdir");
}

std::string MountRun::run(int scenarios, Scenario only) {
    static constexpr std::array kScenarios = {&MountRun::close_to_open,
                                              &MountRun::close_to_open,
                                              &MountRun::close_to_open,
                                              &MountRun::slow_lookup,
                                              &MountRun::slow_open,
                                              &MountRun::shared_record,
                                              &MountRun::replaced_while_opening,
                                              &MountRun::created_while_opening,
                                              &MountRun::shared_log,
                                              &MountRun::missed_changes,
                                              &MountRun::lost_lock,
                                              &MountRun::locks_end,
                                              &MountRun::refused_write,
                                              &MountRun::mapped_page,
                                              &MountRun::outage,
                                              &MountRun::recalled_file,
                                              &MountRun::recalled_file,
                                              &MountRun::silent_holder,
                                              &MountRun::paused_lock_holder,
                                              &MountRun::paused_log_writer,
                                              &MountRun::undisturbed_pause,
                                              &MountRun::resized_under_readers,
                                              &MountRun::growing_under_visitors,
                                              &MountRun::growing_beside_writer,
                                              &MountRun::moved_under_writer,
                                              &MountRun::evicted_holder,
                                              &MountRun::leased_tree,
                                              &MountRun::leased_tree,
                                              &MountRun::leased_across_terms,
                                              &MountRun::revealed_change,
                                              &MountRun::late_reply,
                                              &MountRun::late_directory,
                                              &MountRun::closed_to_the_key,
                                              &MountRun::closed_to_a_local_user,
                                              &MountRun::signal_in_a_pause,
                                              &MountRun::fragmented_file};
    try {
        for (int i = 0; i < scenarios; ++i) {
            disturb();
            if (random_.below(2) == 0) std::swap(one_, two_);
            (this->*(only != nullptr ? only : kScenarios.at(random_.below(kScenarios.size()))))();
        }
    } catch (const std::exception& violation) {
        return violation.what();
    }
    return "";
}

// --- Tools -----------------------------------------------------------------------------------------------------------

// One node at a time, so that the others continue.
void MountRun::disturb() {
    if (!disturbs_ || random_.below(4) != 0) return;
    for (const std::string& id : cluster_.ids()) cluster_.start(id);
    cluster_.runtime().run_for(2 * kSecond);
    const std::string& id = cluster_.ids()[random_.below(3)];
    if (cluster_.can_spare(id)) random_.below(2) == 0 ? cluster_.kill(id) : cluster_.power_cut(id);
}

void MountRun::pass_some_time() {
    static constexpr std::array<uint64_t, 4> kLongestUs = {1, 2'000, 300'000, 2 * kSecond};
    cluster_.runtime().run_for(random_.below(kLongestUs.at(random_.below(kLongestUs.size()))));
}

// Until the network is healed.
void MountRun::cut_off(const SimKernel& kernel, bool requests_too) {
    for (const std::string& id : cluster_.ids()) {
        cluster_.network().block(id, kernel.id());
        if (requests_too) cluster_.network().block(kernel.id(), id);
    }
}

std::string MountRun::new_name() {
    return str_cat("file-", ++names_);
}

std::string MountRun::random_text() {
    std::string text(1 + random_.below(50), ' ');
    for (char& letter : text) letter = static_cast<char>('a' + random_.below(26));
    return text;
}

void MountRun::put(SimKernel& kernel, const std::string& path, const std::string& content) {
    const File file = must_open(kernel, path, kCreateToWrite | SimKernel::kTruncate);
    require_ok(kernel.write(file, 0, content), "write");
    require_ok(kernel.close(file), "close");
}

// Without a mount.
std::string MountRun::stored(const std::string& path) {
    pb::ClientRead read;
    read.mutable_at()->set_path(path);
    read.set_length(1 << 20);
    const Message reply = cluster_.call("client-3", message_of(std::move(read)));
    require_ok(reply->client_read_reply().status().code(), "a read without a mount");
    return reply.payload.to_string();
}

void MountRun::set_quota(const std::string& directory, uint64_t bytes) {
    pb::Mutation mutation;
    pb::SetExtendedAttribute& set = *mutation.mutable_set_extended_attribute();
    set.mutable_at()->set_path(directory);
    set.set_name(std::string(TreeUsage::kBytesMax));
    set.set_value(str_cat(bytes));
    require_ok(cluster_.call("client-3", message_of(std::move(mutation)))->mutation_result().status().code(), "quota");
}

// --- Close-to-open ---------------------------------------------------------------------------------------------------

void MountRun::expect_at_open(SimKernel& kernel, const std::string& path) {
    const File file = kernel.open(path, 0);
    const auto expected = files_.find(path);
    if (expected == files_.end()) {
        return require(file.error == pb::STATUS_ENOENT, str_cat("close-to-open: ", path, " should be missing"));
    }
    require_ok(file.error, str_cat("close-to-open: opening ", path));
    require(kernel.size(file) == expected->second.size(), str_cat("close-to-open: the size of ", path, " is old"));
    require(kernel.read(file).bytes == expected->second, str_cat("close-to-open: the content of ", path, " is old"));
    kernel.close(file);
}

void MountRun::change_tree(SimKernel& kernel, const std::string& path) {
    const std::string text = random_text();
    switch (files_.contains(path) ? random_.below(7) : 0) {
        case 1: {  // The size stays.
            const File file = must_open(kernel, path, SimKernel::kWrite);
            files_[path][0] = files_[path][0] == 'X' ? 'Y' : 'X';
            require_ok(kernel.write(file, 0, files_[path].substr(0, 1)), "write");
            return require_ok(kernel.close(file), "close");
        }
        case 2:
            files_.erase(path);
            return require_ok(kernel.remove(path), "unlink");
        case 3:  // As an editor saves.
            put(kernel, path + ".new", text);
            files_[path] = text;
            return require_ok(kernel.rename(path + ".new", path), "rename");
        case 4:  // As a log is rotated.
            require_ok(kernel.rename(path, new_name()), "rename");
            break;
        case 5:  // As a release is switched.
            require_ok(kernel.rename("d", new_name()), "rename");
            require_ok(kernel.make_directory("d", 0777), "mkdir");
            std::erase_if(files_, [](const auto& file) { return file.first.starts_with("d/"); });
            break;
        default:
            break;
    }
    put(kernel, path, text);
    files_[path] = text;
}

void MountRun::close_to_open() {
    static constexpr std::array kPaths = {"a", "d/a", "d/b"};
    for (int round = 0; round < 6; ++round) {
        if (random_.below(3) == 0) std::swap(one_, two_);
        const std::string path = kPaths.at(random_.below(kPaths.size()));
        if (random_.below(4) != 0) expect_at_open(*two_, path);
        pass_some_time();
        const bool stalls = random_.below(4) == 0;
        // With async-close, others cannot get a file that a paused mount has closed but not stored.
        if (stalls && async_close_) expect_at_open(*one_, path);
        if (stalls) cluster_.runtime().pause_node(two_->id());
        change_tree(*one_, path);
        if (random_.below(2) == 0) pass_some_time();
        if (stalls) cluster_.runtime().resume_node(two_->id());
        expect_at_open(*two_, random_.below(4) == 0 ? kPaths.at(random_.below(kPaths.size())) : path);
    }
}

// The reply to a lookup arrives after the news that the name has changed.
void MountRun::slow_lookup() {
    const std::string path = new_name();
    put(*one_, path, "old");
    cluster_.runtime().run_for(kSecond);
    cluster_.network().take_over = [&, is_done = false](const std::string& from, const std::string& to,
                                                        Message& message) mutable {
        const bool is_reply = to == two_->id() && message->query_result().attributes().type() == pb::FILE_TYPE_REGULAR;
        if (!is_reply || std::exchange(is_done, true)) return false;
        cluster_.network().deliver_later(from, to, std::move(message), 400'000);
        pb::Mutation mutation;
        mutation.mutable_rename()->mutable_from()->set_path(path);
        mutation.mutable_rename()->mutable_to()->set_path(path + ".old");
        cluster_.runtime().schedule(0, [this, mutation] {
            cluster_.ask("client-3", message_of(mutation), 30 * kSecond, [](const Message&) {});
        });
        return true;
    };
    const File file = two_->open(path, 0);
    cluster_.network().take_over = nullptr;
    if (file.error == pb::STATUS_OK) two_->close(file);
    cluster_.runtime().run_for(5 * kSecond);
    expect_at_open(*two_, path);
}

// An open takes a stale path, and its reply arrives long after the kernel has dropped that path.
void MountRun::slow_open() {
    put(*one_, "d/a", files_["d/a"] = "old");
    expect_at_open(*two_, "d/a");
    cluster_.runtime().pause_node(two_->id());
    require_ok(one_->rename("d/a", new_name()), "rename");
    put(*one_, "d/a", files_["d/a"] = "new");
    cluster_.runtime().resume_node(two_->id());
    cluster_.network().take_over = [&, is_done = false](const std::string& from, const std::string& to,
                                                        Message& message) mutable {
        const bool is_reply = to == two_->id() && message->query_result().attributes().type() == pb::FILE_TYPE_REGULAR;
        if (!is_reply || std::exchange(is_done, true)) return false;
        cluster_.network().deliver_later(from, to, std::move(message), 3 * kSecond);
        return true;
    };
    expect_at_open(*two_, "d/a");
    cluster_.network().take_over = nullptr;
}

// Every attempt of the open is overtaken by a rename on the same mount.
void MountRun::replaced_while_opening() {
    const std::string path = new_name();
    put(*one_, path, "content");
    const auto replace = [&] {
        const std::function<void()> hook = std::exchange(one_->before_open, nullptr);
        put(*one_, path + ".new", "content");
        require_ok(one_->rename(path + ".new", path), "rename");
        pass_some_time();
        one_->before_open = hook;
    };
    one_->before_open = replace;
    const File file = one_->open(path, 0);
    one_->before_open = nullptr;
    require_ok(file.error, "opening a replaced file");
    require_ok(two_->remove(path), "unlink");
    pass_some_time();
    require(one_->read(file).bytes == "content", "a removed file that is open cannot be read");
    one_->close(file);
}

// Another mount creates the name between the failed lookup and the create.
void MountRun::created_while_opening() {
    const std::string path = "d/" + new_name();
    const uint32_t mode = random_.below(2) == 0 ? 0600 : 0666;
    const bool races_twice = mode == 0666 && random_.below(2) == 0;
    int attempt = 0;
    two_->before_open = [&] {
        if (++attempt > 1 && !races_twice) return;
        const File created = one_->open(path, kCreateToWrite, 0, mode);
        require_ok(created.error, "creating a file");
        one_->close(created);
    };
    // For the second race the name is missing again at the repeated lookup.
    cluster_.on_deliver = [&](const std::string& id, const Message& message) {
        if (!races_twice || attempt != 1 || id != two_->id()) return;
        if (message->mutation_result().status().code() != pb::STATUS_EEXIST || !message->from_node().empty()) return;
        pb::Mutation mutation;
        mutation.mutable_remove_file()->mutable_at()->set_path(path);
        cluster_.runtime().schedule(0, [this, mutation] {
            cluster_.runtime().pause_node(two_->id());
            cluster_.ask("client-3", message_of(mutation), 30 * kSecond,
                         [this](const Message&) { cluster_.runtime().resume_node(two_->id()); });
        });
    };
    const File file = two_->open(path, kCreateToWrite, 1001);
    two_->before_open = nullptr;
    cluster_.on_deliver = nullptr;
    if (mode == 0600) return require(file.error == pb::STATUS_EACCES, "O_CREAT opened another user's private file");
    require_ok(file.error, "O_CREAT of a file that another mount has just created");
    two_->close(file);
}

// --- Delegations -----------------------------------------------------------------------------------------------------

// Returns a directory that the first mount holds, unless an election has delayed the grant.
std::string MountRun::new_directory() {
    std::string directory = new_name();
    require_ok(one_->make_directory(directory), "mkdir");
    require_ok(one_->make_directory(directory += "/new"), "mkdir");
    put(*one_, directory + "/first", "first");
    return directory;
}

// A file exists for everybody once its open has returned, and has its content once its close has.
void MountRun::recalled_file() {
    const std::string directory = new_directory();
    std::string path = directory + "/file";
    const File file = must_open(*one_, path, kCreateToWrite);
    const std::string text = random_text();
    require_ok(one_->write(file, 0, text), "write");
    const bool is_closed = random_.below(2) == 0;
    if (is_closed) require_ok(one_->close(file), "close");
    if (random_.below(3) == 0) {
        require_ok(one_->rename(path, path + ".renamed"), "renaming a new file");
        path += ".renamed";
    }
    std::string seen = path;
    if (random_.below(2) == 0) {
        pb::Mutation mutation;
        const std::string above = directory.substr(0, directory.find('/'));
        mutation.mutable_snapshot_directory()->mutable_at()->set_path(above);
        mutation.mutable_snapshot_directory()->set_name("now");
        require_ok(cluster_.call("client-3", message_of(std::move(mutation)))->mutation_result().status().code(),
                   "snapshot");
        seen.insert(above.size(), "/.snapshots/now");
    }
    const File other = two_->open(seen, 0);
    require(other.error == pb::STATUS_OK, seen == path ? "a lookup missed a new file" : "a snapshot missed a new file");
    require(!is_closed || two_->read(other).bytes == text, "close-to-open: a new file lacks its content");
    two_->close(other);
    if (!is_closed) require_ok(one_->close(file), "close");
    require(stored(path) == text, "a recalled file lost its content");
}

void MountRun::silent_holder() {
    const std::string directory = new_directory();
    const File contested = must_open(*one_, directory + "/contested", kCreateToWrite);
    const File kept = must_open(*one_, directory + "/kept", kCreateToWrite);
    for (const File& file : {contested, kept}) require_ok(one_->write(file, 0, "stale"), "write");
    const bool is_paused = random_.below(2) == 0;
    is_paused ? cluster_.runtime().pause_node(one_->id()) : cut_off(*one_, true);
    if (!is_paused && random_.below(2) == 0) one_->close_duplicate(contested);  // The content goes with the create.
    const File winner = must_open(*two_, directory + "/contested", kCreateToWrite);
    require_ok(two_->write(winner, 0, "fresh"), "write");
    require_ok(two_->close(winner), "close");
    put(*two_, directory + "/later", "later");
    const File seen = two_->open(directory + "/kept", 0);
    if (seen.error == pb::STATUS_OK) two_->close(seen);
    if (is_paused) cluster_.runtime().resume_node(one_->id());
    // A walk from the root would catch up before it came to the directory.
    const uint64_t root = std::exchange(one_->working_directory, kept.directory);
    const File later = one_->open("later", 0);
    one_->working_directory = root;
    require(later.error != pb::STATUS_ENOENT, "a mount answered from an expired delegation");
    cluster_.network().heal();
    if (later.error == pb::STATUS_OK) one_->close(later);
    const pb::StatusCode code = one_->close(contested);
    if (winner.inode != contested.inode) {
        require(stored(directory + "/contested") == "fresh", "a silent mount overwrote another client's file");
        require(code == pb::STATUS_EIO, str_cat("closing a lost file gave ", pb::StatusCode_Name(code)));
    }
    if (seen.error == pb::STATUS_ENOENT) {
        require(one_->close(kept) == pb::STATUS_EIO, "a file was created after another client had found it missing");
        return;
    }
    require_ok(one_->close(kept), "closing a file from before the silence");
    require(stored(directory + "/kept") == "stale", "a file from before the silence was lost");
}

// As git updates a reference. With async-close the lock can have a second holder, but the first then gets an error.
void MountRun::paused_lock_holder() {
    const std::string path = new_directory() + "/first";
    const std::string lock = path + ".lock";
    const File first = must_open(*one_, lock, kCreateToWrite | SimKernel::kExclusive);
    require_ok(one_->write(first, 0, "one"), "write");
    const bool is_closed = random_.below(2) == 0;
    if (is_closed) require_ok(one_->close(first), "close");
    cluster_.runtime().pause_node(one_->id());
    const File second = two_->open(lock, kCreateToWrite | SimKernel::kExclusive);
    const bool is_shared = second.error == pb::STATUS_OK;
    if (is_shared) {
        require(async_close_, "a lock file had two holders");
        require_ok(two_->write(second, 0, "two"), "write");
        require_ok(two_->close(second), "close");
        require_ok(two_->rename(lock, path), "rename");
    }
    cluster_.runtime().resume_node(one_->id());
    const bool is_updated =
        (is_closed || one_->close(first) == pb::STATUS_OK) && one_->rename(lock, path) == pb::STATUS_OK;
    require(is_updated != is_shared, "not exactly one holder of a lock file made its update");
    require(stored(path) == (is_shared ? "two" : "one"), "an update under a lock file was lost");
}

void MountRun::paused_log_writer() {
    constexpr unsigned kFlags = SimKernel::kCreate | SimKernel::kWrite | SimKernel::kAppend;
    const std::string path = new_directory() + "/log";
    const File first = must_open(*one_, path, kFlags);
    cluster_.runtime().pause_node(one_->id());
    const File second = must_open(*two_, path, kFlags);
    require_ok(two_->write(second, 0, "two"), "append");
    require_ok(two_->close(second), "close");
    cluster_.runtime().resume_node(one_->id());
    require_ok(one_->write(first, 0, "one"), "append");
    require_ok(one_->close(first), "close");
    require(stored(path) == "twoone", "a new log lost an append");
}

// A pause that is longer than the lease costs nothing while no other client uses the directory.
void MountRun::undisturbed_pause() {
    const std::string path = new_directory() + "/file";
    const File file = must_open(*one_, path, kCreateToWrite);
    require_ok(one_->write(file, 0, "content"), "write");
    cluster_.runtime().pause_node(one_->id());
    cluster_.runtime().run_for(2 * SimKernel::kTimeoutUs);
    put(*two_, new_name(), "elsewhere");
    cluster_.runtime().resume_node(one_->id());
    require_ok(one_->close(file), "closing a file from before the pause");
    require(stored(path) == "content", "a file from before the pause was lost");
}

// --- Locks -----------------------------------------------------------------------------------------------------------

// Both mounts keep the file open, poll it, and update it under a lock without fsync.
void MountRun::shared_record() {
    const std::string path = new_name();
    const bool is_flock = random_.below(2) == 0;
    std::string record(3 * SimKernel::kPageBytes, '0');
    put(*one_, path, record);
    const std::array kernels = {one_.get(), two_.get()};
    const std::array files = {must_open(*one_, path, SimKernel::kWrite), must_open(*two_, path, SimKernel::kWrite)};
    cluster_.runtime().run_for(2 * kSecond);
    for (int round = 0; round < 8; ++round) {
        const size_t who = random_.below(2);
        SimKernel& kernel = *kernels.at(who);
        const File& file = files.at(who);
        require_ok(kernel.lock(file, pb::LOCK_TYPE_WRITE, is_flock), "lock");
        require(kernel.read(file).bytes == record, "a stale page was read under a lock");
        record.assign(record.size(), static_cast<char>('a' + round));
        require_ok(kernel.write(file, 0, record), "write");
        kernels.at(1 - who)->read(files.at(1 - who));
        require_ok(kernel.lock(file, pb::LOCK_TYPE_NONE, is_flock), "unlock");
        if (random_.below(2) == 0) continue;
        cluster_.runtime().run_for(random_.below(300'000));
        kernels.at(1 - who)->read(files.at(1 - who));
    }
    for (size_t who = 0; who < 2; ++who) kernels.at(who)->close(files.at(who));
}

// The second mount appends when its kernel does not know the file's size.
void MountRun::shared_log() {
    const std::string path = new_name();
    const unsigned flags = kCreateToWrite | SimKernel::kAppend;
    const std::array kernels = {one_.get(), two_.get()};
    const std::array files = {must_open(*one_, path, flags), must_open(*two_, path, flags)};
    std::string log;
    for (size_t who = 0; who < 2; ++who) {
        const std::string line(2 * SimKernel::kPageBytes, static_cast<char>('a' + who));
        require_ok(kernels.at(who)->write(files.at(who), 0, line), "append");
        require_ok(kernels.at(who)->sync(files.at(who)), "fsync");
        log += line;
        pass_some_time();
    }
    require(stored(path) == log, "appended bytes are not at the end of the file");
    require_ok(two_->lock(files[1], pb::LOCK_TYPE_READ, true), "lock");
    require(log.starts_with(two_->read_first_page(files[1])) && two_->read(files[1]).bytes == log,
            "appended bytes are cached at the wrong offset");
    for (size_t who = 0; who < 2; ++who) kernels.at(who)->close(files.at(who));
}

// The nodes restart from snapshots while a mount is stalled, so none can tell it what has changed.
void MountRun::missed_changes() {
    const std::string path = new_name();
    put(*one_, path, "old");
    const File file = must_open(*two_, path, SimKernel::kWrite);
    cluster_.runtime().run_for(2 * kSecond);
    two_->read(file);
    cluster_.runtime().pause_node(two_->id());
    put(*one_, new_name(), "ends the watch that is waiting");
    cluster_.runtime().run_for(kSecond);
    put(*one_, path, "new");
    for (const std::string& id : cluster_.ids()) cluster_.start(id);
    for (int i = 0; i < 8; ++i) {
        pb::Mutation mutation;
        mutation.mutable_set_attributes()->mutable_at()->set_path("d");
        mutation.set_filler(std::string(16 * 1024, 'x'));
        cluster_.call("client-3", message_of(std::move(mutation)));
        cluster_.runtime().run_for(kSecond / 4);
    }
    for (const std::string& id : cluster_.ids()) cluster_.kill(id);
    cluster_.start_all();
    cluster_.runtime().run_for(3 * kSecond);
    cluster_.runtime().resume_node(two_->id());
    pass_some_time();
    require_ok(two_->lock(file, pb::LOCK_TYPE_WRITE, true), "lock");
    require(two_->read(file).bytes == "new", "a stale page was read under a lock after missed changes");
    two_->close(file);
}

void MountRun::lost_lock() {
    const std::string path = new_name();
    const bool is_flock = random_.below(2) == 0;
    put(*one_, path, "start");
    const File first = must_open(*one_, path, SimKernel::kWrite);
    const File second = must_open(*two_, path, SimKernel::kWrite);
    require_ok(one_->lock(first, pb::LOCK_TYPE_WRITE, is_flock), "lock");
    const bool is_paused = random_.below(2) == 0;
    const bool writes_before = random_.below(2) == 0;
    if (!is_paused) cut_off(*one_, true);
    if (writes_before) require_ok(one_->write(first, 0, "stale"), "write");
    if (is_paused) cluster_.runtime().pause_node(one_->id());
    require_ok(two_->lock(second, pb::LOCK_TYPE_WRITE, is_flock, true), "waiting for the lock of a silent mount");
    require_ok(two_->write(second, 0, "fresh"), "write");
    require_ok(two_->sync(second), "fsync");
    if (is_paused) cluster_.runtime().resume_node(one_->id());
    cluster_.network().heal();
    if (random_.below(2) == 0) cluster_.runtime().run_for(20 * kSecond);
    pb::StatusCode code = writes_before ? pb::STATUS_OK : one_->write(first, 0, "stale");
    if (code == pb::STATUS_OK) code = one_->sync(first);
    require(stored(path) == "fresh", "a write under a lost lock was stored");
    require(code == pb::STATUS_EIO, str_cat("a write under a lost lock gave ", pb::StatusCode_Name(code)));
    two_->close(second);
    // After unlocking, the program can start over with the same descriptor.
    require_ok(one_->lock(first, pb::LOCK_TYPE_NONE, is_flock), "unlock");
    require_ok(one_->lock(first, pb::LOCK_TYPE_WRITE, is_flock, true), "locking again");
    require(one_->read(first).bytes == "fresh", "a stale page was read under a lock after a lost lease");
    require_ok(one_->write(first, 0, "again"), "a write under the new lock");
    require_ok(one_->close(first), "close");
}

void MountRun::locks_end() {
    const std::string path = new_name();
    const bool is_flock = random_.below(2) == 0;
    const File holder = must_open(*one_, path, kCreateToWrite);
    const File waiter = must_open(*two_, path, SimKernel::kWrite);
    require_ok(one_->lock(holder, pb::LOCK_TYPE_WRITE, is_flock), "lock");
    const SimKernel::Pending wait = two_->begin_lock(waiter, pb::LOCK_TYPE_WRITE, is_flock, true);
    pass_some_time();
    two_->signal(wait);
    require(two_->await(wait) == pb::STATUS_EINTR, "a signal did not end a lock wait");
    one_->close(holder);
    cluster_.runtime().run_for(5 * kSecond);
    // This request is granted, but the mount does not learn that before its timeout.
    cut_off(*two_, false);
    require(two_->lock(waiter, pb::LOCK_TYPE_WRITE, is_flock) == pb::STATUS_DEADLINE_EXCEEDED, "no timeout");
    cluster_.network().heal();
    cluster_.runtime().run_for(5 * kSecond);
    const File next = must_open(*one_, path, SimKernel::kWrite);
    require(one_->lock(next, pb::LOCK_TYPE_WRITE, is_flock) == pb::STATUS_OK, "a lock that nobody has is still held");
    one_->close(next);
    two_->close(waiter);
}

// --- Writes ----------------------------------------------------------------------------------------------------------

void MountRun::refused_write() {
    const std::string directory = new_name();
    const std::string path = directory + "/file";
    require_ok(one_->make_directory(directory), "mkdir");
    set_quota(directory, 100);
    const File writer = must_open(*one_, path, kCreateToWrite);
    const File other = must_open(*one_, path, SimKernel::kWrite);
    require_ok(one_->write(writer, 0, std::string(200, 'x')), "write");
    one_->close_duplicate(writer);
    set_quota(directory, 1000);
    const bool syncs_first = random_.below(2) == 0;
    if (syncs_first) require(one_->sync(writer) == pb::STATUS_EDQUOT, "fsync did not report a lost write");
    require(one_->write(writer, 200, "later") == pb::STATUS_EDQUOT, "a write after a lost one would leave a hole");
    if (!syncs_first) require(one_->sync(writer) == pb::STATUS_EDQUOT, "fsync did not report a lost write");
    require(one_->sync(other) == pb::STATUS_EDQUOT, "fsync of another description did not report a lost write");
    cluster_.runtime().run_for(kSecond);
    require(one_->read(other).bytes.empty(), "lost bytes are still cached");
    one_->close(writer);
    one_->close(other);
}

// Shorter than the lease, longer than the timeout.
void MountRun::outage() {
    const std::string path = new_directory() + "/file";
    const File file = must_open(*one_, path, kCreateToWrite | (random_.below(2) == 0 ? SimKernel::kAppend : 0U));
    std::string accepted;
    const auto record = [&](uint64_t seconds) {
        for (uint64_t i = 0; i < seconds; ++i) {
            const std::string text = random_text();
            require_ok(one_->write(file, accepted.size(), text), "a write during an outage");
            accepted += text;
            cluster_.runtime().run_for(kSecond);
        }
    };
    record(2 * random_.below(2));
    cut_off(*one_, random_.below(2) == 0);
    record(SimKernel::kTimeoutUs / kSecond + 2 + random_.below(10));
    cluster_.network().heal();
    record(2);
    require_ok(one_->sync(file), "fsync after an outage");
    require(stored(path) == accepted, "the file differs from what was written during an outage");
    one_->close(file);
}

std::string MountRun::run_overload() {
    try {
        std::vector<File> files;
        while (files.size() < kOperationsMax + 100) files.push_back(must_open(*one_, new_name(), kCreateToWrite));
        for (const File& file : files) require_ok(one_->write(file, 0, "line"), "a write under overload");
        cluster_.runtime().run_for(2 * kSecond);
        for (const File& file : files) require_ok(one_->close(file), "close under overload");
        require(stored(str_cat("file-", names_)) == "line", "a write was lost under overload");
    } catch (const std::exception& violation) {
        return violation.what();
    }
    return "";
}

void MountRun::mapped_page() {
    const std::string path = new_name();
    std::string content(3 * SimKernel::kPageBytes, '.');
    put(*one_, path, content);
    const File file = must_open(*one_, path, SimKernel::kWrite | (random_.below(2) == 0 ? SimKernel::kAppend : 0U));
    pass_some_time();
    const uint64_t offset = random_.below(content.size());
    content[offset] = 'm';
    one_->write_mapped(file, offset, 'm');
    if (random_.below(2) == 0) {
        one_->prepare_unmount();
    } else {
        require_ok(one_->sync(file), "msync");
    }
    require(stored(path) == content, "a mapped page was not stored in its place");
    one_->close(file);
}

// Where two stripes meet, neither has enough extents to be merged.
void MountRun::fragmented_file() {
    if (random_.below(4) != 0) return;  // It is the most expensive one.
    constexpr uint64_t kRecords = 600;
    constexpr uint64_t kBegin = kStripeBytes - kRecords * 8 / 2;
    const File file = must_open(*one_, new_name(), kCreateToWrite);
    std::string expected;
    for (uint64_t i = 0; i < kRecords; ++i) {
        require_ok(one_->write(file, kBegin + i * 8, "xx"), "write");
        expected += std::string("xx") + std::string(6, '\0');
    }
    expected.resize(expected.size() - 6);
    require(one_->read_direct(file, kBegin, expected.size()).bytes == expected, "a fragmented file reads wrong");
    one_->close(file);
}

}  // namespace sandstore
