#include "runtime/tolerance.h"

#include <algorithm>
#include <string>

#include "runtime/features/membership.h"
#include "runtime/node_pools.h"
#include "runtime/redundancy.h"
#include "runtime/text.h"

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
    const size_t promised = promised_failures(configuration);
    if (promised == 0) return kRootVotersWanted;
    const size_t nodes =
        std::max<size_t>(pool_size(expected_nodes(configuration), range_pool(configuration)), kRootVotersWanted);
    return 2 * std::min(promised, (nodes - 1) / 2) + 1;
}

size_t root_voters(const pb::RaftConfiguration& configuration) {
    const size_t masters = std::max<size_t>(pool_size(staying_nodes(configuration), kMasterPool), 1);
    return std::min(metadata_replicas(configuration), masters - (masters + 1) % 2);
}

uint32_t parse_tolerance(std::string_view text) {
    const uint32_t failures = text.size() == 1 ? static_cast<uint32_t>(text[0] - '0') : 0;
    return failures <= kPromisedFailuresMax ? failures : 0;
}

std::string problem_with_tolerance(const pb::RaftConfiguration& configuration, uint32_t failures) {
    if (failures == 0 || failures > kPromisedFailuresMax)
        return str_cat("cannot tolerate ", failures, " failures: choose a number from 1 to ", kPromisedFailuresMax);
    if (configuration.feature_level() >= feature::kVoterReplacement) return "";
    return str_cat("choosing the failures to tolerate requires feature level ", feature::kVoterReplacement,
                   " (`sandstore cluster raise-features`)");
}

std::string tolerance_text(const pb::RaftConfiguration& configuration) {
    const uint32_t promised = promised_failures(configuration);
    const size_t nodes = pool_size(expected_nodes(configuration), range_pool(configuration));
    std::string text = promised == 0 ? "tolerate: not set"
                                     : str_cat("tolerate: ", promised, promised == 1 ? " drive" : " drives",
                                               configuration.tolerate() == 0 ? " (the default with --host)" : "");
    str_append(&text, "; replicas of tables and buckets: ", std::min(metadata_replicas(configuration), nodes),
               "; voters of the root group: ", configuration.voters_size());
    if (promised != 0 && nodes <= 2 * size_t{promised}) {
        str_append(&text, "\nThat needs ", 2 * promised + 1, " data nodes, and the cluster has ", nodes, ".");
    }
    return text;
}

}  // namespace sandstore
