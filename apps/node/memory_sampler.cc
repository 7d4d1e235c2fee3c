#include "apps/node/memory_sampler.h"

#include <fcntl.h>
#include <jemalloc/jemalloc.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <sstream>
#include <stdexcept>

#include "actors/chunk/chunk_key.h"
#include "runtime/text.h"

#pragma weak mallctl  // Sanitizers and unit tests have another allocator.

// Freed memory serves only its own arena, so there are few (kArenas). The buffers of whole chunks are reused like any
// other. Huge pages would keep freed memory resident.
const char* malloc_conf = "narenas:2,oversize_threshold:0,thp:never";

namespace sandstore {
namespace {

constexpr uint64_t kIdleSampleUs = 200'000;
constexpr uint64_t kBusySampleUs = 20'000;  // While requests wait, or a third of the memory is in use.
constexpr uint64_t kDeniedTrimEveryUs = 60'000;
constexpr uint64_t kUrgentTrimEveryUs = 500'000;
constexpr uint64_t kTrimEveryUs = 5'000'000;  // A trim locks each arena for a while.
constexpr uint64_t kSmallNodeBytes = NodeMemory::kSmallLimitBytes;
constexpr uint64_t kStackAndCodeBytes = uint64_t{16} << 20;  // The part of the program's file that is in use.

constexpr int kArenas = 2;
constexpr ssize_t kShortDecayMs = 50;

// By default, freed pages go back to the system over ten seconds, and together they can exceed the limit.
void return_freed_memory() {
    if (mallctl == nullptr) return;
    ssize_t decay_ms = kShortDecayMs;
    mallctl("arenas.dirty_decay_ms", nullptr, nullptr, &decay_ms, sizeof(decay_ms));
    for (int arena = 0; arena < kArenas; ++arena)
        mallctl(str_cat("arena.", arena, ".dirty_decay_ms").c_str(), nullptr, nullptr, &decay_ms, sizeof(decay_ms));
}

int purge_heap() {
    return_freed_memory();
    if (mallctl == nullptr) return 0;
    return mallctl(str_cat("arena.", MALLCTL_ARENAS_ALL, ".purge").c_str(), nullptr, nullptr, nullptr, 0);
}

void export_memory_account(MetricsRegistry& metrics) {
    const NodeMemory& memory = node_memory();
    metrics.gauge("sandstore_node_memory_limit_bytes", "Memory limit of the node, from which all shares derive.")
        .set(static_cast<double>(memory.limit()));
    metrics.gauge("sandstore_node_memory_used_bytes", "Memory that is resident or reserved.")
        .set(static_cast<double>(memory.used()));
    for (size_t number = 0; number < kMemoryUses; ++number) {
        const auto use = static_cast<MemoryUse>(number);
        const MetricLabels labels = {{"use", std::string(name_of(use))}};
        metrics.gauge("sandstore_memory_share_limit_bytes", "Upper bound of one use of memory.", labels)
            .set(static_cast<double>(memory.share(use)));
        metrics.gauge("sandstore_memory_share_used_bytes", "Memory charged to one use.", labels)
            .set(static_cast<double>(memory.used(use)));
        metrics.measured_counter("sandstore_memory_share_waits_total", "Requests that waited for memory.", labels)
            .set(static_cast<double>(memory.waits(use)));
        metrics.measured_counter("sandstore_memory_share_refusals_total", "Reservations that were refused.", labels)
            .set(static_cast<double>(memory.refusals(use)));
    }
}

// Actors do not use the account, so it reads their gauges.
MemoryProbe::Measure gauge_reader(MetricsRegistry& metrics, const char* name) {
    return [&metrics, name](uint64_t) { return static_cast<uint64_t>(metrics.gauge_total(name)); };
}

}  // namespace

void configure_allocator(uint64_t state_bytes) {
    if (node_memory().limit() > kSmallNodeBytes && (state_bytes == 0 || state_bytes > kSmallNodeBytes / 8 * 3)) return;
    return_freed_memory();
}

MemorySampler::MemorySampler(event_base* base, MetricsRegistry& metrics)
    : statm_(open("/proc/self/statm", O_RDONLY | O_CLOEXEC)),
      wake_(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)),
      state_probe_(MemoryUse::kState, gauge_reader(metrics, "sandstore_state_memory_bytes")),
      log_probe_(MemoryUse::kRaftLogs, gauge_reader(metrics, "sandstore_raft_log_memory_bytes")),
      chunk_probe_(MemoryUse::kChunks, gauge_reader(metrics, "sandstore_chunk_queued_bytes")),
      timer_(base, [this] { sample(); }) {
    if (!wake_.open()) throw std::runtime_error("cannot create an eventfd for the memory account");
    const auto on_wake = [](evutil_socket_t wake, short, void*) {
        eventfd_t count = 0;
        eventfd_read(wake, &count);
        node_memory().resume_waiters();
    };
    wake_event_.reset(event_new(base, wake_.number(), EV_READ | EV_PERSIST, on_wake, nullptr));
    event_add(wake_event_.get(), nullptr);
    node_memory().set_waker([this] { eventfd_write(wake_.number(), 1); });
    export_memory_account(metrics);
    metrics.before_render([&metrics] { export_memory_account(metrics); });
    timer_.start_us(0);
}

MemorySampler::~MemorySampler() {
    node_memory().set_waker(nullptr);
}

// Without the pages of files, which the kernel can reclaim. Without /proc, only reservations count.
uint64_t MemorySampler::resident_bytes() const {
    std::array<char, 128> text = {};
    if (pread(statm_.number(), text.data(), text.size() - 1, 0) <= 0) return 0;
    uint64_t mapped_pages = 0;
    uint64_t resident_pages = 0;
    uint64_t file_pages = 0;
    std::istringstream(text.data()) >> mapped_pages >> resident_pages >> file_pages;
    return (resident_pages - std::min(resident_pages, file_pages)) * sysconf(_SC_PAGESIZE) + kStackAndCodeBytes;
}

void MemorySampler::sample() {
    NodeMemory& memory = node_memory();
    const bool is_after_trim = trim_.valid() && trim_.wait_for(std::chrono::seconds(0)) != std::future_status::timeout;
    if (is_after_trim) trim_ = {};
    needs_trim_ = needs_trim_ || memory.has_denied();
    memory.sample(resident_bytes(), is_after_trim);
    if (memory.used(MemoryUse::kChunks) + kChunkBytesStored > memory.share(MemoryUse::kChunks)) {
        memory.note_shortage(MemoryUse::kChunks);
    } else {
        memory.note_progress(MemoryUse::kChunks);
    }
    if (needs_trim_) {
        trim_heap(kDeniedTrimEveryUs);
    } else if (memory.squeezes_caches()) {
        trim_heap(memory.is_short() ? kUrgentTrimEveryUs : kTrimEveryUs);
    }
    const bool is_busy = memory.has_waiters() || memory.used() > memory.limit() / 3;
    const uint64_t pause_us = is_busy ? kBusySampleUs : kIdleSampleUs;
    since_trim_us_ += pause_us;
    timer_.start_us(pause_us);
    memory.resume_waiters();
}

// Free pages inside the heap count against the limit until they are trimmed, which takes too long for the loop.
// They decay only while their arena is in use, so an idle node would keep them.
void MemorySampler::trim_heap(uint64_t every_us) {
    if (trim_.valid() || since_trim_us_ < every_us) return;
    needs_trim_ = false;
    since_trim_us_ = 0;
    trim_ = std::async(std::launch::async | std::launch::deferred, purge_heap);
}

}  // namespace sandstore
