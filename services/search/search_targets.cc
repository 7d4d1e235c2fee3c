#include "services/search/search_targets.h"

#include <algorithm>
#include <set>

#include "runtime/crc32c.h"
#include "search/base/values.h"
#include "services/cluster/router.h"
#include "services/search/core/permitted_indices.h"

namespace sandstore::search {
namespace {

ResolveOptions search_resolve_options(const SearchParameters& parameters) {
    ResolveOptions options;
    options.ignore_unavailable = parameters.flag("ignore_unavailable", false);
    options.allow_no_indices = parameters.flag("allow_no_indices", true);
    if (const std::string* list = parameters.find("expand_wildcards")) options.set_expand_wildcards(*list);
    return options;
}

std::vector<bool> routed_shards(const ResolvedIndex& resolved, const std::vector<std::string>& requested) {
    std::vector<std::string> routing = resolved.routing.empty() ? requested : resolved.routing;
    if (!resolved.routing.empty() && !requested.empty()) {
        std::erase_if(routing, [&](const std::string& value) { return std::ranges::count(requested, value) == 0; });
    }
    std::vector<bool> is_routed(resolved.index->settings().shards, routing.empty());
    for (const std::string& value : routing) is_routed[resolved.index->shard_of(value)] = true;
    return is_routed;
}

// Applies "_shards:0,1|rest", and returns the rest.
std::string keep_preferred_shards(const std::string& preference, std::vector<ChosenShard>* shards) {
    constexpr std::string_view kPrefix = "_shards:";
    if (!preference.starts_with(kPrefix)) return preference;
    const size_t bar = std::min(preference.find('|'), preference.size());
    std::vector<int64_t> numbers;
    for (const std::string& text : split_list(preference.substr(kPrefix.size(), bar - kPrefix.size()))) {
        const std::optional<int64_t> number = parse_int64(text);
        if (!number) fail(400, "number_format_exception", "For input string: \"", text, "\"");
        numbers.push_back(*number);
    }
    std::ranges::sort(numbers);
    std::erase_if(*shards, [&](const ChosenShard& shard) {
        return !std::ranges::binary_search(numbers, int64_t{shard.target.address.shard});
    });
    return preference.substr(std::min(bar + 1, preference.size()));
}

// Every data replica serves the same documents, so "_primary" and "_replica" only have to choose consistently.
void prefer_replica(const std::string& preference, std::vector<std::string> nodes, ChosenShard* shard) {
    std::ranges::sort(nodes);
    ShardAddress& address = shard->target.address;
    if (!preference.starts_with("_only_nodes:") && !preference.starts_with("_prefer_nodes:")) {
        size_t choice = preference.starts_with("_replica") ? 1 : 0;
        if (preference[0] != '_') choice = crc32c(preference) + address.shard;
        if (!nodes.empty()) shard->preferred_node = nodes[choice % nodes.size()];
        return;
    }
    const std::string list = preference.substr(preference.find(':') + 1);
    for (const std::string& pattern : split_list(list)) {
        const auto found =
            std::ranges::find_if(nodes, [&](const std::string& node) { return matches_pattern(pattern, node); });
        if (found == nodes.end()) continue;
        (preference.starts_with("_only") ? address.node : shard->preferred_node) = *found;
        return;
    }
    if (preference.starts_with("_only") && !nodes.empty()) {
        illegal_argument("no data nodes with criteria [", list, "] found for shard: [", address.index, "][",
                         address.shard, "]");
    }
}

}  // namespace

const std::string* SearchParameters::find(std::string_view name) const {
    const auto found =
        std::find_if(values.rbegin(), values.rend(), [&](const auto& pair) { return pair.first == name; });
    return found == values.rend() ? nullptr : &found->second;
}

std::string SearchParameters::text(std::string_view name) const {
    const std::string* value = find(name);
    return value == nullptr ? "" : *value;
}

bool SearchParameters::flag(std::string_view name, bool otherwise) const {
    const std::string* value = find(name);
    return value == nullptr ? otherwise : value->empty() || Json(*value).as_bool(name);
}

int64_t SearchParameters::positive(std::string_view name, int64_t otherwise) const {
    const std::string* value = find(name);
    const int64_t number = value == nullptr ? otherwise : Json(*value).as_int32(name);
    if (number < 1) illegal_argument("[", name, "] must be >= 1");
    return number;
}

Task<> apply_preference(Call& call, std::string preference, std::vector<ChosenShard>* shards) {
    preference = keep_preferred_shards(preference, shards);
    if (preference.empty() || preference == "_local") co_return;  // The local replica is tried first anyway.
    if (preference == "_only_local") preference = "_only_nodes:" + call.shared.router.world().dispatcher.node_id();
    constexpr std::string_view kKnown[] = {"_primary",       "_primary_first", "_replica",
                                           "_replica_first", "_only_nodes:*",  "_prefer_nodes:*"};
    const auto is_match = [&](std::string_view pattern) { return matches_pattern(pattern, preference); };
    if (preference[0] == '_' && std::ranges::none_of(kKnown, is_match)) {
        illegal_argument("no Preference for [", preference, "]");
    }
    for (ChosenShard& shard : *shards) {
        std::vector<std::string> nodes;
        try {
            nodes = co_await call.shared.shards.data_replicas(shard.index, shard.target.address.shard);
        } catch (const Error&) {
            if (preference.starts_with("_only")) throw;
            co_return;  // The search itself reports the shards that cannot be found.
        }
        prefer_replica(preference, std::move(nodes), &shard);
    }
}

Task<std::vector<ChosenShard>> choose_shards(Call& call, const Metadata& metadata, std::string_view expression,
                                             const SearchParameters& parameters) {
    const std::vector<std::string> routing = split_list(parameters.text("routing"));
    std::vector<ChosenShard> shards;
    co_await call.inspect_sources(metadata, expression);
    for (const ResolvedIndex& resolved :
         resolve_permitted(call, Permission::kRead, metadata, expression, search_resolve_options(parameters))) {
        const IndexDefinition& index = *resolved.index;
        index.check_access(IndexDefinition::Access::kRead);
        const std::string filter = resolved.filter.is_null() ? "" : resolved.filter.dump();
        const std::vector<bool> is_routed = routed_shards(resolved, routing);
        for (uint32_t shard = 0; shard < is_routed.size(); ++shard) {
            if (is_routed[shard]) shards.push_back({{{index.name, index.uuid, shard, ""}, filter}, resolved.index});
        }
    }
    std::ranges::sort(shards, [](const ChosenShard& a, const ChosenShard& b) {
        return shard_precedes(a.target.address, b.target.address);
    });
    if (const std::string* preference = parameters.find("preference")) {
        co_await apply_preference(call, *preference, &shards);
    }
    co_return shards;
}

IndexPointer index_of_address(const Metadata& metadata, const ShardAddress& address) {
    IndexPointer index = metadata.find(address.index);
    const bool exists = index && index->uuid == address.index_uuid && address.shard < index->settings().shards;
    return exists ? index : nullptr;
}

std::vector<ChosenShard> shards_of_id(Call& call, const Metadata& metadata, const SearchId& id) {
    std::vector<ChosenShard> shards;
    std::set<std::string_view> authorized;
    for (const SearchId::Shard& shard : id.shards) {
        if (authorized.insert(shard.address.index).second) call.authorize(Permission::kRead, shard.address.index);
        shards.push_back({{shard.address}, index_of_address(metadata, shard.address)});
        if (shards.back().index) shards.back().index->check_access(IndexDefinition::Access::kRead);
    }
    return shards;
}

Task<> apply_index_boosts(Call& call, const Metadata& metadata, const SearchRequest& request,
                          const SearchParameters& parameters, std::vector<ChosenShard>* shards) {
    constexpr size_t kBoostsMax = 1024;
    std::map<std::string, float> boosts;
    if (request.index_boosts.size() > kBoostsMax)
        illegal_argument("[indices_boost] has more than [", kBoostsMax, "] entries");
    for (const auto& [expression, boost] : request.index_boosts) {
        if (request.index_boosts.size() > 1)
            co_await call.shared.router.world().sleep(0);  // Each may visit every index.
        for (const ResolvedIndex& resolved :
             resolve_permitted(call, Permission::kRead, metadata, expression, search_resolve_options(parameters))) {
            boosts.emplace(resolved.index->name, boost);
        }
    }
    for (ChosenShard& shard : *shards) {
        if (const auto found = boosts.find(shard.target.address.index); found != boosts.end()) {
            shard.target.boost = found->second;
        }
    }
}

}  // namespace sandstore::search
