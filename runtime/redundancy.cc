#include "runtime/redundancy.h"

#include <algorithm>
#include <numeric>

#include "runtime/node_pools.h"
#include "runtime/text.h"
#include "runtime/tolerance.h"

namespace sandstore {

namespace {

std::string shortfall_text(const Shortfall& shortfall) {
    const pb::NodeDemand& demand = shortfall.demand;
    const std::string share = str_cat(": ", shortfall.left, " of ", shortfall.wanted);
    const std::string groups = str_cat(demand.table(), " (group ", demand.group(), ")",
                                       demand.count() > 1 ? str_cat(" and ", demand.count() - 1, " more") : "");
    switch (demand.kind()) {
        case pb::NodeDemand::ROOT_GROUP:
            return str_cat("the root group", share, " voters");
        case pb::NodeDemand::CHUNKS:
            return str_cat("chunks of files and objects", share, " replicas");
        case pb::NodeDemand::STRIPES:
            return str_cat("erasure-coded stripes", share, " nodes for their data and parity fragments");
        case pb::NodeDemand::SHARDS:
            return str_cat(groups, share, " data replicas");
        case pb::NodeDemand::WITNESSES:
            return str_cat(groups, share, " voters, including the witness");
        default:
            return str_cat(groups, share, " replicas");
    }
}

}  // namespace

pb::NodeDemand& demand_for(pb::NodeDemand::Kind kind, const std::string& pool, uint32_t nodes, NodeDemands* demands) {
    for (pb::NodeDemand& demand : *demands) {
        if (demand.kind() == kind && demand.nodes() == nodes && demand.pool() == pool) return demand;
    }
    pb::NodeDemand& added = *demands->Add();
    added.set_kind(kind);
    added.set_pool(pool);
    added.set_nodes(nodes);
    return added;
}

NodeDemands root_group_demands() {
    NodeDemands demands;
    demand_for(pb::NodeDemand::ROOT_GROUP, kVoterPool, kRootVotersWanted, &demands).set_count(1);
    return demands;
}

std::vector<Shortfall> shortfalls(const pb::RaftConfiguration& members, const NodeDemands& demands) {
    std::vector<Shortfall> found;
    if (members.leaving().empty() && members.expected_nodes().empty()) return found;
    const PoolSizes expected = expected_nodes(members);
    const PoolSizes staying = staying_nodes(members);
    for (const pb::NodeDemand& demand : demands) {
        Shortfall shortfall{demand};
        // The shards of a tier without nodes move to other tiers.
        if (demand.kind() == pb::NodeDemand::SHARDS && pool_size(staying, demand.pool()) == 0) {
            shortfall.demand.set_pool(search_pool(""));
        }
        shortfall.wanted = std::min(demand.nodes(), pool_size(expected, shortfall.demand.pool()));
        shortfall.left = pool_size(staying, shortfall.demand.pool());
        if (shortfall.left < shortfall.wanted) found.push_back(std::move(shortfall));
    }
    return found;
}

uint64_t count_short_of_replicas(const pb::RaftConfiguration& members, const NodeDemands& demands) {
    uint64_t count = 0;
    for (const Shortfall& shortfall : shortfalls(members, demands)) {
        const pb::NodeDemand::Kind kind = shortfall.demand.kind();
        if (kind != pb::NodeDemand::STRIPES && kind != pb::NodeDemand::WITNESSES) count += shortfall.demand.count();
    }
    return count;
}

std::string shortfalls_text(const std::vector<Shortfall>& found) {
    std::string text;
    for (const Shortfall& shortfall : found) {
        const std::string clause = shortfall_text(shortfall);
        if (text.find(clause) == std::string::npos) str_append(&text, text.empty() ? "" : "; ", clause);
    }
    return text;
}

uint32_t default_copies_for(uint32_t copies, const pb::RaftConfiguration& members) {
    return copies == kUsualCopies ? std::max(copies, promised_failures(members) + 1) : copies;
}

// The largest node holds at most one replica of each byte, so all others must hold the remaining ones, and so on.
uint64_t usable_bytes(std::vector<uint64_t> spaces, uint32_t copies) {
    std::ranges::sort(spaces);
    uint64_t sum = std::accumulate(spaces.begin(), spaces.end(), uint64_t{0});
    uint64_t usable = sum;
    for (size_t replicas = std::min<size_t>(copies, spaces.size()); replicas > 0; --replicas) {
        usable = std::min(usable, sum / replicas);
        sum -= spaces.back();
        spaces.pop_back();
    }
    return usable;
}

}  // namespace sandstore
