#include "services/etcd/watch_hub.h"

#include <algorithm>
#include <utility>

#include "actors/keyspace/key_span.h"

namespace sandstore::etcd {
namespace {

constexpr int kShortPageEvents = 64;
constexpr uint64_t kPollUs = 1'000'000;
constexpr uint64_t kPollRetryUs = 50'000;
constexpr uint64_t kHealthCheckEveryUs = 1'000'000;

// `revision` is the first that has, or may have, an event for the watch.
void mark_behind(WatchHub::Watch* watch, int64_t revision) {
    if (std::exchange(watch->is_behind, true)) return;
    watch->next_revision = std::max(watch->next_revision, revision);
    watch->wake();
}

Error table_replaced() {
    return {Code::kUnavailable, "the keyspace was dropped or replaced; read the keys again and start a new watch"};
}

}  // namespace

void WatchHub::add(Watch* watch, int64_t revision) {
    if (group_ != client_.group()) fail_all(table_replaced());
    const bool is_following = follower_ && !follower_->is_done();
    // A poll that is in flight stays useful, unless it was sent to another table.
    if (!is_following || group_ != client_.group()) {
        group_ = client_.group();
        next_revision_ = revision + 1;
        next_event_ = 0;
        recent_.restart_at(next_revision_);
        ++restarts_;
    }
    watch->id = ++last_id_;
    watches_[watch->id] = watch;
    index_.insert(watch->span(), watch->id, watch);
    catch_up(watch, watch->next_revision);
    if (!is_following) follower_.emplace(follow());
    if (!checker_ || checker_->is_done()) checker_.emplace(check_health());
}

void WatchHub::remove(Watch* watch) {
    awaiting_progress_.erase(watch->id);
    if (watches_.erase(watch->id) != 0) index_.erase(watch->span(), watch->id);
}

void WatchHub::catch_up(Watch* watch, int64_t next_revision) const {
    watch->next_revision = next_revision;
    watch->is_behind = next_revision < next_revision_ || (next_revision == next_revision_ && next_event_ > 0);
}

Task<> WatchHub::follow() {
    while (!watches_.empty()) {
        if (group_ != client_.group()) co_return fail_all(table_replaced());
        pb::ReadKeyspace::Events all;
        all.set_range_end(std::string(1, '\0'));
        all.set_from_revision(next_revision_);
        all.set_from_event(next_event_);
        all.set_prev_kv(true);
        const uint64_t restarts = restarts_;
        const uint64_t retry_at_us = client_.now_us() + kPollRetryUs;
        std::optional<pb::KeyspaceResult> page = co_await client_.read_events(std::move(all), kPollUs, true);
        // A replica in the middle of a large delete responds at once, but without its events.
        const bool has_news = page && page->revision() >= next_revision_;
        if (has_news && restarts == restarts_) distribute(std::move(*page));
        if (!has_news && client_.now_us() < retry_at_us) co_await client_.world().sleep(kPollRetryUs);
    }
    recent_.restart_at(0);
}

void WatchHub::distribute(pb::KeyspaceResult page) {
    for (const auto& [id, watch] : std::exchange(awaiting_progress_, {})) watch->wake();
    next_event_ = page.next_event();
    if (page.refusal() == pb::KeyspaceResult::COMPACTED) {
        for (const auto& [id, watch] : watches_) {
            if (watch->next_revision < page.compact_revision()) mark_behind(watch, next_revision_);
        }
        next_revision_ = page.compact_revision();
        return recent_.restart_at(next_revision_);
    }
    // A watch that is behind needs no further visit, so it leaves the index while a long page is examined.
    const bool is_long = page.events_size() > kShortPageEvents;
    std::vector<Watch*> marked;
    for (const Etcd::Event& event : page.events()) {
        const int64_t revision = event.kv().mod_revision();
        const size_t earlier = marked.size();
        index_.find(event.kv().key(), [&](Watch* watch) {
            if (revision >= watch->next_revision) mark_behind(watch, revision);
            if (is_long && watch->is_behind) marked.push_back(watch);
        });
        for (size_t i = earlier; i < marked.size(); ++i) index_.erase(marked[i]->span(), marked[i]->id);
    }
    for (Watch* watch : marked) index_.insert(watch->span(), watch->id, watch);
    next_revision_ = page.next_revision();
    recent_.append(std::move(page));
}

// The replica of a node that is cut off has no news, and its watches would look healthy. Ending those that ask for a
// leader lets their clients go to another node.
Task<> WatchHub::check_health() {
    int64_t committed = 0;  // At the previous check.
    while (true) {
        const int64_t position = next_revision_;
        co_await client_.world().sleep(kHealthCheckEveryUs);
        if (watches_.empty()) co_return;
        if (next_revision_ <= committed && next_revision_ == position) client_.avoid_local_replica();
        try {
            const pb::KeyspaceResult current = co_await client_.read(pb::ReadKeyspace());
            demand(current.refusal());
            committed = current.revision();
        } catch (const Error& error) {
            if (error.code != Code::kResourceExhausted) fail_all(error, error.what() == kNoLeader);
        }
    }
}

void WatchHub::fail_all(const Error& error, bool is_outage) {
    for (auto next = watches_.begin(); next != watches_.end();) {
        Watch* watch = (next++)->second;
        if (is_outage && !watch->needs_leader) continue;
        remove(watch);
        watch->is_behind = true;  // Its position no longer follows the hub's.
        watch->failure = error;
        watch->wake();
    }
}

}  // namespace sandstore::etcd
