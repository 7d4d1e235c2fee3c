// Follows a subscription in all groups of its source, and hands the records to a consumer: at least once, and for each
// key in order. After a split, a merge or a restart of the reader, the records that were not acknowledged come again.
// It retries for as long as it lives, and lets idle groups sleep.
#pragma once

#include "services/feed/journal_client.h"

namespace sandstore::feed {

// A batch is acknowledged when no copy of its receipt, or of an earlier one from the same group, is left.
using Receipt = std::shared_ptr<void>;

struct Batch {
    std::vector<pb::JournalRecord> records;
    std::vector<pb::JournalRecord> unserved;  // Of paths that cannot be keys.
    bool has_gap = false;                     // Changes before these are lost.
    bool is_rewound = false;                  // See pb::Subscription.
    Receipt receipt;
};

class JournalReader {
 public:
    struct Consumer {
        // Batches of different ranges come concurrently. If the task throws or is destroyed, its batch comes again.
        std::function<Task<>(Batch batch)> take;
        // Whether a group that has lost the subscription gets a new one, which begins with a gap. Null: it does.
        std::function<Task<bool>()> may_resubscribe = {};
    };

    // The router must outlive it. Destroy it before dropping the receipts of unfinished work.
    JournalReader(cluster::Router& router, Feed feed, Consumer consumer);
    ~JournalReader();

    bool has_taken(const pb::JournalPage& end) const;  // The consumer has all that this page's group had recorded.
    uint64_t backlog() const;                          // Unacknowledged records, as of the last reads.
    bool has_gap_ahead() const;                        // Records were dropped while the consumer was busy.
    uint64_t lag_us() const;                           // The age of the oldest batch that the consumer still has.
    std::string failure() const;                       // Of a group that has been unreadable for a while. Empty: none.

 private:
    class GroupReader;

    Task<> follow_groups();
    void use_groups(const std::vector<pb::Group>& groups);

    cluster::Router& router_;
    const Feed feed_;
    const Consumer consumer_;
    std::string lookup_error_;
    ConditionVariable moved_;
    std::map<uint32_t, std::unique_ptr<GroupReader>> groups_;
    Task<> follower_;
};

}  // namespace sandstore::feed
