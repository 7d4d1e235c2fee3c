// Quorum arithmetic for the simulator's checkers. It is separate from the product's, which it checks.
#pragma once

#include <algorithm>
#include <functional>
#include <string>

#include "actors/raft/configuration.h"

namespace sandstore {

// Whether `yes` holds for more than half of the nodes. True for no nodes.
inline bool is_majority(const Configuration::Nodes& nodes, const std::function<bool(const std::string&)>& yes) {
    return nodes.empty() || 2 * static_cast<size_t>(std::count_if(nodes.begin(), nodes.end(), yes)) > nodes.size();
}

// Whether `yes` holds for a majority of the voters and, in a joint configuration, of the old voters.
inline bool is_quorum_of(const Configuration& configuration, const std::function<bool(const std::string&)>& yes) {
    return is_majority(configuration.voters(), yes) && is_majority(configuration.old_voters(), yes);
}

}  // namespace sandstore
