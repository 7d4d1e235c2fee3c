#include "services/feed/jobs/key_queue.h"

#include "runtime/async/scope_exit.h"
#include "runtime/check.h"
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
constexpr size_t kAttemptIdBytes = 8;

}  // namespace

KeyQueue::KeyQueue(const RunningRule& running, SiteComparer& comparer, ObjectCopier& copier, SpareKeeper* spares,
                   PairCopier* pair)
    : running_(running),
      comparer_(comparer),
      copier_(copier),
      pair_(pair),
      small_(running.site.router, kSmallCopies, std::bind_front(&KeyQueue::sync, this, false)),
      large_(running.site.router, kLargeCopies, std::bind_front(&KeyQueue::sync, this, true)) {
    if (spares == nullptr) return;
    order_.emplace(
        running, spares->unsent(),
        ReplicaOrder::Queue{std::bind_front(&KeyQueue::pace_of, this), [this] { return dropped_ != 0; }, advanced_});
}

void KeyQueue::add(const std::string& key, const Evidence& evidence, const Receipt& receipt, uint64_t reserved) {
    if (!is_replicated(running_.rule, key)) return;
    Wanted& wanted = wanted_[key];
    Evidence& all = wanted.evidence;
    all.may_have_changed |= evidence.may_have_changed;
    all.is_recorded |= evidence.is_recorded;
    all.is_new_change |= evidence.is_new_change;
    all.removal = std::max(all.removal, evidence.removal);
    if (evidence.removal != Evidence::Removal::kNone) all.moved_to = evidence.moved_to;
    if (!evidence.moved_from.empty()) all.moved_from = evidence.moved_from;
    all.due_delete = evidence.due_delete;
    all.is_confirmed = evidence.is_confirmed;
    if (pair_ != nullptr) wanted.pair_work.add(evidence.new_version);
    if (order_) order_->note_queued(key, evidence, reserved);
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
    if (order_) {
        for (const std::string& key : order_->take_free()) small_.add(key);
    }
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

ReplicaOrder::Pace KeyQueue::pace_of(const std::string& key) const {
    if (small_.is_set_aside(key) || large_.is_set_aside(key)) return ReplicaOrder::Pace::kFailing;
    return small_.contains(key) ? ReplicaOrder::Pace::kSoon : ReplicaOrder::Pace::kSlow;
}

// A change that the target refuses has not arrived, and may be what replaces the replica, such as a compressed copy.
// But where a file has become a directory or the reverse, the replica itself is the reason for the refusal.
Task<bool> KeyQueue::must_stay(const Replica& replica, uint64_t place, bool is_confirmed) {
    bool has_refused = false, is_in_the_way = false;
    for (const ItemQueue* queue : {&small_, &large_}) {
        for (const auto& [key, error] : queue->set_aside()) {
            const auto wanted = wanted_.find(key);
            if (wanted == wanted_.end() || !wanted->second.is_refused) continue;
            has_refused |= wanted->second.evidence.may_have_changed && !planted("replicas-change-in-any-order");
            is_in_the_way |= key.starts_with(replica.key + "/") || replica.key.starts_with(key + "/");
        }
    }
    if (is_confirmed && is_in_the_way) co_return false;
    if (has_refused && !is_confirmed && !is_in_the_way) co_return true;
    if (!order_) co_return false;
    co_return co_await order_->must_stay(replica, place);
}

// --- One key

Task<> KeyQueue::sync(bool is_large, std::string key) {
    [[maybe_unused]] const auto counted = running_.count_task();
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
    SANDSTORE_CHECK(receipts_ >= covered, "the key has ", covered, " of ", receipts_, " receipts");
    receipts_ -= covered;
    if (failure && failing() <= kKeysSetAsideMax) std::rethrow_exception(failure);
    if (failure) ++dropped_;
    wanted.throttling_patience.reset();
    if (order_) order_->note_served(key);
    wanted.attempt_id.clear();
    if (!wanted.receipts.empty()) co_return;
    wanted_.erase(key);
    if (order_) order_->note_done(key);
}

// A refusal is the key's own only if the target still serves other requests, and has not just asked for a retry.
Task<KeyQueue::Step> KeyQueue::try_step(std::string key, bool is_large) {
    if (is_stopped_) throw Outage("the source was restored or recovered");
    std::exception_ptr refused;
    try {
        const Task<Step> stepping = pair_ != nullptr ? step_of_pair(key, is_large) : step(key, is_large);
        co_return co_await stepping;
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
    const uint64_t place = order_ ? order_->place_of(key) : 0;
    const std::optional<SourceObject> object = co_await comparer_.read_source(key);
    wanted_.at(key).is_refused = object.has_value();
    if (order_) order_->note_read(key, place, object ? std::optional(object->data) : std::nullopt);
    std::rethrow_exception(refused);
}

Task<KeyQueue::Step> KeyQueue::step_of_pair(std::string key, bool is_large) {
    PairWork& waiting = wanted_.at(key).pair_work;
    const PairWork work = std::exchange(waiting, {});
    bool is_done = false;
    try {
        is_done = co_await pair_->update(key, work, is_large ? UINT64_MAX : kSmallReplicaBytes);
    } catch (const Outage&) {
        waiting.add_earlier(work);
        throw;
    } catch (const std::exception&) {
        waiting.needs_comparison = true;  // It finds the versions that have failed.
        throw;
    }
    waiting.needs_comparison |= !is_done;
    co_return is_done ? Step::kDone : Step::kLarge;
}

Task<KeyQueue::Step> KeyQueue::step(std::string key, bool is_large) {
    Wanted& wanted = wanted_.at(key);
    if (wanted.attempt_id.empty()) wanted.attempt_id = running_.site.router.world().random(kAttemptIdBytes);
    const ObjectCopier::Attempt attempt{.bytes_max = is_large ? UINT64_MAX : kSmallReplicaBytes,
                                        .id = wanted.attempt_id,
                                        .gaps = order_ ? order_->gaps() : 0,
                                        .has_lost_keys = dropped_ != 0};
    const Evidence evidence = wanted.evidence;
    const uint64_t place = order_ ? order_->place_of(key) : 0;
    const KeyState state = co_await comparer_.read_both(key);
    const std::optional<SourceObject>& object = state.object;
    const std::optional<Replica>& replica = state.replica;
    const bool is_unsent = object && !(replica && replica->stamp.is_proven && object->is_source_of(*replica));
    if (!is_unsent) wanted.is_refused = false;
    if (order_) order_->note_read(key, place, is_unsent ? std::optional(object->data) : std::nullopt);
    if (!object) {
        if (order_) order_->cancel_wait(key);
        if (replica && (evidence.due_delete == 0 || evidence.removal != Evidence::Removal::kNone)) {
            co_await copier_.note_absence(*replica, evidence);
        } else if (evidence.due_delete != 0) {
            bool is_needed = false;
            if (replica) is_needed = co_await must_stay(*replica, place, evidence.is_confirmed);
            if (!is_needed) co_await copier_.delete_if_due(key, state, evidence.due_delete);
        }
        co_return Step::kDone;
    }
    bool waits = order_ && order_->is_waiting(key);
    if (order_ && !waits && replica && is_unsent) waits = co_await order_->must_wait(*replica, place);
    if (waits) co_return Step::kWaits;
    const ScopeExit attempted([&] {
        if (order_) order_->note_attempt(key);
    });
    const bool is_done = co_await copier_.update(key, *object, replica, evidence, attempt);
    co_return is_done ? Step::kDone : Step::kLarge;
}

}  // namespace sandstore::feed
