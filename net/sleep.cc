#include "net/sleep.h"

namespace sandstore {

Task<> sleep_on(event_base* base, uint64_t delay_us) {
    const Awaited<bool> over;
    LoopTimer timer(base, std::bind_front(over.callback(), true));
    timer.start_us(delay_us);
    co_await over;
}

}  // namespace sandstore
