#include "search/index/alias.h"

#include <algorithm>

#include "search/base/error.h"
#include "search/base/json_size.h"

namespace sandstore::search {

Alias Alias::parse(std::string name, const Json& body) {
    Alias alias;
    alias.name = std::move(name);
    constexpr size_t kNameBytesMax = 1024;  // Before date math and {index} are resolved.
    if (alias.name.size() > kNameBytesMax)
        fail(400, "invalid_alias_name_exception", "Invalid alias name [", alias.name, "]: it is too long");
    if (body.is_null()) return alias;
    if (const Json& routing = body.get("routing"); !routing.is_null()) {
        alias.index_routing = alias.search_routing = routing.as_string("routing");
    }
    for (const auto& [key, value] : body.as_object(alias.name)) {
        if (key == "filter") {
            if (!value.is_null() && !value.as_object(key).empty()) alias.filter = value;
        } else if (key == "index_routing" || key == "indexRouting" || key == "index-routing") {
            if (!value.is_null()) alias.index_routing = value.as_string(key);
        } else if (key == "search_routing" || key == "searchRouting" || key == "search-routing") {
            if (!value.is_null()) alias.search_routing = value.as_string(key);
        } else if (key == "is_write_index") {
            if (!value.is_null()) alias.is_write_index = value.as_bool(key);
        } else if (key == "is_hidden") {
            if (!value.is_null()) alias.is_hidden = value.as_bool(key);
        } else if (key != "routing") {
            illegal_argument("unknown field [", key, "] in alias [", alias.name, "]");
        }
    }
    // A filter is stored and sent inside other JSON, which must stay within the parser's limit.
    constexpr int kFilterDepthMax = Json::kDepthMax / 2;
    if (json_size(alias.filter).depth > kFilterDepthMax)
        illegal_argument("the filter of alias [", alias.name, "] is nested more than ", kFilterDepthMax,
                         " levels deep");
    if (alias.index_routing.find(',') != std::string::npos) {
        illegal_argument("alias [", alias.name, "] has several index routing values associated with it");
    }
    return alias;
}

Json Alias::to_json() const {
    Json out = Json::object();
    if (!filter.is_null()) out.add("filter", filter);
    if (!index_routing.empty()) out.add("index_routing", index_routing);
    if (!search_routing.empty()) out.add("search_routing", search_routing);
    if (is_write_index) out.add("is_write_index", *is_write_index);
    if (is_hidden) out.add("is_hidden", *is_hidden);
    return out;
}

std::vector<Alias> parse_aliases(const Json& aliases) {
    std::vector<Alias> parsed;
    if (aliases.is_null()) return parsed;
    if (aliases.members().size() > kAliasesOfIndexMax)
        illegal_argument("an index may have at most ", kAliasesOfIndexMax, " aliases");
    for (const auto& [name, body] : aliases.as_object("aliases")) parsed.push_back(Alias::parse(name, body));
    std::ranges::sort(parsed, {}, &Alias::name);
    return parsed;
}

Json aliases_to_json(const std::vector<Alias>& aliases) {
    Json out = Json::object();
    for (const Alias& alias : aliases) out.add(alias.name, alias.to_json());
    return out;
}

}  // namespace sandstore::search
