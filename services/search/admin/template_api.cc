// Legacy, composable and component templates.
#include <algorithm>

#include "search/base/values.h"
#include "search/index/templates.h"
#include "services/search/admin/handlers.h"
#include "services/search/admin/support.h"
#include "services/shards/worker_pool.h"

namespace sandstore::search::admin {
namespace {

constexpr const char* kSimulatedName = "simulated_template";

TemplateKind template_kind_of(const Call& call) {
    if (call.path().find("/_index_template") == 0) return TemplateKind::kComposable;
    return call.path().find("/_component_template") == 0 ? TemplateKind::kComponent : TemplateKind::kLegacy;
}

Template parse_checked_template(TemplateKind kind, const std::string& name, const Json& body) {
    Template parsed = Template::parse(kind, name, body);
    check_alias_filters((kind == TemplateKind::kLegacy ? body : body.get("template")).get("aliases"));
    return parsed;
}

// `templates` ends with the composable template that applies.
Json simulation_result(const Metadata& metadata, const std::vector<const Template*>& templates,
                       std::string_view index) {
    const Json composed = compose_templates(templates, index, {});
    Json response = Json::object();
    Json& result = response.add("template", Json::object());
    result.add("settings", render_settings(flatten_settings(composed.get("settings"))));
    const IndexDefinition definition = IndexDefinition::create(std::string(index), "", composed);
    if (definition.mapping_text() != "{}") result.add("mappings", Json::raw(definition.mapping_text()));
    result.add("aliases", composed.get("aliases"));
    Json& overlapping = response.add("overlapping", Json::array());
    for (const TemplateKind kind : {TemplateKind::kLegacy, TemplateKind::kComposable}) {
        for (const auto& [name, other] : metadata.templates(kind)) {
            if (other.get() == templates.back() || !other->overlaps(templates.back()->patterns)) continue;
            overlapping.push(Json::object({{"name", name}, {"index_patterns", to_json_array(other->patterns)}}));
        }
    }
    return response;
}

}  // namespace

Task<> get_templates(Call& call) {
    const TemplateKind kind = template_kind_of(call);
    const std::string& name = call.path_value("name");
    const std::vector<std::string> patterns = split_list(name);
    const bool is_flat = call.bool_parameter("flat_settings", false);
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    std::vector<const Template*> found;
    for (const auto& entry : metadata->templates(kind)) {
        if (!is_selected(patterns, entry.first)) continue;
        call.hold(entry.second->text.size());
        found.push_back(entry.second.get());
    }
    const std::string noun = kind == TemplateKind::kComposable ? "index" : "component";
    if (found.empty() && kind != TemplateKind::kLegacy && !name.empty() && name.find('*') == std::string::npos) {
        fail(404, "resource_not_found_exception", noun, " template matching [", name, "] not found");
    }
    const auto build = [&] {
        Json response = Json::object();
        Json* list = kind == TemplateKind::kLegacy ? nullptr : &response.add(noun + "_templates", Json::array());
        for (const Template* next : found) {
            Json content = Json::raw(is_flat ? next->to_json(true).dump() : next->text);
            if (list == nullptr) {
                response.add(next->name, std::move(content));
            } else {
                list->push(Json::object({{"name", next->name}})).add(noun + "_template", std::move(content));
            }
        }
        return response;
    };
    const int status = found.empty() && !name.empty() ? 404 : 200;
    co_await respond_built(call, build, status);
}

Task<> save_template(Call& call) {
    const TemplateKind kind = template_kind_of(call);
    const std::string& name = call.path_value("name");
    const bool must_be_new = call.bool_parameter("create", false);
    call.audit(name);
    Json body = co_await call.required_json_body();
    body.as_object("template");
    co_await warn_of_substitutes(call, body);
    if (const std::optional<int64_t> order = call.int_parameter("order"); order && body.find("order") == nullptr) {
        body.add("order", *order);
    }
    const auto parse = [&] { return std::make_shared<const Template>(parse_checked_template(kind, name, body)); };
    const std::shared_ptr<const Template> parsed = co_await call.shared.pool.run(parse);
    co_await call.reauthorize(Permission::kManageCluster);
    const auto edit = [parsed, must_be_new](Metadata* draft) { put_template(draft, *parsed, must_be_new); };
    co_await call.shared.catalog.change(edit);
    co_await acknowledge(call);
}

Task<> delete_templates(Call& call) {
    call.audit(call.path_value("name"));
    co_await call.reauthorize(Permission::kManageCluster);
    const auto edit = [kind = template_kind_of(call), patterns = call.path_value("name")](Metadata* draft) {
        remove_templates(draft, kind, patterns);
    };
    co_await call.shared.catalog.change(edit);
    co_await acknowledge(call);
}

Task<> simulate_index(Call& call) {
    const std::string& index = call.path_value("name");
    const Json body = co_await call.json_body();
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    const auto build = [&] {
        Metadata draft = *metadata;
        if (!body.is_null())
            put_template(&draft, parse_checked_template(TemplateKind::kComposable, kSimulatedName, body), false);
        const std::vector<const Template*> templates = templates_for(draft, index, false);
        if (templates.empty() || templates.back()->kind == TemplateKind::kLegacy) return Json::object();
        return simulation_result(draft, templates, index);
    };
    co_await respond_built(call, build);
}

Task<> simulate_template(Call& call) {
    const std::string name = call.path_value("name").empty() ? kSimulatedName : call.path_value("name");
    const bool must_be_new = call.bool_parameter("create", false);
    const Json body = co_await call.json_body();
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    const auto build = [&] {
        Metadata draft = *metadata;
        if (!body.is_null())
            put_template(&draft, parse_checked_template(TemplateKind::kComposable, name, body), must_be_new);
        const auto found = draft.templates(TemplateKind::kComposable).find(name);
        if (found == draft.templates(TemplateKind::kComposable).end()) {
            illegal_argument("unable to simulate template [", name, "] that does not exist");
        }
        return simulation_result(draft, with_components(draft, *found->second), "simulated_index");
    };
    co_await respond_built(call, build);
}

}  // namespace sandstore::search::admin
