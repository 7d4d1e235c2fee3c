#include "services/search/core/route_table.h"

#include <algorithm>
#include <optional>

#include "search/base/values.h"

namespace sandstore::search {
namespace {

// OpenSearch's APIs that Sandstore lacks, by the first segment that starts with an underscore.
struct MissingApi {
    std::string_view names;
    std::string_view feature;
};

constexpr MissingApi kMissingApis[] = {
    {"_ingest", "ingest pipelines"},
    {"_scripts _script_context _script_language _render", "scripts and search templates"},
    {"_knn _knn_search", "approximate k-NN with its models, warm-up and statistics; the [knn] query is exact"},
    {"_data_stream", "data streams"},
    {"_shrink _split _clone", "shrinking, splitting and cloning indices"},
    {"_termvectors _mtermvectors", "term vectors"},
    {"_security _xpack _license", "this API; manage users with `sandstore user`, `key` and `policy`"},
    {"_plugins _opendistro _ilm _sql _insights _wlm", "plugins"},
    {"_alias _aliases _block _cache _cat _cluster _component_template _dangling _index_template _list _msearch _nodes "
     "_rank_eval _recovery _remote _remotestore _resolve _search _segments _shard_stores _snapshot _tier _upgrade",
     "this API"},
};

// Such paths would otherwise be taken for the name of a node or a template.
constexpr std::string_view kMissingLastSegments =
    "hot_threads hotthreads usage reload_secure_settings _simulate _simulate_index";

void refuse_missing_api(std::string_view method, const std::vector<std::string>& segments, const std::string& name) {
    for (const MissingApi& api : kMissingApis) {
        if (!lists_word(api.names, name)) continue;
        std::string path;
        for (const std::string& segment : segments) str_append(&path, "/", segment);
        fail(400, "illegal_argument_exception", "[", method, " ", path, "]: Sandstore does not support ", api.feature);
    }
}

bool is_placeholder(const std::string& segment) {
    return segment.front() == '{';
}

// One bit for each segment that matches literally, the first being the highest. Nothing: the path does not match.
std::optional<uint32_t> specificity(const std::vector<std::string>& pattern, const std::vector<std::string>& path) {
    if (pattern.size() != path.size()) return std::nullopt;
    uint32_t literals = 0;
    for (size_t i = 0; i < path.size(); ++i) {
        const bool is_literal = !is_placeholder(pattern[i]);
        if (is_literal ? pattern[i] != path[i] : path[i].empty()) return std::nullopt;
        literals = literals << 1 | (is_literal ? 1 : 0);
    }
    return literals;
}

}  // namespace

bool lists_word(std::string_view list, std::string_view word) {
    while (!list.empty()) {
        const std::string_view next = list.substr(0, list.find(' '));
        if (next == word && !word.empty()) return true;
        list.remove_prefix(std::min(next.size() + 1, list.size()));
    }
    return false;
}

void RouteTable::add(std::span<const Route> routes) {
    for (const Route& route : routes) {
        for (const std::string& path : split_list(route.paths, ' '))
            patterns_.push_back({split_list(path, '/'), &route});
    }
}

RouteTable::Match RouteTable::match(std::string_view method, const std::vector<std::string>& segments) const {
    std::vector<const Pattern*> best;
    uint32_t best_literals = 0;
    for (const Pattern& pattern : patterns_) {
        const std::optional<uint32_t> literals = specificity(pattern.segments, segments);
        if (!literals || *literals < best_literals) continue;
        if (*literals > std::exchange(best_literals, *literals)) best.clear();
        best.push_back(&pattern);
    }
    for (size_t i = 0; i < std::min<size_t>(segments.size(), 2); ++i) {
        if (!segments[i].starts_with('_') || segments[i] == "_all") continue;
        const bool is_served =
            !best.empty() && !is_placeholder(best[0]->segments[i]) &&
            !(lists_word("_nodes _index_template", segments[i]) && is_placeholder(best[0]->segments.back()) &&
              lists_word(kMissingLastSegments, segments.back()));
        const bool is_knn = segments.size() > 1 && segments[1] == "_knn";  // Below _plugins.
        if (!is_served) refuse_missing_api(method, segments, segments[is_knn ? 1 : i]);
        break;
    }
    Match match;
    for (const Pattern* pattern : best) {
        if (!lists_word(pattern->route->methods, method)) continue;
        match.route = pattern->route;
        for (size_t i = 0; i < segments.size(); ++i) {
            const std::string& name = pattern->segments[i];
            if (is_placeholder(name)) match.path_values.emplace_back(name.substr(1, name.size() - 2), segments[i]);
        }
        return match;
    }
    for (const char* other : {"GET", "POST", "PUT", "DELETE", "HEAD"}) {
        const auto has_it = [other](const Pattern* pattern) { return lists_word(pattern->route->methods, other); };
        if (std::ranges::any_of(best, has_it)) match.allowed.emplace_back(other);
    }
    return match;
}

}  // namespace sandstore::search
