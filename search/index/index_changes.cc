#include "search/index/index_changes.h"

#include <algorithm>
#include <map>

#include "search/base/error.h"
#include "search/base/json_size.h"
#include "search/base/values.h"
#include "search/index/index_expression.h"
#include "search/index/index_sort.h"
#include "search/index/later_features.h"
#include "search/index/templates.h"

namespace sandstore::search {
namespace {

constexpr size_t kAliasCopiesBytesMax = size_t{128} << 20;  // Each pair gets a copy of the filter and the routing.
constexpr size_t kAliasActionNamesMax = 1024;               // Of one action.
constexpr size_t kAliasChangesMax = 100'000;                // Pairs of an index and an alias in one request.

void check_index_name_is_free(const Metadata& metadata, const std::string& name) {
    if (const IndexPointer other = metadata.find(name)) {
        Error error(400, std::string(kIndexExists), str_cat("index [", name, "/", other->uuid, "] already exists"));
        error.with("index", name).with("index_uuid", other->uuid);
        throw Error(std::move(error));
    }
    if (metadata.aliases().contains(name)) {
        Error error(400, "invalid_index_name_exception",
                    str_cat("Invalid index name [", name, "], already exists as alias"));
        error.with("index", name).with("index_uuid", "_na_");
        throw Error(std::move(error));
    }
}

// Checks what must hold among all indices of an alias.
void check_alias_members(const Metadata& metadata, const std::string& name) {
    const auto members = metadata.aliases().find(name);
    if (members == metadata.aliases().end()) return;
    if (const IndexPointer index = metadata.find(name)) {
        Error error(400, "invalid_alias_name_exception",
                    str_cat("Invalid alias name [", name, "], an index exists with the same name as the alias"));
        error.with("index", name).with("index_uuid", index->uuid);
        throw Error(std::move(error));
    }
    std::vector<std::string> writers;
    std::vector<std::string> hidden;
    std::vector<std::string> visible;
    for (const std::string& member : members->second) {
        const Alias& alias = *metadata.get(member)->find_alias(name);
        if (alias.is_write_index == true) writers.push_back(member);
        (alias.is_hidden == true ? hidden : visible).push_back(member);
    }
    if (writers.size() > 1) {
        fail(500, "illegal_state_exception", "alias [", name, "] has more than one write index [", writers[0], ",",
             writers[1], "]");
    }
    if (!hidden.empty() && !visible.empty()) {
        fail(500, "illegal_state_exception", "alias [", name, "] has is_hidden set to true on indices [",
             join_names(hidden), "] but does not have is_hidden set to true on indices [", join_names(visible),
             "]; alias must have the same is_hidden setting on all indices");
    }
}

void check_alias_count(const IndexDefinition& index) {
    if (index.aliases.size() <= kAliasesOfIndexMax) return;
    illegal_argument("index [", index.name, "] would have more than ", kAliasesOfIndexMax, " aliases");
}

void set_alias(IndexDefinition* index, Alias alias) {
    const auto at = std::ranges::lower_bound(index->aliases, alias.name, {}, &Alias::name);
    if (at != index->aliases.end() && at->name == alias.name) {
        *at = std::move(alias);
    } else {
        index->aliases.insert(at, std::move(alias));
        check_alias_count(*index);
    }
}

AliasAction parse_alias_action(const Json& entry) {
    if (entry.as_object("action").size() != 1) illegal_argument("Too many operations declared on operation entry");
    const auto& [verb, body] = entry.members().front();
    AliasAction action;
    if (verb == "remove" || verb == "remove_index") {
        action.kind = verb == "remove" ? AliasAction::Kind::kRemove : AliasAction::Kind::kRemoveIndex;
    } else if (verb != "add") {
        illegal_argument("[alias_action] unknown field [", verb, "]");
    }
    Json properties = Json::object();
    for (const auto& [key, value] : body.as_object(verb)) {
        if (key == "index" || key == "indices") {
            if (!action.indices.empty()) illegal_argument("Only one of [index] and [indices] is supported");
            action.indices = value.as_strings(key);
        } else if ((key == "alias" || key == "aliases") && action.kind != AliasAction::Kind::kRemoveIndex) {
            if (!action.aliases.empty()) illegal_argument("Only one of [alias] and [aliases] is supported");
            action.aliases = value.as_strings(key);
        } else if (key == "must_exist") {
            action.must_exist = value.as_bool(key);
        } else if (action.kind == AliasAction::Kind::kAdd) {
            properties.add(key, value);
        } else {
            illegal_argument("[", verb, "] unknown field [", key, "]");
        }
    }
    if (std::max(action.indices.size(), action.aliases.size()) > kAliasActionNamesMax)
        illegal_argument("an action may name at most ", kAliasActionNamesMax, " indices and as many aliases");
    // An empty expression would mean all indices.
    const auto is_blank = [](const std::string& expression) { return split_list(expression).empty(); };
    if (action.indices.empty() || std::ranges::any_of(action.indices, is_blank)) {
        illegal_argument("One of [index] or [indices] is required");
    }
    if (action.kind == AliasAction::Kind::kRemoveIndex) return action;
    if (action.aliases.empty()) illegal_argument("One of [alias] or [aliases] is required");
    action.properties = Alias::parse(action.aliases.front(), properties);
    return action;
}

[[noreturn]] void refuse_missing_aliases(const std::vector<std::string>& names) {
    Error error(404, "aliases_not_found_exception", str_cat("aliases [", join_names(names), "] missing"));
    error.with("resource.id", join_names(names)).with("resource.type", "aliases");
    throw Error(std::move(error));
}

}  // namespace

std::string join_names(const std::vector<std::string>& names) {
    std::string text;
    for (const std::string& name : names) str_append(&text, text.empty() ? "" : ", ", name);
    return text;
}

void check_untyped_mappings(const Json& mappings) {
    if (!mappings.is_null() && !mappings.is_object()) fail(400, "parse_exception", "key [mappings] must be an object");
    if (mappings.find("_doc") != nullptr) illegal_argument("The mapping definition cannot be nested under a type");
}

IndexDefinition plan_index(const Metadata& metadata, const std::string& name, std::string uuid, const Json& request,
                           int64_t now_ms, AnalysisVersion analysis) {
    if (!request.is_null()) {
        for (const Json::Member& member : request.as_object("request body")) {
            if (member.key == "settings" || member.key == "mappings" || member.key == "aliases") continue;
            fail(400, "parse_exception", "unknown key [", member.key, "] for create index");
        }
    }
    check_untyped_mappings(request.get("mappings"));
    check_index_name(name);
    check_index_name_is_free(metadata, name);
    if (metadata.settings.blocks_create_index) {
        fail(403, "cluster_block_exception", "blocked by: [FORBIDDEN/10/cluster create-index blocked (api)];");
    }
    const FlatSettings requested = flatten_settings(request.get("settings"), "index.");
    check_index_settings(requested);
    const auto hidden = requested.find("index.hidden");
    std::optional<bool> is_hidden;
    if (hidden != requested.end()) is_hidden = hidden->second.text() == "true";

    Json composed = compose_templates(templates_for(metadata, name, is_hidden), name, request);
    Json& replicas = composed["settings"]["index.number_of_replicas"];
    if (replicas.is_null()) replicas = metadata.settings.default_replicas;
    IndexDefinition index = IndexDefinition::create(name, std::move(uuid), composed, now_ms, analysis);
    check_index_sort(index.settings().values, *index.mapping());
    refuse_later_features(index);
    for (Alias& alias : std::exchange(index.aliases, {})) {
        alias.name = resolve_date_math(alias.name, now_ms);
        check_alias_name(alias.name);
        set_alias(&index, std::move(alias));
    }
    check_can_add(metadata, index);
    return index;
}

void check_can_add(const Metadata& metadata, const IndexDefinition& index) {
    check_index_name_is_free(metadata, index.name);
    if (index.aliases.empty()) return;
    Metadata with_index = metadata;
    with_index.put(std::make_shared<IndexDefinition>(index));
    for (const Alias& alias : index.aliases) check_alias_members(with_index, alias.name);
}

uint64_t shards_counted(const IndexDefinition& index) {
    return uint64_t{index.settings().shards} * (1 + index.settings().replicas_wanted(0));
}

void check_shard_limit(const Metadata& metadata, uint64_t added, size_t data_nodes) {
    const uint64_t limit = data_nodes * static_cast<uint64_t>(metadata.settings.max_shards_per_node);
    uint64_t current = 0;
    for (const auto& entry : metadata.indices()) current += shards_counted(*entry.second);
    if (data_nodes == 0 || added == 0 || current + added <= limit) return;
    fail(400, "validation_exception", "Validation Failed: 1: this action would add [", added,
         "] total shards, but this cluster currently has [", current, "]/[", limit, "] maximum shards open;");
}

std::vector<AliasAction> parse_alias_actions(const Json& request) {
    std::vector<AliasAction> actions;
    for (const auto& [key, value] : request.as_object("aliases")) {
        if (key != "actions") fail(400, "x_content_parse_exception", "[aliases] unknown field [", key, "]");
        try {
            if (value.is_object()) return {parse_alias_action(value)};
            for (const Json& entry : value.as_array(key)) actions.push_back(parse_alias_action(entry));
        } catch (const Error& cause) {
            Error error(400, "x_content_parse_exception", "[aliases] failed to parse field [actions]");
            error.with("root_cause", Json::array({cause.to_json()})).caused_by(cause);
            throw Error(std::move(error));
        }
    }
    if (actions.empty()) illegal_argument("No action specified");
    return actions;
}

// Indices are removed first, so that one request can replace an index by an alias of the same name.
void apply_alias_actions(Metadata* metadata, const std::vector<AliasAction>& actions, int64_t now_ms) {
    bool has_effect = false;
    size_t changes = 0;
    size_t bytes = 0;
    for (const AliasAction& action : actions) {
        const size_t pairs = action.indices.size() * action.aliases.size();
        changes += pairs;
        bytes += pairs * json_size(action.properties.to_json()).memory_bytes();
        if (action.kind != AliasAction::Kind::kRemoveIndex) continue;
        for (const std::string& name : action.indices) {
            metadata->get(name)->check_access(IndexDefinition::Access::kDeleteIndex);
            metadata->remove(name);
            has_effect = true;
        }
    }
    if (changes > kAliasChangesMax) illegal_argument("a request may change at most ", kAliasChangesMax, " aliases");

    if (bytes > kAliasCopiesBytesMax)
        illegal_argument("the aliases of the request would take more than ", kAliasCopiesBytesMax, " bytes");
    std::map<std::string, IndexDefinition> changed;
    std::vector<std::string> added;
    std::vector<std::string> missing;
    for (const AliasAction& action : actions) {
        for (const std::string& given : action.aliases) {
            const std::string name =
                given == "_all" && action.kind == AliasAction::Kind::kRemove ? "*" : resolve_date_math(given, now_ms);
            const auto matches = [&](const Alias& alias) { return matches_pattern(name, alias.name); };
            bool was_found = action.kind == AliasAction::Kind::kAdd;
            for (const std::string& member : action.indices) {
                IndexDefinition& index = changed.try_emplace(member, *metadata->get(member)).first->second;
                if (action.kind == AliasAction::Kind::kRemove) {
                    was_found = std::erase_if(index.aliases, matches) > 0 || was_found;
                    continue;
                }
                check_alias_name(name);
                Alias alias = action.properties;
                alias.name = name;
                set_alias(&index, std::move(alias));
            }
            if (action.kind == AliasAction::Kind::kAdd) added.push_back(name);
            if (!was_found && action.must_exist == true) refuse_missing_aliases({given});
            if (!was_found && !action.must_exist) missing.push_back(given);
            has_effect = has_effect || was_found;
        }
    }
    if (!has_effect && !missing.empty()) refuse_missing_aliases(missing);
    for (auto& [name, index] : changed) {
        if (aliases_to_json(index.aliases) == aliases_to_json(metadata->get(name)->aliases)) continue;
        index.check_access(IndexDefinition::Access::kWriteMetadata);
        metadata->put_next_version(std::move(index));
    }
    for (const std::string& name : added) check_alias_members(*metadata, name);
}

}  // namespace sandstore::search
