#include "apps/fsck/census_check.h"

#include <utility>

#include "runtime/text.h"

namespace sandstore {

void WalkTotals::add_page(const pb::QueryResult& page) {
    if (!fingerprint) fingerprint = page.fingerprint();
    has_changed = has_changed || *fingerprint != page.fingerprint();
    for (const pb::ChunkPlace& place : page.chunks()) {
        ++chunks;
        for (const std::string& node : place.replicas()) ++chunks_by_node[node];
    }
}

CensusVerdict compare_census(const pb::QueryResult& counted, const WalkTotals& walk) {
    const pb::Census& census = counted.census();
    CensusVerdict verdict;
    verdict.is_compared = census.complete() && !walk.has_changed && walk.fingerprint == counted.fingerprint();
    if (!verdict.is_compared) return verdict;
    if (census.chunks() != walk.chunks)
        verdict.differences.push_back(str_cat(census.chunks(), " chunks instead of ", walk.chunks));
    std::map<std::string, std::pair<uint64_t, uint64_t>> by_node;  // In the census, and in the walk.
    for (const pb::Census::Node& node : census.nodes()) by_node[node.node_id()].first += node.chunks();
    for (const auto& [node, chunks] : walk.chunks_by_node) by_node[node].second = chunks;
    for (const auto& [node, counts] : by_node) {
        if (counts.first == counts.second) continue;
        verdict.differences.push_back(str_cat(counts.first, " on ", node, " instead of ", counts.second));
    }
    return verdict;
}

std::string sentence_of(const CensusVerdict& verdict) {
    std::string figures;
    for (const std::string& difference : verdict.differences)
        str_append(&figures, figures.empty() ? "" : ", ", difference);
    return str_cat("the census of chunks is wrong: it has ", figures,
                   ". Health and repair work from these counts, but nothing is deleted because of them. This is a "
                   "bug; please report it");
}

}  // namespace sandstore
