// Applies lifecycle policies in rounds, with the current permissions of the user who attached each one. Every node that
// serves the search API has a runner, and claims a round through a row of the TaskTable. Rounds may overlap:
// each step changes the catalog only if the index's record is the one on which it was decided.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "services/search/core/call.h"

namespace sandstore::search {

class PolicyRunner {
 public:
    // `shared` and its TaskManager must outlive this.
    PolicyRunner(Shared& shared, uint64_t interval_us);

 private:
    Task<> keep_running();
    Task<> run_round();
    Task<int64_t> claim_round();  // Returns its number, or 0 if another node has claimed it.
    uint64_t interval_us() const;

    Shared& shared_;
    const uint64_t interval_us_;
    int64_t unclaimed_rounds_ = 0;  // Those that remain after a failed claim.
    std::optional<Task<>> loop_;
};

std::span<const Route> lifecycle_routes();  // policy_api.cc: _rollover and _plugins/_ism.

}  // namespace sandstore::search
