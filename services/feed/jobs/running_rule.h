// What the parts of a running replication rule share. All of it outlives them.
#pragma once

#include "services/feed/jobs/job.h"
#include "services/feed/jobs/remote_bucket.h"
#include "services/feed/journal_reader.h"

namespace sandstore::feed {

struct RunningRule {
    const JobContext& job;
    Site& site;
    const ReplicationRule& rule;
    RuleProgress& progress;  // Stored with each renewal of the lease, and by job.save().
    RemoteBucket& target;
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
    Removal removal = Removal::kNone;
    std::string moved_to = {};    // The removal is a rename to this key.
    std::string moved_from = {};  // A key whose replica may have the same data.
    uint64_t due_delete = 0;      // The version of the key's pending delete, which is to be carried out now.
    bool is_confirmed = false;
};

// Waits for room in the queue, and adds a key. The queue holds the receipt until the key is done or set aside.
using KeySink = std::function<Task<>(std::string key, Evidence evidence, Receipt receipt)>;

}  // namespace sandstore::feed
