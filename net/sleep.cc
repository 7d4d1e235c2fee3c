#include "net/sleep.h"

#include "runtime/loop_scheduler.h"

namespace sandstore {

Task<> sleep_on(event_base* base, uint64_t delay_us) {
    if (delay_us == 0 && LoopScheduler::current() != nullptr) co_return co_await await_loop_turn();
    const Awaited<bool> over;
    LoopTimer timer(base, std::bind_front(over.callback(), true));
    timer.start_us(delay_us);
    co_await over;
    co_await await_loop_turn();
}

}  // namespace sandstore
