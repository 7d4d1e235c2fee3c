#include "services/feed/jobs/replica_order.h"

#include <algorithm>
#include <utility>

#include "runtime/check.h"
#include "runtime/planted.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kWaitInSlotUs = 500'000;

}  // namespace

ReplicaOrder::ReplicaOrder(const RunningRule& running, UnsentData& unsent, Queue queue)
    : running_(running), unsent_(unsent), queue_(std::move(queue)) {}

std::shared_ptr<uint64_t> ReplicaOrder::reserve() {
    reserved_.insert(++places_);
    unsent_.note_tree();
    return {new uint64_t(places_), [this](const uint64_t* place) {
                reserved_.erase(*place);
                delete place;
                queue_.advanced.notify_all();
            }};
}

void ReplicaOrder::move(const std::string& key, uint64_t place, std::optional<DataTraits> data) {
    Queued& queued = keys_.at(key);
    if (queued.data) by_size_.erase({queued.data->size, queued.place, key});
    queued.place = place;
    queued.data = std::move(data);
    if (queued.data) by_size_.emplace(queued.data->size, place, key);
    SANDSTORE_CHECK(by_size_.size() <= keys_.size(), by_size_.size(), " sizes of ", keys_.size(), " keys");
}

void ReplicaOrder::note_queued(const std::string& key, const Evidence& evidence, uint64_t reserved) {
    const Queued& queued = keys_[key];
    if (evidence.is_recorded || reserved != 0 || queued.place == 0) {  // A scan leaves the order of changes as it is.
        const DataTraits unread{.size = kUnread};
        move(key, std::max(queued.place, reserved != 0 ? reserved : ++places_),
             evidence.due_delete != 0 ? queued.data : unread);
    }
    // In another rotation, the key that it waits for has moved back too.
    if (!evidence.moved_to.empty() && waiting_.contains(key)) waiting_.at(key).place = queued.place;
    if (evidence.due_delete == 0) unsent_.note_queued(key);
}

void ReplicaOrder::note_read(const std::string& key, uint64_t place, std::optional<DataTraits> unsent) {
    if (place_of(key) == place) move(key, place, std::move(unsent));
    queue_.advanced.notify_all();
}

void ReplicaOrder::note_done(const std::string& key) {
    move(key, 0, std::nullopt);
    keys_.erase(key);
    unsent_.note_done(key);
}

// Keys wait only for earlier ones, so they never wait in a cycle.
ReplicaOrder::Need ReplicaOrder::need_for(const DataTraits& data, uint64_t before, bool counts_failing) const {
    if (data.size == 0 || planted("replicas-change-in-any-order")) return Need::kNo;
    if (counts_failing && queue_.has_dropped_keys()) return Need::kLasting;
    if (!reserved_.empty() && *reserved_.begin() < before) return Need::kLasting;
    for (const uint64_t size : {data.size, kUnread}) {
        const auto end = by_size_.lower_bound({size, before, ""});
        for (auto at = by_size_.lower_bound({size, 0, ""}); at != end; ++at) {
            const std::string& key = std::get<2>(*at);
            const Pace pace = queue_.pace_of(key);
            const bool is_failing = pace == Pace::kFailing, is_slow = pace != Pace::kSoon;
            // A large file that changes while it is sent stays unread for long, and must not hold up all others.
            if (!counts_failing && (size == kUnread ? is_slow : is_failing)) continue;
            DataTraits unsent = keys_.at(key).data.value();
            // A copy has a time of its own, and no wait for earlier changes covers one that fails. But at a full
            // target, files of one size must not keep each other from freeing space.
            if (is_failing && !running_.target.is_full() && !planted("copies-have-another-time"))
                unsent.file_time_us.reset();
            if (size == kUnread || data.may_equal(unsent)) return is_slow ? Need::kLasting : Need::kSoonOver;
        }
    }
    return Need::kNo;
}

Task<bool> ReplicaOrder::stays_needed(DataTraits data, uint64_t before, bool counts_failing) {
    const Deadline deadline(running_.site.router, kWaitInSlotUs);
    while (need_for(data, before, counts_failing) == Need::kSoonOver && !deadline.has_passed())
        co_await queue_.advanced.wait(deadline);
    co_return need_for(data, before, counts_failing) != Need::kNo;
}

Task<bool> ReplicaOrder::must_wait(const Replica& replica, uint64_t place) {
    if (keys_.at(replica.key).has_waited) co_return false;
    const bool is_needed = co_await stays_needed(replica.data, place, false);
    if (!is_needed) co_return false;
    keys_.at(replica.key).has_waited = true;
    waiting_[replica.key] = {replica.data, place};
    co_return true;
}

std::vector<std::string> ReplicaOrder::take_free() {
    std::vector<std::string> keys;
    for (const auto& [key, waiting] : waiting_) {
        if (need_for(waiting.data, waiting.place, false) == Need::kNo) keys.push_back(key);
    }
    for (const std::string& key : keys) waiting_.erase(key);
    return keys;
}

}  // namespace sandstore::feed
