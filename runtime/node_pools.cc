#include "runtime/node_pools.h"

#include <algorithm>
#include <set>

#include "runtime/members.h"
#include "runtime/node_profile.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

bool counts_range_pool(const pb::RaftConfiguration& members) {
    return std::ranges::any_of(members.profiles(), &pb::NodeProfile::metadata_drive) ||
           std::ranges::count(members.expected_nodes(), kRangePool, &pb::NodePool::name) > 0;
}

PoolSizes count_pools(const pb::RaftConfiguration& members, const std::set<std::string>& nodes) {
    std::map<std::string_view, const pb::NodeProfile*> profiles;
    for (const pb::NodeProfile& profile : members.profiles()) profiles[profile.id()] = &profile;
    const auto voters = static_cast<uint32_t>(members.voters_size() + members.rejoining_size());
    PoolSizes sizes{{kVoterPool, voters}, {kMasterPool, 0}, {kDataPool, 0}, {kWitnessPool, 0}, {search_pool(""), 0}};
    const bool has_range_pool = counts_range_pool(members);
    if (has_range_pool) sizes[kRangePool] = 0;
    for (const std::string& node : nodes) {
        if (node == members.standby()) continue;
        const auto found = profiles.find(node);
        const pb::NodeProfile& profile = found == profiles.end() ? pb::NodeProfile::default_instance() : *found->second;
        if (!profile.no_master()) ++sizes[kMasterPool];
        if (stores_chunks(profile)) ++sizes[kDataPool];
        if (has_range_pool && !profile.no_data()) ++sizes[kRangePool];
        if (!profile.no_master() || !profile.no_data()) ++sizes[kWitnessPool];
        if (profile.no_data() || profile.no_search()) continue;
        ++sizes[search_pool("")];
        if (!profile.tier().empty()) ++sizes[search_pool(profile.tier())];
    }
    return sizes;
}

std::string placement_inputs(const pb::RaftConfiguration& configuration) {
    pb::RaftConfiguration inputs;
    for (const std::string& node : members_of(configuration)) inputs.add_hosts(node);
    *inputs.mutable_leaving() = configuration.leaving();
    *inputs.mutable_profiles() = configuration.profiles();
    *inputs.mutable_addresses() = configuration.addresses();
    inputs.set_standby(configuration.standby());
    return inputs.SerializeAsString();
}

}  // namespace

std::string search_pool(std::string_view tier) {
    return str_cat("search", tier.empty() ? "" : "-", tier);
}

const char* range_pool(const pb::RaftConfiguration& members) {
    return counts_range_pool(members) ? kRangePool : kDataPool;
}

uint32_t pool_size(const PoolSizes& sizes, const std::string& pool) {
    const auto found = sizes.find(pool);
    return found == sizes.end() ? 0 : found->second;
}

PoolSizes member_nodes(const pb::RaftConfiguration& members) {
    return count_pools(members, members_of(members));
}

PoolSizes staying_nodes(const pb::RaftConfiguration& members) {
    std::set<std::string> nodes = members_of(members);
    for (const std::string& node : members.leaving()) nodes.erase(node);
    return count_pools(members, nodes);
}

PoolSizes expected_nodes(const pb::RaftConfiguration& members) {
    PoolSizes expected = member_nodes(members);
    const PoolSizes staying = staying_nodes(members);
    for (const pb::NodePool& pool : members.expected_nodes()) {
        expected[pool.name()] = std::max(pool.nodes(), pool_size(staying, pool.name()));
    }
    return expected;
}

bool have_same_nodes(const pb::RaftConfiguration& a, const pb::RaftConfiguration& b) {
    return placement_inputs(a) == placement_inputs(b);
}

RecordedPools recorded_pools(const PoolSizes& sizes) {
    RecordedPools pools;
    for (const auto& [name, nodes] : sizes) {
        pb::NodePool* pool = pools.Add();
        pool->set_name(name);
        pool->set_nodes(nodes);
    }
    return pools;
}

RecordedPools declared_size(const pb::RaftConfiguration& members) {
    PoolSizes sizes = staying_nodes(members);
    for (const auto& [name, nodes] : expected_nodes(members)) sizes.try_emplace(name, 0);
    return recorded_pools(sizes);
}

void keep_expected_nodes(const pb::RaftConfiguration& before, pb::RaftConfiguration* after) {
    *after->mutable_expected_nodes() = before.expected_nodes();
    const PoolSizes left = expected_nodes(*after);
    PoolSizes recorded;
    for (const pb::NodePool& pool : before.expected_nodes()) recorded[pool.name()] = pool.nodes();
    for (const auto& [name, nodes] : expected_nodes(before)) {
        if (pool_size(left, name) < nodes) recorded[name] = nodes;
    }
    *after->mutable_expected_nodes() = recorded_pools(recorded);
}

}  // namespace sandstore
