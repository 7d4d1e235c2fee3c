// Runs one reader process (reader_process.h). It blocks, so it is not for the event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "runtime/payload.h"

namespace sandstore {

struct ReaderOptions {
    size_t bytes_max = 0;  // Of its output.
    bool is_ocr = false;   // It gets more memory, and a low CPU priority.
    std::function<bool()> is_abandoned;
};

struct ReaderOutput {
    enum class End : uint8_t {
        kDone,
        kFailed,
        kTooLong,    // It has written more than `bytes_max`.
        kOverLimit,  // Of memory or CPU time.
    };

    End end = End::kDone;
    std::string bytes = {};   // What the process has written, however it has ended.
    std::string errors = {};  // The beginning of its standard error, without digits and repeated lines.
    uint64_t cpu_us = 0;
};

// `reader` is the command line after MEMORY_BYTES. The process inherits no environment, descriptor or memory.
// Throws std::runtime_error if the failure is not the document's: the process cannot start, someone else has killed or
// paused it, or the work is abandoned.
ReaderOutput run_child_reader(std::vector<std::string> reader, const Payload& document, const ReaderOptions& options);

}  // namespace sandstore
