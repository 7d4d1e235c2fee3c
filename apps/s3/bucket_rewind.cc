#include "apps/s3/bucket_rewind.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <exception>
#include <optional>
#include <stdexcept>
#include <thread>
#include <vector>

#include "apps/copy/interruption.h"
#include "apps/s3/bucket_history.h"
#include "apps/s3/key_history.h"
#include "apps/s3/key_rewinder.h"
#include "apps/s3/rewind_time.h"
#include "apps/s3/version_listing.h"
#include "apps/terminal/units.h"
#include "runtime/event_runtime.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "runtime/thread_mutex.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr std::chrono::milliseconds kServiceClockPause(100);
constexpr int kServiceClockReadsMax = 30;
// A version that is dated further ahead was written with a wrong clock, and not during the rewind.
constexpr uint64_t kServiceClockSkewUs = 2 * kSecondUs;

struct RewindCounts {
    uint64_t restored = 0;
    uint64_t restored_bytes = 0;
    uint64_t deleted = 0;
    uint64_t unchanged = 0;
    uint64_t skipped = 0;
    uint64_t failed = 0;
    // These are among the above.
    uint64_t without_history = 0;
    uint64_t without_lock = 0;
    uint64_t in_same_second = 0;
    uint64_t with_null_version = 0;
};

void print_rewind_notice(std::string_view text) {
    std::fflush(stdout);
    std::fprintf(stderr, "sandstore s3 rewind: %s\n", one_line(text).c_str());
}

class BucketRewind {
 public:
    BucketRewind(const Place& scope, const RewindOptions& options)
        : scope_(scope),
          options_(options),
          versioning_(BucketVersioning::demand(scope)),
          began_us_(versioning_.read_at_us() + kSecondUs),
          to_us_(parse_rewind_time(options.to, service_now_us())),
          expiry_(scope) {}

    void run() {
        if (to_us_ > began_us_) {
            throw std::invalid_argument(str_cat("--to is ", rewind_time_text(to_us_),
                                                ", which is in the future: the service's time is ",
                                                rewind_time_text(versioning_.read_at_us()), ". Check the time zone"));
        }
        check_reach();
        if (!options_.quiet) {
            print_rewind_notice(str_cat(options_.dry_run ? "comparing " : "returning ", scope_.text(),
                                        options_.dry_run ? " with " : " to ", rewind_time_text(to_us_), " (",
                                        format_time(to_us_), " local time)"));
        }
        if (!options_.dry_run) await_beginning();
        try {
            rewind_all();
        } catch (const std::runtime_error& why) {
            print_summary();
            throw std::runtime_error(
                str_cat(why.what(), ". To continue, run the command again with --to=", rewind_time_text(to_us_)));
        }
        print_summary();
        const MutexLock lock(mutex_);
        if (counts_.skipped + counts_.failed != 0)
            throw std::runtime_error(
                str_cat(counts_.skipped + counts_.failed, " keys are not as they were at ", rewind_time_text(to_us_)));
    }

 private:
    // This machine's clock has the fraction that a Date header lacks, but counts only if the two agree.
    uint64_t service_now_us() const {
        return std::clamp(SystemClock().wall_us(), versioning_.read_at_us(), began_us_ - 1);
    }

    // A wrong year, or a bucket that was filled later, would otherwise hide every object.
    void check_reach() const {
        uint64_t oldest_us = UINT64_MAX;
        for (VersionListing listing(scope_, to_us_); !listing.is_done(); throw_if_interrupted()) {
            for (const KeyHistory& history : listing.next()) {
                if (history.wanted()) return;
                oldest_us = std::min(oldest_us, history.oldest_later_us());
            }
        }
        if (oldest_us == UINT64_MAX)
            throw std::runtime_error(str_cat(scope_.text(), " has no objects and no versions"));
        const std::string finding = str_cat(scope_.text(), " has no version from ", rewind_time_text(to_us_),
                                            " or earlier; its oldest is from ", rewind_time_text(oldest_us));
        if (!options_.force && to_us_ < bucket_created_us(scope_).value_or(UINT64_MAX))
            throw std::runtime_error(str_cat(finding, ". Check --to, or use --force to delete all its objects"));
        print_rewind_notice("warning: " + finding);
    }

    // Every earlier write is then listed before began_us_ and every later one is not, even in whole seconds. So that
    // time undoes exactly this run.
    void await_beginning() {
        for (int reads = 0; reads < kServiceClockReadsMax && versioning_.read_at_us() < began_us_; ++reads) {
            std::this_thread::sleep_for(kServiceClockPause);
            versioning_ = BucketVersioning::demand(scope_);
        }
        if (!options_.quiet) print_rewind_notice("to undo this run, rewind with --to=" + rewind_time_text(began_us_));
    }

    void rewind_all() {
        for (VersionListing listing(scope_, to_us_); !listing.is_done(); throw_if_interrupted()) {
            std::vector<KeyHistory> histories = listing.next();
            listed_at_us_ = listing.listed_at_us();
            drop_unchanged(&histories);
            if (histories.empty()) continue;
            if (!options_.dry_run) versioning_ = BucketVersioning::demand(scope_);
            const size_t part_threads = std::max<size_t>(options_.threads / histories.size(), 1);
            in_parallel(histories.size(), options_.threads, [&](size_t i) { attempt_key(histories[i], part_threads); });
        }
    }

    RewindStep step_for(const KeyHistory& history) const {
        const RewindStep step =
            rewind_step_for(history, expiry_.expired_until_us(history.key(), listed_at_us_ + kSecondUs));
        const bool is_uncertain = step == RewindStep::kMayHaveExpired || step == RewindStep::kWasNotVersioned;
        if (!is_uncertain || !options_.force) return step;
        return history.latest().is_marker ? RewindStep::kNone : RewindStep::kDelete;
    }

    // A key that fails costs only itself, unless the service is down.
    void attempt_key(const KeyHistory& history, size_t part_threads) {
        try {
            rewind_key(history, part_threads);
        } catch (const std::runtime_error& why) {
            const auto* refused = dynamic_cast<const Refused*>(&why);
            if (is_interrupted() || (refused && refused->code == 0) || dynamic_cast<const VersioningEnded*>(&why))
                throw;
            const MutexLock lock(mutex_);
            ++counts_.failed;
            print_rewind_notice(str_cat("cannot rewind ", address_of(history), ": ", why.what()));
        }
    }

    void rewind_key(const KeyHistory& history, size_t part_threads) {
        constexpr std::string_view kWrittenMeanwhile =
            "it was written during the rewind; stop the writer, and rewind again";
        const RewindStep step = step_for(history);
        const uint64_t written_us = history.latest().time_us;
        if (!options_.dry_run && written_us >= began_us_ && written_us <= listed_at_us_ + kServiceClockSkewUs)
            return skip(history, kWrittenMeanwhile);
        if (versioning_.excludes(history.key()))
            return skip(history, "the service keeps no versions of this key, so a change could not be undone");
        if (step == RewindStep::kMayHaveExpired)
            return skip(history, "its version of that time, if it had one, may have expired", true);
        if (step == RewindStep::kWasNotVersioned)
            return skip(history, "it was written without versioning, which replaced any version of that time", true);
        const KeyRewinder rewinder(scope_, history, options_.dry_run);
        const KeyOutcome outcome =
            step == RewindStep::kRestore ? rewinder.restore(part_threads) : rewinder.add_delete_marker();
        outcome == KeyOutcome::kWrittenMeanwhile ? skip(history, kWrittenMeanwhile) : count(history, outcome);
    }

    void drop_unchanged(std::vector<KeyHistory>* histories) {
        const MutexLock lock(mutex_);
        counts_.unchanged += std::erase_if(*histories, [this](const KeyHistory& history) REQUIRES(mutex_) {
            counts_.in_same_second += history.has_later_in_same_second();
            return step_for(history) == RewindStep::kNone;
        });
    }

    void skip(const KeyHistory& history, std::string_view why, bool lacks_history = false) {
        const MutexLock lock(mutex_);
        ++counts_.skipped;
        counts_.without_history += lacks_history;
        print_rewind_notice(str_cat("skipping ", address_of(history), ": ", why));
    }

    void count(const KeyHistory& history, KeyOutcome outcome) {
        const MutexLock lock(mutex_);
        if (outcome == KeyOutcome::kUnchanged) return static_cast<void>(++counts_.unchanged);
        const bool is_deleted = outcome == KeyOutcome::kDeleted;
        ++(is_deleted ? counts_.deleted : counts_.restored);
        if (!is_deleted) counts_.restored_bytes += history.wanted()->size;
        counts_.without_lock += outcome == KeyOutcome::kRestoredWithoutLock;
        counts_.with_null_version += history.wanted() && history.has_later_null();
        if (options_.quiet) return;
        const std::string line =
            str_cat(options_.dry_run ? "(dry run) " : "", is_deleted ? "delete: " : "restore: ", address_of(history));
        std::puts(one_line(line).c_str());
    }

    std::string address_of(const KeyHistory& history) const {
        return str_cat("s3://", scope_.bucket, "/", history.key());
    }

    void print_summary() const {
        const MutexLock lock(mutex_);
        if (!options_.quiet) {
            const char* tense = options_.dry_run ? " would be " : " ";
            std::puts(str_cat(counts_.restored, " objects (", format_bytes(counts_.restored_bytes), ")", tense,
                              "restored, ", counts_.deleted, tense, "deleted, ", counts_.unchanged, " unchanged, ",
                              counts_.skipped, " skipped, ", counts_.failed, " failed")
                          .c_str());
        }
        const auto mention = [](uint64_t count, std::string_view text) {
            if (count != 0) print_rewind_notice(str_cat(count, text));
        };
        mention(counts_.without_history,
                " keys have no version of that time, and may or may not have existed. --force deletes them");
        mention(counts_.with_null_version,
                " keys were written while versioning was suspended, which may have replaced a version of that time");
        mention(counts_.without_lock, " objects have their retention or legal hold only on the earlier version");
        mention(
            counts_.in_same_second,
            str_cat(
                " keys were written within the second of --to, which counts as later. To keep these writes, use --to=",
                rewind_time_text(whole_seconds(to_us_) + kSecondUs)));
        const uint64_t expired_us = expiry_.any_expired_until_us(scope_.path, listed_at_us_ + kSecondUs);
        if (expired_us <= to_us_) return;
        print_rewind_notice(str_cat(
            "warning: ",
            expiry_.is_assumed() ? "the lifecycle rules cannot be read (permission denied), and" : "a lifecycle rule",
            " may have expired versions that were replaced before ", rewind_time_text(whole_seconds(expired_us)),
            ". An object whose versions have all expired can be neither restored nor named"));
    }

    const Place scope_;
    const RewindOptions options_;
    BucketVersioning versioning_;
    const uint64_t began_us_;  // The whole second at which the rewind begins, by the service's clock.
    const uint64_t to_us_;
    const VersionExpiry expiry_;
    uint64_t listed_at_us_ = 0;  // Of the page in progress.
    mutable ThreadMutex mutex_;
    RewindCounts counts_ GUARDED_BY(mutex_);
};

}  // namespace

void rewind_bucket(const Place& scope, const RewindOptions& options) {
    parse_rewind_time(options.to, 0);  // A usage error comes before any request.
    BucketRewind(scope, options).run();
}

}  // namespace sandstore::s3
