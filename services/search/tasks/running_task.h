// One long operation on this node, as the operation itself sees it. The TaskManager runs it.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "services/cluster/job_lease.h"
#include "services/search/core/call.h"

namespace sandstore::search {

class RunningTask;

// For the audit record of background work.
constexpr Route background_route(std::string_view name, Permission permission) {
    return {"", "", name, "", permission, Body::kNone, nullptr};
}

struct TaskSpec {
    const Route* audit = nullptr;  // The name and the permission in the task's audit record.
    std::string action;            // As OpenSearch names it.
    std::string description;
    // Those whose documents its errors can quote. Other users see the errors only if they may read them all.
    std::vector<std::string> indices;
    Call::Values parameters;  // Of RunningTask::call().
    Json status = Json::object();
    // Other nodes know the task before it starts. Otherwise they do after a second, so a short one costs no write.
    bool is_stored_first = true;
    std::function<Task<Json>(RunningTask&)> work;  // Returns the response, or throws.
};

class RunningTask {
 public:
    const std::string& id() const { return id_; }  // "NODE:NUMBER"
    Call& call() { return *call_; }                // Has the caller's permissions. Only while the task runs.

    // Call it before each step. It renews the permissions that call() checks, and frees what call() holds. Throws 401
    // if the caller's key is no longer valid, and 503 if other nodes may already report the task as lost.
    Task<> begin_step();
    void demand_not_cancelled() const;  // Throws task_cancelled_exception.
    Task<> pause(uint64_t delay_us);    // Ends early if the task is cancelled.

    bool is_done() const { return is_done_; }
    Json take_response();  // Of a task that is done. Throws its error instead, if it has one.

    // The progress that _tasks shows. If it has "requests_per_second", _rethrottle changes that.
    Json status;
    bool is_cancelled = false;
    bool has_started = false;  // The work may set it, for a request that waits only until then.

 private:
    friend class TaskManager;

    Json record() const;            // As TaskManager::find() returns it.
    void obey(const Json& stored);  // Takes the cancellation and the rate that another node has put into the record.

    TaskSpec spec_;
    std::string id_;
    Caller caller_;
    Json info_;  // The members of "task" that never change.
    Shared* shared_ = nullptr;
    std::optional<Call> call_;
    uint64_t start_us_ = 0;
    Json response_;
    std::optional<Error> error_;
    bool has_ended_ = false;  // The work has.
    bool is_done_ = false;    // The result is stored, too.
    std::function<void(bool)> on_done_;

    std::optional<cluster::JobLease> lease_;  // On its running/ row.
    uint64_t controls_ = 0;                   // How many cancellations and rate changes it has taken from that row.
    bool is_publishing_ = false;
};

inline constexpr uint64_t kTaskLeaseUs = 20'000'000;

// Whether repeating the step may help: the failure is overload, or a majority that is missing.
bool is_transient(const Error& error);
uint64_t retry_delay_us(int retries);  // Doubles from 250 ms up to 8 s.

}  // namespace sandstore::search
