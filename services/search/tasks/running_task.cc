#include "services/search/tasks/running_task.h"

#include <algorithm>

#include "runtime/planted.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kTaskPauseSliceUs = 100'000;

}  // namespace

Task<> RunningTask::begin_step() {
    call_->release(SIZE_MAX);
    co_await call_->reauthorize(Permission::kAuthenticated);
    if (lease_->token() != 0 && !lease_->is_held() && !planted("task-outlives-its-lease")) {
        fail(503, "cluster_manager_not_discovered_exception", "task [", id_, "] was stopped, because its node could ",
             "not record its progress for ", kTaskLeaseUs / 1'000'000, " s; part of its work may have been done");
    }
}

void RunningTask::demand_not_cancelled() const {
    if (is_cancelled) fail(400, "task_cancelled_exception", "task [", id_, "] was cancelled by user request");
}

Task<> RunningTask::pause(uint64_t delay_us) {
    const cluster::Router& router = shared_->router;
    const uint64_t until_us = router.now_us() + delay_us;
    for (uint64_t now_us = router.now_us(); now_us < until_us && !is_cancelled; now_us = router.now_us()) {
        const uint64_t slice_us = std::min(until_us - now_us, kTaskPauseSliceUs);
        co_await router.world().sleep(slice_us);
    }
}

void RunningTask::obey(const Json& stored) {
    const auto controls = static_cast<uint64_t>(stored.get("controls").as_int64("controls"));
    if (std::exchange(controls_, controls) == controls) return;
    is_cancelled = is_cancelled || stored.get("task").get("cancelled").as_bool("cancelled");
    if (const Json* rate = stored.get("task").get("status").find("requests_per_second"))
        status["requests_per_second"] = *rate;
}

Json RunningTask::take_response() {
    if (error_) throw Error(*error_);
    return std::move(response_);
}

Json RunningTask::record() const {
    Json task = info_;
    task["status"] = status;
    task["running_time_in_nanos"] = (shared_->router.now_us() - start_us_) * 1000;
    task["cancelled"] = is_cancelled;
    Json indices = Json::array();
    for (const std::string& index : spec_.indices) indices.push(index);
    return Json::object({{"completed", false},
                         {"task", std::move(task)},
                         {"user", caller_.user},
                         {"user_epoch", caller_.user_epoch},
                         {"indices", std::move(indices)},
                         {"controls", controls_}});
}

bool is_transient(const Error& error) {
    return error.status == 503 || (error.status == 429 && error.type != "cluster_block_exception");
}

uint64_t retry_delay_us(int retries) {
    return uint64_t{250'000} << std::min(retries, 5);
}

}  // namespace sandstore::search
