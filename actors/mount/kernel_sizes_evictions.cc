// Rule 11 of kernel_sizes.h: evicting a padded page, which proves that no hidden reader has it.
#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "actors/mount/mount.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

// The step looks the file up, which can wait for the cluster or for the very call that is held.
constexpr uint64_t kEvictionTimeoutUs = 1'000'000;
// A reader can fill the page again after each eviction.
constexpr uint32_t kEvictionRoundsMax = 4;

}  // namespace

// --- Evicting

bool KernelSizes::evict(uint64_t inode, Context& context) {
    if (evictions_.contains(inode)) return true;
    const auto found = bounds_.find(inode);
    if (found == bounds_.end() || planted("padded-page-dropped-in-use")) return false;
    const Padding& padding = found->second.padding;
    if (!padding.is_pending() || padding.last_attempt == padding.last_reply || !has_hidden_reader(inode, 0))
        return false;
    evictions_.try_emplace(inode);
    watch_reads(inode, context);
    send_eviction(inode, 1, context);
    return true;
}

void KernelSizes::after_eviction(uint64_t inode, Next next, Context& context) {
    evict(inode, context) ? evictions_.at(inode).push_back(std::move(next)) : next(context);
}

void KernelSizes::send_eviction(uint64_t inode, uint32_t round, Context& context) {
    const Padding& padding = bounds_.at(inode).padding;
    pb::ForgetCached request;
    pb::InodeStep& step = *request.mutable_step();
    step.set_kind(pb::InodeStep::EVICT_PAGE);
    step.set_inode(inode);
    step.set_offset(padding.last_end);
    step.set_path(mount_.kernel.path_of(inode));
    const auto ended = [this, inode, round, reply = padding.last_reply, began_us = context.now_us()](
                           const Message& result, Context& turn) {
        const pb::StatusCode code =
            result->has_kernel_reply() ? result->kernel_reply().status().code() : pb::STATUS_DEADLINE_EXCEEDED;
        if (const auto found = bounds_.find(inode); found != bounds_.end()) {
            Padding& now = found->second.padding;
            if (code == pb::STATUS_OK) {
                now.evicted = reply;
                now.evicted_us = began_us;
                if (!now.has_orphans()) now.retired = std::max(now.retired, reply);
                if (now.last_reply > reply && round < kEvictionRoundsMax) return send_eviction(inode, round + 1, turn);
            }
            now.last_attempt = now.last_reply;
            if (!now.is_pending()) now.suspects.clear();
            // A write has its page until the reply.
            const bool may_be_held = code == pb::STATUS_EAGAIN || code == pb::STATUS_DEADLINE_EXCEEDED;
            if (may_be_held && found->second.unanswered_end == 0) suspect_all_readers(inode, turn);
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

void KernelSizes::drop_in_batch(const pb::ForgetCached& batch, const Drop& drop, Context& context) {
    std::vector<uint64_t> inodes;
    for (const pb::Changes::Change& change : batch.changes()) {
        if (change.name().empty() && change.kept_bytes() != UINT64_MAX && bounds_.contains(change.inode()))
            inodes.push_back(change.inode());
    }
    const Next dropped = [this, inodes](Context& turn) {
        for (const uint64_t inode : inodes) {
            end_drop(inode);
            outwait_orphans(inode, turn);
        }
    };
    const auto left = std::make_shared<size_t>(inodes.size() + 1);
    const Next arrive = [left, drop, dropped](Context& turn) {
        if (--*left == 0) drop(dropped, turn);
    };
    for (const uint64_t inode : inodes) {
        const auto evicted = [this, inode, arrive](Context& turn) {
            begin_drop(inode);
            arrive(turn);
        };
        watch_reads(inode, context);
        after_eviction(inode, evicted, context);
    }
    arrive(context);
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
    if (!padding.is_pending() || padding.evicted == padding.last_reply || readers_of(inode, {}).empty()) return;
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
        padding.retired = std::max(padding.retired, padding.evicted);
    };
    await_readers(inode, 0, released, context);
}

}  // namespace sandstore
