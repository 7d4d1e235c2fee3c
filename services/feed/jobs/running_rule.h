// What the parts of a running replication rule share.
#pragma once

#include <cstddef>

#include "runtime/async/scope_exit.h"
#include "runtime/check.h"
#include "services/feed/jobs/job.h"
#include "services/feed/jobs/remote_bucket.h"
#include "services/feed/journal_reader.h"

namespace sandstore::feed {

// It outlives the parts and their tasks, and what it refers to outlives it.
class RunningRule {
 public:
    RunningRule(const JobContext& context, const ReplicationRule& definition, RuleProgress& state, RemoteBucket& bucket)
        : job(context),
          site(context.site),
          rule(definition),
          progress(state),
          target(bucket),
          keeps_versions(bucket.keeps_versions()) {}
    RunningRule(const RunningRule&) = delete;
    RunningRule& operator=(const RunningRule&) = delete;
    // NOLINTNEXTLINE(bugprone-exception-escape): a task that is left would use freed memory, so the process must stop.
    ~RunningRule() { SANDSTORE_CHECK(tasks_ == 0, tasks_, " tasks outlive the replication rule ", job.name); }

    // Every task that no other task of the rule awaits holds the result for as long as it exists.
    [[nodiscard]] auto count_task() const {
        ++tasks_;
        return ScopeExit([this] { --tasks_; });
    }

    const JobContext& job;
    Site& site;
    const ReplicationRule& rule;
    RuleProgress& progress;  // Stored with each renewal of the lease, and by job.save().
    RemoteBucket& target;
    // The target keeps what is overwritten or deleted. When that changes, the job starts the rule again.
    const bool keeps_versions;

 private:
    mutable size_t tasks_ = 0;
};

// Why a key is compared. The stronger the evidence, the more may be done to its replica.
struct Evidence {
    enum class Removal : uint8_t {
        kNone,
        kWithTree,  // A directory above it was removed. The file itself may have been deleted long before.
        kRecorded,
        kPruned,  // The operator wants extra objects deleted.
    };

    // For a key in the directory that this is about.
    Evidence below(const std::string& rest) const {
        Evidence evidence = *this;
        if (!moved_to.empty()) evidence.moved_to += rest;
        if (!moved_from.empty()) evidence.moved_from += rest;
        return evidence;
    }

    bool may_have_changed = false;  // The journal has a record or a gap. Otherwise a newer replica is not replaced.
    bool is_recorded = false;       // Otherwise the source is verified before a replica is replaced.
    bool is_new_change = false;     // The source has changed since the job began, so no earlier job has sent that.
    Removal removal = Removal::kNone;
    std::string moved_to = {};    // The removal is a rename to this key.
    std::string moved_from = {};  // A key whose replica may have the same data.
    uint64_t due_delete = 0;      // The version of the key's pending delete, which is to be carried out now.
    bool is_confirmed = false;    // The operator has confirmed that delete.
    uint64_t new_version = 0;     // A two-way rule can send this version without a comparison. 0: none.
};

// Waits for room in the queue, and adds a key. The queue holds the receipt until the key is done or set aside.
using KeySink = std::function<Task<>(std::string key, Evidence evidence, Receipt receipt)>;

}  // namespace sandstore::feed
