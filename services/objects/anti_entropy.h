// Whether the replicas of a range have the same rows. Raft promises it; this looks, for the day when a program or a
// machine breaks the promise. The tree of a table's rows has the sum of their hashes in each node: so one question to
// each replica compares any keys, and a difference is found by halving. Writes go on meanwhile. A replica that
// differs from two others, which agree, is given up: the Balancer makes a new one from theirs. The two may be
// wrong all the same, when one was made from the other: so rows that only the third has are first put aside.
//
// The tree's hashes date from when the rows were written. So each replica first rehashes the rows, and one with a row
// that has changed in memory differs from all others.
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
// rehashes at most `rehash_pages` pages of rows (RowTable::kRehashRowsMax), from the first key on.
Task<> compare_replicas(Router& router, pb::Group group, pb::KeyRange keys, Comparison* found,
                        uint64_t rehash_pages = kRehashAllPages);

// The table that they are put in. By its name it is for administrators alone, whoever could read them before.
std::string outvoted_table(uint32_t group);

// The same, and gives up the replica that is outvoted, if there is one and the group is not changing already.
// Throws if it cannot be rebuilt now; `found` has the differences even then.
Task<> compare_and_mend(Router& router, pb::Group group, pb::KeyRange keys, Comparison* found,
                        uint64_t rehash_pages = kRehashAllPages);

// Once an hour, and a minute after a difference, each node compares the groups whose first replica it has.
class AntiEntropy {
 public:
    explicit AntiEntropy(Router& router) : router_(router), rounds_(keep_comparing()) {}

    Task<> compare(bool all_groups);
    const Comparison& last() const { return last_; }

 private:
    Task<> keep_comparing();

    Router& router_;
    Comparison last_;
    Task<> rounds_;
};

}  // namespace sandstore::s3
