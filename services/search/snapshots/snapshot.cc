#include "services/search/snapshots/snapshot.h"

#include "search/time/date_format.h"
#include "services/search/admin/cat_table.h"
#include "services/search/admin/cluster_view.h"

namespace sandstore::search {
namespace {

Task<Json> read_stored_manifest(Call& call, Repository& repository, const std::string& name) {
    const Repository::Object object = co_await repository.get(kManifestKeys + name);
    Json manifest;
    if (object.etag.empty()) co_return manifest;
    const std::function<void()> parse = [&] { manifest = Json::parse(object.content); };
    co_await call.compute(object.content.size(), parse);
    if (manifest.get("uuid").text().empty()) corrupt("the manifest of snapshot [", name, "] has no uuid");
    manifest["snapshot"] = name;
    co_return manifest;
}

}  // namespace

Task<Json> read_manifest(Call& call, Repository& repository, std::string name) {
    Json manifest = co_await read_stored_manifest(call, repository, name);
    if (manifest.get("state").text() != "IN_PROGRESS") co_return manifest;
    const Json task = manifest.get("task");
    const bool is_running = co_await call.shared.tasks->is_running(task.text());
    if (is_running) co_return manifest;
    manifest = co_await read_stored_manifest(call, repository, name);  // It may have finished just now.
    if (manifest.get("state").text() == "IN_PROGRESS" && manifest.get("task") == task) {
        manifest["state"] = "FAILED";
        manifest["reason"] = str_cat("task [", task.text(), "] ended before the snapshot was complete");
    }
    co_return manifest;
}

void snapshot_missing(const Repository& repository, std::string_view name) {
    fail(404, "snapshot_missing_exception", "[", repository.name(), ":", name, "] is missing");
}

std::string snapshot_data_key(const Json& manifest, std::string_view rest) {
    return str_cat("data/", manifest.get("uuid").text(), "/", rest);
}

Json snapshot_info(Json manifest) {
    const int64_t start_ms = manifest.get("start_time_in_millis").as_int64("start_time_in_millis");
    const int64_t end_ms = manifest.get("end_time_in_millis").as_int64("end_time_in_millis");
    const DateFormat format;
    manifest["start_time"] = format.format(start_ms);
    manifest["end_time"] = format.format(end_ms);
    manifest["duration_in_millis"] = start_ms >= 0 && end_ms > start_ms ? end_ms - start_ms : 0;
    manifest["remote_store_index_shallow_copy"] = false;
    manifest["data_streams"] = Json::array();
    manifest.erase("contents");
    manifest.erase("task");
    return manifest;
}

std::string snapshot_indices(const Json& body, std::string_view known, ResolveOptions* options) {
    if (!body.is_null()) body.as_object("request body");
    *options = admin::expanding_to("all");
    std::string expression;
    for (const auto& [key, value] : body.members()) {
        if (key == "indices") {
            for (const std::string& name : value.as_strings(key))
                str_append(&expression, expression.empty() ? "" : ",", name);
        } else if (key == "ignore_unavailable") {
            options->ignore_unavailable = value.as_bool(key);
        } else if (key == "allow_no_indices") {
            options->allow_no_indices = value.as_bool(key);
        } else if (key == "expand_wildcards") {
            std::string list;
            for (const std::string& state : value.as_strings(key)) str_append(&list, state, ",");
            options->set_expand_wildcards(list);
        } else if (!lists_word(known, key) && (key != "storage_type" || value.text() != "local")) {
            unsupported("[", key, "] in this request");
        }
    }
    return expression.starts_with('-') ? "*," + expression : expression;
}

bool snapshot_option(const Json& body, std::string_view name, bool otherwise) {
    return body.get(name).is_null() ? otherwise : body.get(name).as_bool(name);
}

Task<> respond_to_snapshot_task(Call& call, TaskSpec spec) {
    const bool waits = call.bool_parameter("wait_for_completion", false);
    const TaskPointer task = co_await call.shared.tasks->start(call, std::move(spec));
    if (waits) co_await TaskManager::wait(task);
    constexpr int64_t kStartTimeoutMs = 3'600'000;
    admin::Poller poller(call, kStartTimeoutMs);
    for (bool has_time = true; has_time && !task->has_started && !task->is_done();) has_time = co_await poller.pause();
    Json response = Json::object({{"accepted", true}});
    if (task->is_done() && (waits || !task->has_started)) response = task->take_response();
    co_await admin::respond_with_units(call, std::move(response));
}

}  // namespace sandstore::search
