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
    // While hosts are being labeled, a stripe could be one that the final layout cannot spread.
    const auto is_unlabeled = [](const Location& node) { return node.host.empty(); };
    if (has_host_labels(members) && std::ranges::any_of(locations, is_unlabeled)) return policy;
    // A machine with three drives trades the second failure, which its metadata does not survive, for space. Three
    // hosts keep their replicas, and a number that an operator has chosen is never lowered.
    constexpr size_t kDrivesForOneParity = kCodedDataMin + 1;
    const bool is_small_machine =
        locations.size() == kDrivesForOneParity && drives_of_largest_host(locations) == kDrivesForOneParity;
    if (members.tolerate() == 0 && is_small_machine) parity = 1;
    if (const uint32_t data = choose_data(nodes.domains(), locations, parity); data != 0) {
        policy.mutable_automatic()->set_data(data);
        policy.mutable_automatic()->set_parity(parity);
    }
    return policy;
}

}  // namespace sandstore
