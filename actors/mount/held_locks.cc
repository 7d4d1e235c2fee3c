#include "actors/mount/held_locks.h"

#include <algorithm>
#include <utility>

namespace sandstore {

HeldLocks::Range HeldLocks::range_of(const pb::Lock& lock) {
    if (lock.whole_file()) return {0, UINT64_MAX, lock.type()};
    return {lock.begin(), lock.end() == 0 ? UINT64_MAX : lock.end(), lock.type()};
}

void HeldLocks::set(const pb::Lock& lock) {
    const Range changed = range_of(lock);
    std::vector<Range> ranges;
    const auto add = [&ranges](const Range& range) {
        if (range.begin >= range.end || range.type == pb::LOCK_TYPE_NONE) return;
        if (!ranges.empty() && ranges.back().end == range.begin && ranges.back().type == range.type) {
            ranges.back().end = range.end;
        } else {
            ranges.push_back(range);
        }
    };
    for (const Range& old : ranges_) add({old.begin, std::min(old.end, changed.begin), old.type});
    add(changed);
    for (const Range& old : ranges_) add({std::max(old.begin, changed.end), old.end, old.type});
    ranges_ = std::move(ranges);
}

pb::LockType HeldLocks::type_at(uint64_t offset) const {
    const auto found = std::ranges::upper_bound(ranges_, offset, {}, &Range::end);
    return found != ranges_.end() && found->begin <= offset ? found->type : pb::LOCK_TYPE_NONE;
}

bool HeldLocks::is_exclusion_ended_by(const pb::Lock& lock) const {
    const Range changed = range_of(lock);
    return changed.type != pb::LOCK_TYPE_WRITE && std::ranges::any_of(ranges_, [&changed](const Range& held) {
               return held.type == pb::LOCK_TYPE_WRITE && held.begin < changed.end && changed.begin < held.end;
           });
}

bool HeldLocks::covers(const pb::Lock& lock, uint64_t offset) {
    const Range range = range_of(lock);
    return range.begin <= offset && offset < range.end;
}

std::vector<pb::Lock> HeldLocks::undo(const pb::Lock& lock) const {
    const Range changed = range_of(lock);
    std::vector<pb::Lock> requests;
    uint64_t at = changed.begin;
    const auto restore_up_to = [&](uint64_t end, pb::LockType type) {
        end = std::min(end, changed.end);
        if (at >= end) return;
        const uint64_t begin = std::exchange(at, end);
        if (type == changed.type) return;
        pb::Lock& request = requests.emplace_back(lock);
        request.set_type(type);
        request.set_begin(begin);
        request.set_end(end == UINT64_MAX ? 0 : end);
    };
    for (const Range& held : ranges_) {
        restore_up_to(held.begin, pb::LOCK_TYPE_NONE);
        restore_up_to(held.end, held.type);
    }
    restore_up_to(changed.end, pb::LOCK_TYPE_NONE);
    return requests;
}

std::vector<pb::Lock> HeldLocks::all() const {
    std::vector<pb::Lock> locks;
    for (const Range& held : ranges_) {
        pb::Lock& lock = locks.emplace_back();
        lock.set_type(held.type);
        lock.set_begin(held.begin);
        lock.set_end(held.end);
    }
    return locks;
}

}  // namespace sandstore
