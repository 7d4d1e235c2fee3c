#include "runtime/tolerance.h"

#include <algorithm>
#include <set>
#include <string>

#include "runtime/node_profile.h"
#include "runtime/redundancy.h"

namespace sandstore {

bool has_host_labels(const pb::RaftConfiguration& configuration) {
    return std::ranges::any_of(configuration.profiles(), [](const auto& profile) { return !profile.host().empty(); });
}

uint32_t promised_failures(const pb::RaftConfiguration& configuration) {
    constexpr uint32_t kPromisedWithHosts = 2;
    if (configuration.tolerate() != 0) return std::min(configuration.tolerate(), kPromisedFailuresMax);
    return has_host_labels(configuration) ? kPromisedWithHosts : 0;
}

size_t metadata_replicas(const pb::RaftConfiguration& configuration) {
    std::set<std::string> nodes = data_nodes_of(configuration);
    for (const std::string& node : configuration.leaving()) nodes.erase(node);
    const size_t failures =
        std::min<size_t>(promised_failures(configuration), nodes.empty() ? 0 : (nodes.size() - 1) / 2);
    return std::max<size_t>(2 * failures + 1, kRootVotersWanted);
}

}  // namespace sandstore
