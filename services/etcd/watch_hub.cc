#include "services/etcd/watch_hub.h"

#include <algorithm>
#include <utility>

#include "actors/keyspace/key_span.h"

namespace sandstore::etcd {
namespace {

constexpr uint64_t kPollUs = 1'000'000;
constexpr uint64_t kPollRetryUs = 50'000;
constexpr uint64_t kHealthCheckEveryUs = 1'000'000;

void mark_behind(WatchHub::Watch* watch) {
    if (!std::exchange(watch->is_behind, true)) watch->wake();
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
        ++restarts_;
    }
    watches_.insert(watch);
    catch_up(watch, watch->next_revision);
    if (!is_following) follower_.emplace(follow());
    if (!checker_ || checker_->is_done()) checker_.emplace(check_health());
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
        const uint64_t restarts = restarts_;
        const uint64_t retry_at_us = client_.now_us() + kPollRetryUs;
        const std::optional<pb::KeyspaceResult> page = co_await client_.read_events(std::move(all), kPollUs);
        if (page && restarts == restarts_) distribute(*page);
        if (!page && client_.now_us() < retry_at_us) co_await client_.world().sleep(kPollRetryUs);
    }
}

void WatchHub::distribute(const pb::KeyspaceResult& page) {
    const bool is_compacted = page.refusal() == pb::KeyspaceResult::COMPACTED;
    next_revision_ = is_compacted ? page.compact_revision() : page.next_revision();
    next_event_ = page.next_event();
    std::set<std::string_view> changed;
    for (const Etcd::Event& event : page.events()) changed.insert(event.kv().key());
    for (Watch* watch : watches_) {
        const bool is_examined =
            watch->next_revision < next_revision_ || (watch->next_revision == next_revision_ && next_event_ > 0);
        if (watch->is_behind || !is_examined) continue;
        const auto first = changed.lower_bound(watch->key);
        const keyspace::KeySpan span{watch->key, watch->range_end};
        if (is_compacted || (first != changed.end() && span.contains(*first))) {
            mark_behind(watch);
        } else {
            watch->next_revision = next_revision_;
        }
    }
}

// The replica of a node that is cut off has no news, and its watches would look healthy. Ending them lets their clients
// go to another node.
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
            fail_all(error);
        }
    }
}

void WatchHub::fail_all(const Error& error) {
    for (Watch* watch : std::exchange(watches_, {})) {
        watch->failure = error;
        watch->wake();
    }
}

}  // namespace sandstore::etcd
