// Runs one reader process (reader_process.h). It blocks, so it is not for the event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "runtime/payload.h"

namespace sandstore {

struct ReaderOutput {
    enum class End : uint8_t { kDone, kFailed, kOverLimit };

    End end = End::kDone;
    std::string bytes;  // What the process has written, however it has ended.
};

// `reader` is the command line after MEMORY_BYTES.
// The process inherits no environment, descriptor or memory. It is killed when it has written more than `bytes_max`,
// or when `must_stop` returns true; both give kOverLimit. Throws std::runtime_error if the failure is not the
// document's: the process cannot start, or someone else has killed it.
ReaderOutput run_child_reader(std::vector<std::string> reader, const Payload& document, size_t bytes_max,
                              const std::function<bool()>& must_stop);

}  // namespace sandstore
