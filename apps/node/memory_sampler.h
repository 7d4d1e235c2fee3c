// Drives the node's memory account (runtime/node_memory.h): measures the process, resumes requests that wait for
// memory, returns freed memory to the system when it is short, and exports the shares as metrics.
#pragma once

#include <cstdint>
#include <future>

#include "net/event_handle.h"
#include "runtime/disk/disk_files.h"
#include "runtime/metrics.h"
#include "runtime/node_memory.h"

namespace sandstore {

// Configures malloc for the account's limit. Call it before any thread starts. `state_bytes` is --state-memory, or 0.
void configure_allocator(uint64_t state_bytes);

// For the loop's thread. The loop and `metrics` must outlive it. Throws std::runtime_error if it lacks a descriptor.
class MemorySampler {
 public:
    MemorySampler(event_base* base, MetricsRegistry& metrics);
    MemorySampler(const MemorySampler&) = delete;
    MemorySampler& operator=(const MemorySampler&) = delete;
    ~MemorySampler();

 private:
    void sample();
    uint64_t resident_bytes() const;
    void trim_heap(uint64_t every_us);

    const FileDescriptor statm_;
    const FileDescriptor wake_;  // An eventfd: memory that a request waits for may be free.
    EventPointer wake_event_;
    const MemoryProbe state_probe_;
    const MemoryProbe log_probe_;
    const MemoryProbe chunk_probe_;
    uint64_t since_trim_us_ = 0;
    bool needs_trim_ = false;  // A reservation has been denied since the last trim began.
    std::future<int> trim_;
    LoopTimer timer_;
};

}  // namespace sandstore
