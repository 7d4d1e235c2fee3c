#include "apps/copy/interruption.h"

#include <atomic>
#include <csignal>
#include <thread>
#include <vector>

namespace sandstore {
namespace {

std::atomic<int> caught_signal = 0;

}  // namespace

void stop_transfers_on_signals() {
    struct sigaction action {};
    action.sa_handler = [](int signal) { caught_signal = signal; };
    action.sa_flags = static_cast<int>(SA_RESETHAND);
    sigaction(SIGINT, &action, nullptr);
    sigaction(SIGTERM, &action, nullptr);
    struct sigaction present {};
    const bool is_ignored = sigaction(SIGHUP, nullptr, &present) == 0 && present.sa_handler == SIG_IGN;  // nohup
    if (!is_ignored) sigaction(SIGHUP, &action, nullptr);
}

int interrupting_signal() {
    return caught_signal;
}

void in_parallel(size_t count, size_t threads, const std::function<void(size_t)>& work) {
    std::atomic<size_t> next = 0;
    std::atomic<bool> has_failed = false;
    std::exception_ptr failure;
    const auto run = [&] {
        try {
            for (size_t i = next++; i < count && !has_failed; i = next++) {
                throw_if_interrupted();
                work(i);
            }
        } catch (const std::exception&) {
            if (!has_failed.exchange(true)) failure = std::current_exception();
        }
    };
    std::vector<std::jthread> others;
    while (others.size() + 1 < std::min(count, threads)) others.emplace_back(run);
    run();
    others.clear();
    if (failure) std::rethrow_exception(failure);
}

}  // namespace sandstore
