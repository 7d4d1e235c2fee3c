#include "runtime/vote_domains.h"

#include <algorithm>

#include "runtime/redundancy.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

std::map<std::string, size_t> voters_by_domain(const std::vector<std::string>& voters, const NodeDomains& domains) {
    std::map<std::string, size_t> counts;
    for (const std::string& voter : voters) {
        const auto found = domains.find(voter);
        if (found == domains.end()) continue;
        const std::string& zone = found->second.zone();
        const std::string& rack = found->second.rack();
        if (!zone.empty()) ++counts["zone " + zone];
        if (!rack.empty()) ++counts[str_cat("rack ", rack, zone.empty() ? "" : " of zone ", zone)];
        if (!found->second.host().empty()) ++counts["host " + found->second.host()];
    }
    return counts;
}

// Those with the fewest voters in their own zone, rack and host come first.
std::vector<std::string> by_crowding(std::vector<std::string> candidates, const std::vector<std::string>& voters,
                                     const NodeDomains& domains) {
    std::map<std::string, size_t> counts = voters_by_domain(voters, domains);
    std::map<std::string, size_t> neighbours;
    for (const std::string& node : candidates) {
        for (const auto& [domain, one] : voters_by_domain({node}, domains)) neighbours[node] += counts[domain];
    }
    std::stable_sort(candidates.begin(), candidates.end(),
                     [&](const std::string& a, const std::string& b) { return neighbours[a] < neighbours[b]; });
    return candidates;
}

}  // namespace

std::string weakened_by_votes(const std::vector<std::string>& before, const std::vector<std::string>& after,
                              const NodeDomains& domains) {
    if (before.size() < kRootVotersWanted || after.size() < kRootVotersWanted) return "";
    std::map<std::string, size_t> counts_before = voters_by_domain(before, domains);
    for (const auto& [domain, count] : voters_by_domain(after, domains)) {
        if (2 * count >= after.size() && 2 * counts_before[domain] < before.size()) {
            return str_cat(count, " of ", after.size(), " voters would be in ", domain);
        }
    }
    return "";
}

std::vector<std::string> choose_new_voters(const std::vector<std::string>& voters,
                                           const std::vector<std::string>& candidates, size_t voters_max,
                                           const NodeDomains& domains) {
    const auto are_safe = [&](const std::vector<std::string>& chosen) {
        std::vector<std::string> after = voters;
        after.insert(after.end(), chosen.begin(), chosen.end());
        return after.size() <= voters_max && weakened_by_votes(voters, after, domains).empty();
    };
    const std::vector<std::string> ranked = by_crowding(candidates, voters, domains);
    for (const std::string& candidate : ranked) {
        if (are_safe({candidate})) return {candidate};
    }
    for (size_t first = 0; first < ranked.size(); ++first) {
        for (size_t second = first + 1; second < ranked.size(); ++second) {
            std::vector<std::string> pair{ranked[first], ranked[second]};
            if (are_safe(pair)) return pair;
        }
    }
    return {};
}

}  // namespace sandstore
