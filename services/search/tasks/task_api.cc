// _tasks, _cat/tasks and _rethrottle. Users see and control their own tasks. Those of others need search:MonitorCluster
// to see, and search:ManageCluster to control.
#include <algorithm>
#include <array>

#include "search/base/values.h"
#include "search/index/attached_source.h"
#include "services/cluster/router.h"
#include "services/search/admin/cat_table.h"
#include "services/search/admin/cluster_view.h"
#include "services/search/catalog/catalog.h"
#include "services/search/tasks/by_query_request.h"
#include "services/search/tasks/routes.h"
#include "services/search/tasks/task_manager.h"

namespace sandstore::search {
namespace {

constexpr int64_t kTaskWaitMs = 30'000;
constexpr const char* kTaskNotFound = "resource_not_found_exception";

bool is_own_task(const Call& call, const Json& record) {
    const Caller caller = call.caller();
    return record.get("user").text() == caller.user && record.get("user_epoch").text() == str_cat(caller.user_epoch);
}

bool is_selected_node(const Call& call, const std::string& node) {
    std::vector<std::string> patterns = call.list_parameter("nodes");
    std::ranges::replace(patterns, std::string("_local"), call.shared.router.world().dispatcher.node_id());
    return admin::is_selected(patterns, node);
}

// The running tasks that match the request's parameters, and that are the user's own or allowed by `permission`.
Task<std::vector<Json>> select_tasks(Call& call, Permission permission) {
    std::vector<Json> records = co_await call.shared.tasks->list_running();
    co_await call.reauthorize(Permission::kAuthenticated);
    const std::vector<std::string> actions = call.list_parameter("actions");
    const bool wants_children = call.text_parameter("parent_task_id", "unset") != "unset";  // No task has any.
    const bool sees_all = call.may(permission);
    std::erase_if(records, [&](const Json& record) {
        const Json& task = record.get("task");
        return wants_children || !(sees_all || is_own_task(call, record)) ||
               !admin::is_selected(actions, task.get("action").text()) ||
               !is_selected_node(call, task.get("node").text());
    });
    co_return records;
}

Task<> wait_for_tasks(Call& call, const std::vector<Json>& records) {
    if (!call.bool_parameter("wait_for_completion", false)) co_return;
    admin::Poller poller(call, call.duration_parameter_ms("timeout", kTaskWaitMs));
    for (const Json& record : records) {
        while (true) {
            const bool is_running = co_await call.shared.tasks->is_running(task_id_of(record));
            if (!is_running) break;
            const bool has_time = co_await poller.pause();
            if (!has_time)
                fail(500, "timeout_exception", "Timed out waiting for completion of [", task_id_of(record), "]");
        }
    }
}

Json task_node_json(const admin::ClusterView& view, const std::string& name) {
    const pb::NodeStatus* node = view.find_node(name);
    Json json = Json::object({{"name", name}});
    if (node == nullptr) return json;
    json.add("transport_address", node->address());
    json.add("host", admin::node_host(*node));
    json.add("ip", node->address());
    json.add("roles", admin::to_json_array(admin::node_roles(*node)));
    json.add("attributes", admin::node_attributes(*node));
    return json;
}

Json grouped_tasks(const admin::ClusterView& view, std::vector<Json> records, std::string_view group,
                   bool is_detailed) {
    Json all = group == "none" ? Json::array() : Json::object();
    for (Json& record : records) {
        const std::string id = task_id_of(record);
        Json& task = record["task"];
        if (!is_detailed) {
            task.erase("status");
            task.erase("description");
        }
        if (group == "none") {
            all.push(std::move(task));
        } else if (group == "parents") {
            all.add(id, std::move(task));
        } else {
            Json& node = all[task.get("node").text()];
            if (node.is_null()) node = task_node_json(view, task.get("node").text());
            node["tasks"].add(id, std::move(task));
        }
    }
    return Json::object({{group == "nodes" ? "nodes" : "tasks", std::move(all)}});
}

std::string task_grouping(const Call& call) {
    std::string group = call.text_parameter("group_by", "nodes");
    if (!lists_word("nodes parents none", group))
        illegal_argument("[group_by] must be one of [nodes], [parents] or [none] but was [", group, "]");
    return group;
}

Task<> respond_with_tasks(Call& call, std::vector<Json> records, bool is_detailed) {
    admin::ClusterView view;
    if (!records.empty() && task_grouping(call) == "nodes") view = co_await admin::load_cluster_view(call);
    co_await admin::respond_with_units(call, grouped_tasks(view, std::move(records), task_grouping(call), is_detailed));
}

Task<> list_tasks(Call& call) {
    task_grouping(call);
    std::vector<Json> records = co_await select_tasks(call, Permission::kMonitor);
    co_await wait_for_tasks(call, records);
    co_await respond_with_tasks(call, std::move(records), call.bool_parameter("detailed", false));
}

// Errors can quote documents, so they are for the owner and for those who may read the task's indices.
Json visible_result(const Call& call, Json record) {
    const auto is_readable = [&](const Json& index) {
        const IndexPointer known = call.shared.catalog.last_known()->find(index.text());
        const bool needs_source = call.shared.keeper != nullptr && known && source_of(*known);
        return !needs_source && call.may(Permission::kRead, index.text());
    };
    const bool sees_errors =
        is_own_task(call, record) || std::ranges::all_of(record.get("indices").items(), is_readable);
    const auto hide = [](Json* error) {
        *error = Error(403, error->get("type").text(), "the details need search:Read on the task's indices").to_json();
    };
    if (Json* error = record.find("error"); error != nullptr && !sees_errors) hide(error);
    if (!sees_errors && record.get("response").get("failures").is_array()) {
        for (Json& failure : record["response"]["failures"].items()) {
            failure.erase("id");
            hide(&failure["cause"]);
        }
    }
    for (const char* key : {"user", "user_epoch", "indices", "controls"}) record.erase(key);
    return record;
}

Task<> get_task(Call& call) {
    const std::string& id = call.path_value("id");
    std::vector<Json> records(1);
    records[0] = co_await call.shared.tasks->find(id);
    if (records[0].is_null()) fail(404, kTaskNotFound, "task [", id, "] isn't running and hasn't stored its results");
    const Permission needed = is_own_task(call, records[0]) ? Permission::kAuthenticated : Permission::kMonitor;
    co_await call.reauthorize(needed);
    if (call.bool_parameter("wait_for_completion", false) && records[0].get("completed").text() == "false") {
        co_await wait_for_tasks(call, records);
        records[0] = co_await call.shared.tasks->find(id);
        if (records[0].is_null()) fail(404, kTaskNotFound, "task [", id, "] has ended without storing its results");
        co_await call.reauthorize(needed);
    }
    co_await admin::respond_with_units(call, visible_result(call, std::move(records[0])));
}

Json missing_task_response(const std::string& id, std::string_view problem) {
    const std::string node = id.substr(0, id.rfind(':'));
    Error error(500, "failed_node_exception", str_cat("Failed node [", node, "]"));
    error.with("node_id", node).caused_by(Error(404, kTaskNotFound, str_cat("task [", id, "] is ", problem)));
    return Json::object({{"node_failures", Json::array({error.to_json()})}, {"nodes", Json::object()}});
}

Task<> control_tasks(Call& call, TaskManager::Control change) {
    task_grouping(call);
    call.bool_parameter("wait_for_completion", false);
    const std::string& id = call.path_value("id");
    std::vector<Json> records;
    if (id.empty()) {
        records = co_await select_tasks(call, Permission::kManageCluster);
    } else {
        Json record = co_await call.shared.tasks->find(id);
        if (!record.is_null()) records.push_back(std::move(record));
    }
    std::vector<Json> changed;
    for (const Json& record : records) {
        call.audit(task_id_of(record));
        const Permission needed = is_own_task(call, record) ? Permission::kAuthenticated : Permission::kManageCluster;
        co_await call.reauthorize(needed);
        Json after = co_await call.shared.tasks->control(task_id_of(record), change);
        if (!after.is_null()) changed.push_back(std::move(after));
    }
    if (!id.empty() && changed.empty()) {
        const char* problem = change.cancels ? "not found" : "missing";
        co_return co_await call.respond(missing_task_response(id, problem));
    }
    co_await wait_for_tasks(call, changed);
    co_await respond_with_tasks(call, std::move(changed), !change.cancels);
}

Task<> cancel_tasks(Call& call) {
    return control_tasks(call, {true, std::nullopt});
}

Task<> rethrottle_task(Call& call) {
    if (call.parameter("requests_per_second") == nullptr)
        illegal_argument("requests_per_second is a required parameter");
    return control_tasks(call, {false, requests_per_second_of(call)});
}

using TaskCell = admin::CatColumn::Kind;
constexpr admin::CatColumn kTaskColumns[] = {
    {"id", "", "id of the task with the node", TaskCell::kText, false},
    {"action", "ac", "task action"},
    {"task_id", "ti", "unique task id"},
    {"parent_task_id", "pti", "parent task id"},
    {"type", "ty", "task type"},
    {"start_time", "start", "start time in ms"},
    {"timestamp", "ts,hms,hhmmss", "start time in HH:MM:SS"},
    {"running_time_ns", "", "running time in ns", TaskCell::kNumber, false},
    {"running_time", "time", "running time", TaskCell::kMillis},
    {"node_id", "ni", "unique node id", TaskCell::kText, false},
    {"ip", "i", "ip address"},
    {"port", "po", "port for other nodes", TaskCell::kText, false},
    {"node", "n", "node name"},
    {"version", "v", "version of the OpenSearch API", TaskCell::kText, false},
    {"x_opaque_id", "x", "X-Opaque-ID header", TaskCell::kText, false},
    {"description", "desc", "task description"},  // Last, because only `detailed` adds it.
};

Task<> cat_tasks(Call& call) {
    auto columns = std::to_array(kTaskColumns);
    columns.back().is_default = call.bool_parameter("detailed", false);
    admin::CatTable table(call, columns);
    const std::vector<Json> records = co_await select_tasks(call, Permission::kMonitor);
    const admin::ClusterView view = co_await admin::load_cluster_view(call);
    for (const Json& record : records) {
        const Json& task = record.get("task");
        const Json& node = task.get("node");
        const Json& start = task.get("start_time_in_millis");
        const Json& running = task.get("running_time_in_nanos");
        const Json place = task_node_json(view, node.text());
        const std::string& address = place.get("transport_address").text();
        table.add_row({task.get("id"), task.get("action"), task_id_of(record), "-", task.get("type"), start,
                       admin::cat_time_of_day(start.as_int64("start")), running, running.as_int64("time") / 1'000'000,
                       node, place.get("host"), address.substr(address.rfind(':') + 1), node, admin::kOpenSearchVersion,
                       task.get("headers").get("X-Opaque-Id"), task.get("description")});
    }
    co_await table.respond();
}

constexpr Route kTaskRoutes[] = {
    {"GET", "/_tasks", "ListTasks", "actions nodes parent_task_id detailed group_by wait_for_completion timeout",
     Permission::kAuthenticated, Body::kNone, list_tasks},
    {"GET", "/_tasks/{id}", "GetTask", "wait_for_completion timeout", Permission::kAuthenticated, Body::kNone,
     get_task},
    {"POST", "/_tasks/_cancel /_tasks/{id}/_cancel", "CancelTasks",
     "actions nodes parent_task_id group_by wait_for_completion timeout", Permission::kChangeOwn, Body::kNone,
     cancel_tasks},
    {"POST", "/_reindex/{id}/_rethrottle /_update_by_query/{id}/_rethrottle /_delete_by_query/{id}/_rethrottle",
     "Rethrottle", "requests_per_second group_by", Permission::kChangeOwn, Body::kNone, rethrottle_task},
    {"GET", "/_cat/tasks", "CatTasks", "v h s help time timeout actions nodes parent_task_id detailed",
     Permission::kAuthenticated, Body::kNone, cat_tasks},
};

}  // namespace

std::span<const Route> task_routes() {
    return kTaskRoutes;
}

}  // namespace sandstore::search
