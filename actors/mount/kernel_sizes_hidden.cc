// Rules 11 and 12 of kernel_sizes.h: keeping padding from the readers that /proc does not show.
#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "actors/mount/mount.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

// The step looks the file up, which can wait for the cluster or for the very call that is held.
constexpr uint64_t kEvictionTimeoutUs = 1'000'000;
// A reader can fill the page again after each eviction.
constexpr uint32_t kEvictionRoundsMax = 8;
constexpr uint64_t kFillDelayUs = 5'000;  // From the attributes to the request for the page, on a busy machine.
constexpr uint64_t kSuspectPauseUs = 1'000;
// For the reads that began while the kernel still had the attributes.
constexpr uint64_t kWatchDelayUs = 1'000'000;
// A read that has not got the page after this time would have to stall a second time to see padding.
constexpr uint64_t kOverreadMaxUs = 200'000;
constexpr uint64_t kRefillMaxUs = 5'000;

}  // namespace

// --- Evicting

void KernelSizes::note_read(uint64_t inode, const File::Read& read) {
    const auto found = bounds_.find(inode);
    if (found != bounds_.end() && read.fills_cache && read.offset + read.length > found->second.high)
        found->second.padding.last_read = read.call;
}

// A drop or an append would wait for that read, and take the page from its reader at once.
bool KernelSizes::is_being_filled(const Padding& padding, const Context& context) const {
    const auto is_about_to_fill = [&context](const auto& entry) {
        const Overread& read = entry.second;
        return read.phase == Overread::Phase::kFindsBytes && context.now_us() < read.active_us + kFillDelayUs;
    };
    return (padding.last_read && !mount_.calls.has_ended(*padding.last_read)) ||
           std::ranges::any_of(padding.overreads, is_about_to_fill);
}

bool KernelSizes::may_evict(uint64_t inode) const {
    const auto found = bounds_.find(inode);
    return found != bounds_.end() && found->second.high != 0 && has_hidden_reader(inode, 0) &&
           !planted("padded-page-dropped-in-use");
}

bool KernelSizes::evict(uint64_t inode, Context& context) {
    if (evictions_.contains(inode)) return true;
    const auto found = bounds_.find(inode);
    if (found == bounds_.end()) return false;
    const Padding& padding = found->second.padding;
    const bool may_be_cached = padding.is_pending() && padding.last_attempt != padding.last_reply;
    if ((!may_be_cached && !is_being_filled(padding, context)) || !may_evict(inode)) return false;
    send_eviction(inode, 1, context);
    return true;
}

void KernelSizes::after_eviction(uint64_t inode, Next next, Context& context) {
    evict(inode, context) ? evictions_.at(inode).push_back(std::move(next)) : next(context);
}

void KernelSizes::send_eviction(uint64_t inode, uint32_t round, Context& context) {
    evictions_.try_emplace(inode);
    watch_reads(inode, context);
    const Bounds& bounds = bounds_.at(inode);
    const uint64_t last_byte = std::max<uint64_t>(bounds.high, 1) - 1;
    const uint64_t offset = bounds.padding.is_pending() ? bounds.padding.last_end : last_byte;
    const uint64_t bytes =
        mount_.kernel.traits().page_bytes() != 0 ? mount_.kernel.traits().page_bytes() : page_bytes();
    const Eviction eviction{.reply = bounds.padding.last_reply,
                            .event = ++padding_events_,
                            .began_us = context.now_us(),
                            .page = offset / bytes * bytes,
                            .is_last_page = offset / bytes == last_byte / bytes};
    pb::ForgetCached request;
    pb::InodeStep& step = *request.mutable_step();
    step.set_kind(pb::InodeStep::EVICT_PAGE);
    step.set_inode(inode);
    step.set_offset(offset);
    step.set_path(mount_.kernel.path_of(inode));
    const auto ended = [this, inode, round, eviction](const Message& result, Context& turn) {
        const pb::StatusCode code =
            result->has_kernel_reply() ? result->kernel_reply().status().code() : pb::STATUS_DEADLINE_EXCEEDED;
        if (const auto found = bounds_.find(inode); found != bounds_.end()) {
            Padding& now = found->second.padding;
            if (code == pb::STATUS_OK) {
                now.evicted = eviction;
                if (!now.has_orphans()) now.retired = std::max(now.retired, eviction.reply);
                if ((now.last_reply > eviction.reply || is_being_filled(now, turn)) && round < kEvictionRoundsMax)
                    return send_eviction(inode, round + 1, turn);
            }
            now.last_attempt = now.last_reply;
            now.last_read.reset();
            if (!now.is_pending()) now.suspects.clear();
            // A write has its page until the reply.
            const bool may_be_held = code == pb::STATUS_EAGAIN || code == pb::STATUS_DEADLINE_EXCEEDED;
            if (may_be_held && now.is_pending() && found->second.unanswered_end == 0) suspect_all_readers(inode, turn);
        }
        const auto waiting = evictions_.extract(inode);
        for (const Next& next : waiting.mapped()) next(turn);
        if (resizes_.contains(inode)) advance(inode, turn);
    };
    mount_.requests.ask_kernel(std::move(request), ended, context, kEvictionTimeoutUs);
}

// The kernel only checks the permissions that it already has. So this needs neither the cluster nor a new size.
bool KernelSizes::answer_eviction(const Call& call, uint64_t inode, Context& context) {
    const std::optional<pb::Attributes> attributes = mount_.kernel.last_attributes(inode);
    if (!attributes || !bounds_.contains(inode)) return false;
    pb::KernelReply reply;
    *reply.mutable_attributes() = *attributes;
    reply.mutable_attributes()->set_links(1);
    reply.mutable_attributes()->set_size(bounds_.at(inode).latest);
    reply.set_forget_attributes(true);
    mount_.calls.answer(call, std::move(reply), context);
    return true;
}

// --- Dropping

void KernelSizes::before_drop(uint64_t inode, Next next, Context& context) {
    const auto evicted = [this, inode, next = std::move(next)](Context& turn) {
        note_orphans(inode);
        next(turn);
    };
    after_eviction(inode, evicted, context);
}

// A write keeps its page in use until the reply, so the page is evicted before an append takes it.
uint64_t KernelSizes::evict_for(const pb::KernelCall& request, Context& context) {
    const pb::Mutation& change = request.change();
    const auto& attribute = request.question().get_extended_attribute();
    uint64_t inode = 0;
    if (change.set_attributes().has_size() || change.has_change_range() || change.has_clone_range()) {
        inode = inode_changed_by(change);
        before_drop(
            inode, [](Context&) {}, context);
    } else if (attribute.name() == "security.capability" && has_appender(attribute.at().inode())) {
        inode = attribute.at().inode();
        evict(inode, context);
    }
    return evictions_.contains(inode) ? inode : 0;
}

void KernelSizes::drop_in_batch(const std::shared_ptr<pb::ForgetCached>& batch, const Drop& drop, Context& context) {
    const auto inodes = std::make_shared<std::vector<uint64_t>>();
    const Next dropped = [this, inodes](Context& turn) {
        for (const uint64_t inode : *inodes) {
            end_drop(inode);
            outwait_orphans(inode, turn);
        }
    };
    const auto left = std::make_shared<size_t>(1);
    const Next arrive = [left, drop, dropped](Context& turn) {
        if (--*left == 0) drop(dropped, turn);
    };
    for (pb::Changes::Change& change : *batch->mutable_changes()) {
        if (!change.name().empty() || change.kept_bytes() == UINT64_MAX || !bounds_.contains(change.inode())) continue;
        ++*left;
        const auto tried = [this, batch, &change, inodes, arrive](bool is_done, Context& turn) {
            if (is_done) {
                change.set_kept_bytes(UINT64_MAX);
            } else {
                inodes->push_back(change.inode());
                begin_drop(change.inode());
            }
            arrive(turn);
        };
        drop_around_last_page(change.inode(), change.kept_bytes(), padding_events_, tried, context);
    }
    arrive(context);
}

// A page that is filled after the eviction has the new content, so the invalidation can leave it to its readers.
void KernelSizes::drop_around_last_page(uint64_t inode, uint64_t from, uint64_t event, const Tried& tried,
                                        Context& context) {
    if (!may_evict(inode)) return tried(false, context);
    if (const auto running = evictions_.find(inode); running != evictions_.end()) {
        const auto again = [this, inode, from, event, tried](Context& turn) {
            drop_around_last_page(inode, from, event, tried, turn);
        };
        running->second.emplace_back(again);
        return;
    }
    send_eviction(inode, 1, context);
    evictions_.at(inode).emplace_back([this, inode, from, event, tried](Context& turn) {
        const auto found = bounds_.find(inode);
        const Eviction evicted = found == bounds_.end() ? Eviction() : found->second.padding.evicted;
        if (evicted.event <= event || !evicted.is_last_page) return tried(false, turn);
        if (from >= evicted.page) return tried(true, turn);
        pb::ForgetCached request;
        pb::InodeStep& step = *request.mutable_step();
        step.set_kind(pb::InodeStep::DROP_PAGES);
        step.set_inode(inode);
        step.set_offset(from);
        step.set_length(evicted.page - from);
        const auto done = [tried](const Message& reply, Context& last) {
            tried(reply->kernel_reply().status().code() == pb::STATUS_OK, last);
        };
        mount_.requests.ask_kernel(std::move(request), done, turn, kNoTimeoutUs);
    });
}

void KernelSizes::begin_drop(uint64_t inode) {
    drops_.insert(inode);
    note_orphans(inode);
}

void KernelSizes::end_drop(uint64_t inode) {
    drops_.erase(drops_.find(inode));
}

void KernelSizes::note_orphans(uint64_t inode) {
    const auto found = bounds_.find(inode);
    if (found == bounds_.end()) return;
    Padding& padding = found->second.padding;
    if (!padding.is_pending() || padding.evicted.reply == padding.last_reply || readers_of(inode, {}).empty()) return;
    if (!padding.has_orphans()) padding.evicted_before_orphan_us = padding.evicted.began_us;
    if (std::exchange(padding.orphaned, padding.last_reply) != padding.last_reply) padding.idle_handles.clear();
}

// Otherwise a program that follows many files would wait for each in turn.
void KernelSizes::outwait_orphans(uint64_t inode, Context& context) {
    const auto found = bounds_.find(inode);
    if (found == bounds_.end() || !found->second.padding.has_orphans() || !has_hidden_reader(inode, 0)) return;
    const auto released = [this, inode, reply = found->second.padding.orphaned](Context&) {
        const auto bounds = bounds_.find(inode);
        if (bounds == bounds_.end() || bounds->second.padding.orphaned != reply) return;
        Padding& padding = bounds->second.padding;
        padding.orphaned = 0;
        padding.retired = std::max(padding.retired, padding.evicted.reply);
    };
    await_readers(inode, 0, released, context);
}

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
