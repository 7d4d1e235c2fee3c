#include "services/feed/jobs/key_queue.h"

#include "runtime/async/scope_exit.h"
#include "runtime/planted.h"
#include "runtime/text/escape_utf8.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/feed/jobs/upload_retries.h"

namespace sandstore::feed {
namespace {

constexpr ItemQueue::Options kSmallCopies{.slots = 32, .longest_retry_us = 60'000'000};
constexpr ItemQueue::Options kLargeCopies{.slots = 4, .longest_retry_us = 60'000'000};
constexpr size_t kScannedAheadMax = 128;
constexpr size_t kKeysSetAsideMax = 10'000;
constexpr uint64_t kWaitInSlotUs = 500'000;
constexpr size_t kAttemptIdBytes = 8;

}  // namespace

KeyQueue::KeyQueue(const RunningRule& running, SiteComparer& comparer, ObjectCopier& copier, UnsentData& unsent)
    : running_(running),
      comparer_(comparer),
      copier_(copier),
      unsent_(unsent),
      small_(running.site.router, kSmallCopies, std::bind_front(&KeyQueue::sync, this, false)),
      large_(running.site.router, kLargeCopies, std::bind_front(&KeyQueue::sync, this, true)) {}

void KeyQueue::add(const std::string& key, const Evidence& evidence, const Receipt& receipt, uint64_t reserved) {
    if (!is_replicated(running_.rule, key)) return;
    Wanted& wanted = wanted_[key];
    Evidence& all = wanted.evidence;
    all.may_have_changed |= evidence.may_have_changed;
    all.is_recorded |= evidence.is_recorded;
    all.removal = std::max(all.removal, evidence.removal);
    if (evidence.removal != Evidence::Removal::kNone) all.moved_to = evidence.moved_to;
    if (!evidence.moved_from.empty()) all.moved_from = evidence.moved_from;
    all.due_delete = evidence.due_delete;
    all.is_confirmed = evidence.is_confirmed;
    if (evidence.is_recorded || reserved != 0 || wanted.place == 0) {  // A scan leaves the order of changes as it is.
        const DataTraits unread{.size = kUnread};
        place(key, std::max(wanted.place, reserved != 0 ? reserved : ++places_),
              evidence.due_delete != 0 ? wanted.data : unread);
    }
    // In another rotation, the key that it waits for has moved back too.
    if (!evidence.moved_to.empty() && waiting_.contains(key)) waiting_.at(key).place = wanted.place;
    if (evidence.due_delete == 0) unsent_.note_queued(key);
    wanted.receipts.push_back(receipt);
    ++receipts_;
    (large_.contains(key) ? large_ : small_).add(key);
}

void KeyQueue::add_again(const std::string& below, const Evidence& evidence, const Receipt& receipt) {
    for (auto at = wanted_.lower_bound(below); at != wanted_.end() && at->first.starts_with(below); ++at) {
        const Wanted& wanted = at->second;
        if (wanted.evidence.removal < evidence.removal || wanted.receipts.empty() || wanted.receipts.back() != receipt)
            add(at->first, evidence.below(at->first.substr(below.size())), receipt);
    }
}

Task<> KeyQueue::add_slowly(uint64_t reserved, std::string key, Evidence evidence, Receipt receipt) {
    co_await wait_for_room(kScannedAheadMax);
    add(key, evidence, receipt, reserved);
}

// Waiting keys may wait for the keys of a scan, so a scan always continues when nothing else runs.
Task<> KeyQueue::wait_for_room(size_t keys_max) {
    const auto is_stalled = [&] { return keys_max < kKeysMax && small_.size() + large_.size() == failing(); };
    while (!is_stalled() && (small_.size() - small_.set_aside().size() >= keys_max || receipts_ >= kKeysMax + keys_max))
        co_await wait_for_progress();
}

void KeyQueue::tick() {
    std::erase_if(waiting_, [this](const auto& one) {
        const bool is_free = need_for(one.second.data, one.second.place, false) == Need::kNo;
        if (is_free) small_.add(one.first);
        return is_free;
    });
    RuleProgress& progress = running_.progress;
    if (set_aside() == 0 && !progress.scan && !progress.next_scan)
        progress.has_set_aside = progress.has_changes_aside = false;
    progress.failures.clear();
    for (const ItemQueue* queue : {&small_, &large_}) {
        for (auto at = queue->set_aside().begin();
             at != queue->set_aside().end() && progress.failures.size() < kListedFailuresMax; ++at)
            progress.failures[escape_invalid_utf8(running_.rule.prefix + at->first)] = escape_invalid_utf8(at->second);
    }
}

// --- Order

std::shared_ptr<uint64_t> KeyQueue::reserve() {
    reserved_.insert(++places_);
    unsent_.note_tree();
    return {new uint64_t(places_), [this](const uint64_t* place) {
                reserved_.erase(*place);
                delete place;
                advanced_.notify_all();
            }};
}

void KeyQueue::place(const std::string& key, uint64_t place, std::optional<DataTraits> data) {
    Wanted& wanted = wanted_.at(key);
    if (wanted.data) by_size_.erase({wanted.data->size, wanted.place, key});
    wanted.place = place;
    wanted.data = std::move(data);
    if (wanted.data) by_size_.emplace(wanted.data->size, place, key);
}

// Keys wait only for earlier ones, so they never wait in a cycle.
KeyQueue::Need KeyQueue::need_for(const DataTraits& data, uint64_t before, bool counts_failing) const {
    if (data.size == 0 || planted("replicas-change-in-any-order")) return Need::kNo;
    if (counts_failing && dropped_ != 0) return Need::kLasting;
    if (!reserved_.empty() && *reserved_.begin() < before) return Need::kLasting;
    for (const uint64_t size : {data.size, kUnread}) {
        const auto end = by_size_.lower_bound({size, before, ""});
        for (auto at = by_size_.lower_bound({size, 0, ""}); at != end; ++at) {
            const std::string& key = std::get<2>(*at);
            const bool is_failing = small_.is_set_aside(key) || large_.is_set_aside(key);
            const bool is_slow = is_failing || !small_.contains(key);
            // A large file that changes while it is sent stays unread for long, and must not hold up all others.
            if (!counts_failing && (size == kUnread ? is_slow : is_failing)) continue;
            DataTraits unsent = wanted_.at(key).data.value();
            // A copy has a time of its own, and no wait for earlier changes covers one that fails. But at a full
            // target, files of one size must not keep each other from freeing space.
            if (is_failing && !running_.target.is_full() && !planted("copies-have-another-time"))
                unsent.file_time_us.reset();
            if (size == kUnread || data.may_equal(unsent)) return is_slow ? Need::kLasting : Need::kSoonOver;
        }
    }
    return Need::kNo;
}

Task<bool> KeyQueue::stays_needed(DataTraits data, uint64_t before, bool counts_failing) {
    const Deadline deadline(running_.site.router, kWaitInSlotUs);
    while (need_for(data, before, counts_failing) == Need::kSoonOver && !deadline.has_passed())
        co_await advanced_.wait(deadline);
    co_return need_for(data, before, counts_failing) != Need::kNo;
}

// A change that the target refuses has not arrived, and may be what replaces the replica, such as a compressed copy.
// But where a file has become a directory or the reverse, the replica itself is the reason for the refusal.
Task<bool> KeyQueue::must_stay(const Replica& replica, uint64_t before, bool is_confirmed) {
    bool has_refused = false, is_in_the_way = false;
    for (const ItemQueue* queue : {&small_, &large_}) {
        for (const auto& [key, error] : queue->set_aside()) {
            const auto wanted = wanted_.find(key);
            if (wanted == wanted_.end() || !wanted->second.is_refused || !wanted->second.data) continue;
            has_refused |= wanted->second.evidence.may_have_changed && !planted("replicas-change-in-any-order");
            is_in_the_way |= key.starts_with(replica.key + "/") || replica.key.starts_with(key + "/");
        }
    }
    if (is_confirmed && is_in_the_way) co_return false;
    if (has_refused && !is_confirmed && !is_in_the_way) co_return true;
    co_return co_await stays_needed(replica.data, before, true);
}

// --- One key

Task<> KeyQueue::sync(bool is_large, std::string key) {
    const ScopeExit notify([this] { advanced_.notify_all(); });
    if (!wanted_.contains(key)) co_return;
    if (!is_large && large_.contains(key)) co_return large_.add(key);
    Wanted& wanted = wanted_.at(key);
    const size_t covered = wanted.receipts.size();
    std::exception_ptr failure;
    try {
        const Step next = co_await try_step(key, is_large);
        if (next == Step::kLarge) large_.add(key);
        if (next != Step::kDone) co_return;
    } catch (const Outage&) {
        throw;
    } catch (const std::exception&) {
        if (!(is_large ? large_ : small_).is_set_aside(key)) throw;
        failure = std::current_exception();
    }
    if (failure && covered != 0) {
        running_.progress.has_set_aside = true;
        if (wanted.evidence.may_have_changed) running_.progress.has_changes_aside = true;
        co_await running_.job.save();
    }
    wanted.receipts.erase(wanted.receipts.begin(), wanted.receipts.begin() + static_cast<ptrdiff_t>(covered));
    receipts_ -= covered;
    if (failure && failing() <= kKeysSetAsideMax) std::rethrow_exception(failure);
    if (failure) ++dropped_;
    wanted.has_waited = false;
    wanted.throttling_patience.reset();
    wanted.attempt_id.clear();
    if (!wanted.receipts.empty()) co_return;
    place(key, 0, std::nullopt);
    wanted_.erase(key);
    unsent_.note_done(key);
}

// A refusal is the key's own only if the target still serves other requests, and has not just asked for a retry.
Task<KeyQueue::Step> KeyQueue::try_step(std::string key, bool is_large) {
    if (is_stopped_) throw Outage("the source was restored or recovered");
    std::exception_ptr refused;
    try {
        co_return co_await step(key, is_large);
    } catch (const RemoteRefusal& refusal) {
        if (refusal.kind == ResponseClass::kThrottled) {
            std::optional<Deadline>& patience = wanted_.at(key).throttling_patience;
            if (!patience) patience.emplace(running_.site.router, kTargetPatienceUs);
            if (!patience->has_passed()) throw Outage(refusal.what());
        }
        refused = std::current_exception();
    }
    try {
        co_await running_.target.probe();
    } catch (const RemoteRefusal& refusal) {
        throw Outage(refusal.what());
    }
    wanted_.at(key).is_refused = true;
    const uint64_t own_place = wanted_.at(key).place;
    const std::optional<SourceObject> object = co_await comparer_.read_source(key);
    if (wanted_.at(key).place == own_place) place(key, own_place, object ? std::optional(object->data) : std::nullopt);
    std::rethrow_exception(refused);
}

Task<KeyQueue::Step> KeyQueue::step(std::string key, bool is_large) {
    Wanted& wanted = wanted_.at(key);
    if (wanted.attempt_id.empty()) wanted.attempt_id = running_.site.router.world().random(kAttemptIdBytes);
    const ObjectCopier::Attempt attempt{.bytes_max = is_large ? UINT64_MAX : kSmallReplicaBytes,
                                        .id = wanted.attempt_id,
                                        .gaps = unsent_.gaps(),
                                        .has_lost_keys = dropped_ != 0};
    const Evidence evidence = wanted.evidence;
    const uint64_t own_place = wanted.place;
    const KeyState state = co_await comparer_.read_both(key);
    const std::optional<SourceObject>& object = state.object;
    const std::optional<Replica>& replica = state.replica;
    const bool is_there = object && replica && replica->stamp.is_proven && object->is_source_of(*replica);
    if (wanted.place == own_place)
        place(key, own_place, object && !is_there ? std::optional(object->data) : std::nullopt);
    advanced_.notify_all();
    if (object && waiting_.contains(key)) co_return Step::kWaits;
    waiting_.erase(key);
    bool is_needed = false;
    if (!object) {
        if (replica && (evidence.due_delete == 0 || evidence.removal != Evidence::Removal::kNone)) {
            co_await copier_.note_absence(*replica, evidence);
        } else if (evidence.due_delete != 0) {
            if (replica) is_needed = co_await must_stay(*replica, own_place, evidence.is_confirmed);
            if (!is_needed) co_await copier_.delete_if_due(key, state, evidence.due_delete);
        }
        co_return Step::kDone;
    }
    if (replica && !is_there && !wanted.has_waited) is_needed = co_await stays_needed(replica->data, own_place, false);
    if (replica && is_needed) {
        wanted.has_waited = true;
        waiting_[key] = {replica->data, own_place};
        co_return Step::kWaits;
    }
    const ScopeExit attempted([&] { unsent_.note_attempt(key); });
    const bool is_done = co_await copier_.update(key, *object, replica, evidence, attempt);
    co_return is_done ? Step::kDone : Step::kLarge;
}

}  // namespace sandstore::feed
