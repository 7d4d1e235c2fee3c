#include "services/search/core/filter_path.h"

#include <algorithm>

#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

constexpr size_t kFilterNamesMax = 512;
constexpr std::string_view kAnyNames = "**";

// Splits at the dots that no backslash precedes.
void add_filter_names(std::string_view path, std::vector<std::string>* names) {
    std::string name;
    for (size_t at = 0; at <= path.size(); ++at) {
        if (path.substr(at).starts_with("\\.")) {
            name += path[++at];
        } else if (at < path.size() && path[at] != '.') {
            name += path[at];
        } else if (!name.empty()) {
            names->push_back(std::exchange(name, {}));
        }
    }
}

// Adds the positions that follow `position` after a member named `key`. Returns true if a whole path has matched.
bool advance_filter(const std::vector<std::string>& names, size_t position, std::string_view key,
                    std::vector<size_t>* next) {
    for (; names[position] == kAnyNames; ++position) {
        if (names[position + 1].empty()) return true;
        next->push_back(position);
    }
    if (!matches_pattern(names[position], key)) return false;
    next->push_back(position + 1);
    return names[position + 1].empty();
}

}  // namespace

FilterPath::FilterPath(std::string_view list) {
    for (const std::string& item : split_list(list)) {
        std::string_view path = item;
        while (path.starts_with(' ')) path.remove_prefix(1);
        while (path.ends_with(' ')) path.remove_suffix(1);
        Paths& paths = path.starts_with('-') ? excludes_ : includes_;
        const size_t start = paths.names.size();
        add_filter_names(path.substr(path.starts_with('-') ? 1 : 0), &paths.names);
        if (paths.names.size() == start) continue;
        const auto repeats = [](const std::string& a, const std::string& b) { return a == kAnyNames && a == b; };
        paths.names.erase(std::unique(paths.names.begin() + start, paths.names.end(), repeats), paths.names.end());
        paths.starts.push_back(start);
        paths.names.emplace_back();
    }
    if (includes_.names.size() + excludes_.names.size() > kFilterNamesMax)
        illegal_argument("[filter_path] is too long: it may have at most ", kFilterNamesMax, " names and paths");
}

Json FilterPath::apply(Json response) const {
    if (!excludes_.starts.empty()) filter(excludes_, excludes_.starts, false, &response);
    if (!includes_.starts.empty()) filter(includes_, includes_.starts, true, &response);
    return response;
}

bool FilterPath::filter(const Paths& paths, const std::vector<size_t>& positions, bool includes, Json* value) {
    if (positions.empty()) return !includes;
    if (value->kind() == Json::Kind::kRaw) *value = Json::parse(value->text());
    if (!value->is_array() && !value->is_object()) return !includes;
    std::vector<Json> items;
    for (Json& item : value->items()) {
        if (filter(paths, positions, includes, &item)) items.push_back(std::move(item));
    }
    value->items() = std::move(items);
    std::vector<Json::Member> members;
    std::vector<size_t> next;
    for (Json::Member& member : value->members()) {
        next.clear();
        const bool matches = std::ranges::any_of(
            positions, [&](size_t position) { return advance_filter(paths.names, position, member.key, &next); });
        std::sort(next.begin(), next.end());
        next.erase(std::unique(next.begin(), next.end()), next.end());
        if (matches ? includes : filter(paths, next, includes, &member.value)) members.push_back(std::move(member));
    }
    value->members() = std::move(members);
    return !value->items().empty() || !value->members().empty();
}

}  // namespace sandstore::search
