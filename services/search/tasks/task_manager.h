// Runs this node's long operations, and finds and controls those of all nodes through the TaskTable. A task is never
// resumed elsewhere: when its lease expires, every node reports it as failed.
//
// A task's record is {"completed", "task", "response" or "error"} as GET _tasks/ID returns them, with "user",
// "user_epoch" and "indices" for the permission checks. The tasks throw Error.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "runtime/task_owner.h"
#include "services/search/tasks/running_task.h"
#include "services/search/tasks/task_table.h"

namespace sandstore::search {

using TaskPointer = std::shared_ptr<RunningTask>;

class TaskManager : public TaskOwner {
 public:
    struct Control {
        bool cancels = false;
        std::optional<double> requests_per_second;
    };

    // Sets `shared.tasks`. `shared` must outlive this, and this the requests that use it.
    explicit TaskManager(Shared& shared);
    ~TaskManager();

    // Starts the work with the permissions of the user of `call`. It continues if the request ends.
    Task<TaskPointer> start(Call& call, TaskSpec spec);
    static Task<> wait(TaskPointer task);  // Until it is done. For one waiter.

    Task<Json> find(std::string id);  // Null if it is unknown. Throws 400 for a malformed id.
    Task<bool> is_running(std::string id);
    Task<std::vector<Json>> list_running();
    // Returns the changed record, or null if the task is not running. A task on another node obeys within a second.
    Task<Json> control(std::string id, Control change);

    TaskTable& table() { return table_; }

 private:
    Task<> supervise(TaskPointer task);
    Task<> keep_publishing(RunningTask& task);
    void prepare_lease(RunningTask& task);
    Task<> store_result(RunningTask& task);
    Task<> drop_old_results();
    Task<Json> record_of_running(pb::TableRow row);

    Shared& shared_;
    TaskTable table_;
    uint64_t last_number_ = 0;
    std::map<std::string, TaskPointer> running_;  // By id.
    std::list<Task<>> supervisors_;
};

std::string task_id_of(const Json& record);

}  // namespace sandstore::search
