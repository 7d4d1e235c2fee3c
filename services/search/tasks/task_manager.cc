#include "services/search/tasks/task_manager.h"

#include <algorithm>

#include "search/base/values.h"
#include "services/cluster/router.h"

namespace sandstore::search {
namespace {

constexpr const char* kRunningRows = "running/";
constexpr const char* kResultRows = "result/";
constexpr size_t kRunningTasksMax = 256;  // On one node.
constexpr size_t kKeptResultsMax = 1000;
constexpr size_t kResultsDroppedAtOnce = 100;
constexpr size_t kStoredDetailBytesMax = 16 << 10;  // Of a result's failures or error.
constexpr size_t kTaskTextBytesMax = 1024;
constexpr size_t kTaskIndicesMax = 32;
constexpr uint64_t kPublishIntervalUs = 1'000'000;
constexpr int kTaskRowAttemptsMax = 8;

// Rows are ordered by the tasks' numbers, which are their start times.
std::string task_row_key(std::string_view prefix, std::string_view id) {
    constexpr size_t kDigits = 19;
    const size_t colon = id.rfind(':');
    const std::optional<int64_t> number = colon == id.npos ? std::nullopt : parse_int64(id.substr(colon + 1));
    if (!number || *number < 0 || colon == 0 || id.size() > kTaskTextBytesMax)
        illegal_argument("malformed task id ", id);
    const std::string digits = str_cat(*number);
    return str_cat(prefix, std::string(kDigits - digits.size(), '0'), digits, ":", id.substr(0, colon));
}

Json lost_record(Json record) {
    const Error error(503, "node_closed_exception",
                      str_cat("node [", record.get("task").get("node").text(), "] stopped or lost contact with the ",
                              "cluster before the task reported a result; part of its work may have been done"));
    record["completed"] = true;
    record["error"] = error.to_json();
    return record;
}

Json stored_error(const Error& error) {
    Json json = error.to_json();
    if (json.dump().size() <= kStoredDetailBytesMax) return json;
    return Error(error.status, error.type, error.reason.substr(0, kTaskTextBytesMax)).to_json();
}

// Keeps the first failures, and at least one, so that a response with failures never looks like one without.
Json stored_response(const Json& response) {
    Json stored = Json::object();
    for (const auto& [key, value] : response.members()) {
        const bool is_small = key != "failures" && value.dump().size() <= kStoredDetailBytesMax;
        if (is_small) stored.add(key, value);
        if (key != "failures") continue;
        Json& failures = stored.add(key, Json::array());
        size_t bytes = 0;
        for (const Json& failure : value.items()) {
            if (bytes > kStoredDetailBytesMax) break;
            Json& kept = failures.push(failure);
            if (kept.dump().size() > kStoredDetailBytesMax) {
                const Json& cause = failure.get("cause");
                kept["cause"] = stored_error({400, cause.get("type").text(), cause.get("reason").text()});
            }
            bytes += kept.dump().size();
        }
    }
    return stored;
}

void apply_control(const TaskManager::Control& change, Json* status) {
    if (!change.requests_per_second) return;
    if (status->find("requests_per_second") == nullptr) illegal_argument("the task cannot be throttled");
    (*status)["requests_per_second"] = *change.requests_per_second;
}

}  // namespace

std::string task_id_of(const Json& record) {
    return str_cat(record.get("task").get("node").text(), ":", record.get("task").get("id").text());
}

TaskManager::TaskManager(Shared& shared) : TaskOwner("TaskManager"), shared_(shared), table_(shared.router) {
    shared.tasks = this;
}

TaskManager::~TaskManager() {
    supervisors_.clear();
    shared_.tasks = nullptr;
}

// --- This node's tasks

Task<TaskPointer> TaskManager::start(Call& call, TaskSpec spec) {
    if (running_.size() >= kRunningTasksMax) {
        fail(429, "rejected_execution_exception", "too many tasks are running on this node (limit ", kRunningTasksMax,
             "); try again");
    }
    const std::string& node = shared_.router.world().dispatcher.node_id();
    last_number_ = std::max(last_number_ + 1, shared_.router.wall_us());
    const auto task = std::make_shared<RunningTask>();
    task->id_ = str_cat(node, ":", last_number_);
    task->caller_ = call.caller();
    task->shared_ = &shared_;
    task->start_us_ = shared_.router.now_us();
    task->status = std::move(spec.status);
    Json headers = Json::object();
    if (const std::string_view opaque = call.header("x-opaque-id"); !opaque.empty())
        headers.add("X-Opaque-Id", opaque.substr(0, kTaskTextBytesMax));
    task->info_ = Json::object({{"node", node},
                                {"id", last_number_},
                                {"type", "transport"},
                                {"action", spec.action},
                                {"status", Json()},
                                {"description", spec.description.substr(0, kTaskTextBytesMax)},
                                {"start_time_in_millis", shared_.router.wall_us() / 1000},
                                {"running_time_in_nanos", 0},
                                {"cancellable", true},
                                {"cancelled", false},
                                {"headers", std::move(headers)}});
    if (spec.indices.size() > kTaskIndicesMax) spec.indices.assign(1, "*");
    task->spec_ = std::move(spec);
    call.audit(task->id_);
    prepare_lease(*task);
    running_.emplace(task->id_, task);
    try {
        if (task->spec_.is_stored_first) co_await with_catalog_errors(task->lease_->renew());
    } catch (const Error&) {
        running_.erase(task->id_);
        throw;
    }
    std::erase_if(supervisors_, [](const Task<>& supervisor) { return supervisor.is_done(); });
    supervisors_.push_back(supervise(task));
    co_return task;
}

Task<> TaskManager::wait(TaskPointer task) {
    if (task->is_done_) co_return;
    const Awaited<bool> done;
    task->on_done_ = done.callback();
    co_await done;
}

Task<> TaskManager::supervise(TaskPointer given) {
    const TaskPointer task = std::move(given);  // A parameter would live as long as the coroutine's frame.
    task->call_.emplace(shared_, task->caller_, *task->spec_.audit, task->id_, task->spec_.parameters);
    const Task<> publisher = keep_publishing(*task);
    try {
        task->response_ = co_await task->spec_.work(*task);
    } catch (const std::bad_alloc&) {
        task->error_.emplace(429, "circuit_breaking_exception", "the node is out of memory");
    } catch (const std::exception&) {
        task->error_ = current_error();
    }
    task->has_ended_ = true;
    if (task->error_) task->call_->set_outcome(&*task->error_);
    task->call_.reset();
    task->spec_.work = nullptr;
    if (task->is_publishing_) co_await publisher;
    if (task->lease_->has_begun()) co_await store_result(*task);
    running_.erase(task->id_);
    task->is_done_ = true;
    if (task->on_done_) task->on_done_(true);
}

Task<> TaskManager::keep_publishing(RunningTask& task) {
    while (!task.has_ended_ && !task.lease_->is_lost()) {
        co_await shared_.router.world().sleep(kPublishIntervalUs);
        if (task.has_ended_) break;
        task.is_publishing_ = true;
        try {
            co_await with_catalog_errors(task.lease_->renew());
        } catch (const Error&) {
            // The next round tries again. begin_step() stops the task if the lease runs out first.
        }
        task.is_publishing_ = false;
    }
}

// Each renewal stores the task's progress. A conflict is how the task learns that it was cancelled or throttled.
void TaskManager::prepare_lease(RunningTask& task) {
    const auto encode = [&task](pb::ChangeRows* request) {
        cluster::add_put(request, task_row_key(kResultRows, task.id_), TaskTable::encode(lost_record(task.record())));
        return TaskTable::encode(task.record());
    };
    const auto adopt = [&task](const pb::TableRow& row) {
        task.obey(TaskTable::value_of(row));
        return true;
    };
    const std::string key = task_row_key(kRunningRows, task.id_);
    task.lease_.emplace(table_.rows(), cluster::JobLease::Terms{key, kTaskLeaseUs, true, encode, adopt}, 0);
}

Task<> TaskManager::store_result(RunningTask& task) {
    Json record = task.record();
    record["completed"] = true;
    record[task.error_ ? "error" : "response"] =
        task.error_ ? stored_error(*task.error_) : stored_response(task.response_);
    pb::ChangeRows request;
    cluster::add_removal(&request, task_row_key(kRunningRows, task.id_));
    cluster::add_put(&request, task_row_key(kResultRows, task.id_), TaskTable::encode(record));
    const uint64_t until_us = shared_.router.now_us() + kTaskLeaseUs;
    for (bool is_stored = false; !is_stored && shared_.router.now_us() < until_us;) {
        try {
            co_await table_.change(request);
            is_stored = true;
            co_await drop_old_results();
        } catch (const Error& error) {
            if (!is_transient(error)) break;  // The task then counts as lost, which claims no success.
        }
        if (!is_stored) co_await shared_.router.world().sleep(kPublishIntervalUs);
    }
}

Task<> TaskManager::drop_old_results() {
    const std::vector<pb::TableRow> rows = co_await table_.list(kResultRows, true);
    pb::ChangeRows request;
    for (size_t at = 0; at + kKeptResultsMax < rows.size() && at < kResultsDroppedAtOnce; ++at) {
        cluster::add_removal(&request, rows[at].key());
    }
    if (!request.changes().empty()) co_await table_.change(std::move(request));
}

// --- The tasks of all nodes

// Returns null for a task that this node ran before it restarted, without waiting for the lease.
Task<Json> TaskManager::record_of_running(pb::TableRow row) {
    Json record = TaskTable::value_of(row);
    Json& task = record["task"];
    if (task.get("node").text() == shared_.router.world().dispatcher.node_id()) {
        if (const auto local = running_.find(task_id_of(record)); local != running_.end())
            co_return local->second->record();
        pb::ChangeRows request;
        cluster::add_removal(&request, row.key());
        co_await table_.change(std::move(request));
        co_return Json();
    }
    co_return record;
}

Task<Json> TaskManager::find(std::string id) {
    if (const auto local = running_.find(id); local != running_.end()) co_return local->second->record();
    pb::TableRow row = co_await table_.get(task_row_key(kRunningRows, id));
    Json record;
    if (row.version() != 0) record = co_await record_of_running(std::move(row));
    if (!record.is_null()) co_return record;
    row = co_await table_.get(task_row_key(kResultRows, id));
    if (row.version() != 0) record = TaskTable::value_of(row);
    co_return record;
}

Task<bool> TaskManager::is_running(std::string id) {
    const Json record = co_await find(std::move(id));
    co_return record.get("completed").text() == "false";
}

Task<std::vector<Json>> TaskManager::list_running() {
    std::vector<pb::TableRow> rows = co_await table_.list(kRunningRows, false);
    std::vector<Json> records;
    for (pb::TableRow& row : rows) {
        Json record = co_await record_of_running(std::move(row));
        if (!record.is_null() && !running_.contains(task_id_of(record))) records.push_back(std::move(record));
    }
    for (const auto& entry : running_) records.push_back(entry.second->record());
    co_return records;
}

Task<Json> TaskManager::control(std::string id, Control change) {
    if (const auto local = running_.find(id); local != running_.end()) {
        RunningTask& task = *local->second;
        apply_control(change, &task.status);
        task.is_cancelled = task.is_cancelled || change.cancels;
        co_return task.record();
    }
    const std::string key = task_row_key(kRunningRows, id);
    for (int attempt = 0; attempt < kTaskRowAttemptsMax; ++attempt) {
        const pb::TableRow row = co_await table_.get(key);
        Json record;
        if (row.version() != 0) record = co_await record_of_running(row);
        if (record.is_null()) co_return record;
        apply_control(change, &record["task"]["status"]);
        if (change.cancels) record["task"]["cancelled"] = true;
        record["controls"] = record.get("controls").as_int64("controls") + 1;
        pb::ChangeRows request;
        cluster::add_condition(&request, key, row.version());
        cluster::add_put(&request, key, TaskTable::encode(record), row.lease_id());
        const pb::RowsChanged changed = co_await table_.change(std::move(request));
        if (!changed.refused()) co_return record;
    }
    fail(429, "rejected_execution_exception", "other requests keep changing task [", id, "]; try again");
}

}  // namespace sandstore::search
