// The keys of a replication rule that are to be compared. Large objects have their own queue, so that they delay no
// small ones. If the target keeps versions, the keys are independent. Otherwise a ReplicaOrder makes some wait.
#pragma once

#include "runtime/async/job_runner.h"
#include "services/feed/jobs/object_copier.h"
#include "services/feed/jobs/pair_copier.h"
#include "services/feed/jobs/replica_order.h"

namespace sandstore::feed {

class KeyQueue {
 public:
    static constexpr size_t kKeysMax = 8192;

    // All must outlive it. `spares` is null if the target keeps versions, and `pair` unless the rule is two-way.
    KeyQueue(const RunningRule& running, SiteComparer& comparer, ObjectCopier& copier, SpareKeeper* spares,
             PairCopier* pair);

    // As ReplicaOrder::reserve(). Without an order, the place is 0.
    std::shared_ptr<uint64_t> reserve() { return order_ ? order_->reserve() : std::make_shared<uint64_t>(0); }
    // Holds the receipt until the key is done or set aside. `reserved`: a place from reserve(), or 0 for the last.
    void add(const std::string& key, const Evidence& evidence, const Receipt& receipt, uint64_t reserved = 0);
    void add_again(const std::string& below, const Evidence& evidence, const Receipt& receipt);  // The queued keys.
    // As a KeySink. Changes from the journal wait behind only a few of these keys.
    Task<> add_slowly(uint64_t reserved, std::string key, Evidence evidence, Receipt receipt);
    Task<> wait_for_room(size_t keys_max);
    Task<bool> wait_for_progress() { return advanced_.wait(Deadline(running_.site.router)); }
    void stop() { is_stopped_ = true; }  // Nothing more is written.
    bool is_stopped() const { return is_stopped_; }

    void tick();  // Call about once a second. It updates the failures in the progress.
    size_t backlog() const { return wanted_.size() - std::min(wanted_.size(), failing()); }
    size_t set_aside() const { return failing() + dropped_; }
    // Whether failing keys were dropped for lack of room. The scan that calls this finds them again.
    bool take_has_dropped() { return std::exchange(dropped_, 0) != 0; }
    std::string outage() const { return small_.outage().empty() ? large_.outage() : small_.outage(); }
    std::string failure() const { return small_.failure().empty() ? large_.failure() : small_.failure(); }

 private:
    enum class Step : uint8_t { kDone, kLarge, kWaits };

    struct Wanted {
        Evidence evidence;
        std::vector<Receipt> receipts;                // One for each request to compare the key.
        std::string attempt_id;                       // See ObjectCopier::Attempt.
        bool is_refused = false;                      // The target refuses the data that the source has for the key.
        std::optional<Deadline> throttling_patience;  // Starts when the target first asks for a later attempt.
        PairWork pair_work;
    };

    size_t failing() const { return small_.set_aside().size() + large_.set_aside().size(); }
    ReplicaOrder::Pace pace_of(const std::string& key) const;
    Task<bool> must_stay(const Replica& replica, uint64_t place, bool is_confirmed);
    Task<> sync(bool is_large, std::string key);
    Task<Step> try_step(std::string key, bool is_large);
    Task<Step> step(std::string key, bool is_large);
    Task<Step> step_of_pair(std::string key, bool is_large);

    const RunningRule& running_;
    SiteComparer& comparer_;
    ObjectCopier& copier_;
    PairCopier* const pair_;
    std::map<std::string, Wanted> wanted_;
    size_t receipts_ = 0;   // The sum over `wanted_`.
    uint64_t dropped_ = 0;  // Failing keys for which there was no room.
    bool is_stopped_ = false;
    ConditionVariable advanced_;
    std::optional<ReplicaOrder> order_;  // Only for a target without versions.
    ItemQueue small_;
    ItemQueue large_;
};

}  // namespace sandstore::feed
