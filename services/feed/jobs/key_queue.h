// The keys of a replication rule that are to be compared. Large objects have their own queue, so that they delay no
// small ones. A replica is neither replaced nor deleted while a key that was queued earlier may still need its data,
// as after a rename. That order saves most spares (spare_keys.h), which cover all other cases.
#pragma once

#include "runtime/async/job_runner.h"
#include "services/feed/jobs/object_copier.h"

namespace sandstore::feed {

class KeyQueue {
 public:
    static constexpr size_t kKeysMax = 8192;

    // All must outlive it.
    KeyQueue(const RunningRule& running, SiteComparer& comparer, ObjectCopier& copier, UnsentData& unsent);

    // Takes a place in the order for keys that are not known yet. Destroy it once they are added, and before this.
    std::shared_ptr<uint64_t> reserve();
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
    enum class Need : uint8_t { kNo, kSoonOver, kLasting };
    static constexpr uint64_t kUnread = UINT64_MAX;  // As a size.

    struct Wanted {
        Evidence evidence;
        std::vector<Receipt> receipts;  // One for each request to compare the key.
        uint64_t place = 0;
        std::optional<DataTraits> data;  // That the source has for the key.
        std::string attempt_id;
        bool has_waited = false;
        bool is_refused = false;                      // By the target.
        std::optional<Deadline> throttling_patience;  // Starts when the target first asks for a later attempt.
    };
    struct Waiting {
        DataTraits data;
        uint64_t place = 0;
    };

    size_t failing() const { return small_.set_aside().size() + large_.set_aside().size(); }
    void place(const std::string& key, uint64_t place, std::optional<DataTraits> data);
    Need need_for(const DataTraits& data, uint64_t before, bool counts_failing) const;
    Task<bool> stays_needed(DataTraits data, uint64_t before, bool counts_failing);
    Task<bool> must_stay(const Replica& replica, uint64_t before, bool is_confirmed);
    Task<> sync(bool is_large, std::string key);
    Task<Step> try_step(std::string key, bool is_large);
    Task<Step> step(std::string key, bool is_large);

    const RunningRule running_;
    SiteComparer& comparer_;
    ObjectCopier& copier_;
    UnsentData& unsent_;
    std::map<std::string, Wanted> wanted_;
    size_t receipts_ = 0;                                            // Of all these.
    std::set<std::tuple<uint64_t, uint64_t, std::string>> by_size_;  // Size, place and key of those that have data.
    std::set<uint64_t> reserved_;
    std::map<std::string, Waiting> waiting_;  // Replicas that are to be replaced once no earlier key needs them.
    uint64_t places_ = 0;
    uint64_t dropped_ = 0;
    bool is_stopped_ = false;
    ConditionVariable advanced_;
    ItemQueue small_;
    ItemQueue large_;
};

}  // namespace sandstore::feed
