// Whether the replicas of a range have the same rows. Raft promises it; this looks, for the day when a program or a
// machine breaks the promise. The tree of a table's rows has the sum of their hashes in each node: so one question to
// each replica compares any keys, and a difference is found by halving. Writes go on meanwhile. A replica that
// differs from all others, two or more that agree, is given up: the Balancer makes a new one from theirs. They may be
// wrong all the same, when one was made from another: so rows that only the outvoted one has are first put aside.
//
// The tree's hashes date from when the rows were written. So each replica first rehashes the rows, and one with a row
// that has changed in memory differs from all others. The hourly comparison rehashes one page and a slice.
#pragma once

#include <map>
#include <set>

#include "services/objects/router.h"

namespace sandstore::s3 {

// Bounds of the tables that hold outvoted rows. Beyond them a replica is not rebuilt, since that would lose rows.
inline constexpr size_t kOutvotedTablesMax = 16;
inline constexpr size_t kOutvotedRowsMax = 10'000;             // Of one table,
inline constexpr size_t kOutvotedBytesMax = size_t{16} << 20;  // keys and values.

inline constexpr uint64_t kRehashAllPages = UINT64_MAX;

// Which slices of a range's rows are to be rehashed. The wall clock names the slice that is due, so a node that
// restarts loses no progress. Slices are found by halving, and have equally many rows.
struct RehashSchedule {
    static constexpr uint64_t kSlices = 256;
    static constexpr uint64_t kSliceUs = uint64_t{14} * 24 * 3600'000'000 / kSlices;  // 79 minutes.
    // A node's first comparison also takes the slices that were due so long before its start.
    static constexpr uint64_t kCatchUpUs = 3 * kSliceUs;

    explicit RehashSchedule(uint64_t started_wall_us);
    void advance_to(uint64_t wall_us);

    // Slices since the epoch: those in [next, end) are due.
    uint64_t next = 0;
    uint64_t end = 0;
    std::string next_key;  // Where the last one ended, since borders move when rows are added. Empty: unknown.
};

struct Difference {
    std::string table;
    uint32_t group = 0;
    std::string row;
    std::string node;
    std::string other_node;
};

struct Comparison {
    uint64_t groups = 0;
    uint64_t rows = 0;                    // That are the same, of each two replicas that were compared.
    uint64_t undecided = 0;               // Pieces that kept changing or have moved, and replicas that did not answer.
    std::vector<Difference> differences;  // One for each two replicas that have any.
    std::map<std::string, std::set<std::string>> damaged;  // By node: some keys of rows that are corrupt in memory.
    uint64_t given_up = 0;                                 // Replicas.
    uint64_t ended_us = 0;                                 // By the wall clock.
};

// Adds to `found`. `keys` are within the group's range. Throws when a replica does not answer. Each replica
// rehashes at most `rehash_pages` pages of rows (RowTable::kRehashRowsMax), from the first key on. If there are more,
// it also rehashes the slices that are due by `schedule`, which advances.
Task<> compare_replicas(Router& router, pb::Group group, pb::KeyRange keys, Comparison* found,
                        uint64_t rehash_pages = kRehashAllPages, RehashSchedule* schedule = nullptr);

// The table that they are put in. By its name it is for administrators alone, whoever could read them before.
std::string outvoted_table(uint32_t group);

// The same, and gives up the replica that is outvoted, if there is one and the group is not changing already.
// Throws if it cannot be rebuilt now; `found` has the differences even then.
Task<> compare_and_mend(Router& router, pb::Group group, pb::KeyRange keys, Comparison* found,
                        uint64_t rehash_pages = kRehashAllPages, RehashSchedule* schedule = nullptr);

// Once an hour, and a minute after a difference, each node compares the groups whose first replica it has.
class AntiEntropy {
 public:
    explicit AntiEntropy(Router& router)
        : router_(router), started_wall_us_(router.wall_us()), rounds_(keep_comparing()) {}

    Task<> compare(bool all_groups);  // With all groups, it also rehashes all rows.
    const Comparison& last() const { return last_; }

 private:
    Task<> keep_comparing();

    Router& router_;
    const uint64_t started_wall_us_;
    Comparison last_;
    std::map<uint32_t, RehashSchedule> schedules_;  // By group. Only for the hourly comparison.
    Task<> rounds_;
};

}  // namespace sandstore::s3
