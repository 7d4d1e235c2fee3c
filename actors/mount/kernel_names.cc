#include "actors/mount/kernel_names.h"

#include <algorithm>

#include "actors/mount/mount.h"
#include "runtime/check.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

constexpr uint64_t kTimeoutRoundingUs = 20'000;  // The kernel adds up to two ticks, of at most 10 ms each.
constexpr uint64_t kNamesTickUs = 5'000;
constexpr size_t kKernelNamesMax = 50'000;
constexpr size_t kUnconfirmedRepliesMax = 256;
constexpr int kExpiredPerRequestMax = 1000;
// Storing the largest reply takes about a millisecond of CPU time.
constexpr uint64_t kMovedOnCpuMs = 100;
// A thread of low priority can need minutes for that much, so less is enough once the reply is this old.
constexpr uint64_t kStarvedReplyUs = 1'000'000;
constexpr uint64_t kMovedOnStarvedCpuMs = 5;
// A blocked thread may be waiting for a lock whose holder is a held call, so the wait for it needs a limit.
constexpr uint64_t kMovedOnBlockedUs = 1'000'000;
// After a call was held, no names are granted for this multiple of its wait. So paths wait for a twentieth of the time
// at most, whatever other clients do.
constexpr uint64_t kNamesPauseFactor = 20;
constexpr uint64_t kNamesPauseMaxUs = 5'000'000;

static_assert(kTimeoutRoundingUs + 4 * kNamesTickUs < KernelNames::kLeaseMarginUs);

// Whether the thread waits for the call, and never makes it while it stores another reply. Security modules read
// extended attributes at that time, and a read or a close can be that of an earlier system call.
bool shows_progress(const pb::KernelCall& request) {
    return request.question().has_stat() || request.has_open() || request.has_list() || request.has_change();
}

}  // namespace

// --- Grants ----------------------------------------------------------------------------------------------------------

void KernelNames::grant(const Call& call, pb::KernelReply* reply, Context& context) {
    const bool is_offered = offered_.first == call.number;
    const bool has_entry = is_offered && reply->has_attributes();
    const uint64_t listed = is_offered && !reply->entries().empty() ? offered_.second.first : 0;
    const bool has_directory = reply->attributes().type() == pb::FILE_TYPE_DIRECTORY;
    if ((!has_entry && !has_directory && listed == 0) || reply->remember_ms() == 0) return;
    confirm(call.thread, context);
    forget_ended(context);
    Reply record;
    if (has_entry) {
        const uint64_t guard_until_us = guard_of(offered_.second.first, call, context);
        reply->set_name_ms(grant_name(offered_.second, reply->attributes(), guard_until_us, &record, context));
    }
    if (const uint64_t guard_until_us = listed == 0 ? 0 : guard_of(listed, call, context); guard_until_us != 0) {
        for (const pb::DirectoryEntry& entry : reply->entries()) {
            reply->add_entry_name_ms(
                grant_name({listed, entry.name()}, entry.attributes(), guard_until_us, &record, context));
        }
    }
    // The kernel takes no attributes from the reply to an open, unless that creates the file.
    if (has_directory && call.kind != pb::KernelCall::kOpen) grant_directory(call, reply, &record);
    if (!record.inodes.empty() || record.directory != 0) await_confirmation(call, std::move(record), context);
}

// Rule 1.
uint64_t KernelNames::guard_of(uint64_t directory, const Call& call, const Context& context) const {
    const uint64_t now_us = context.now_us();
    if (probing_ != Probing::kWorks || call.thread == 0 || call.is_own || now_us < paused_until_us_ ||
        mount_.handover.is_paused() || replies_.size() >= kUnconfirmedRepliesMax || has_revoked_names(directory))
        return 0;
    const KernelCache::Trust* trust = mount_.kernel.trust_of(directory);
    if (trust == nullptr || trust->awaits_timeout || trust->confirmed_until_us <= now_us) return 0;
    // KernelAttributes::drop() would skip attributes that it takes for expired.
    if (trust->confirmed_until_us > trust->cached_until_us) return 0;
    const auto gives_directory = [directory](const auto& other) { return other.second.directory == directory; };
    const bool is_unconfirmed =
        std::ranges::any_of(replies_, gives_directory) && !planted("unconfirmed-directory-guards");
    return is_unconfirmed ? 0 : trust->confirmed_until_us;
}

// Returns the name's timeout in milliseconds.
uint32_t KernelNames::grant_name(const EntryName& name, const pb::Attributes& attributes, uint64_t guard_until_us,
                                 Reply* reply, const Context& context) {
    const uint64_t inode = attributes.inode();
    if (guard_until_us == 0 || names_.size() >= kKernelNamesMax) return 0;
    // Locks go by the name under which the kernel last found a file. A listing's bare names have no links.
    const bool has_one_name =
        attributes.type() == pb::FILE_TYPE_DIRECTORY ? attributes.links() > 0 : attributes.links() == 1;
    // The kernel waits for the file's reads before it stores a reply with another size.
    if (!has_one_name || mount_.sizes.is_uncertain(inode)) return 0;
    const uint64_t lease_until_us = mount_.leases.use_entry(name, inode, context);
    if (lease_until_us < guard_until_us || lease_until_us <= context.now_us() + kLeaseMarginUs) return 0;
    const uint64_t name_ms = std::min(kNameUs, lease_until_us - kLeaseMarginUs - context.now_us()) / 1000;
    if (name_ms == 0) return 0;

    const auto [owner, is_new] = inodes_.try_emplace(name, inode);
    if (is_new && !names_.try_emplace(inode, Name{name}).second) {  // The kernel may still use its former name.
        inodes_.erase(owner);
        return 0;
    }
    if (owner->second != inode) return 0;
    SANDSTORE_CHECK(!revoked_.contains({name.first, inode}), "the revoked name of inode ", inode, " is granted");
    ++names_.at(inode).unconfirmed;
    reply->lease_until_us = reply->inodes.empty() ? lease_until_us : std::min(reply->lease_until_us, lease_until_us);
    reply->name_us = std::max(reply->name_us, name_ms * 1000);
    reply->inodes.push_back(inode);
    return static_cast<uint32_t>(name_ms);
}

// Rule 2.
void KernelNames::grant_directory(const Call& call, pb::KernelReply* reply, Reply* record) {
    const uint64_t directory = reply->attributes().inode();
    KernelCache::Trust* trust = mount_.kernel.trust_of(directory);
    if (trust == nullptr) return;
    trust->awaits_timeout =
        has_revoked_names(directory) || (has_unconfirmed_names(directory) && !planted("two-timeouts-unconfirmed"));
    if (trust->awaits_timeout) return reply->clear_remember_ms();
    if (call.thread == 0 || probing_ == Probing::kFails || replies_.size() >= kUnconfirmedRepliesMax) {
        trust->confirmed_until_us = UINT64_MAX;
        return;
    }
    record->directory = directory;
    record->attributes_us = reply->remember_ms() * 1000;
}

// --- Confirmations ---------------------------------------------------------------------------------------------------

void KernelNames::note_call(const pb::KernelCall& request, Context& context) {
    if (request.thread() == 0 || !shows_progress(request)) return;
    confirm(request.thread(), context);
    if (!held_.empty()) serve_held(context);
    if (probing_ != Probing::kUntried || mount_.settings.remember_ms() == 0) return;
    probing_ = Probing::kAsked;
    pb::ForgetCached first;
    first.add_probed_threads(request.thread());
    const auto probed = [this](const Message& reply, Context&) {
        const auto& threads = reply->kernel_reply().threads();
        const bool is_shown = threads.size() == 1 && threads[0].activity() != pb::ThreadState::UNKNOWN;
        if (probing_ == Probing::kAsked) probing_ = is_shown ? Probing::kWorks : Probing::kFails;
    };
    mount_.requests.ask_kernel(std::move(first), probed, context, kNoTimeoutUs);
}

void KernelNames::await_confirmation(const Call& call, Reply reply, Context& context) {
    reply.number = call.number;
    reply.sent_us = context.now_us();
    const bool is_only = replies_.emplace(call.thread, std::move(reply)).second;
    SANDSTORE_CHECK(is_only && call.thread != 0, "thread ", call.thread, " has two unconfirmed replies");
    if (planted("reply-trusted-at-once")) confirm(call.thread, context);
    tend_soon(context);
}

// The thread has stored its reply by now, so the timeouts have begun.
void KernelNames::confirm(uint32_t thread, const Context& context) {
    const auto found = replies_.extract(thread);
    if (!found) return;
    const Reply& reply = found.mapped();
    const uint64_t begun_us = context.now_us() + kTimeoutRoundingUs;
    if (KernelCache::Trust* trust = mount_.kernel.trust_of(reply.directory))
        trust->confirmed_until_us = std::max(trust->confirmed_until_us, begun_us + reply.attributes_us);
    for (const uint64_t inode : reply.inodes) {
        Name& name = names_.at(inode);
        SANDSTORE_CHECK(name.unconfirmed > 0, "the name of inode ", inode, " is confirmed twice");
        --name.unconfirmed;
        if (reply.name_us != 0) {
            name.until_us = std::max(name.until_us, begun_us + reply.name_us);
            // By rule 1 the directory's attributes end in time without a drop.
            if (begun_us + reply.name_us > reply.lease_until_us && !planted("late-name-trusted"))
                revoked_.emplace(name.name.first, inode);
        }
        ends_.emplace_back(begun_us + kNameUs, inode);
    }
}

// Looks for the threads that have made no further call.
void KernelNames::probe(Context& context) {
    if (is_probing_) return;
    pb::ForgetCached request;
    std::map<uint32_t, uint64_t> numbers;
    for (const auto& [thread, reply] : replies_) {
        if (held_.empty() && context.now_us() < reply.sent_us + kNamesTickUs) continue;
        request.add_probed_threads(thread);
        numbers[thread] = reply.number;
    }
    if (numbers.empty()) return;
    is_probing_ = true;
    const auto probed = [this, numbers = std::move(numbers)](const Message& result, Context& turn) {
        is_probing_ = false;
        for (const pb::ThreadState& state : result->kernel_reply().threads()) {
            if (state.activity() == pb::ThreadState::UNKNOWN) probing_ = Probing::kFails;
            const auto found = replies_.find(state.thread());
            if (found != replies_.end() && found->second.number == numbers.at(state.thread()) &&
                has_moved_on(state, &found->second, turn))
                confirm(state.thread(), turn);
        }
        serve_held(turn);
    };
    mount_.requests.ask_kernel(std::move(request), probed, context, kNoTimeoutUs);
}

// A thread that stores a reply is runnable or, for a moment, blocked. It never sleeps interruptibly.
bool KernelNames::has_moved_on(const pb::ThreadState& state, Reply* reply, const Context& context) const {
    if (state.activity() == pb::ThreadState::IDLE) return true;
    if (!reply->cpu_ms) reply->cpu_ms = state.user_cpu_ms();
    const bool is_starved = context.now_us() >= reply->sent_us + kStarvedReplyUs;
    if (state.user_cpu_ms() >= *reply->cpu_ms + (is_starved ? kMovedOnStarvedCpuMs : kMovedOnCpuMs)) return true;
    if (state.activity() == pb::ThreadState::RUNNING) {
        reply->blocked_since_us = 0;
        return false;
    }
    if (reply->blocked_since_us == 0) reply->blocked_since_us = context.now_us();
    // Storing a listing waits for the lookups of the same names, which may be waiting for the cluster.
    const auto is_served = [&](const Call& lookup) { return !held_.contains(lookup.number); };
    const uint64_t since_us = context.now_us() - std::min(context.now_us(), kMovedOnBlockedUs);
    return reply->blocked_since_us <= since_us &&
           std::ranges::none_of(mount_.calls.lookups_before(since_us), is_served);
}

bool KernelNames::has_unconfirmed_names(uint64_t directory) const {
    const auto is_here = [&](uint64_t inode) { return names_.at(inode).name.first == directory; };
    return std::ranges::any_of(replies_,
                               [&](const auto& reply) { return std::ranges::any_of(reply.second.inodes, is_here); });
}

// --- Revocations -----------------------------------------------------------------------------------------------------

void KernelNames::revoke(uint64_t inode) {
    const auto found = names_.find(inode);
    if (found == names_.end() || planted("kernel-keeps-name")) return;
    revoked_.emplace(found->second.name.first, inode);
    closed_.insert(found->second.name.first);
}

void KernelNames::revoke(const EntryName& name) {
    for (auto at = inodes_.lower_bound(name); at != inodes_.end() && at->first.first == name.first; ++at) {
        if (!name.second.empty() && at->first != name) return;
        revoke(at->second);
    }
}

void KernelNames::revoke_all() {
    for (const auto& [inode, name] : names_) revoke(inode);
}

bool KernelNames::has_revoked_names(uint64_t directory) const {
    const auto first = revoked_.lower_bound({directory, 0});
    return first != revoked_.end() && first->first == directory;
}

// A reply that is still unconfirmed at the end of its lease is late, whenever it is stored. Its names may be used for
// as long as their leases last: by rule 2 the directory has no timeout, so each path passes holds_attributes().
std::vector<uint64_t> KernelNames::late_names_without_lease(uint64_t directory, const Context& context) {
    std::vector<uint64_t> inodes;
    for (const auto& [thread, reply] : replies_) {
        if (context.now_us() < reply.lease_until_us || planted("late-name-trusted")) continue;
        for (const uint64_t inode : reply.inodes) {
            const EntryName& name = names_.at(inode).name;
            if (name.first == directory && mount_.leases.use_entry(name, inode, context) <= context.now_us())
                inodes.push_back(inode);
        }
    }
    return inodes;
}

// Rule 3.
bool KernelNames::holds_attributes(const Call& call, uint64_t directory, Context& context) {
    if (names_.empty()) return false;
    forget_ended(context);
    if (has_revoked_names(directory)) {
        hold({call, {directory, ""}, directory, context.now_us()}, context);
        return true;
    }
    if (late_names_without_lease(directory, context).empty()) return false;
    // A revocation would make all paths wait for the late thread, which may get no CPU, so a renewal is tried first.
    const auto renewed = [this, directory](const Call& asked, const Message&, Context& turn) {
        for (const uint64_t inode : late_names_without_lease(directory, turn)) revoked_.emplace(directory, inode);
        serve_again(asked, {directory, ""}, turn);
    };
    mount_.calls.stall(call, context);
    mount_.lookups.stat(call, at_inode(directory), renewed, context);
    return true;
}

// The kernel would move the directory's entry to the new name, together with a timeout that nothing guards there.
bool KernelNames::holds_entry(const Call& call, const EntryName& name, const pb::Attributes& attributes,
                              Context& context) {
    if (attributes.type() != pb::FILE_TYPE_DIRECTORY || name.first == 0) return false;
    forget_ended(context);
    const auto found = names_.find(attributes.inode());
    if (found == names_.end() || found->second.name == name) return false;
    const uint64_t directory = found->second.name.first;
    revoked_.emplace(directory, attributes.inode());
    closed_.insert(directory);
    mount_.kernel_attributes.send(context);
    hold({call, name, directory, context.now_us()}, context);
    return true;
}

void KernelNames::hold(HeldCall held, Context& context) {
    mount_.calls.stall(held.call, context);
    expire_revoked(held.directory, context);
    held_.emplace(held.call.number, std::move(held));
    probe(context);
    tend_soon(context);
}

// This only shortens the wait. The kernel needs the directory's lock for it, which a held call may have.
void KernelNames::expire_revoked(uint64_t directory, Context& context) {
    // An expiry makes the kernel ignore the next attributes of the directory, which may carry new permissions.
    if (!mount_.kernel.traits().expires_names() || mount_.kernel_attributes.is_unsettled(directory, context)) return;
    pb::ForgetCached request;
    std::vector<uint64_t> inodes;
    for (auto at = revoked_.lower_bound({directory, 0});
         at != revoked_.end() && at->first == directory && request.expired_size() < kExpiredPerRequestMax; ++at) {
        Name& name = names_.at(at->second);
        // A reply that is stored after the expiry would undo it.
        const bool may_return = name.unconfirmed != 0;
        if (may_return || name.expiry != 0 || !name.can_expire) continue;
        name.expiry = next_expiry_;
        inodes.push_back(at->second);
        fill_change(name.name, request.add_expired());
    }
    if (inodes.empty()) return;
    const auto expired = [this, inodes = std::move(inodes), number = next_expiry_++](const Message& reply,
                                                                                     Context& turn) {
        for (const uint64_t inode : inodes) {
            const auto found = names_.find(inode);
            if (found == names_.end() || found->second.expiry != number || !reply->has_status_reply()) continue;
            if (found->second.unconfirmed == 0) erase(inode);
        }
        serve_held(turn);
    };
    mount_.requests.ask_kernel(std::move(request), expired, context, kNoTimeoutUs);
}

void KernelNames::serve_held(Context& context) {
    forget_ended(context);
    std::vector<HeldCall> due;
    for (auto at = held_.begin(); at != held_.end();) {
        if (has_revoked_names(at->second.directory) && !mount_.calls.has_ended(at->second.call)) {
            expire_revoked(at++->second.directory, context);
        } else {
            due.push_back(std::move(at->second));
            at = held_.erase(at);
        }
    }
    for (const HeldCall& held : due) {
        const uint64_t pause_us = std::min(kNamesPauseFactor * (context.now_us() - held.since_us), kNamesPauseMaxUs);
        paused_until_us_ = std::max(paused_until_us_, context.now_us() + pause_us);
        serve_again(held.call, held.asked, context);
    }
}

void KernelNames::serve_again(Call call, const EntryName& asked, Context& context) {
    if (mount_.calls.has_ended(call)) return;
    call.known = mount_.changes.now();
    pb::Query query;
    pb::At& at = *query.mutable_stat()->mutable_at() = at_inode(asked.first);
    at.set_path(asked.second);
    at.set_no_follow(true);
    mount_.lookups.question(call, std::move(query), context);
}

// --- The kernel's own changes ----------------------------------------------------------------------------------------

// A record that a reply refers to stays until that is confirmed. It keeps the name from being granted again.
void KernelNames::note_removed(const EntryName& name) {
    const auto found = inodes_.find(name);
    if (found != inodes_.end() && names_.at(found->second).unconfirmed == 0) erase(found->second);
}

// An entry keeps its timeout when it is moved. The kernel drops the attributes of both directories before that.
void KernelNames::note_renamed(const Call& call, const pb::Rename& rename, Context& context) {
    const EntryName from = name_of(rename.from());
    const EntryName to = name_of(rename.to());
    if (!rename.exchange()) note_removed(to);
    std::vector<std::pair<uint64_t, EntryName>> moved;
    if (const auto source = inodes_.extract(from)) moved.emplace_back(source.mapped(), to);
    // A replaced entry is gone, but its record has to stay under some name.
    if (const auto target = inodes_.extract(to)) moved.emplace_back(target.mapped(), from);
    confirm(call.thread, context);
    Reply record;
    for (const auto& [inode, place] : moved) {
        Name& name = names_.at(inode);
        const bool was_revoked = revoked_.erase({name.name.first, inode}) > 0;
        name.name = place;
        name.expiry = 0;
        inodes_.emplace(place, inode);
        const bool is_covered =
            name.unconfirmed == 0 && name.until_us <= mount_.leases.use_entry(place, inode, context);
        if (is_covered && !was_revoked) continue;
        revoke(inode);
        if (call.thread == 0) name.can_expire = false;
        if (call.thread == 0) continue;
        ++name.unconfirmed;
        record.inodes.push_back(inode);
    }
    if (!record.inodes.empty()) await_confirmation(call, std::move(record), context);
    mount_.kernel_attributes.send(context);
}

// --- The end of names ------------------------------------------------------------------------------------------------

void KernelNames::forget_ended(const Context& context) {
    for (; !ends_.empty() && ends_.front().first <= context.now_us(); ends_.pop_front()) {
        const auto found = names_.find(ends_.front().second);
        if (found != names_.end() && found->second.unconfirmed == 0 && found->second.until_us <= context.now_us())
            erase(found->first);
    }
}

// From here on nothing keeps a path from using the name, so the kernel must no longer have it.
void KernelNames::erase(uint64_t inode) {
    const auto name = names_.extract(inode);
    SANDSTORE_CHECK(name && name.mapped().unconfirmed == 0, "the name of inode ", inode, " may still be stored");
    revoked_.erase({name.mapped().name.first, inode});
    inodes_.erase(name.mapped().name);
    SANDSTORE_CHECK(inodes_.size() == names_.size() && revoked_.size() <= names_.size(), "names=", names_.size(),
                    " indexed=", inodes_.size(), " revoked=", revoked_.size());
}

void KernelNames::tend_soon(Context& context) {
    if (std::exchange(is_tending_, true)) return;
    const auto tend = [this](Context& turn) {
        is_tending_ = false;
        serve_held(turn);
        probe(turn);
        if (!is_idle() || !replies_.empty()) tend_soon(turn);
    };
    mount_.requests.after(kNamesTickUs, tend, context);
}

}  // namespace sandstore
