#include "runtime/pages/page_collector.h"

#include <algorithm>

namespace sandstore {
namespace {

constexpr uint64_t kSizeUnitBytes = 16;
constexpr uint64_t kSizeUnitsMax = (1 << 20) - 1;
constexpr uint64_t kPageOverheadBytes = 32;  // Its key, and its share of LevelDB's block.
constexpr size_t kMarkReadsPerStep = 4096;
constexpr uint64_t kSweepBytesPerStep = uint64_t{16} << 20;

// Compacting an interval rewrites its live pages, so it must free at least two thirds as much.
bool is_wasteful(uint64_t disk_bytes, uint64_t live_bytes) {
    return disk_bytes * 3 > live_bytes * 5;
}

}  // namespace

PageCollector::PageCollector(std::vector<PageRef> roots, uint64_t end) : unvisited_(std::move(roots)), end_(end) {
    for (const PageRef& root : unvisited_) largest_root_bytes_ = std::max(largest_root_bytes_, root.bytes);
}

bool PageCollector::step(PageDatabase& database) {
    if (unvisited_.empty()) {
        sweep_some(database);
    } else if (!live_.empty() || is_wasteful(database.disk_bytes(0, end_), largest_root_bytes_)) {
        mark_some(database);
    } else {
        return false;
    }
    return swept_ < end_;
}

void PageCollector::mark_some(PageDatabase& database) {
    std::string bytes;
    for (size_t reads = 0; !unvisited_.empty() && reads < kMarkReadsPerStep;) {
        PageRef ref = unvisited_.back();
        unvisited_.pop_back();
        if (ref.has_children) {
            if (!visited_.insert(ref.id).second) continue;
            ++reads;
            const PageView page = database.get(ref, &bytes);
            unvisited_.insert(unvisited_.end(), page.children.begin(), page.children.end());
            ref.bytes = bytes.size();
        }
        live_.push_back({ref.id, std::min(ref.bytes / kSizeUnitBytes, kSizeUnitsMax)});
    }
    if (!unvisited_.empty()) return;
    visited_ = {};
    const auto id_of = [](const Mark& mark) -> uint64_t { return mark.id; };
    std::ranges::sort(live_, {}, id_of);
    live_.erase(std::ranges::unique(live_, {}, id_of).begin(), live_.end());
}

void PageCollector::sweep_some(PageDatabase& database) {
    uint64_t live_bytes = 0;
    auto next = live_.begin();
    for (; next != live_.end() && next->id < end_ && live_bytes < kSweepBytesPerStep / 2; ++next) {
        live_bytes += next->size * kSizeUnitBytes + kPageOverheadBytes;
    }
    uint64_t end = next == live_.end() ? end_ : std::min<uint64_t>(end_, next->id);
    const auto forget_before = [this](uint64_t id) {
        while (!live_.empty() && live_.front().id < id) live_.pop_front();
    };
    if (is_wasteful(database.disk_bytes(swept_, end), live_bytes)) {
        std::vector<uint64_t> ids = database.list(swept_, end, kSweepBytesPerStep);
        if (!ids.empty()) end = ids.back() + 1;
        std::erase_if(ids, [&](uint64_t id) {
            forget_before(id);
            return !live_.empty() && live_.front().id == id;
        });
        database.erase(ids, swept_, end);
    }
    forget_before(end);
    swept_ = end;
}

}  // namespace sandstore
