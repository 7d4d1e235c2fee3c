// TableWatch. A long poll that times out looks the same whether the range is idle or gone, so the watch also checks
// every few seconds that each range answers a read, and that the root group still lists the same ranges.
#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "client/table.h"
#include "runtime/event_runtime.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint64_t kWatchCheckUs = 2'000'000;  // The interval of both checks, and their timeout.
constexpr uint64_t kWatchTurnUs = 100'000;     // Several ranges are polled in turn, each for this long.
constexpr uint64_t kWatchMovePauseUs = 50'000;

uint64_t watch_now_us() {
    return SystemClock().monotonic_us();
}

// True if `group` continues the history of `before`: it is the same group or was split off from it, and no forced
// recovery has happened since. Only then are their versions comparable.
bool continues_history(const std::vector<pb::Group>& groups, const pb::Group& group, const pb::Group& before) {
    const pb::Group* ancestor = &group;
    while (ancestor->id() != before.id()) {
        const auto parent = std::ranges::find(groups, ancestor->parent(), &pb::Group::id);
        const bool was_recovered = ancestor->recovered_at() != 0;
        if (parent == groups.end() || parent->id() >= ancestor->id() || was_recovered) return false;
        ancestor = &*parent;
    }
    return ancestor->created() == before.created() && ancestor->recovered_at() == before.recovered_at();
}

}  // namespace

// By the ranges that the table listed last. An empty range gets the place of its first key.
std::vector<TableWatch::Place> TableWatch::places_of(const pb::KeyRange& range) const {
    std::vector<Place> places;
    for (const pb::Group& group : table_.groups_) {
        const std::string& end = group.range().to();
        if (!end.empty() && end <= range.from()) continue;
        const bool is_last = end.empty() || (!range.to().empty() && range.to() <= end);
        Place& place = places.emplace_back();
        place.range.set_from(std::max(range.from(), group.range().from()));
        place.range.set_to(is_last ? range.to() : end);
        place.group = group;
        if (is_last) break;
    }
    return places;
}

Result<uint64_t> TableWatch::newest_version(const Place& place, uint64_t timeout_us) {
    pb::Query query;
    *query.mutable_read_rows()->mutable_range() = place.range;
    query.mutable_read_rows()->set_limit(1);
    query.mutable_read_rows()->set_keys_only(true);
    const Result<pb::QueryResult> result = table_.client_of(place.group).query(std::move(query), timeout_us);
    if (!result.ok()) return result.status();
    return result->rows().version();
}

// Sets all places or none.
ClientStatus TableWatch::begin() {
    for (uint64_t waited_us = 0;; waited_us += kWatchMovePauseUs) {
        if (ClientStatus status = table_.learn(); !status.ok()) return status;
        followed_at_us_ = watch_now_us();
        std::vector<Place> places = places_of(range_);
        if (places.empty()) return ClientStatus(pb::STATUS_UNAVAILABLE, "no range of the table holds the watched keys");
        if (after_version_ != 0 && places.size() > 1) {
            return ClientStatus(
                pb::STATUS_EINVAL,
                "the keys span several ranges of the table, and versions are comparable only within one range");
        }
        ClientStatus status;
        for (Place& place : places) {
            const Result<uint64_t> version = after_version_ != 0 ? after_version_ : newest_version(place, 0);
            status = version.status();
            if (!status.ok()) break;
            place.version = *version;
            place.heard_at_us = watch_now_us();
        }
        if (status.ok()) places_ = std::move(places);
        if (status.code != pb::STATUS_ESTALE || waited_us >= table_.client_.options().timeout_us) return status;
        std::this_thread::sleep_for(std::chrono::microseconds(kWatchMovePauseUs));
    }
}

// Follows splits. Any other change of the ranges makes the watch begin again.
ClientStatus TableWatch::follow_ranges() {
    ClientStatus status = table_.learn(kWatchCheckUs);
    if (status.code == pb::STATUS_ENOENT) return status;
    followed_at_us_ = watch_now_us();
    if (!status.ok()) {  // Tables serve while the root group has no leader.
        add_failing_time(kWatchCheckUs);
        return {};
    }
    std::vector<Place> followed;
    for (const Place& before : places_) {
        for (Place& place : places_of(before.range)) {
            if (!continues_history(table_.groups_, place.group, before.group)) is_lost_ = true;
            place.version = before.version;
            place.heard_at_us = before.heard_at_us;
            place.failing_us = before.failing_us;
            followed.push_back(std::move(place));
        }
    }
    places_ = std::move(followed);
    if (is_lost_ || places_.empty()) {
        is_lost_ = true;
        after_version_ = 0;
        places_.clear();
    }
    return {};
}

// The caller passes the time allowed for a request and not the time measured, so a suspended process does not give up.
void TableWatch::add_failing_time(uint64_t failed_us) {
    for (Place& place : places_) {
        if (place.heard_at_us == 0) place.failing_us += failed_us;
    }
}

Result<pb::RowChanges> TableWatch::note_failure(Place* place, const ClientStatus& status) {
    const bool is_moving = status.code == pb::STATUS_ESTALE;
    if (!is_moving && status.code != pb::STATUS_DEADLINE_EXCEEDED) return status;
    if (is_moving) std::this_thread::sleep_for(std::chrono::microseconds(kWatchMovePauseUs));
    place->heard_at_us = followed_at_us_ = 0;
    add_failing_time(is_moving ? kWatchMovePauseUs : kWatchCheckUs);
    if (place->failing_us < table_.client_.options().timeout_us) return pb::RowChanges();
    place->failing_us = 0;
    return ClientStatus(pb::STATUS_UNAVAILABLE,
                        str_cat("cannot watch group ", place->group.id(), ", which has been unavailable for ",
                                table_.client_.options().timeout_us / 1000, " ms: ", status.text()));
}

Result<pb::RowChanges> TableWatch::poll(Place* place, uint64_t wait_us) {
    const bool checks = place->heard_at_us == 0 || watch_now_us() - place->heard_at_us >= kWatchCheckUs;
    if (checks) {
        const Result<uint64_t> newest = newest_version(*place, kWatchCheckUs);
        if (!newest.ok()) return note_failure(place, newest.status());
        if (*newest <= place->version) {
            place->heard_at_us = watch_now_us();
            place->failing_us = 0;
            return pb::RowChanges();
        }
        wait_us = kWatchCheckUs;  // The response is due at once, but may take longer than a turn.
    }
    if (wait_us == 0) return pb::RowChanges();
    pb::Query query;
    *query.mutable_watch_rows()->mutable_range() = place->range;
    query.mutable_watch_rows()->set_after_version(place->version);
    const Result<pb::QueryResult> result = table_.client_of(place->group).query(std::move(query), wait_us);
    if (result.code() == pb::STATUS_DEADLINE_EXCEEDED && !checks) return pb::RowChanges();
    if (!result.ok()) return note_failure(place, result.status());
    place->version = result->row_changes().version();
    place->heard_at_us = watch_now_us();
    place->failing_us = 0;
    return result->row_changes();
}

Result<pb::RowChanges> TableWatch::next(uint64_t wait_us) {
    uint64_t left_us = wait_us;
    do {
        if (!places_.empty() && (followed_at_us_ == 0 || watch_now_us() - followed_at_us_ >= kWatchCheckUs)) {
            if (const ClientStatus status = follow_ranges(); !status.ok()) return status;
        }
        if (places_.empty()) {
            if (const ClientStatus status = begin(); !status.ok()) return status;
        }
        // Only now: the rows that the caller reads next must not be older than the watch's new start.
        if (std::exchange(is_lost_, false)) {
            pb::RowChanges lost;
            lost.set_lost(true);
            lost.set_version(places_.back().version);
            return lost;
        }
        turn_ = (turn_ + 1) % places_.size();
        const uint64_t began_us = watch_now_us();
        const uint64_t turn_us = places_.size() == 1 ? kWatchCheckUs : kWatchTurnUs;
        Result<pb::RowChanges> changes = poll(&places_[turn_], std::min(left_us, turn_us));
        if (!changes.ok() || changes->lost() || !changes->changes().empty()) return changes;
        left_us -= std::min(left_us, watch_now_us() - began_us);
    } while (left_us > 0);
    return pb::RowChanges();
}

}  // namespace sandstore
