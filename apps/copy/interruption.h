// Ends a command early. The first SIGINT, SIGTERM or SIGHUP lets it clean up, and the second ends the process.
#pragma once

#include <functional>
#include <stdexcept>

namespace sandstore {

void stop_transfers_on_signals();
int interrupting_signal();  // 0: none yet.
inline bool is_interrupted() {
    return interrupting_signal() != 0;
}
inline void throw_if_interrupted() {
    if (is_interrupted()) throw std::runtime_error("interrupted");
}

// Runs work(0) to work(count - 1). After an exception or a signal it starts no more, waits for the others, and throws.
void in_parallel(size_t count, size_t threads, const std::function<void(size_t)>& work);

}  // namespace sandstore
