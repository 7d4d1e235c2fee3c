#include "net/fuse/interrupts.h"

#include <optional>
#include <utility>

#include "net/fuse/system_calls.h"

namespace sandstore {

namespace {

constexpr uint64_t kSignalPollUs = 200'000;

pb::Interrupt::Signal signal_of(pid_t thread) {
    const std::optional<bool> is_fatal = has_fatal_signal(thread);
    if (!is_fatal) return pb::Interrupt::UNKNOWN;
    return *is_fatal ? pb::Interrupt::FATAL : pb::Interrupt::HARMLESS;
}

}  // namespace

Interrupts::Interrupts(event_base* base, Report report)
    : report_(std::move(report)), timer_(base, [this] { poll(); }) {}

void Interrupts::add(uint64_t call, pid_t thread) {
    // Most calls are answered before the first poll, so /proc is not read for them.
    waiters_[call] = {thread, pb::Interrupt::HARMLESS};
    if (!timer_.running()) timer_.start_us(kSignalPollUs);
}

void Interrupts::poll() {
    for (auto& [call, waiter] : waiters_) {
        if (waiter.signal != pb::Interrupt::HARMLESS) continue;
        waiter.signal = signal_of(waiter.thread);
        if (waiter.signal != pb::Interrupt::HARMLESS) report_(call, waiter.signal);
    }
    if (!waiters_.empty()) timer_.start_us(kSignalPollUs);
}

bool Interrupts::end(uint64_t call) {
    const auto waiter = waiters_.extract(call);
    return waiter && waiter.mapped().signal == pb::Interrupt::UNKNOWN;
}

}  // namespace sandstore
