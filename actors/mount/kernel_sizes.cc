#include "actors/mount/kernel_sizes.h"

#include <algorithm>
#include <utility>

#include "actors/mount/mount.h"
#include "runtime/names.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

constexpr uint64_t kSizePauseUs = 500;
constexpr uint64_t kSizePauseMaxUs = 20'000;
// A step that takes longer to reach the file may be waiting for a call that the mount holds.
constexpr uint64_t kSizeStepTimeoutUs = 1'000'000;
// An early reply to a lookup costs only a request for the attributes. Without any hold, a program that keeps looking
// the name up would make the kernel ignore every refresh.
constexpr uint64_t kLookupHoldMaxUs = 100'000;
// Without the inode lock, a steady writer can make the kernel ignore every refresh.
constexpr uint64_t kUnlockedHoldMaxUs = 1'000'000;
constexpr uint32_t kSizeFailuresMax = 64;
// The kernel ignores attributes while a write extends the file, and that write may be waiting for a held read.
constexpr uint32_t kFailuresBesideAppendMax = 8;
constexpr uint32_t kDropPollsMax = 16;
constexpr int kStepThreadsMax = 8;

pb::Status unknown_size_status() {
    return make_status(pb::STATUS_ESTALE, "the file was shortened, and the kernel has not adopted its new size");
}

// Rule 9. The kernel never ignores the reply to a change.
uint64_t size_needed_by(const MountCall& call, uint64_t stored_size) {
    return call.kind == pb::KernelCall::kQuestion && !planted("write-supersedes-found-size") ? stored_size : 0;
}

}  // namespace

// --- What the kernel is told

void KernelSizes::Bounds::include(uint64_t size) {
    low = std::min(low, size);
    high = std::max(high, size);
}

void KernelSizes::note_attributes(const pb::Attributes& attributes) {
    if (attributes.type() != pb::FILE_TYPE_REGULAR || !mount_.kernel.knows(attributes.inode())) return;
    const auto [found, is_new] = bounds_.try_emplace(attributes.inode());
    Bounds& bounds = found->second;
    if (is_new) bounds.low = attributes.size();
    if (std::exchange(bounds.latest, attributes.size()) != attributes.size()) bounds.is_truncated = false;
    const bool differs = bounds.low != attributes.size() || bounds.high != attributes.size();
    bounds.include(attributes.size());
    if (const auto resize = resizes_.find(attributes.inode()); differs && resize != resizes_.end()) {
        resize->second.needs_probe = true;
        ++resize->second.version;
    }
}

void KernelSizes::note_reply(const Call& call, const pb::Attributes& attributes) {
    note_attributes(attributes);
    const auto found = bounds_.find(attributes.inode());
    if (found != bounds_.end() && call.kind != pb::KernelCall::kQuestion) found->second.changer = call.thread;
}

void KernelSizes::note_ignored_attributes(const Call& call, const pb::Attributes& attributes) {
    if (mount_.files.find_file(attributes.inode()) != nullptr) return;
    if (!call.is_own || planted("probe-outdates-itself")) return note_attributes(attributes);
    // A probe reads the size after its lookup, and each of the other steps is followed by a probe.
    if (const auto found = bounds_.find(attributes.inode()); found != bounds_.end())
        found->second.include(attributes.size());
}

// A change of size keeps the bounds until it ends.
void KernelSizes::forget(uint64_t inode) {
    if (!resizes_.contains(inode)) bounds_.erase(inode);
}

void KernelSizes::note_write(uint64_t inode, uint64_t end, uint64_t append_offset) {
    Bounds& bounds = bounds_[inode];
    const auto found = resizes_.find(inode);
    // The kernel's inode lock orders a write after the whole of a truncation or another change.
    bounds.changer.reset();
    if (std::exchange(bounds.is_truncated, false) && found == resizes_.end()) bounds.low = bounds.high = bounds.latest;
    bounds.seen = append_offset != 0 ? append_offset : bounds.low;
    if (planted("unfinished-write-counted")) bounds.seen = std::max(bounds.seen, end);
    bounds.unseen = end > bounds.low ? std::optional(end) : std::nullopt;
    bounds.coming_write.reset();
    // While the lock is on its way, an append may be going by a size that another client has lowered.
    if (found == resizes_.end() || !found->second.lock.is_in_flight()) bounds.first_call = mount_.calls.next_number();
    const auto raise = [end](uint64_t& size) { size = std::max(size, end); };
    raise(bounds.low);
    raise(bounds.high);
    raise(bounds.latest);
    if (found == resizes_.end()) return;
    Resize& resize = found->second;
    resize.lock.polls = 0;
    raise(resize.probe_write_end);
    raise(resize.fetch_write_end);
    resize.fetch_append_offset = std::min(resize.fetch_append_offset, append_offset);
    const auto extends = [&](const Target& target) {
        return append_offset <= target.attributes.size() && target.attributes.size() < end;
    };
    if (resize.target && extends(*resize.target)) resize.target->attributes.set_size(end);
    // Only a lower size is still needed. The refresh to a higher one could clear the cached bytes of the next append.
    if (resize.target && resize.target->attributes.size() >= bounds.low) resize.target.reset();
    const bool grows = resize.attempt && resize.attempt->phase < Attempt::Phase::kOffered &&
                       resize.attempt->target.attributes.size() >= resize.attempt->old_size;
    const bool lock_is_near =
        resize.lock.phase == Lock::Phase::kWanted && resize.attempt && resize.attempt->phase < Attempt::Phase::kOffered;
    if (grows || lock_is_near || (resize.attempt && extends(resize.attempt->target))) {
        resize.attempt.reset();
        resize.needs_probe = true;
    }
}

void KernelSizes::note_writer(uint64_t inode, const Call& call) {
    bounds_[inode].writer = call.thread;
}

void KernelSizes::begin_truncation(uint64_t inode) {
    ++bounds_[inode].truncations;
    if (File* file = mount_.files.find_file(inode)) file->may_cache_end = true;
}

void KernelSizes::end_truncation(uint64_t inode, std::optional<uint64_t> size, Context& context) {
    Bounds& bounds = bounds_[inode];
    bounds.truncations -= std::min(bounds.truncations, 1U);
    bounds.coming_write.reset();
    if (size) {
        bounds.include(*size);
        bounds.unseen = bounds.latest = *size;
        bounds.is_truncated = true;
        bounds.first_call = mount_.calls.next_number();
    }
    const auto found = resizes_.find(inode);
    if (found == resizes_.end()) return;
    Resize& resize = found->second;
    if (size) {
        resize.target.reset();
        resize.attempt.reset();
        resize.needs_probe = true;
        ++resize.version;
        ++resize.truncations;
    }
    pause(inode, resize, 0, context);
}

bool KernelSizes::is_uncertain(uint64_t inode) const {
    const auto found = bounds_.find(inode);
    return found != bounds_.end() && found->second.low != found->second.high;
}

// --- Holding and releasing

bool KernelSizes::must_hold(const pb::Attributes& attributes) const {
    const auto found = bounds_.find(attributes.inode());
    if (found == bounds_.end() || planted("size-grows-over-padding")) return false;
    if (resizes_.contains(attributes.inode())) return true;
    const File* file = mount_.files.find_file(attributes.inode());
    return file != nullptr && file->has_reader &&
           (found->second.low != attributes.size() || found->second.high != attributes.size());
}

bool KernelSizes::is_overtaken(const Call& call, uint64_t inode, uint64_t stored_size) const {
    const auto found = bounds_.find(inode);
    const File* file = mount_.files.find_file(inode);
    return found != bounds_.end() && file != nullptr && file->has_reader && call.number < found->second.first_call &&
           !found->second.has_reached(size_needed_by(call, stored_size));
}

// Rules 9 and 10.
bool KernelSizes::has_size_for(const HeldReply& reply, uint64_t inode, const Resize& resize) const {
    const Bounds& bounds = bounds_.at(inode);
    return bounds.has_reached(reply.size_min) &&
           (bounds.high <= reply.size_max || reply.as_of_call < resize.adopted_call);
}

bool KernelSizes::has_overtaken_reply(uint64_t inode, const Resize& resize) const {
    return std::ranges::any_of(resize.replies, [&](const HeldReply& reply) {
        return reply.as_of_call < bounds_.at(inode).first_call && !has_size_for(reply, inode, resize);
    });
}

// The kernel has a size that is recent enough for all calls before `next_call`.
void KernelSizes::note_adopted(uint64_t inode, Resize& resize, uint64_t next_call) {
    bounds_[inode].first_call = std::max(bounds_[inode].first_call, next_call);
    resize.adopted_call = std::max(resize.adopted_call, next_call);
}

void KernelSizes::hold_reply(const Call& call, const pb::Attributes& attributes, uint64_t stored_size, bool is_entry,
                             Release release, Context& context) {
    const uint64_t inode = attributes.inode();
    Resize& resize = resizes_[inode];
    watch_reads(inode, context);
    if (call.number >= bounds_[inode].first_call && call.number >= resize.newest_call && !resize.lock.is_in_flight()) {
        resize.newest_call = call.number + 1;
        resize.target = Target{attributes, call.known, resize.newest_call};
    }
    resize.replies.push_back(
        {call, call.number, attributes.size(), std::move(release), size_needed_by(call, stored_size)});
    if (call.kind != pb::KernelCall::kQuestion) {
        limit_hold(inode, call, kSizeStepTimeoutUs, context);  // The change is applied, so it must not time out.
    } else if (is_entry && !planted("held-lookup-blocks-probe")) {
        limit_hold(inode, call, kLookupHoldMaxUs, context);
    } else {
        mount_.calls.stall(call, context);
    }
    advance(inode, context);
}

void KernelSizes::limit_hold(uint64_t inode, const Call& call, uint64_t limit_us, Context& context) {
    const auto due = [this, inode, number = call.number](Context& turn) {
        const auto found = resizes_.find(inode);
        const auto is_call = [number](const Call& held) { return held.number == number; };
        if (found != resizes_.end()) release_early(inode, found->second, is_call, turn);
    };
    mount_.requests.after(limit_us, due, context);
}

// The kernel keeps its size, and asks for the attributes again before it uses them.
void KernelSizes::release_early(uint64_t inode, Resize& resize, const std::function<bool(const Call&)>& is_due,
                                Context& context) {
    for (HeldReply& reply : std::exchange(resize.replies, {})) {
        if (is_due(reply.call)) {
            reply.release(bounds_[inode].likely(), context);
        } else {
            resize.replies.push_back(std::move(reply));
        }
    }
}

void KernelSizes::answer_short_read(uint64_t inode, const File::Read& read, Payload bytes, Context& context) {
    if (mount_.calls.has_ended(read.call)) return;
    const bool is_safe = read.offset + bytes.size() >= bounds_[inode].high || planted("short-read-not-held");
    if (is_safe && !resizes_.contains(inode)) return send_short_read(inode, read, std::move(bytes), context);
    resizes_[inode].reads.push_back({read, std::move(bytes)});
    mount_.calls.stall(read.call, context);
    advance(inode, context);
}

void KernelSizes::send_safe_reads(uint64_t inode, Resize& resize, Context& context) {
    for (HeldRead& held : std::exchange(resize.reads, {})) {
        if (mount_.calls.has_ended(held.read.call)) continue;
        if (held.end() < safe_end(inode, resize) || doubts_probe(inode, resize, held.end())) {
            resize.reads.push_back(std::move(held));
            continue;
        }
        if (resize.attempt) resize.attempt->padded_from = std::min(resize.attempt->padded_from, held.end());
        send_short_read(inode, held.read, std::move(held.bytes), context);
    }
}

// Rule 14. Returns true, and asks for another probe, if a write may yet raise the size above `end`.
bool KernelSizes::doubts_probe(uint64_t inode, Resize& resize, uint64_t end) {
    Bounds& bounds = bounds_[inode];
    const uint64_t write_end = bounds.unseen.value_or(0);
    if (!bounds.writer || write_end <= end || planted("late-write-raises-size")) return false;
    // A later change has had the inode lock, so its thread is the one that may be late.
    if (!bounds.changer) bounds.changer = bounds.writer;
    bounds.writer.reset();
    bounds.include(write_end);
    resize.needs_probe = true;
    ++resize.version;
    return true;
}

// The file has this size, so the reads that end before it are out of date.
void KernelSizes::read_again(uint64_t inode, Resize& resize, uint64_t size, Context& context) {
    std::erase_if(resize.reads, [&](const HeldRead& held) {
        if (held.end() < size) mount_.reads.read_again(inode, held.read, context);
        return held.end() < size;
    });
}

void KernelSizes::release_replies(uint64_t inode, Resize& resize, uint64_t next_call, Context& context) {
    const Bounds& bounds = bounds_[inode];
    for (HeldReply& reply : std::exchange(resize.replies, {})) {
        const bool gives_up = next_call == UINT64_MAX;
        const bool guesses = planted("change-guesses-size");
        const bool needs_probe = reply.call.kind == pb::KernelCall::kChange && resize.needs_probe && !guesses;
        if (!gives_up && (reply.as_of_call >= next_call || needs_probe || !has_size_for(reply, inode, resize))) {
            resize.replies.push_back(std::move(reply));
        } else {
            const bool is_same = reply.size == bounds.low && reply.size == bounds.high;
            reply.release(is_same ? std::nullopt : std::optional(guesses ? bounds.high : bounds.likely()), context);
        }
    }
}

// --- Changing the size

void KernelSizes::advance(uint64_t inode, Context& context) {
    Resize& resize = resizes_.at(inode);
    Bounds& bounds = bounds_[inode];
    send_safe_reads(inode, resize, context);
    const auto is_due = [&](const Call& call) {
        const bool may_starve = resize.lock.phase == Lock::Phase::kUnavailable && call.number < bounds.first_call;
        return mount_.calls.has_ended(call) || (may_starve && context.now_us() >= call.since_us + kUnlockedHoldMaxUs);
    };
    release_early(inode, resize, is_due, context);
    if (resize.is_probing) return;
    if (resize.attempt) return continue_attempt(inode, resize, context);
    if (resize.is_pausing) return;
    if (!resize.needs_probe && resize.target && resize.target->attributes.size() == bounds.high &&
        mount_.kernel.has_permissions_of(resize.target->attributes)) {
        note_adopted(inode, resize, resize.target->next_call);
        resize.target.reset();
        if (resize.lock.is_held()) resize.lock.phase = Lock::Phase::kUsed;
    }
    if (resize.lock.phase == Lock::Phase::kUsed && resize.steps == 0) release_lock(resize, context);
    // A caller that has seen the new size must not find the old pages, which a refresh drops last.
    if (resize.steps == 0) release_replies(inode, resize, bounds.first_call, context);
    // A lock that has come is used even if the reads got old bytes in the meantime.
    if (resize.reads.empty() && resize.replies.empty() && resize.lock.phase != Lock::Phase::kHeld) {
        if (resize.steps != 0 || resize.is_fetching || resize.lock.is_in_flight()) return;
        if (bounds.unseen) bounds.include(*bounds.unseen);
        resizes_.erase(inode);
        if (!mount_.kernel.knows(inode)) forget(inode);
        return;
    }
    if (bounds.truncations > 0) return;
    if (resize.needs_probe) return probe(inode, resize, context);
    const bool shrinks = resize.target && resize.target->attributes.size() < bounds.high;
    if ((resize.target && resize.target->attributes.size() != bounds.high) || has_overtaken_reply(inode, resize))
        ask_for_lock(inode, resize, context);
    if (waits_for_lock(inode, resize, context)) return;
    if (shrinks) return begin_attempt(inode, resize, context);
    if (!resize.reads.empty()) return fetch_target(inode, resize, context);
    // An earlier refresh that is still running clears the page behind its own size.
    if (resize.steps != 0) return;
    resize.target ? begin_attempt(inode, resize, context) : fetch_target(inode, resize, context);
}

void KernelSizes::pause(uint64_t inode, Resize& resize, uint32_t count, Context& context) {
    if (std::exchange(resize.is_pausing, true)) return;
    const auto resume = [this, inode](Context& turn) {
        Resize& paused = resizes_.at(inode);
        paused.is_pausing = false;
        paused.needs_probe = true;
        advance(inode, turn);
    };
    mount_.requests.after(std::min(count * kSizePauseUs, kSizePauseMaxUs), resume, context);
}

void KernelSizes::send_step(pb::InodeStep::Kind kind, uint64_t inode, Then then, Context& context) {
    const Resize& resize = resizes_.at(inode);
    pb::ForgetCached request;
    pb::InodeStep& step = *request.mutable_step();
    step.set_kind(kind);
    step.set_inode(inode);
    if (kind == pb::InodeStep::DROP_PAGES) {
        // For a lower size the kernel clears the rest of the last page, although a reader may be copying it.
        const uint64_t size = resize.attempt->target.attributes.size();
        step.set_offset(std::min(size, resize.attempt->old_size));
        step.set_length(size < resize.attempt->old_size ? 1 : 0);
    } else {
        const auto add = [&step](uint32_t thread) {
            if (thread != 0 && step.threads_size() < kStepThreadsMax && std::ranges::count(step.threads(), thread) == 0)
                step.add_threads(thread);
        };
        if (resize.lock.is_held()) add(resize.lock.call.thread);
        for (const HeldRead& held : resize.reads) add(held.read.call.thread);
        if (const File* file = mount_.files.find_file(inode)) {
            add(file->last_reader);
            auto opener = file->openers.begin();
            for (int i = 0; i < kStepThreadsMax && opener != file->openers.end(); ++i) add(opener++->second);
        }
        step.set_path(mount_.kernel.path_of(inode));
    }
    mount_.requests.ask_kernel(std::move(request), std::move(then), context,
                               kind == pb::InodeStep::PROBE ? kSizeStepTimeoutUs : kNoTimeoutUs);
}

// Rule 13.
bool KernelSizes::waits_for_changer(uint64_t inode, Resize& resize, Context& context) {
    const std::optional<uint32_t> thread = std::exchange(bounds_[inode].changer, std::nullopt);
    if (!thread || planted("late-change-restores-size")) return false;
    pb::ForgetCached request;
    request.mutable_step()->set_kind(pb::InodeStep::AWAIT_READERS);
    request.mutable_step()->set_inode(inode);
    request.mutable_step()->add_threads(*thread);
    const auto awaited = [this, inode](const Message&, Context& turn) {
        resizes_.at(inode).is_probing = false;
        advance(inode, turn);
    };
    resize.is_probing = true;
    mount_.requests.ask_kernel(std::move(request), awaited, context, kNoTimeoutUs);
    return true;
}

void KernelSizes::probe(uint64_t inode, Resize& resize, Context& context) {
    if (waits_for_changer(inode, resize, context)) return;
    resize.is_probing = true;
    resize.probe_write_end = bounds_[inode].unanswered_end;
    const auto probed = [this, inode, version = resize.version](const Message& reply, Context& turn) {
        Resize& now = resizes_.at(inode);
        now.is_probing = false;
        // A lookup may be waiting for the cluster. The replies stay held, or a new reader would get the old size.
        if (!reply->has_kernel_reply()) {
            release_lock(now, turn);
        } else if (reply->kernel_reply().status().code() != pb::STATUS_OK) {
            on_unreachable(inode, now, turn);
        } else if (version == now.version) {
            on_probed(inode, now, reply->kernel_reply().attributes().size(), turn);
        }
        advance(inode, turn);
    };
    send_step(pb::InodeStep::PROBE, inode, probed, context);
}

void KernelSizes::on_probed(uint64_t inode, Resize& resize, uint64_t size, Context& context) {
    Bounds& bounds = bounds_[inode];
    if (bounds.unseen == size) bounds.unseen.reset();
    bounds.seen = size;
    size = std::max(size, resize.probe_write_end);
    bounds.low = bounds.high = size;
    resize.needs_probe = false;
    if (!resize.attempt || resize.attempt->phase < Attempt::Phase::kOffered) return;
    const Attempt& attempt = *resize.attempt;
    const uint64_t offered = attempt.target.attributes.size();
    if (size == offered) {
        if (doubts_probe(inode, resize, size)) return;  // A write in progress makes the kernel ignore the offer.
        bounds.unseen.reset();
        note_adopted(inode, resize, attempt.target.next_call);
        resize.attempt.reset();
        resize.failures = 0;
    } else if (attempt.phase == Attempt::Phase::kEnded || size != attempt.old_size) {
        fail_attempt(inode, resize, context);
    } else {
        bounds.include(offered);
    }
}

// Without a descriptor, the size that the kernel was given last has to do.
void KernelSizes::on_unreachable(uint64_t inode, Resize& resize, Context& context) {
    release_lock(resize, context);
    resize.attempt.reset();
    resize.target.reset();
    note_orphans(inode);
    for (HeldRead& held : std::exchange(resize.reads, {})) {
        if (held.end() >= bounds_[inode].latest && !held.bytes.empty()) {
            send_padded(inode, held.read, std::move(held.bytes), context);
        } else if (!std::exchange(held.read.is_last_attempt, true)) {
            mount_.reads.read_again(inode, held.read, context);
        } else {
            mount_.calls.answer(held.read.call, unknown_size_status(), context);
        }
    }
    for (const HeldReply& reply : std::exchange(resize.replies, {})) reply.release(std::nullopt, context);
}

void KernelSizes::fetch_target(uint64_t inode, Resize& resize, Context& context) {
    if (std::exchange(resize.is_fetching, true)) return;
    resize.fetch_write_end = 0;
    resize.fetch_append_offset = UINT64_MAX;
    const auto fetched = [this, inode, next_call = mount_.calls.next_number(), truncations = resize.truncations](
                             const Call& asked, const Message& reply, Context& turn) {
        Resize& now = resizes_.at(inode);
        now.is_fetching = false;
        if (const pb::Status status = status_of_answer(reply); status.code() != pb::STATUS_OK) {
            for (const HeldRead& held : std::exchange(now.reads, {})) mount_.calls.answer(held.read.call, status, turn);
            release_lock(now, turn);
            release_replies(inode, now, UINT64_MAX, turn);
        } else if (truncations == now.truncations) {
            on_fetched(inode, now, {reply->query_result().attributes(), asked.known, next_call}, turn);
        }
        advance(inode, turn);
    };
    const auto stored = [this, inode, fetched](Context& turn) {
        mount_.lookups.stat({}, at_inode(inode), fetched, turn);
    };
    mount_.writes.after_stored(inode, stored, context);
}

void KernelSizes::on_fetched(uint64_t inode, Resize& resize, Target target, Context& context) {
    if (resize.fetch_append_offset <= target.attributes.size())
        target.attributes.set_size(std::max(target.attributes.size(), resize.fetch_write_end));
    read_again(inode, resize, target.attributes.size(), context);
    const Bounds& bounds = bounds_[inode];
    for (HeldReply& reply : resize.replies) {
        if (reply.as_of_call >= target.next_call) continue;
        reply.size_min = std::min(reply.size_min, target.attributes.size());  // The file may have been truncated.
        // No refresh will follow, so only a probe can show that the write has ended.
        if (target.attributes.size() == bounds.high && !bounds.has_reached(reply.size_min)) resize.needs_probe = true;
    }
    if (target.next_call < resize.newest_call) return;
    resize.newest_call = target.next_call;
    resize.target = std::move(target);
}

void KernelSizes::begin_attempt(uint64_t inode, Resize& resize, Context& context) {
    if (resize.awaits_write || waits_for_target_page(inode, resize, context)) return;
    Bounds& bounds = bounds_[inode];
    if (resize.target->attributes.size() > bounds.low && evict(inode, context)) return;
    resize.attempt = Attempt{.id = next_attempt_++, .target = *resize.target, .old_size = bounds.low};
    note_dropped_pages(inode);
    Next padding_gone = [this, inode, id = resize.attempt->id](Context& turn) {
        Resize& now = resizes_.at(inode);
        --now.steps;
        if (now.attempt && now.attempt->id == id) now.attempt->is_dropped = true;
        advance(inode, turn);
    };
    const uint64_t size = resize.target->attributes.size();
    if (size > bounds.low) padding_gone = retire_padding(inode, 0, std::move(padding_gone));
    const auto dropped = [this, inode, size, padding_gone](const Message&, Context& turn) {
        after_readers(inode, size, padding_gone, turn);
    };
    ++resize.steps;
    send_step(pb::InodeStep::DROP_PAGES, inode, dropped, context);
    continue_attempt(inode, resize, context);
}

// A drop or a refresh can be waiting for a held read, so only probes show their progress then.
void KernelSizes::continue_attempt(uint64_t inode, Resize& resize, Context& context) {
    Attempt& attempt = *resize.attempt;
    const uint64_t size = attempt.target.attributes.size();
    if (attempt.phase == Attempt::Phase::kRefreshing) return;
    if (attempt.phase == Attempt::Phase::kEnded) return probe(inode, resize, context);
    if (attempt.phase == Attempt::Phase::kOffered) {
        if (resize.reads.empty() || resize.is_pausing) return;
        return resize.needs_probe ? probe(inode, resize, context) : pause(inode, resize, ++attempt.polls, context);
    }
    if (size >= attempt.old_size && !resize.reads.empty()) {
        resize.attempt.reset();
        return fetch_target(inode, resize, context);
    }
    // Nobody copies from a page that is being read.
    const auto has_last_page = [size](const HeldRead& held) {
        return held.read.offset <= size && size < held.read.offset + held.read.length;
    };
    if (!attempt.is_dropped && attempt.polls < kDropPollsMax && std::ranges::none_of(resize.reads, has_last_page)) {
        if (!resize.reads.empty() && !resize.is_pausing) pause(inode, resize, ++attempt.polls, context);
        return;
    }
    if (waits_for_changer(inode, resize, context)) return;
    attempt.phase = Attempt::Phase::kRefreshing;
    attempt.polls = 0;
    const auto refreshed = [this, inode, id = attempt.id](const Message&, Context& turn) {
        Resize& now = resizes_.at(inode);
        --now.steps;
        ++now.version;
        now.needs_probe = true;
        if (now.attempt && now.attempt->id == id) now.attempt->phase = Attempt::Phase::kEnded;
        outwait_orphans(inode, turn);
        advance(inode, turn);
    };
    ++resize.steps;
    send_step(pb::InodeStep::REFRESH, inode, refreshed, context);
    if (resize.lock.is_held()) limit_locked_refresh(inode, attempt.id, context);
}

// unlink(2) and rename(2) wait for the inode lock while they hold that of a directory.
void KernelSizes::limit_locked_refresh(uint64_t inode, uint64_t attempt, Context& context) {
    const auto due = [this, inode, attempt](Context& turn) {
        const auto found = resizes_.find(inode);
        if (found == resizes_.end()) return;
        Resize& resize = found->second;
        if (!resize.attempt || resize.attempt->id != attempt || resize.attempt->phase != Attempt::Phase::kRefreshing)
            return;
        resize.attempt.reset();
        release_lock(resize, turn);
        advance(inode, turn);
    };
    mount_.requests.after(kSizeStepTimeoutUs, due, context);
}

bool KernelSizes::answer_refresh(const Call& call, uint64_t inode, Context& context) {
    if (!bounds_.contains(inode)) return false;
    const auto found = resizes_.find(inode);
    Attempt* attempt = found == resizes_.end() || !found->second.attempt ? nullptr : &*found->second.attempt;
    if (attempt != nullptr && attempt->phase == Attempt::Phase::kRefreshing &&
        !would_expose_append(inode, found->second)) {
        if (attempt->target.attributes.size() <= attempt->padded_from || planted("size-grows-over-new-padding")) {
            attempt->phase = Attempt::Phase::kOffered;
            // The target includes all buffered writes, except for appends at an outdated size.
            if (File* file = mount_.files.find_file(inode)) {
                file->written_end = std::min(file->written_end, attempt->target.attributes.size());
                if (file->offered_page.end() == attempt->old_size && file->last_page.end() != attempt->old_size)
                    file->last_page = file->offered_page;
                file->offered_page = std::exchange(found->second.target_page, {});
            }
            Call offered = call;
            offered.known = attempt->target.known;
            pb::KernelReply reply;
            mount_.lookups.give_attributes(offered, attempt->target.attributes, nullptr, &reply);
            mount_.calls.answer(call, std::move(reply), context);
            advance(inode, context);
            return true;
        }
        found->second.target.reset();  // A read has found the file shorter.
    }
    mount_.calls.answer(call, make_status(pb::STATUS_EAGAIN), context);
    return true;
}

// The entry is invalidated at once, or it would keep a removed file in the kernel's cache.
bool KernelSizes::answer_step_lookup(const Call& call, const pb::At& at, Context& context) {
    if (!at.path().starts_with(kInodeNamePrefix)) return false;
    const uint64_t inode = std::strtoull(at.path().c_str() + kInodeNamePrefix.size(), nullptr, 10);
    const auto found = [this, inode, name = name_of(at)](const Call& asked, const Message& reply, Context& turn) {
        if (status_of_answer(reply).code() != pb::STATUS_OK || !mount_.kernel.knows(inode))
            return mount_.calls.answer(asked, make_status(pb::STATUS_ENOENT), turn);
        mount_.lookups.send_attributes(asked, reply->query_result().attributes(), &name, bounds_[inode].high, turn);
        mount_.watch.invalidate(name, turn);
        mount_.watch.send_invalidations(turn);
    };
    mount_.lookups.stat(call, at_inode(inode), found, context);
    return true;
}

void KernelSizes::fail_attempt(uint64_t inode, Resize& resize, Context& context) {
    resize.attempt.reset();
    if (resize.failures > 0 && !resize.lock.is_held()) unblock_writer(inode, resize, context);
    const Bounds& bounds = bounds_[inode];
    const auto has_last_page = [&](const HeldRead& held) { return held.read.offset + held.read.length > bounds.high; };
    const File* file = mount_.files.find_file(inode);
    const bool may_block_append = file != nullptr && file->writers > 0 && !resize.lock.is_held() &&
                                  !bounds.is_truncated && bounds.truncations == 0 &&
                                  std::ranges::any_of(resize.reads, has_last_page);
    if (++resize.failures < (may_block_append ? kFailuresBesideAppendMax : kSizeFailuresMax)) {
        resize.awaits_write = bounds.unanswered_end != 0 && !planted("held-write-fails-read");
        return pause(inode, resize, resize.failures - 1, context);
    }
    release_lock(resize, context);
    resize.failures = 0;
    resize.target.reset();
    for (const HeldRead& held : std::exchange(resize.reads, {}))
        mount_.calls.answer(held.read.call, unknown_size_status(), context);
    release_replies(inode, resize, UINT64_MAX, context);
}

// --- Handover

void KernelSizes::save(SavedState* state) const {
    for (const auto& [inode, bounds] : bounds_) {
        SavedState::Bounds& saved = *state->add_bounds();
        saved.set_inode(inode);
        saved.set_low(bounds.low);
        saved.set_high(bounds.high);
        saved.set_latest(bounds.latest);
        if (bounds.coming_write) saved.set_coming_write(*bounds.coming_write);
        if (bounds.unseen) saved.set_unseen(*bounds.unseen);
        saved.set_is_truncated(bounds.is_truncated);
    }
}

void KernelSizes::restore(const SavedState& state) {
    for (const SavedState::Bounds& saved : state.bounds()) {
        Bounds& bounds = bounds_[saved.inode()];
        bounds.low = saved.low();
        bounds.high = saved.high();
        bounds.latest = saved.latest();
        if (saved.has_coming_write()) bounds.coming_write = saved.coming_write();
        if (saved.has_unseen()) bounds.unseen = saved.unseen();
        bounds.is_truncated = saved.is_truncated();
        // The earlier process may have sent any.
        bounds.padding.orphaned = bounds.padding.last_reply = ++padding_events_;
        bounds.padding.last_end = saved.latest();
    }
}

}  // namespace sandstore
