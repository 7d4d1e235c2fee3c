#include "actors/placement/coding_policy.h"

#include <algorithm>
#include <map>
#include <string_view>

#include "actors/fs/limits.h"
#include "runtime/redundancy.h"
#include "runtime/tolerance.h"

namespace sandstore {
namespace {

constexpr uint32_t kUsualParity = 2;
constexpr uint32_t kWideData = 6;
constexpr uint32_t kUsualData = 4;

size_t drives_of_largest_host(const Locations& members) {
    std::map<std::string_view, size_t> drives;
    size_t largest = 1;
    for (const Location& member : members) {
        if (!member.host.empty()) largest = std::max(largest, ++drives[member.host]);
    }
    return largest;
}

// Returns 0 if no stripe fits. A wide stripe needs a spare host to heal onto, or a spare drive if there is one host.
uint32_t choose_data(const FailureDomains& domains, const Locations& members, uint32_t parity) {
    const size_t largest = drives_of_largest_host(members);
    const bool has_one_host = largest == members.size();
    const size_t spare = has_one_host ? 1 : std::min<size_t>(largest, parity);
    const size_t wanted = kWideData + parity + spare;
    const size_t fit = domains.rule_for_stripe(kWideData, parity).capacity(members, wanted);
    if (fit == wanted) return kWideData;
    if (fit >= kUsualData + parity + (has_one_host ? spare : 0)) return kUsualData;
    return fit < kCodedDataMin + parity ? 0 : std::min(static_cast<uint32_t>(fit) - parity, kUsualData - 1);
}

}  // namespace

uint32_t data_that_fits(const FailureDomains& domains, const Locations& nodes, uint32_t parity) {
    const size_t fit = domains.rule_for_stripe(kCodedDataMax, parity).capacity(nodes, kCodedDataMax + parity);
    return static_cast<uint32_t>(fit - std::min<size_t>(fit, parity));
}

pb::CodingPolicy derive_coding_policy(const ChunkNodes& nodes, const pb::RaftConfiguration& members, uint32_t copies) {
    Locations locations;
    for (const auto& [id, node] : nodes.all()) {
        if (node.is_member) locations.push_back(nodes.location_of(id));
    }
    pb::CodingPolicy policy;
    policy.set_promised(promised_failures(members));
    policy.set_is_default(policy.promised() != 0 && copies == kUsualCopies);
    for (uint32_t parity = 1; parity <= kCodedParityMax; ++parity)
        policy.add_data_max(data_that_fits(nodes.domains(), locations, parity));
    uint32_t parity = policy.promised() == 0 ? kUsualParity : policy.promised();
    // The metadata of three drives survives one failure. A number that an operator has chosen is never lowered.
    if (members.tolerate() == 0 && locations.size() == kCodedDataMin + 1) parity = 1;
    if (const uint32_t data = choose_data(nodes.domains(), locations, parity); data != 0) {
        policy.mutable_automatic()->set_data(data);
        policy.mutable_automatic()->set_parity(parity);
    }
    return policy;
}

}  // namespace sandstore
