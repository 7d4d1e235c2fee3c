// Stored scripts, and running a script without a document.
#include "search/index/records.h"
#include "search/index/stored_scripts.h"
#include "search/script/script.h"
#include "services/cluster/router.h"
#include "services/search/admin/support.h"
#include "services/search/catalog/catalog.h"
#include "services/search/routes.h"
#include "services/shards/worker_pool.h"

namespace sandstore::search {
namespace {

ScriptContext script_context_named(std::string_view name) {
    // In the order of ScriptContext.
    constexpr std::string_view kNames[] = {"score",
                                           "filter",
                                           "field",
                                           "number_sort",
                                           "string_sort",
                                           "terms_set",
                                           "aggs",
                                           "bucket_aggregation",
                                           "aggregation_selector",
                                           "moving-function",
                                           "update",
                                           "painless_test"};
    const auto* found = std::ranges::find(kNames, name);
    if (found == std::end(kNames)) unsupported("the script context [", name, "]");
    return static_cast<ScriptContext>(found - kNames);
}

// As in OpenSearch, a script is compiled here only if the request names its context.
Task<> put_script(Call& call) {
    const std::string& id = call.path_value("id");
    call.audit(id);
    const std::string context = call.text_parameter("context", call.path_value("context"));
    Json body = co_await call.required_json_body();
    if (body.find("script") == nullptr) parsing_error("the body of a stored script needs the member [script]");
    const auto script = std::make_shared<const Json>(std::move(body["script"]));
    const auto compile = [&] { return Script::compile(*script, script_context_named(context)); };
    if (!context.empty()) co_await call.shared.pool.run(compile);
    co_await call.reauthorize(Permission::kManageCluster);
    const auto edit = [id, script](Metadata* draft) { put_stored_script(draft, id, *script); };
    co_await call.shared.catalog.change(edit);
    co_await admin::acknowledge(call);
}

Task<> get_script(Call& call) {
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    const Json& script = stored_script(*metadata, call.path_value("id"));
    Json response = Json::object({{"_id", call.path_value("id")}, {"found", !script.is_null()}});
    if (!script.is_null()) response.add("script", script);
    const int status = script.is_null() ? 404 : 200;
    co_await call.respond(std::move(response), status);
}

Task<> delete_script(Call& call) {
    call.audit(call.path_value("id"));
    co_await call.reauthorize(Permission::kManageCluster);
    const auto edit = [id = call.path_value("id")](Metadata* draft) {
        if (stored_script(*draft, id).is_null()) {
            fail(404, "resource_not_found_exception", "stored script [", id, "] does not exist and cannot be deleted");
        }
        draft->set_record(str_cat(kScriptRecords, id), Json());
    };
    co_await call.shared.catalog.change(edit);
    co_await admin::acknowledge(call);
}

Task<> execute_script(Call& call) {
    const Json body = co_await call.required_json_body();
    for (const auto& [key, value] : body.as_object("request body")) {
        if (key == "script" || (key == "context" && value.text() == "painless_test")) continue;
        unsupported("[", key, "] in [_execute], except for the context [painless_test]");
    }
    const auto now_ms = static_cast<int64_t>(call.shared.router.wall_us() / 1000);
    const auto build = [&] {
        const ScriptPointer script = Script::compile(body.get("script"), ScriptContext::kTest);
        Budget budget;
        ScriptRunner runner(*script, &budget);
        runner.set_now(now_ms);
        const auto execute = [&](painless::Machine& machine) { return machine.text_of(runner.execute()); };
        return Json::object({{"result", runner.run(execute)}});
    };
    co_await admin::respond_built(call, build);
}

constexpr Route kScriptRoutes[] = {
    {"GET POST", "/_scripts/painless/_execute", "ExecuteScript", "", Permission::kMonitor, Body::kQuery,
     execute_script},
    {"PUT POST", "/_scripts/{id} /_scripts/{id}/{context}", "PutScript",
     "master_timeout cluster_manager_timeout timeout context", Permission::kManageCluster, Body::kJson, put_script},
    {"GET", "/_scripts/{id}", "GetScript", "master_timeout cluster_manager_timeout", Permission::kMonitor, Body::kNone,
     get_script},
    {"DELETE", "/_scripts/{id}", "DeleteScript", "master_timeout cluster_manager_timeout timeout",
     Permission::kManageCluster, Body::kNone, delete_script},
};

}  // namespace

std::span<const Route> script_routes() {
    return kScriptRoutes;
}

}  // namespace sandstore::search
