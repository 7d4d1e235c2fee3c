#include "actors/stripe/coding_backlog.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace sandstore {
namespace {

constexpr uint64_t kAgeSteps = 16;  // A file is coded at most a sixteenth of its waiting time late.
constexpr uint64_t kAgeStepMinUs = 1000;

}  // namespace

// --- InodeIntervals --------------------------------------------------------------------------------------------------

void InodeIntervals::add(uint64_t first, uint64_t last) {
    auto at = last_by_first_.upper_bound(first);
    if (at != last_by_first_.begin() && std::prev(at)->second + 1 >= first) --at;
    if (at != last_by_first_.end() && at->first <= first && at->second >= last) return;
    for (; at != last_by_first_.end() && at->first <= last + 1; at = last_by_first_.erase(at)) {
        first = std::min(first, at->first);
        last = std::max(last, at->second);
        inodes_ -= at->second - at->first + 1;
    }
    last_by_first_.emplace_hint(at, first, last);
    inodes_ += last - first + 1;
}

void InodeIntervals::add(const InodeIntervals& others) {
    for (const auto& [first, last] : others.last_by_first_) add(first, last);
}

void InodeIntervals::remove_through(uint64_t inode) {
    while (!empty() && last_by_first_.begin()->first <= inode) {
        const auto [first, last] = *last_by_first_.begin();
        last_by_first_.erase(last_by_first_.begin());
        inodes_ -= last - first + 1;
        if (last > inode) add(inode + 1, last);
    }
}

void InodeIntervals::list_lowest(int count, google::protobuf::RepeatedField<uint64_t>* inodes) const {
    for (const auto& [first, last] : last_by_first_) {
        for (uint64_t inode = first; inode <= last; ++inode) {
            if (inodes->size() == count) return;
            inodes->Add(inode);
        }
    }
}

// --- What is learned -------------------------------------------------------------------------------------------------

void CodingBacklog::resume_walk(const pb::FileCursor& from, uint64_t now_us) {
    walk_ = from;
    walk_began_us_ = now_us;
}

void CodingBacklog::note_settings(uint64_t fingerprint) {
    if (std::exchange(settings_, fingerprint) != fingerprint) wants_walk_ = true;
}

void CodingBacklog::note_changes(const pb::Changes& changes, const Times& times) {
    wants_walk_ = wants_walk_ || changes.lost();
    for (const pb::Changes::Change& change : changes.changes()) {
        change.name().empty() ? add_young(change.inode(), times.wall_us, times) : directories_.add(change.inode());
    }
    enforce_bound();
}

void CodingBacklog::note_failure(uint64_t inode, uint64_t now_us) {
    failed_.add(inode);
    retries_at_us_ = now_us + std::min(failed_.inodes() * kRetryUsPerFile, kRestMaxUs);
}

void CodingBacklog::add_young(uint64_t inode, uint64_t change_time_us, const Times& times) {
    const uint64_t step_us = std::max(times.after_us / kAgeSteps, kAgeStepMinUs);
    // A time far ahead is from a wrong clock. Such files share one step, and are put back when they are looked at.
    const uint64_t time_us = std::min(change_time_us, times.wall_us + std::min(times.after_us, kRestMaxUs));
    young_[time_us - time_us % step_us + step_us].add(inode);
}

void CodingBacklog::enforce_bound() {
    size_t intervals = due_.intervals() + failed_.intervals() + directories_.intervals();
    for (const auto& [time_us, inodes] : young_) intervals += inodes.intervals();
    if (intervals <= kIntervalsMax) return;
    wants_walk_ = wants_walk_ || !due_.empty() || !failed_.empty() || !directories_.empty();
    if (!young_.empty())
        forgotten_since_us_ = std::min(forgotten_since_us_.value_or(UINT64_MAX), young_.begin()->first);
    young_.clear();
    due_ = failed_ = directories_ = {};
    due_offset_ = 0;
}

// --- What comes next -------------------------------------------------------------------------------------------------

void CodingBacklog::begin_round(const Times& times) {
    // The due files are finished in order first, or files with low numbers could keep the others waiting.
    if (due_.empty()) {
        if (times.now_us >= retries_at_us_) due_ = std::exchange(failed_, {});
        // Steps from before this node's clock was set back do not wait for it to get there again.
        const uint64_t latest_us = times.wall_us + 2 * times.after_us + 2 * kAgeStepMinUs;
        for (auto step = young_.begin(); step != young_.end();) {
            const bool is_due = step->first + times.after_us <= times.wall_us || step->first > latest_us;
            if (is_due) due_.add(step->second);
            step = is_due ? young_.erase(step) : std::next(step);
        }
    }
    if (forgotten_since_us_ && *forgotten_since_us_ + times.after_us <= times.wall_us) {
        forgotten_since_us_.reset();
        wants_walk_ = true;
    }
    if (walk_ || times.now_us < (wants_walk_ ? rests_until_us_ : safety_walk_at_us_)) return;
    wants_walk_ = false;
    resume_walk({}, times.now_us);
}

std::optional<pb::RangesToCode> CodingBacklog::next_page() {
    pb::RangesToCode query;
    if (!directory_ && !directories_.empty()) {
        google::protobuf::RepeatedField<uint64_t> lowest;
        directories_.list_lowest(1, &lowest);
        directories_.remove_through(lowest[0]);
        directory_.emplace().set_directory(lowest[0]);
    }
    constexpr unsigned kSources = 3;
    for (unsigned tried = 0; tried < kSources; ++tried) {
        turn_ = (turn_ + 1) % kSources;
        if (turn_ == 0 && !due_.empty()) {
            due_.list_lowest(kInodesPerQuery, query.mutable_inodes());
            query.mutable_from()->set_offset(due_offset_);
            return query;
        }
        if (turn_ == 1 && directory_) {
            query.add_inodes(directory_->directory());
            *query.mutable_from() = *directory_;
            return query;
        }
        if (turn_ == 2 && walk_) {
            *query.mutable_from() = *walk_;
            return query;
        }
    }
    return std::nullopt;
}

void CodingBacklog::finish_page(const pb::RangesToCode& asked, const pb::QueryResult& page, const Times& times) {
    const std::optional<pb::FileCursor> next = page.more() ? std::optional(page.next()) : std::nullopt;
    if (asked.inodes().empty()) {
        walk_ = next;
        if (!walk_) {
            const uint64_t took_us = times.now_us - walk_began_us_;
            rests_until_us_ = times.now_us + std::min(kRestTimes * took_us, kRestMaxUs);
            safety_walk_at_us_ = times.now_us + std::clamp(kSafetyRestTimes * took_us, kRestMaxUs, kSafetyRestMaxUs);
        }
    } else if (asked.from().directory() != 0) {
        directory_ = next;
    } else {
        due_.remove_through(next ? next->directory() - 1 : *asked.inodes().rbegin());
        due_offset_ = next && !due_.empty() ? next->offset() : 0;
    }
    for (const pb::DirectoryEntry& entry : page.entries()) {
        const pb::Attributes& skipped = entry.attributes();
        skipped.type() == pb::FILE_TYPE_DIRECTORY ? directories_.add(skipped.inode())
                                                  : add_young(skipped.inode(), skipped.change_time_us(), times);
    }
    enforce_bound();
}

}  // namespace sandstore
