#include "actors/mount/kernel_attributes.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "actors/mount/mount.h"
#include "runtime/features/mounts.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

// The kernel counts a timeout from when the caller's thread runs again. The leader's lease is longer by this much.
constexpr uint64_t kReplyDelayUs = 200'000;
constexpr uint64_t kLeasedSweepUs = 1'000'000;

}  // namespace

// --- Replies ---------------------------------------------------------------------------------------------------------

void KernelAttributes::limit(const Call& call, pb::KernelReply* reply, const Context& context) {
    const uint64_t now_us = context.now_us();
    const auto note_cached = [&](KernelCache::Trust* trust) {
        if (trust == nullptr || reply->remember_ms() == 0) return;
        trust->cached_until_us = std::max(trust->cached_until_us, now_us + reply->remember_ms() * 1000 + kReplyDelayUs);
    };
    for (const pb::DirectoryEntry& entry : reply->entries()) {
        if (entry.attributes().links() != 0) note_cached(mount_.kernel.trust_of(entry.attributes().inode()));
    }
    const uint64_t inode = reply->attributes().inode();
    KernelCache::Trust* trust = mount_.kernel.trust_of(inode);
    if (trust == nullptr) return;
    if (is_unsettled(inode, context)) {
        reply->clear_remember_ms();
        if (call.kind == pb::KernelCall::kQuestion && !reply->forget_attributes())
            trust->unsettled_until_us = std::min(trust->unsettled_until_us, now_us + kSettlingUs);
    }
    if (reply->attributes().type() == pb::FILE_TYPE_DIRECTORY) {
        if (!trust->directory) trust->directory = std::make_unique<pb::Attributes>();
        *trust->directory = reply->attributes();
        trust->is_leased =
            mount_.watch.feature_level() >= feature::kLeaseConditions && !planted("kernel-outlasts-lease");
        if (trust->is_leased) reply->set_remember_ms(limit_directory(inode, reply->remember_ms(), context));
    }
    note_cached(trust);
}

uint64_t KernelAttributes::limit_directory(uint64_t inode, uint64_t remember_ms, const Context& context) {
    const uint64_t now_us = context.now_us();
    // The next process starts without leases.
    const uint64_t left_us = mount_.handover.is_paused() ? 0 : mount_.leases.time_left_us(inode, context);
    if (left_us == 0) return 0;
    if (now_us >= swept_us_ + kLeasedSweepUs) {
        std::erase_if(leased_, [now_us](const auto& directory) { return directory.second <= now_us; });
        swept_us_ = now_us;
    }
    leased_[inode] = now_us + left_us + kReplyDelayUs;
    return std::min(remember_ms, (left_us - std::min(left_us, KernelNames::kLeaseMarginUs)) / 1000);
}

bool KernelAttributes::may_list(const pb::Attributes& attributes, const Context& context) const {
    return attributes.type() != pb::FILE_TYPE_DIRECTORY && !is_unsettled(attributes.inode(), context) &&
           !mount_.sizes.watches_reads(attributes.inode(), context.now_us());
}

bool KernelAttributes::is_unsettled(uint64_t inode, const Context& context) const {
    const KernelCache::Trust* trust = mount_.kernel.trust_of(inode);
    return trust != nullptr && context.now_us() < trust->unsettled_until_us;
}

const pb::Attributes* KernelAttributes::last_of_directory(uint64_t inode) const {
    const KernelCache::Trust* trust = mount_.kernel.trust_of(inode);
    const bool is_usable = trust != nullptr && trust->unsettled_until_us != KernelCache::Trust::kUntilGiven;
    return is_usable ? trust->directory.get() : nullptr;
}

// --- Changes ---------------------------------------------------------------------------------------------------------

// The lease ends here. The next change does not wait for this mount, so an invalidation for it would come too late, and
// make the kernel ignore the very reply that brings the new attributes.
void KernelAttributes::drop(uint64_t inode, const Context& context) {
    leased_.erase(inode);
    KernelCache::Trust* trust = mount_.kernel.trust_of(inode);
    if (trust == nullptr || std::exchange(trust->cached_until_us, 0) <= context.now_us()) return;
    trust->confirmed_until_us = 0;
    dropped_.push_back(inode);
}

void KernelAttributes::unsettle(uint64_t inode, const Context& context) {
    KernelCache::Trust* trust = mount_.kernel.trust_of(inode);
    if (trust == nullptr) return;
    trust->unsettled_until_us = KernelCache::Trust::kUntilGiven;
    mount_.names.revoke(inode);  // A lookup is the first of the two fetches.
    // The kernel may not have processed an uncached reply yet, and would then ignore the next one. A path that starts
    // in the directory fetches only that one.
    if (const auto leased = leased_.find(inode); leased != leased_.end())
        trust->cached_until_us = std::max(trust->cached_until_us, leased->second);
    drop(inode, context);
}

void KernelAttributes::drop_leased() {
    drops_leased_ = true;
}

void KernelAttributes::send(Context& context) {
    if (std::exchange(drops_leased_, false)) {
        for (const auto& [inode, until_us] : std::exchange(leased_, {})) drop(inode, context);
    }
    for (const uint64_t directory : mount_.names.take_closed()) drop(directory, context);
    if (dropped_.empty()) return;
    pb::ForgetCached request;
    request.mutable_attributes()->Add(dropped_.begin(), dropped_.end());
    dropped_.clear();
    if (!planted("kernel-keeps-attributes")) context.send(pb::PORT_KERNEL, message_of(std::move(request)));
}

}  // namespace sandstore
