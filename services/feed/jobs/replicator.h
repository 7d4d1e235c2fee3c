// A running replication rule (docs/design/change-feed.md). It turns the journal's records into keys to compare, and
// releases pending deletes once all earlier changes have arrived.
#pragma once

#include "services/feed/jobs/rule_scanner.h"

namespace sandstore::feed {

class Replicator {
 public:
    // All must outlive it. It takes the simple path if the target keeps versions now.
    Replicator(const JobContext& job, const ReplicationRule& rule, RuleProgress& progress, RemoteBucket& target,
               bool may_be_rolled_back);

    bool has_lost_source() const { return keys_.is_stopped(); }  // It was restored or recovered.
    bool relies_on_versions() const { return running_.keeps_versions; }
    void follow(const RuleRequests& requests);
    void request_scan() { scanner_.request_full(false); }  // The target may have lost data.
    void describe(pb::FeedStatus* status);

 private:
    // A directory that has come or gone. Its keys are listed at the source or the target.
    struct Tree {
        std::string below;
        Evidence evidence;
        Receipt receipt;
        std::shared_ptr<uint64_t> place;
    };
    struct Moment {
        uint64_t cluster_us = 0;
        uint64_t rule_us = 0;
        uint64_t wall_us = 0;
    };

    std::unique_ptr<SpareKeeper> make_spare_keeper();
    Task<> take(Batch batch);
    void take_record(const pb::JournalRecord& record, const pb::JournalRecord* other_half, const Batch& batch);
    Task<bool> note_lost_source();
    bool has_queued(const pb::JournalPage& end) const;
    void note_scan_end();
    void note_news();
    Task<> repeat(Task<> (Replicator::*round)(), std::string* error);
    Task<> list_tree();
    Task<> await_arrival();
    Task<> settle();
    Task<> sweep(PendingDeletes::Arrival arrival);

    const RunningRule running_;  // It is destroyed last, and then checks that no task is left.
    const uint64_t started_us_;  // By the wall clock.
    cluster::Router& router_;
    RuleProgress& progress_;
    SiteComparer comparer_;
    PendingDeletes deletes_;
    std::unique_ptr<SpareKeeper> spares_;  // Null if the target keeps versions.
    ObjectCopier copier_;
    std::unique_ptr<PairCopier> pair_;  // Null unless the rule is two-way. It then does the work of `copier_`.
    KeyQueue keys_;
    RuleScanner scanner_;
    std::deque<Tree> trees_;
    std::string tree_error_;
    std::string settle_error_;
    uint64_t settle_us_ = 0;  // By the rule's clock.
    Moment written_;          // All writes before it have arrived, also those to open files.
    Moment awaited_;          // The next value of `written_`.
    ConditionVariable news_;
    std::vector<Task<>> loops_;
    JournalReader reader_;
};

}  // namespace sandstore::feed
