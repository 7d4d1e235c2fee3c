#include "search/phases/source_filter.h"

#include <algorithm>

#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

constexpr size_t kSourcePatternsMax = 2048;
constexpr uint64_t kSourceFilterWorkMax = uint64_t{1} << 32;  // Bytes compared, for one document.

// Whether a pattern matches `path` or one of the objects that it is in. Only the objects that end at or after `from`
// are tried, because the caller has already tried the others.
bool selects_path(const std::vector<std::string>& patterns, std::string_view path, size_t from, uint64_t* work) {
    constexpr size_t kComparisonWork = 16;
    for (size_t end = path.find('.', from);; end = path.find('.', end + 1)) {
        const std::string_view prefix = path.substr(0, end);
        for (const std::string& pattern : patterns) {
            *work += kComparisonWork + pattern.size() + prefix.size();
            if (*work > kSourceFilterWorkMax)
                illegal_argument("filtering [_source] would take too long; use fewer patterns");
            if (matches_pattern(pattern, prefix)) return true;
        }
        if (end == std::string_view::npos) return false;
    }
}

// Whether a pattern may match something inside the object whose path, with its final dot, is `inside`.
bool may_select_inside(const std::vector<std::string>& patterns, std::string_view inside) {
    return std::ranges::any_of(patterns, [inside](std::string_view pattern) {
        const size_t star = pattern.find('*');
        return pattern.starts_with(inside) ||
               (star != std::string_view::npos && inside.starts_with(pattern.substr(0, star)));
    });
}

// Copies the selected members of an object or the selected items of an array. `path` is empty or ends with a dot.
Json filter_container(const SourceFilter& filter, Json container, std::string* path, bool is_included, uint64_t* work) {
    const auto is_container = [](const Json& value) { return value.is_object() || value.is_array(); };
    const auto is_empty = [](const Json& value) { return value.members().empty() && value.items().empty(); };
    Json kept = container.is_array() ? Json::array() : Json::object();
    for (Json& item : container.items()) {
        if (is_container(item)) {
            Json inner = filter_container(filter, std::move(item), path, is_included, work);
            if (!is_empty(inner)) kept.push(std::move(inner));
        } else if (is_included) {
            kept.push(std::move(item));
        }
    }
    const size_t parent = path->size();
    for (Json::Member& member : container.members()) {
        path->resize(parent);
        path->append(member.key);
        if (selects_path(filter.excludes, *path, parent, work)) continue;
        const bool is_selected = is_included || selects_path(filter.includes, *path, parent, work);
        if (!is_container(member.value)) {
            if (is_selected) kept.add(std::move(member.key), std::move(member.value));
            continue;
        }
        path->push_back('.');
        // As in OpenSearch, an array loses its empty items only if an exclusion may reach into it.
        if (is_selected && !may_select_inside(filter.excludes, *path)) {
            kept.add(std::move(member.key), std::move(member.value));
        } else {
            Json inner = filter_container(filter, std::move(member.value), path, is_selected, work);
            if (is_selected || !is_empty(inner)) kept.add(std::move(member.key), std::move(inner));
        }
    }
    path->resize(parent);
    return kept;
}

std::vector<std::string> source_patterns(const Json& value) {
    if (value.items().size() > kSourcePatternsMax) {
        illegal_argument("[_source] has [", value.items().size(), "] patterns; the limit is [", kSourcePatternsMax,
                         "]");
    }
    return value.as_strings("_source");
}

}  // namespace

SourceFilter SourceFilter::parse(const Json& value) {
    SourceFilter filter;
    if (value.is_bool()) {
        filter.enabled = value.as_bool("_source");
    } else if (value.is_string() || value.is_array()) {
        filter.includes = source_patterns(value);
    } else if (!value.is_object()) {
        parsing_error("Expected one of [VALUE_BOOLEAN, START_OBJECT] but found [", value.token_name(), "]");
    }
    for (const auto& [key, patterns] : value.members()) {
        const bool is_list = patterns.is_string() || patterns.is_array();
        if (is_list && (key == "includes" || key == "include")) {
            filter.includes = source_patterns(patterns);
        } else if (is_list && (key == "excludes" || key == "exclude")) {
            filter.excludes = source_patterns(patterns);
        } else {
            parsing_error("Unknown key for a ", patterns.token_name(), " in [", key, "].");
        }
    }
    return filter;
}

std::optional<SourceFilter> SourceFilter::from_parameters(std::optional<std::string_view> source,
                                                          std::optional<std::string_view> includes,
                                                          std::optional<std::string_view> excludes) {
    if (!source && !includes && !excludes) return std::nullopt;
    SourceFilter filter;
    if (source == "false") {
        filter.enabled = false;
    } else if (source && *source != "true") {
        filter.includes = split_list(*source);
    }
    if (includes) filter.includes = split_list(*includes);
    if (excludes) filter.excludes = split_list(*excludes);
    return filter;
}

Json SourceFilter::to_json() const {
    if (!enabled || selects_all()) return enabled;
    Json json = Json::object({{"includes", Json::array()}, {"excludes", Json::array()}});
    for (const std::string& pattern : includes) json["includes"].push(pattern);
    for (const std::string& pattern : excludes) json["excludes"].push(pattern);
    return json;
}

std::string SourceFilter::narrow(const Json& source) const {
    Json kept = Json::object();
    uint64_t work = 0;
    for (const auto& [key, value] : source.members()) {
        if (selects_path(includes, key, 0, &work) || may_select_inside(includes, key + ".")) kept.add(key, value);
    }
    return kept.dump();
}

Json SourceFilter::apply(std::string source) const {
    if (includes.empty() && excludes.empty()) return Json::raw(std::move(source));
    std::string path;
    uint64_t work = 0;
    return filter_container(*this, Json::parse(source), &path, includes.empty(), &work);
}

}  // namespace sandstore::search
