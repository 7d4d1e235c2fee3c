#include "runtime/usable_capacity.h"

#include <algorithm>
#include <map>
#include <utility>

#include "runtime/redundancy.h"

namespace sandstore {
namespace {

using DomainSpaces = std::vector<std::vector<uint64_t>>;  // The nodes' spaces, by domain.

// Returns the most bytes that each of a stripe's `fragments` can have in sum over all stripes, if a node takes one
// fragment of a stripe and a domain `parity` of them.
uint64_t bytes_per_fragment(const DomainSpaces& domains, uint32_t fragments, uint32_t parity) {
    using Wide = unsigned __int128;
    const auto fits = [&](uint64_t bytes) {
        Wide taken = 0;
        for (const std::vector<uint64_t>& spaces : domains) {
            Wide in_domain = 0;
            for (const uint64_t space : spaces) in_domain += std::min(space, bytes);
            taken += std::min(in_domain, Wide{bytes} * parity);
        }
        return taken >= Wide{bytes} * fragments;
    };
    uint64_t sum = 0;
    for (const std::vector<uint64_t>& spaces : domains) {
        for (const uint64_t space : spaces) sum += space / fragments + 1;
    }
    uint64_t low = 0;
    for (uint64_t high = sum; low < high;) {
        const uint64_t middle = high - (high - low) / 2;
        fits(middle) ? low = middle : high = middle - 1;
    }
    return low;
}

}  // namespace

void UsableCapacity::add(uint64_t total_bytes, uint64_t free_bytes, uint64_t reserve_bytes, Domains domains) {
    if (!domains.rack.empty()) domains.rack = domains.zone + "/" + domains.rack;
    nodes_.push_back({total_bytes - std::min(total_bytes, reserve_bytes),
                      total_bytes == 0 ? 0 : free_bytes - std::min(free_bytes, reserve_bytes), total_bytes != 0,
                      std::move(domains)});
}

void UsableCapacity::add(std::string_view node, const pb::ChunkStats& stats, const pb::RaftConfiguration& members) {
    Domains domains{stats.zone(), stats.rack(), ""};
    const auto profile = std::ranges::find(members.profiles(), node, &pb::NodeProfile::id);
    if (profile != members.profiles().end()) {
        if (!profile->zone().empty()) domains.zone = profile->zone();
        if (!profile->rack().empty()) domains.rack = profile->rack();
        domains.host = profile->host();
    }
    add(stats.disk_total_bytes(), stats.disk_free_bytes(), stats.disk_reserve_bytes(), std::move(domains));
}

uint64_t UsableCapacity::total_bytes(uint32_t copies) const {
    return replicated_bytes(&Node::total, copies);
}

uint64_t UsableCapacity::free_bytes(uint32_t copies) const {
    return replicated_bytes(&Node::free, copies);
}

uint64_t UsableCapacity::replicated_bytes(Space space, uint32_t copies) const {
    std::vector<uint64_t> spaces;
    for (const Node& node : nodes_) {
        if (node.is_measured) spaces.push_back(node.*space);
    }
    return usable_bytes(std::move(spaces), copies);
}

// Which domains count is as in actors/placement/failure_domains.h. The tightest level decides.
uint64_t UsableCapacity::fragment_bytes(Space space, uint32_t data, uint32_t parity) const {
    DomainSpaces alone;
    for (const Node& node : nodes_) alone.push_back({node.*space});
    uint64_t bytes = bytes_per_fragment(alone, data + parity, parity);
    for (const auto level : {&Domains::zone, &Domains::rack, &Domains::host}) {
        DomainSpaces domains;
        std::map<std::string_view, size_t> named;
        for (const Node& node : nodes_) {
            const std::string& name = node.domains.*level;
            const size_t index = name.empty() ? domains.size() : named.emplace(name, domains.size()).first->second;
            if (index == domains.size()) domains.emplace_back();
            domains[index].push_back(node.*space);
        }
        const bool counts = level == &Domains::host ? !named.empty() && domains.size() > 1 : named.size() > 1;
        if (counts) bytes = std::min(bytes, bytes_per_fragment(domains, data + parity, parity));
    }
    return bytes;
}

UsableCapacity::Estimate UsableCapacity::estimate(const pb::Coding& coding, uint32_t copies) const {
    constexpr uint32_t kNarrowestData = 2;
    Estimate found{total_bytes(copies), free_bytes(copies)};
    const auto measured = static_cast<uint64_t>(std::ranges::count_if(nodes_, &Node::is_measured));
    uint64_t filled = found.total_bytes * std::min<uint64_t>(copies, measured);
    // The space that is filled belongs to the form that holds most; among equals, to the widest stripe.
    bool is_coded = false;
    for (uint32_t data = coding.data(); data >= kNarrowestData; --data) {
        const uint64_t fragment = fragment_bytes(&Node::total, data, coding.parity());
        if (fragment != 0 && (is_coded ? fragment * data > found.total_bytes : fragment * data >= found.total_bytes)) {
            is_coded = true;
            found.total_bytes = fragment * data;
            filled = fragment * (data + coding.parity());
        }
        found.free_bytes = std::max(found.free_bytes, fragment_bytes(&Node::free, data, coding.parity()) * data);
        if (!coding.narrows()) break;
    }
    for (const Node& node : nodes_) found.stranded_bytes += node.total;
    found.stranded_bytes -= std::min(found.stranded_bytes, filled);
    found.free_bytes = std::min(found.free_bytes, found.total_bytes);
    return found;
}

}  // namespace sandstore
