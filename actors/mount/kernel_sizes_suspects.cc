// Rule 12 of kernel_sizes.h: which hidden readers may have an orphan, and waiting for them.
#include <map>
#include <set>
#include <utility>

#include "actors/mount/mount.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

constexpr uint64_t kSuspectPauseUs = 1'000;
// For the reads that began while the kernel still had the attributes.
constexpr uint64_t kWatchDelayUs = 1'000'000;
// A read that has not got the page after this time would have to stall a second time to see padding.
constexpr uint64_t kOverreadMaxUs = 200'000;
constexpr uint64_t kRefillMaxUs = 5'000;

}  // namespace

// --- Overreads

void KernelSizes::watch_reads(uint64_t inode, Context& context) {
    if (!has_hidden_reader(inode, 0)) return;
    Padding& padding = bounds_.at(inode).padding;
    const uint64_t now_us = context.now_us();
    if (now_us < std::exchange(padding.watched_until_us, now_us + kReaderWaitMaxUs)) return;
    padding.watched_since_us = now_us;
    mount_.kernel_attributes.drop(inode, context);
    mount_.kernel_attributes.send(context);
}

bool KernelSizes::watches_reads(uint64_t inode, uint64_t now_us) const {
    const auto found = bounds_.find(inode);
    return found != bounds_.end() && now_us < found->second.padding.watched_until_us;
}

void KernelSizes::note_answer(const Call& call, const pb::KernelReply& reply, const Context& context) {
    if (call.kind != pb::KernelCall::kQuestion || call.handle == 0 || !mount_.names.is_hidden(call.thread)) return;
    const auto found = bounds_.find(reply.attributes().inode());
    const auto handle = mount_.files.handles().find(call.handle);
    if (found == bounds_.end() || handle == mount_.files.handles().end() || !handle->second.reads) return;
    std::map<uint64_t, Overread>& overreads = found->second.padding.overreads;
    const auto is_closed = [this](const auto& read) { return !mount_.files.handles().contains(read.first); };
    if (!overreads.contains(call.handle)) std::erase_if(overreads, is_closed);
    Overread& overread = overreads[call.handle];
    const uint64_t size = found->second.latest;
    // With cached attributes, its next read would make no call.
    const bool finds_bytes = size != overread.size && reply.remember_ms() == 0;
    overread = {.active_us = context.now_us(),
                .size = size,
                .phase = finds_bytes ? Overread::Phase::kFindsBytes : Overread::Phase::kAtEnd};
}

std::set<uint64_t> KernelSizes::handles_within_size(uint64_t inode, uint64_t now_us, uint64_t since_us) const {
    std::set<uint64_t> handles;
    const Padding& padding = bounds_.at(inode).padding;
    const File* file = mount_.files.find_file(inode);
    if (file == nullptr || now_us < padding.watched_since_us + kWatchDelayUs || now_us >= padding.watched_until_us)
        return handles;
    for (const auto& [handle, thread] : file->openers) {
        const auto overread = padding.overreads.find(handle);
        if (overread == padding.overreads.end() || overread->second.active_us < since_us ||
            now_us >= overread->second.active_us + kReaderWaitMaxUs)
            handles.insert(handle);
    }
    return handles;
}

// --- Suspects

void KernelSizes::note_filler(uint64_t inode, const File::Read& read, Context& context) {
    Bounds& bounds = bounds_.at(inode);
    Padding& padding = bounds.padding;
    const auto resize = resizes_.find(inode);
    const bool is_resized = resize != resizes_.end() && (resize->second.attempt || resize->second.steps != 0);
    const bool is_dropped = is_resized || drops_.contains(inode) || bounds.truncations > 0;
    if (is_dropped) note_orphans(inode);
    if (const auto found = padding.overreads.find(read.handle); found != padding.overreads.end()) {
        Overread& overread = found->second;
        overread.size = bounds.latest;
        // A read fills the page again if an eviction was faster than its copy. But tail also goes on with exact reads.
        if (overread.phase == Overread::Phase::kFindsBytes) {
            overread.phase = Overread::Phase::kHasFilled;
        } else if (overread.phase == Overread::Phase::kHasFilled &&
                   context.now_us() > overread.active_us + kRefillMaxUs) {
            overread.phase = Overread::Phase::kMayHaveEnded;
        }
        if (overread.phase != Overread::Phase::kAtEnd) overread.active_us = context.now_us();
    }
    padding.suspects.erase(read.handle);  // It has let go of the earlier page.
    if (!mount_.names.is_hidden(read.call.thread) || (!is_dropped && !bounds.coming_write)) return;
    watch_reads(inode, context);
    const bool is_watched = read.call.since_us > padding.watched_since_us || planted("unwatched-filler-not-suspected");
    if (!is_watched || planted("every-filler-suspected")) padding.suspects[read.handle] = context.now_us();
}

void KernelSizes::suspect_all_readers(uint64_t inode, Context& context) {
    const File* file = mount_.files.find_file(inode);
    if (file == nullptr) return;
    const std::set<uint64_t> safe = handles_within_size(inode, context.now_us(), 0);
    for (const auto& [handle, thread] : file->openers) {
        if (mount_.names.is_hidden(thread) && mount_.files.handles().at(handle).reads && !safe.contains(handle))
            bounds_.at(inode).padding.suspects[handle] = context.now_us();
    }
    watch_reads(inode, context);
}

std::set<uint64_t> KernelSizes::suspects_of(uint64_t inode, uint64_t now_us) const {
    std::set<uint64_t> handles;
    const auto found = bounds_.find(inode);
    if (found == bounds_.end() || planted("suspected-reader-not-awaited")) return handles;
    const auto add = [&](uint64_t handle, uint64_t since_us) {
        if (now_us < since_us + kReaderWaitMaxUs && mount_.files.handles().contains(handle)) handles.insert(handle);
    };
    const Padding& padding = found->second.padding;
    for (const auto& [handle, since_us] : padding.suspects) add(handle, since_us);
    if (!padding.has_orphans() || planted("overread-not-suspected")) return handles;
    for (const auto& [handle, overread] : padding.overreads) {
        const bool has_ended = overread.active_us + kOverreadMaxUs < padding.evicted_before_orphan_us;
        if (overread.may_have_page() && !has_ended) add(handle, overread.active_us);
    }
    return handles;
}

void KernelSizes::after_suspects(uint64_t inode, uint64_t writer, const Next& next, Context& context) {
    std::set<uint64_t> suspects = suspects_of(inode, context.now_us());
    for (const uint64_t handle : mount_.calls.handles_in_calls()) suspects.erase(handle);
    suspects.erase(writer);
    if (suspects.empty()) return next(context);
    mount_.requests.after(
        kSuspectPauseUs, [this, inode, writer, next](Context& turn) { after_suspects(inode, writer, next, turn); },
        context);
}

}  // namespace sandstore
