// Scenarios in which an open must be refused, or must not be: permissions that are taken away, and signals.
#include <array>
#include <utility>

#include "actors/mount/mount_calls.h"
#include "runtime/text.h"
#include "tests/sim/mounts/mount_run.h"
#include "tests/sim/mounts/requirements.h"
#include "tests/sim/runs/time_units.h"

namespace sandstore {

namespace {

constexpr uint32_t kReaderUid = 1000;

pb::StatusCode open_and_close(SimKernel& kernel, const std::string& path, uint32_t uid) {
    const SimKernel::File file = kernel.open(path, 0, uid);
    if (file.error == pb::STATUS_OK) kernel.close(file);
    return file.error;
}

void require_refused(pb::StatusCode code, const std::string& what) {
    require(code == pb::STATUS_EACCES, str_cat(what, " stayed readable: ", pb::StatusCode_Name(code)));
}

}  // namespace

// --- Permissions -----------------------------------------------------------------------------------------------------

void MountRun::set_access(const std::string& path, uint32_t mode, uint32_t uid) {
    pb::Mutation mutation;
    mutation.mutable_set_attributes()->mutable_at()->set_path(path);
    mutation.mutable_set_attributes()->set_mode(mode);
    mutation.mutable_set_attributes()->set_uid(uid);
    mutate(std::move(mutation), "chmod");
}

// Takes the reader's access away, by the mode or by the owner, while its mount may be idle, paused or cut off.
void MountRun::close_during_fault(const std::string& path) {
    SimRuntime& runtime = cluster_.runtime();
    runtime.run_for(random_.below(2) * 1'500'000);
    const uint64_t fault = random_.below(6);
    if (fault == 1) runtime.pause_node(two_->id());
    if (fault == 2 || fault == 3) cut_off(*two_, fault == 2);
    const std::string leader = cluster_.leader();
    if (random_.below(4) == 0 && !leader.empty() && cluster_.can_spare(leader)) {
        cluster_.kill(leader);
        cluster_.start(leader);
    }
    random_.below(2) == 0 ? set_access(path, 0, kReaderUid) : set_access(path, 0700, 0);
    if (fault == 1) runtime.resume_node(two_->id());
    cluster_.network().heal();
}

// Root reads with the key of an ordinary user, so only the nodes check permissions.
void MountRun::closed_to_the_key() {
    const std::string top = new_name();
    const std::string path = top + "/below/file";
    for (const char* directory : {"", "/below"}) require_ok(one_->make_directory(top + directory), "mkdir");
    put(*one_, path, "secret");
    set_access(top, 0700, kReaderUid);
    cluster_.runtime().run_for(3 * kSecond);
    // The simulated cluster has no authentication, which would name the caller.
    cluster_.network().take_over = [this](const std::string& from, const std::string&, Message& message) {
        if (from != two_->id() || !message->query().has_stat()) return false;
        pb::Query& query = *message->mutable_query();
        query.set_session_id(query.with_changes().session_id());
        query.mutable_caller()->set_uid(kReaderUid);
        query.mutable_caller()->set_gid(kReaderUid);
        query.mutable_caller()->add_exports()->set_path("/");
        return false;
    };
    for (int pass = 0; pass < 3; ++pass) require_ok(open_and_close(*two_, path, 0), "open");
    close_during_fault(top);
    const pb::StatusCode code = open_and_close(*two_, path, 0);
    cluster_.network().take_over = nullptr;
    require_refused(code, "a file below a closed directory");
}

// Only the kernel checks permissions. It does not look up the directory in which a path starts.
void MountRun::closed_to_a_local_user() {
    const std::string top = new_name();
    for (const char* directory : {"", "/below"}) require_ok(one_->make_directory(top + directory), "mkdir");
    put(*one_, top + "/start", "");
    put(*one_, top + "/below/file", "secret");
    static constexpr std::array kClosed = {"", "/below", "/below/file"};
    const std::string closed = top + kClosed.at(random_.below(kClosed.size()));
    set_access(closed, 0700, kReaderUid);
    cluster_.runtime().run_for(3 * kSecond);
    const File start = must_open(*two_, top + "/start", 0);
    const uint64_t outer = std::exchange(two_->working_directory, start.directory);
    for (int pass = 0; pass < 3; ++pass) require_ok(open_and_close(*two_, "below/file", kReaderUid), "open");
    close_during_fault(closed);
    require_refused(open_and_close(*two_, "below/file", kReaderUid), closed);
    set_access(closed, 0700, kReaderUid);
    require_ok(open_and_close(*two_, "below/file", kReaderUid), "an open that is allowed again");
    two_->working_directory = outer;
    two_->close(start);
}

// --- Signals ---------------------------------------------------------------------------------------------------------

void MountRun::signal_in_a_pause() {
    SimRuntime& runtime = cluster_.runtime();
    const std::string path = new_name();
    put(*one_, path, files_[path] = random_text());
    if (random_.below(2) == 0) expect_at_open(*two_, path);
    cut_off(*two_, true);
    runtime.run_for(kSecond);
    const auto kind = static_cast<pb::Interrupt::Signal>(random_.below(3));
    const bool is_fatal = kind == pb::Interrupt::FATAL;
    if (!is_fatal) runtime.schedule(MountCalls::kPatienceUs + kSecond, [this] { cluster_.network().heal(); });
    const uint64_t began_us = runtime.now_us();
    two_->pending_signal = kind;
    const File file = two_->open(path, 0);
    two_->pending_signal.reset();
    cluster_.network().heal();
    if (is_fatal) {
        require(file.error == pb::STATUS_EINTR && runtime.now_us() - began_us < MountCalls::kPatienceUs + kSecond,
                "a fatal signal did not end a call");
    } else {
        require_ok(file.error, "an open with a handled signal");
        two_->close(file);
    }
    expect_at_open(*two_, path);
}

}  // namespace sandstore
