// What the rows of the census (actors/state/chunk_census.h) give the Mover to do, and among which ids those chunks are.
// A plain object. It only steers: the round lists those chunks on all nodes before it changes any of them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "actors/placement/balance_plan.h"
#include "actors/placement/id_ranges.h"
#include "actors/placement/page_review.h"
#include "messages/chunk.pb.h"

namespace sandstore {

class CensusPlan {
 public:
    CensusPlan() = default;
    // The nodes in `depleted` lack many of their chunks. With `shares`, the plan tells whether a rebalance can help.
    CensusPlan(std::set<std::string> depleted, std::optional<BalancePlan> shares)
        : depleted_(std::move(depleted)), shares_(std::move(shares)) {}

    // `example` is of ChunkPage::example_of(row).
    void add(const pb::Census::Row& row, const PageReview& example);

    // Nodes that are gone or leaving. Their places among these ids can be replaced or released.
    const std::map<std::string, IdRanges::Range>& to_vacate() const { return to_vacate_; }
    // The ids of all other rows with work: too few or too many places, or crowded ones.
    const IdRanges& to_list() const { return to_list_; }
    // The fewest intact replicas that a chunk may have which can be given another one. SIZE_MAX: the work is of other
    // kinds. 0: the census shows no work.
    size_t least_intact() const { return least_intact_; }
    bool can_balance() const { return can_balance_; }

 private:
    void note_intact(size_t intact);

    std::set<std::string> depleted_;
    std::optional<BalancePlan> shares_;
    std::map<std::string, IdRanges::Range> to_vacate_;
    IdRanges to_list_;
    size_t least_intact_ = 0;
    bool can_balance_ = false;
};

}  // namespace sandstore
