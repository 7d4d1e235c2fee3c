// The scans of a running replication rule, which find what the journal does not name. One runs at the start, after a
// gap or a possible rollback, on request, and periodically. It queues the source's keys and counts extra objects. Only
// a scan that the operator has asked to prune leads to deletes.
#pragma once

#include "services/feed/jobs/key_queue.h"

namespace sandstore::feed {

class RuleScanner {
 public:
    // All must outlive it. `pair` is null unless the rule is two-way. `on_end` is called after each scan.
    RuleScanner(const RunningRule& running, SiteComparer& comparer, PairCopier* pair, KeyQueue& keys,
                std::function<void()> on_end);

    // The pause after a periodic scan of so many keys: a day, or longer in proportion to the scan.
    static uint64_t pause_after_us(uint64_t duration_us, uint64_t keys);

    // A scan in progress is not restarted, so that it ends however often one is requested. Only the periodic one gives
    // way, to a scan after a gap.
    void request_full(bool has_gap);  // Changes may be missing until it ends.
    RuleScan& request_quick();
    void follow(const RuleRequests& requests);

    std::optional<uint64_t> behind_since_us() const;
    bool is_busy() const;  // Other than with the periodic scan.
    bool has_gap() const;
    bool has_listed(bool only_after_gap) const;  // All keys that may be missing have been queued.
    const std::string& error() const { return error_; }

 private:
    Task<> keep_scanning();
    Task<> scan_all();
    Task<bool> scan_page(RuleScan* scan, Receipt receipt);  // Returns whether more follow.
    Task<bool> scan_page_of_pair(RuleScan* scan, Receipt receipt);
    Task<std::vector<std::string>> extra_keys(const ListedPage& page, std::string after);
    bool may_differ(const ListedPage::Pair& pair) const;

    const RunningRule& running_;
    RuleProgress& progress_;
    SiteComparer& comparer_;
    PairCopier* const pair_;
    KeyQueue& keys_;
    const std::function<void()> on_end_;
    std::string error_;
    uint64_t pause_us_ = pause_after_us(0, 0);  // Not stored: after a restart it is a day again.
    uint64_t scanned_keys_ = 0;                 // Of the running scan, by this process.
    bool is_listed_ = false;                    // The running scan only waits for its keys.
    ConditionVariable requested_;
    Task<> runner_ = keep_scanning();
};

}  // namespace sandstore::feed
