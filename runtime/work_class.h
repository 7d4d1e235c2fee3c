// The account to which the event loop's time is charged (loop_scheduler.h). Each thread has a current class. A
// coroutine starts in the class of its caller, and keeps its class while it waits.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

namespace sandstore {

enum class LoopService : uint8_t { kBackground, kNative, kHttp, kS3, kEtcd, kSearch };

struct WorkClass {
    static constexpr size_t kCount = 2 * (static_cast<size_t>(LoopService::kSearch) + 1);

    LoopService service = LoopService::kBackground;
    bool is_bulk = false;  // A large transfer or listing, for which the service's small requests must not wait.
    uint32_t request = 0;  // The traced request that this work is for (request_trace.h). 0: none.

    size_t index() const { return 2 * static_cast<size_t>(service) + (is_bulk ? 1 : 0); }
};

inline constinit thread_local WorkClass current_work_class;

// Sets the current class until the end of the scope, which must not contain a co_await.
class WorkClassScope {
 public:
    explicit WorkClassScope(WorkClass inner) : outer_(std::exchange(current_work_class, inner)) {}
    WorkClassScope(const WorkClassScope&) = delete;
    WorkClassScope& operator=(const WorkClassScope&) = delete;
    ~WorkClassScope() { current_work_class = outer_; }

 private:
    const WorkClass outer_;
};

}  // namespace sandstore
