// What the Coder has yet to look at, and which page of it comes next. It lives in the leader's memory and may be lost
// at any time, because a walk over all coded directories finds everything again.
//
// There are three sources, which take turns: files that have changed and are now old enough, directories that were
// moved or copied, and the walk. A walk begins after an election, when a setting changes, when changes were lost or
// did not fit, and otherwise so rarely that it takes a thousandth of the time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include "messages/fs.pb.h"

namespace sandstore {

// A set of inode numbers as intervals. New files have consecutive numbers, so they take almost no memory.
class InodeIntervals {
 public:
    void add(uint64_t inode) { add(inode, inode); }
    void add(const InodeIntervals& others);
    void remove_through(uint64_t inode);  // It and all lower ones.
    void list_lowest(int count, google::protobuf::RepeatedField<uint64_t>* inodes) const;

    bool empty() const { return last_by_first_.empty(); }
    size_t intervals() const { return last_by_first_.size(); }
    uint64_t inodes() const { return inodes_; }

 private:
    void add(uint64_t first, uint64_t last);

    std::map<uint64_t, uint64_t> last_by_first_;
    uint64_t inodes_ = 0;
};

class CodingBacklog {
 public:
    static constexpr size_t kIntervalsMax = 250'000;  // 16 MB.
    static constexpr int kInodesPerQuery = 500;
    // After a walk, so many times its duration pass before one that was asked for, but at most kRestMaxUs.
    static constexpr uint64_t kRestTimes = 9;
    static constexpr uint64_t kRestMaxUs = 3600'000'000;
    // The same for a walk without a reason, which comes after kRestMaxUs at the earliest.
    static constexpr uint64_t kSafetyRestTimes = 1000;
    static constexpr uint64_t kSafetyRestMaxUs = kRestMaxUs * 24 * 14;
    static constexpr uint64_t kRetryUsPerFile = 10'000;  // Many failed files are retried less often.

    struct Times {
        uint64_t now_us = 0;  // Monotonic.
        uint64_t wall_us = 0;
        uint64_t after_us = 0;  // A file is coded when it has not changed for so long.
    };

    // Continues the walk of an earlier leader. A whole one follows, for the changes that only that leader knew.
    void resume_walk(const pb::FileCursor& from, uint64_t now_us);
    void note_settings(uint64_t fingerprint);
    void note_changes(const pb::Changes& changes, const Times& times);
    void note_failure(uint64_t inode, uint64_t now_us);
    void retry_soon() { retries_at_us_ = 0; }  // The nodes have changed.
    void want_walk() { wants_walk_ = true; }
    // Nothing is left but files that have changed too recently.
    bool is_idle() const {
        return !wants_walk_ && !walk_ && due_.empty() && failed_.empty() && directories_.empty() && !directory_;
    }

    // Makes due what has become so since the last call.
    void begin_round(const Times& times);
    // Returns the `inodes` and `from` of the next query, or nothing if nothing is due.
    std::optional<pb::RangesToCode> next_page();
    // Call when each range of that page has been coded or has failed. Otherwise the page comes again.
    void finish_page(const pb::RangesToCode& asked, const pb::QueryResult& page, const Times& times);

    const std::optional<pb::FileCursor>& walk() const { return walk_; }  // Where it continues. Nothing: there is none.

 private:
    void add_young(uint64_t inode, uint64_t change_time_us, const Times& times);
    void enforce_bound();

    std::map<uint64_t, InodeIntervals> young_;    // By a wall-clock time that is not before their last change.
    std::optional<uint64_t> forgotten_since_us_;  // The earliest of those that did not fit. A walk finds them.
    InodeIntervals due_;
    uint64_t due_offset_ = 0;  // In the lowest one.
    InodeIntervals failed_;
    uint64_t retries_at_us_ = 0;
    InodeIntervals directories_;
    std::optional<pb::FileCursor> directory_;  // The one that was taken from them.

    std::optional<pb::FileCursor> walk_;
    bool wants_walk_ = true;
    uint64_t walk_began_us_ = 0;
    uint64_t rests_until_us_ = 0;
    uint64_t safety_walk_at_us_ = 0;
    uint64_t settings_ = 0;
    unsigned turn_ = 0;
};

}  // namespace sandstore
