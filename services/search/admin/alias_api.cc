// Aliases, and `_resolve/index`.
#include <algorithm>
#include <set>

#include "search/base/values.h"
#include "search/index/index_changes.h"
#include "services/cluster/router.h"
#include "services/search/admin/handlers.h"
#include "services/search/admin/support.h"
#include "services/search/core/permitted_indices.h"
#include "services/shards/worker_pool.h"

namespace sandstore::search::admin {
namespace {

constexpr size_t kAliasActionsMax = 10'000;
constexpr size_t kAliasTargetsMax = 100'000;

// Adding an alias needs the permission on its name too, or a user could redirect the requests that others send to it.
Task<> run_alias_actions(Call& call, Json request) {
    const auto parse = [&] {
        std::vector<AliasAction> parsed = parse_alias_actions(request);
        if (parsed.size() > kAliasActionsMax)
            illegal_argument("a request may have at most ", kAliasActionsMax, " actions");
        size_t names = 0;
        for (const AliasAction& action : parsed) names += action.aliases.size();
        if (names > kAliasActionsMax) illegal_argument("a request may name at most ", kAliasActionsMax, " aliases");
        for (const AliasAction& action : parsed) check_alias_filter(action.properties);
        return parsed;
    };
    std::vector<AliasAction> actions = co_await call.shared.pool.run(parse);
    const MetadataPointer metadata = co_await call.shared.catalog.read_latest();
    const int64_t now_ms = wall_ms(call);
    ResolveOptions options = expanding_to("open,closed");
    options.allow_aliases = false;
    options.allow_no_indices = false;
    size_t targets = 0;
    for (AliasAction& action : actions) {
        if (actions.size() > 1) co_await call.shared.router.world().sleep(0);  // Each may visit every index.
        std::string expression;
        for (const std::string& part : std::exchange(action.indices, {})) str_append(&expression, part, ",");
        expression.pop_back();
        if (action.kind == AliasAction::Kind::kRemoveIndex) check_names_indices(*metadata, expression);
        for (const ResolvedIndex& resolved :
             resolve_permitted(call, Permission::kManageIndex, *metadata, expression, options)) {
            action.indices.push_back(resolved.index->name);
        }
        targets += action.indices.size();
        if (targets > kAliasTargetsMax)
            illegal_argument("the actions of a request may name at most ", kAliasTargetsMax, " indices in sum");
        if (action.kind != AliasAction::Kind::kAdd) continue;
        for (const std::string& alias : action.aliases) {
            call.authorize(Permission::kManageIndex, resolve_date_math(alias, now_ms));
        }
    }
    for (const AliasAction& action : actions) {
        for (const std::string& index : action.indices) co_await call.reauthorize(Permission::kManageIndex, index);
    }
    const auto kept = std::make_shared<const std::vector<AliasAction>>(std::move(actions));
    const auto edit = [kept, now_ms](Metadata* draft) { apply_alias_actions(draft, *kept, now_ms); };
    co_await call.shared.catalog.change(edit);
    co_await acknowledge(call);
}

Json single_alias_action(const char* verb, Json action) {
    Json request = Json::object();
    request["actions"].push(Json::object()).add(verb, std::move(action));
    return request;
}

}  // namespace

Task<> get_aliases(Call& call) {
    const std::vector<std::string> patterns = split_list(call.path_value("name"));
    const Selection selection = co_await select_indices(call, Permission::kViewIndex, expanding_to("all"));
    std::set<std::string> missing;
    for (const std::string& name : patterns) {
        if (name != "_all" && name.find('*') == std::string::npos && is_selected(patterns, name)) missing.insert(name);
    }
    Json found = Json::object();
    const auto collect = [&] {
        for (const IndexPointer& index : selection.indices) {
            Json aliases = Json::object();
            for (const Alias& alias : index->aliases) {
                if (!is_selected(patterns, alias.name)) continue;
                aliases.add(alias.name, alias.to_json());
                missing.erase(alias.name);
            }
            if (!patterns.empty() && aliases.members().empty()) continue;
            found.add(index->name, Json::object()).add("aliases", std::move(aliases));
        }
        return missing.empty() ? 200 : 404;
    };
    const int status = co_await call.shared.pool.run(collect);
    if (!missing.empty()) {
        std::string names;
        for (const std::string& name : missing) str_append(&names, names.empty() ? "" : ",", name);
        const Json::Member failure[] = {
            {"error", str_cat(missing.size() == 1 ? "alias [" : "aliases [", names, "] missing")}, {"status", status}};
        found.members().insert(found.members().begin(), std::begin(failure), std::end(failure));
    }
    co_await call.respond(std::move(found), status);
}

Task<> put_alias(Call& call) {
    Json action = co_await call.json_body();
    if (!action.is_null()) action.as_object("alias");
    if (action.find("index") == nullptr && action.find("indices") == nullptr)
        action["index"] = call.path_value("index");
    if (action.find("alias") == nullptr && action.find("aliases") == nullptr) action["alias"] = call.path_value("name");
    co_await run_alias_actions(call, single_alias_action("add", std::move(action)));
}

Task<> delete_alias(Call& call) {
    const Json aliases = to_json_array(split_list(call.path_value("name")));
    const Json action = Json::object({{"index", call.path_value("index")}, {"aliases", aliases}});
    co_await run_alias_actions(call, single_alias_action("remove", action));
}

Task<> update_aliases(Call& call) {
    Json request = co_await call.required_json_body();
    co_await run_alias_actions(call, std::move(request));
}

Task<> resolve_index(Call& call) {
    ResolveOptions options = resolve_options_of(call, expanding_to("open"));
    options.ignore_unavailable = true;
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    const std::string expression = call.path_value("name") == "_all" ? "*" : call.path_value("name");
    const bool is_all = expression == "*";
    Json indices = Json::array();
    std::map<std::string, std::vector<std::string>> aliases;
    for (const ResolvedIndex& resolved :
         resolve_permitted(call, Permission::kViewIndex, *metadata, expression, options)) {
        const IndexDefinition& index = *resolved.index;
        Json names = Json::array();
        for (const Alias& alias : index.aliases) {
            names.push(alias.name);
            const bool is_visible = alias.is_hidden != true || options.expand_hidden;
            if (is_all ? is_visible : std::ranges::count(resolved.aliases, alias.name) > 0) {
                aliases[alias.name].push_back(index.name);
            }
        }
        if (!resolved.is_direct) continue;
        Json& entry = indices.push(Json::object({{"name", index.name}}));
        if (!index.aliases.empty()) entry.add("aliases", std::move(names));
        Json& attributes = entry.add("attributes", Json::array());
        if (!index.is_open()) attributes.push("closed");
        if (index.settings().hidden) attributes.push("hidden");
        if (index.is_open()) attributes.push("open");
    }
    Json response = Json::object();
    response.add("indices", std::move(indices));
    Json& listed = response.add("aliases", Json::array());
    for (const auto& [name, members] : aliases)
        listed.push(Json::object({{"name", name}, {"indices", to_json_array(members)}}));
    response.add("data_streams", Json::array());
    co_await call.respond(std::move(response));
}

}  // namespace sandstore::search::admin
