#include "runtime/pages/page_collector.h"

#include <algorithm>

#include "runtime/check.h"
#include "runtime/planted.h"

namespace sandstore {
namespace {

constexpr uint64_t kSizeUnitBytes = 16;
constexpr uint64_t kSizeUnitsMax = (1 << 20) - 1;
constexpr size_t kMarkReadsPerStep = 64;  // Each may be a seek, and the page writes of all groups wait for a step.
constexpr uint32_t kPatientGarbagePercent = 30;  // A caller that asks for less needs the space now.
constexpr uint64_t kNewGarbageShare = 10;
constexpr uint64_t kSweepBytesMin = uint64_t{32} << 10;
constexpr uint64_t kSweepBytesMax = uint64_t{16} << 20;

// An upper bound, so that files without garbage are never rewritten: the page, its key and its share of a block.
uint64_t stored_bytes_of(uint64_t units) {
    return units * kSizeUnitBytes + 16 + std::min<uint64_t>(units / 3, 40);
}

bool has_garbage(uint32_t percent, uint64_t disk_bytes, uint64_t live_bytes) {
    return disk_bytes * (100 - percent) > live_bytes * 100;
}

}  // namespace

PageCollector::PageCollector(std::vector<PageRef> roots, uint64_t end, uint32_t garbage_percent)
    : unvisited_(std::move(roots)),
      end_(planted("collector-passes-its-end") ? end + 3 : end),
      garbage_percent_(garbage_percent == 0 ? kUsualGarbagePercent : garbage_percent) {
    SANDSTORE_CHECK(!unvisited_.empty() && garbage_percent_ < 100, "a collection without roots would delete all pages");
    for (const PageRef& root : unvisited_) largest_root_bytes_ = std::max(largest_root_bytes_, root.bytes);
}

bool PageCollector::step(PageDatabase& database, uint64_t free_bytes) {
    if (unvisited_.empty()) {
        sweep_some(database, std::clamp(free_bytes / 2, kSweepBytesMin, kSweepBytesMax));
    } else if (!visited_.empty() ||
               has_garbage(garbage_percent_ / 2, database.disk_bytes(0, end_), largest_root_bytes_)) {
        mark_some(database);  // Older files have more garbage than the average.
    } else {
        return false;
    }
    if (swept_ >= end_ && damage_) throw PageFailure(*damage_);
    return swept_ < end_;
}

std::optional<PageCollector::Leftover> PageCollector::leftover(PageDatabase& database) const {
    if (swept_ < end_) return std::nullopt;
    const uint64_t disk_bytes = database.disk_bytes(0, end_);
    return Leftover{garbage_percent_, disk_bytes - std::min(disk_bytes, marked_bytes_)};
}

// All but the largest checkpoint counts as garbage here, so pages that an older one has released since are included.
bool PageCollector::would_repeat(const Leftover& earlier, uint64_t disk_bytes) const {
    return garbage_percent_ >= std::max(earlier.garbage_percent, kPatientGarbagePercent) &&
           disk_bytes < largest_root_bytes_ + earlier.garbage_bytes + disk_bytes / kNewGarbageShare;
}

void PageCollector::mark_some(PageDatabase& database) {
    std::string bytes;
    for (size_t reads = 0; !unvisited_.empty() && reads < kMarkReadsPerStep;) {
        PageRef ref = unvisited_.back();
        unvisited_.pop_back();
        if (ref.has_children) {
            if (!visited_.insert(ref.id).second) continue;
            ++reads;
            try {
                const PageView page = database.get(ref, &bytes);
                unvisited_.insert(unvisited_.end(), page.children.begin(), page.children.end());
                if (planted("collector-misses-a-child") && page.children.size() > 2) unvisited_.pop_back();
                ref.bytes = kStreamHeaderBytes + bytes.size();
            } catch (const PageFailure& failure) {
                if (failure.code != pb::STATUS_CORRUPTED) throw;
                damage_ = failure;
                swept_ = std::max(swept_, ref.id + 1);  // Any older page may be below this one.
            }
        }
        live_.push_back({ref.id, std::min((ref.bytes + kSizeUnitBytes - 1) / kSizeUnitBytes, kSizeUnitsMax)});
    }
    if (!unvisited_.empty()) return;
    visited_ = {};
    const auto id_of = [](const Mark& mark) -> uint64_t { return mark.id; };
    std::ranges::sort(live_, {}, id_of);
    live_.erase(std::ranges::unique(live_, {}, id_of).begin(), live_.end());
    uint64_t marked_bytes = 0;
    for (const Mark& mark : live_)
        marked_bytes += mark.size == kSizeUnitsMax ? kPageBytesMax : mark.size * kSizeUnitBytes;
    SANDSTORE_CHECK(damage_ || marked_bytes >= largest_root_bytes_, "marked ", marked_bytes,
                    " bytes of a checkpoint with ", largest_root_bytes_);
    marked_bytes_ = marked_bytes;
    forget_before(swept_);
}

void PageCollector::forget_before(uint64_t id) {
    while (!live_.empty() && live_.front().id < id) live_.pop_front();
}

void PageCollector::sweep_some(PageDatabase& database, uint64_t step_bytes) {
    uint64_t live_bytes = 0;
    auto next = live_.begin();
    for (; next != live_.end() && next->id < end_ && live_bytes < step_bytes / 2; ++next)
        live_bytes += stored_bytes_of(next->size);
    uint64_t end = next == live_.end() ? end_ : std::min<uint64_t>(end_, next->id);
    bool is_due = has_garbage(garbage_percent_, database.disk_bytes(swept_, end), live_bytes);
    std::vector<uint64_t> ids;
    while (is_due) {
        try {
            ids = database.list(swept_, end, 2 * kSweepBytesMax);
            if (!ids.empty()) end = ids.back() + 1;
            database.verify_around(swept_, end);
            break;
        } catch (const PageFailure& failure) {
            if (failure.code != pb::STATUS_CORRUPTED) throw;
            damage_ = failure;
            is_due = end > swept_ + 1 && database.disk_bytes(swept_, end) > kSweepBytesMax / 2;
            if (is_due) end = swept_ + (end - swept_) / 2;
        }
    }
    if (is_due) {
        std::erase_if(ids, [&](uint64_t id) {
            forget_before(id);
            const bool is_live = !live_.empty() && live_.front().id == id;
            if (is_live) rewritten_bytes_ += stored_bytes_of(live_.front().size);
            return is_live;
        });
        database.erase(ids, swept_, end);
    }
    forget_before(end);
    swept_ = end;
}

}  // namespace sandstore
