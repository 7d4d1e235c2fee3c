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
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr std::chrono::seconds kLockRenewal(30);
constexpr uint64_t kLockTrustedS = 300;
constexpr uint64_t kLockExpiryS = 900;  // The difference outlasts a request that times out in every attempt.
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

}  // namespace

BucketLock::BucketLock(const Place& folder)
    : name_(str_cat(process_id_scope(), ".", ::getpid(), ".", to_hex(random_bytes(kLockTokenBytes)), kLockSuffix)),
      own_(folder.below(name_)),
      renewed_s_(seconds_since_boot()) {
    own_.call({"PUT", {}, {}, name_});
    try {
        check_others(folder.as_directory());
    } catch (const std::runtime_error&) {
        release();
        throw;
    }
    renewer_ = std::jthread(std::bind_front(&BucketLock::keep_renewing, this));
}

BucketLock::~BucketLock() {
    renewer_.request_stop();
    renewer_.join();
    release();
}

void BucketLock::check_others(const Place& folder) const {
    Entries locks = folder.walk();
    const Entries::node_type own = locks.extract(name_);
    if (!own)
        throw std::runtime_error("the service does not list an object that was just written, so it cannot be locked");
    for (const auto& [name, entry] : locks) {
        if (!name.ends_with(kLockSuffix)) continue;
        const bool has_expired = entry.modified_us + kLockExpiryS * kSecondUs < own.mapped().modified_us;
        if (!has_expired && !is_lock_of_ended_process(name)) {
            throw std::runtime_error(str_cat("locked by another backup command; if that has ended, wait ",
                                             kLockExpiryS / 60, " minutes or delete ", folder.below(name).text()));
        }
        folder.below(name).remove();
    }
}

void BucketLock::check() const {
    if (seconds_since_boot() < renewed_s_ + kLockTrustedS) return;
    throw std::runtime_error(str_cat("the lock was not renewed for ", kLockTrustedS, " s; run the command again"));
}

void BucketLock::keep_renewing(const std::stop_token& stop) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any stopped;
    while (!stopped.wait_for(lock, stop, kLockRenewal, [&stop] { return stop.stop_requested(); })) {
        try {
            const uint64_t start_s = seconds_since_boot();
            check();
            own_.look();  // A lock that an operator has deleted must not return.
            own_.call({"PUT", {}, {}, name_});
            check();
            renewed_s_ = start_s;
        } catch (const std::runtime_error&) {
            // If this persists, check() stops the command.
        }
    }
}

void BucketLock::release() const {
    try {
        own_.remove();
    } catch (const std::runtime_error& why) {
        std::fprintf(stderr, "sandstore: cannot delete the lock %s\n",
                     one_line(str_cat(own_.text(), ": ", why.what())).c_str());
    }
}

}  // namespace sandstore::s3
