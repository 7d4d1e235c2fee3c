#include "apps/node/work_metrics.h"

#include <jemalloc/jemalloc.h>

#include "runtime/map_reads.h"
#include "runtime/metrics.h"

#pragma weak mallctl  // Sanitizers and unit tests have another allocator.

namespace sandstore {

void export_work_metrics(MetricsRegistry& metrics) {
    metrics.before_render([&metrics] {
        uint64_t allocated_bytes = 0;
        size_t size = sizeof(allocated_bytes);
        if (mallctl != nullptr) mallctl("thread.allocated", &allocated_bytes, &size, nullptr, 0);
        metrics.measured_counter("sandstore_loop_allocated_bytes_total", "Memory that the event loop has allocated.")
            .set(static_cast<double>(allocated_bytes));
        metrics.measured_counter("sandstore_state_reads_total", "Lookups and scanned entries in the replicated state.")
            .set(static_cast<double>(map_reads.entries));
        metrics.measured_counter("sandstore_state_read_bytes_total", "Bytes of the table rows that were read.")
            .set(static_cast<double>(map_reads.value_bytes));
    });
}

}  // namespace sandstore
