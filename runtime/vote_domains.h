// The rule that a change of the root group's voters must not make the group depend on one more zone, rack or host.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "messages/common.pb.h"
#include "runtime/features.h"

namespace sandstore {

inline constexpr uint32_t kCandidatesLevel = feature::kCandidates;

// The zone, rack and host of each node, by id. A node without a label shares that domain with no other.
using NodeDomains = std::map<std::string, pb::Member>;

// Returns a clause such as "2 of 4 voters would be in zone a" if `before` keeps a majority without some domain and
// `after` does not; otherwise "". Fewer than three voters survive no failure, so they are not compared.
std::string weakened_by_votes(const std::vector<std::string>& before, const std::vector<std::string>& after,
                              const NodeDomains& domains);

// Returns one of `candidates`, or else two, that can become voters without weakening `voters` or exceeding
// `voters_max`. Empty: there are none.
std::vector<std::string> choose_new_voters(const std::vector<std::string>& voters,
                                           const std::vector<std::string>& candidates, size_t voters_max,
                                           const NodeDomains& domains);

}  // namespace sandstore
