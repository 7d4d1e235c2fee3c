#include "apps/s3/bucket_lock.h"

#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <ctime>
#include <fstream>

#include "net/tls/signer.h"
#include "runtime/hex.h"
#include "runtime/one_line.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr std::chrono::seconds kLockRenewal(30);
constexpr uint64_t kLockTrustedS = 300;
constexpr uint64_t kLockExpiryS = 900;  // The difference outlasts one attempt of a request.
constexpr std::string_view kLockSuffix = ".sandstore-lock";
constexpr size_t kLockTokenBytes = 8;

// This clock also runs while the machine is suspended.
uint64_t seconds_since_boot() {
    timespec now{};
    clock_gettime(CLOCK_BOOTTIME, &now);
    return static_cast<uint64_t>(now.tv_sec);
}

// Equal for two processes only if process IDs mean the same to both.
std::string process_id_scope() {
    std::string boot;
    struct stat facts {};
    if (std::ifstream("/proc/sys/kernel/random/boot_id") >> boot && ::stat("/proc/self/ns/pid", &facts) == 0)
        return str_cat(boot, "-", facts.st_ino);
    return to_hex(random_bytes(kLockTokenBytes));
}

bool is_lock_of_ended_process(std::string_view name) {
    if (take_until(&name, ".") != process_id_scope()) return false;
    const uint64_t id = whole_number(take_until(&name, ".")).value_or(0);
    if (id == 0 || id > INT32_MAX) return false;
    // A restarted container can get the namespace number and the process ID of its predecessor.
    const auto process = static_cast<pid_t>(id);
    return process == ::getpid() || (::kill(process, 0) != 0 && errno == ESRCH);
}

// Some services answer 404 if the object is already gone.
void remove_lock_object(const Place& object) {
    try {
        object.call({"DELETE"});
    } catch (const Refused& refused) {
        if (refused.code != 404) throw;
    }
}

}  // namespace

BucketLock::BucketLock(const Place& folder) : folder_(folder.as_directory()) {
    check();
    renewer_ = std::jthread(std::bind_front(&BucketLock::keep_renewing, this));
}

BucketLock::~BucketLock() {
    renewer_.request_stop();
    renewer_.join();
    release(name_);
}

// A new name, because rewriting the old object would hide that another process had removed it.
void BucketLock::acquire() {
    const uint64_t start_s = seconds_since_boot();
    const std::string name =
        str_cat(process_id_scope(), ".", ::getpid(), ".", to_hex(random_bytes(kLockTokenBytes)), kLockSuffix);
    try {
        folder_.below(name).call({"PUT", {}, {}, name});
    } catch (const Refused& refused) {
        // A bucket at its quota may still accept an empty object, and can then be pruned.
        if (refused.code != kInsufficientStorage.http) throw;
        folder_.below(name).call({"PUT"});
    }
    try {
        check_others(name);
    } catch (const std::runtime_error&) {
        release(name);
        throw;
    }
    if (!name_.empty()) release(name_);
    name_ = name;
    trusted_until_s_ = start_s + kLockTrustedS;
}

void BucketLock::check_others(const std::string& own_name) const {
    Entries locks = folder_.walk();
    if (!name_.empty() && locks.erase(name_) == 0)
        throw std::runtime_error("the lock was deleted or has expired; run the command again");
    const Entries::node_type own = locks.extract(own_name);
    if (!own)
        throw std::runtime_error("the service does not list an object that was just written, so it cannot be locked");
    for (const auto& [name, entry] : locks) {
        if (!name.ends_with(kLockSuffix)) continue;
        const bool has_expired = entry.modified_us + kLockExpiryS * kSecondUs < own.mapped().modified_us;
        if (!has_expired && !is_lock_of_ended_process(name)) {
            throw std::runtime_error(str_cat("locked by another backup command; if that has ended, wait ",
                                             kLockExpiryS / 60, " minutes or delete ", folder_.below(name).text()));
        }
        remove_lock_object(folder_.below(name));
    }
}

bool BucketLock::is_fresh() const {
    return seconds_since_boot() < trusted_until_s_;
}

void BucketLock::check() {
    if (is_fresh()) return;
    const MutexLock lock(mutex_);
    while (!is_fresh()) acquire();
}

void BucketLock::keep_renewing(const std::stop_token& stop) {
    MutexLock lock(mutex_);
    std::condition_variable_any stopped;
    const auto require_fresh = [&] {
        if (!is_fresh() || stop.stop_requested()) throw std::runtime_error("the lock is not renewed");
    };
    while (!stopped.wait_for(lock, stop, kLockRenewal, [&stop] { return stop.stop_requested(); })) {
        try {
            const uint64_t start_s = seconds_since_boot();
            // A lock that an operator has deleted must not return.
            folder_.below(name_).call({.method = "HEAD", .before_attempt = require_fresh});
            folder_.below(name_).call({"PUT", {}, {}, name_, require_fresh});
            require_fresh();
            trusted_until_s_ = start_s + kLockTrustedS;
        } catch (const std::runtime_error&) {
            trusted_until_s_ = 0;  // The next check() finds out whether the lock is lost.
        }
    }
}

void BucketLock::release(const std::string& name) const {
    try {
        remove_lock_object(folder_.below(name));
    } catch (const std::runtime_error& why) {
        std::fprintf(stderr, "sandstore: cannot delete the lock %s\n",
                     one_line(str_cat(folder_.below(name).text(), ": ", why.what())).c_str());
    }
}

}  // namespace sandstore::s3
