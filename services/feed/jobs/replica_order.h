// Only for a target without versions: the order among a rule's queued keys. A replica is neither replaced nor deleted
// while a key that was queued earlier may still need its data, as after a rename. That saves most spares
// (spare_keeper.h), which cover all other cases. It also passes the queue's events on to the surveys.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "services/feed/jobs/running_rule.h"
#include "services/feed/jobs/unsent_data.h"

namespace sandstore::feed {

class ReplicaOrder {
 public:
    enum class Pace : uint8_t { kSoon, kSlow, kFailing };  // When a queued key can be expected to arrive.
    struct Queue {
        std::function<Pace(const std::string& key)> pace_of;
        std::function<bool()> has_dropped_keys;  // Nothing is known of their data.
        ConditionVariable& advanced;             // Notified whenever a key has been read or has ended an attempt.
    };

    // All must outlive it.
    ReplicaOrder(const RunningRule& running, UnsentData& unsent, Queue queue);

    // Takes a place in the order for keys that are not known yet. Destroy it once they are added, and before this.
    std::shared_ptr<uint64_t> reserve();
    // `reserved`: a place from reserve(), or 0 for the last.
    void note_queued(const std::string& key, const Evidence& evidence, uint64_t reserved);
    uint64_t place_of(const std::string& key) const { return keys_.at(key).place; }
    // `unsent`: the data that the source has for the key and the target lacks. It is ignored if the key has been queued
    // again since it had that place.
    void note_read(const std::string& key, uint64_t place, std::optional<DataTraits> unsent);
    void note_attempt(const std::string& key) { unsent_.note_attempt(key); }
    void note_served(const std::string& key) { keys_.at(key).has_waited = false; }  // It may be queued again already.
    void note_done(const std::string& key);
    uint64_t gaps() const { return unsent_.gaps(); }

    // Returns true if the replica must not be replaced yet. take_free() returns its key when it may.
    Task<bool> must_wait(const Replica& replica, uint64_t place);
    bool is_waiting(const std::string& key) const { return waiting_.contains(key); }
    void cancel_wait(const std::string& key) { waiting_.erase(key); }
    std::vector<std::string> take_free();
    // Whether the replica must not be deleted yet. Unlike a replacement, a delete also waits for failing keys.
    Task<bool> must_stay(const Replica& replica, uint64_t place) { return stays_needed(replica.data, place, true); }

 private:
    enum class Need : uint8_t { kNo, kSoonOver, kLasting };
    static constexpr uint64_t kUnread = UINT64_MAX;  // As a size.

    struct Queued {
        uint64_t place = 0;
        std::optional<DataTraits> data;  // What the key has yet to bring to the target.
        bool has_waited = false;         // A key waits once. After that, a spare keeps its replica.
    };
    struct Waiting {
        DataTraits data;
        uint64_t place = 0;
    };

    void move(const std::string& key, uint64_t place, std::optional<DataTraits> data);
    Need need_for(const DataTraits& data, uint64_t before, bool counts_failing) const;
    Task<bool> stays_needed(DataTraits data, uint64_t before, bool counts_failing);

    const RunningRule& running_;
    UnsentData& unsent_;
    const Queue queue_;
    std::map<std::string, Queued> keys_;
    std::set<std::tuple<uint64_t, uint64_t, std::string>> by_size_;  // Size, place and key of each that has data.
    std::set<uint64_t> reserved_;
    std::map<std::string, Waiting> waiting_;  // Replicas that are to be replaced once no earlier key needs them.
    uint64_t places_ = 0;                     // The last place that was given.
};

}  // namespace sandstore::feed
