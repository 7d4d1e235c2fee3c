// The cluster's time: a wall clock that no minority of the nodes can move.
//
// Each clock is given as its base, which is its reading minus this node's monotonic clock. The cluster's base stays
// where it is until a majority of the clocks is ahead of it, or a majority is behind it. It then moves just far enough
// to end that. With all clocks known, this is their median.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

namespace sandstore {

class MajorityClock {
 public:
    // `bases_us` are the clocks that are known, of `clocks` in all. `hearsay_us` is a base that a majority has
    // confirmed to a peer. It decides for a node that has just started and finds the known clocks in disagreement.
    void update(std::vector<int64_t> bases_us, size_t clocks, std::optional<int64_t> hearsay_us);
    // The true time is no earlier than this, as the root group's log shows.
    void set_floor(int64_t base_us) { floor_us_ = base_us; }

    // Nothing: the node's own clock is all there is. In a dispute it is the earliest clock that the floor allows.
    std::optional<int64_t> base_us() const { return confirmed_us_ ? confirmed_us_ : earliest_us_; }
    std::optional<int64_t> confirmed_base_us() const { return confirmed_us_; }
    bool is_disputed() const { return !confirmed_us_ && earliest_us_; }

 private:
    std::optional<int64_t> confirmed_us_;  // The base that a majority has confirmed. Once set, it is never empty again.
    std::optional<int64_t> earliest_us_;   // The base for a dispute. Empty: no majority of the clocks has been known.
    int64_t floor_us_ = INT64_MIN;         // As given to set_floor().
};

}  // namespace sandstore
