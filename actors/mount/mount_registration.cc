#include "actors/mount/mount_registration.h"

#include <algorithm>

#include "actors/fs/limits.h"
#include "actors/journal/journal_limits.h"
#include "actors/mount/mount.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"

namespace sandstore {

void MountRegistration::start(ReplyTo starter, Context& context) {
    starter_ = std::move(starter);
    keep_files(context);
}

void MountRegistration::leave(Then then, Context& context) {
    leaving_ = true;
    pb::Mutation mutation;
    mutation.mutable_keep_files()->set_leave(true);
    for (const uint64_t inode : awaited_) {
        if (mutation.keep_files().finished_size() < journal::kFinishedFilesMax)
            mutation.mutable_keep_files()->add_finished(inode);
    }
    mount_.requests.ask(message_of(std::move(mutation)), std::move(then), context);
}

void MountRegistration::after_renewal(Next next, Context& context) {
    after_kept_.push_back(std::move(next));
    keep_files(context);
}

bool MountRegistration::must_describe() const {
    return !is_described_ && mount_.settings.has_description() &&
           mount_.watch.feature_level() >= feature::kMountRegistry;
}

void MountRegistration::check(const pb::Changes& changes, Context& context) {
    if (is_registered_ && (changes.unregistered() || (must_describe() && !keeping_))) keep_files(context);
}

void MountRegistration::add_removals(const pb::Changes& changes, Context& context) {
    if (changes.removed().empty()) return;
    for (const uint64_t inode : changes.removed()) mount_.leases.forget(inode);
    removals_.push_back(
        {changes.index(), mount_.calls.next_number(), {changes.removed().begin(), changes.removed().end()}});
    acknowledge_removals(context);
}

void MountRegistration::acknowledge_removals(Context& context) {
    if (!removals_.empty()) keep_files_soon(kKeepDelayUs, context);
}

void MountRegistration::renew(Context& context) {
    mount_.requests.after(
        kRenewUs,
        [this](Context& turn) {
            keep_files(turn);
            renew(turn);
        },
        context);
}

void MountRegistration::keep_files_soon(uint64_t delay_us, Context& context) {
    if (std::exchange(keeping_soon_, true)) return;
    const auto due = [this](Context& turn) {
        keeping_soon_ = false;
        keep_files(turn);
    };
    mount_.requests.after(delay_us, due, context);
}

// Renews the registration, and tells the cluster which removed files the kernel still knows. A removal is acknowledged
// only when the calls that may yet return its inode have ended.
void MountRegistration::keep_files(Context& context) {
    if (leaving_) return;
    // A change that was sent under a lost lock would pass the fence of a new registration.
    if (!is_registered_ && fenced_stores_ > 0) return keep_files_soon(kRetryUs, context);
    keep_again_ = keeping_;
    if (std::exchange(keeping_, true)) return;
    while (!removals_.empty() && !mount_.calls.is_finding_before(removals_.front().barrier)) {
        for (const uint64_t inode : removals_.front().inodes) {
            // The entries of a removed tree are not reported one by one, and each would keep its file.
            if (mount_.kernel.invalidate_entries_of(inode)) mount_.watch.invalidate(inode, context);
            const bool is_used =
                planted("replaced-file-stale") ? mount_.files.find_file(inode) != nullptr : mount_.kernel.knows(inode);
            if (!is_used) continue;
            // It may have been kept before, since a moved file can return and be removed again.
            kept_.insert(inode);
            to_keep_.insert(inode);
            to_release_.erase(inode);
        }
        acknowledged_index_ = removals_.front().index;
        removals_.pop_front();
    }
    mount_.watch.send_invalidations(context);
    if (removals_.empty()) acknowledged_index_ = mount_.watch.seen_index();
    pb::Mutation mutation;
    pb::KeepFiles& keep = *mutation.mutable_keep_files();
    keep.set_renew(is_registered_ && mount_.watch.feature_level() >= kFencingLevel);
    if (must_describe()) *keep.mutable_description() = mount_.settings.description();
    const int files_max = kFilesKeptPerCommandMax / 2;
    for (auto at = to_keep_.begin(); at != to_keep_.end() && keep.opened_size() < (keeps_singly_ ? 1 : files_max);) {
        const File* file = mount_.files.find_file(*at);
        if (file != nullptr && file->writers > 0 && mount_.watch.feature_level() >= feature::kMovedFiles)
            keep.add_writing(*at);
        keep.add_opened(*at++);
    }
    for (auto at = to_release_.begin(); at != to_release_.end() && keep.closed_size() < files_max;) {
        keep.add_closed(*at++);
    }
    if (static_cast<size_t>(keep.opened_size()) == to_keep_.size()) keep.set_seen_index(acknowledged_index_);
    for (auto at = awaited_.begin(); at != awaited_.end() && keep.finished_size() < journal::kFinishedFilesMax;) {
        const File* file = mount_.files.find_file(*at);
        const bool is_open = file != nullptr && (file->writers > 0 || !file->is_clean());
        if (!is_open) keep.add_finished(*at);  // If this request fails, the journal stops waiting after a while.
        at = is_open ? std::next(at) : awaited_.erase(at);
    }
    keep_again_ = keep.finished_size() == journal::kFinishedFilesMax;
    mount_.delegations.add_returned(&keep);
    const auto kept = [this, request = keep, registration = registration_, waiters = std::exchange(after_kept_, {})](
                          const Message& reply, Context& turn) {
        keeping_ = false;
        mount_.delegations.on_returned(request, status_of_answer(reply));
        if (registration == registration_) on_kept(request, reply, turn);
        if (is_registered_ && status_of_answer(reply).code() == pb::STATUS_OK) {
            for (const Next& next : waiters) next(turn);
        } else {
            after_kept_.insert(after_kept_.begin(), waiters.begin(), waiters.end());
        }
        if (keep_again_) keep_files(turn);
    };
    mount_.requests.ask(message_of(std::move(mutation)), kept, context,
                        std::min(mount_.settings.timeout_us(), kRenewUs));
}

void MountRegistration::on_kept(const pb::KeepFiles& request, const Message& reply, Context& context) {
    const pb::Status status = status_of_answer(reply);
    if (starter_.request_id != 0) {
        const bool has_time = context.now_us() + 2 * kRetryUs < starter_.deadline_us;
        if (status.code() == pb::STATUS_DEADLINE_EXCEEDED && has_time) return keep_files_soon(kRetryUs, context);
        pb::StatusReply ready;
        *ready.mutable_status() = status;
        context.reply(std::exchange(starter_, {}), message_of(std::move(ready)));
        if (status.code() != pb::STATUS_OK) return;
        mount_.watch.watch(context);
        renew(context);
    }
    if (status.code() == pb::STATUS_ENOLCK) return lose_registration(context);
    if (status.code() == pb::STATUS_ENOENT) {  // One of the files is gone.
        keeps_singly_ = true;
        if (request.opened_size() == 1) to_keep_.erase(request.opened(0));
        keep_again_ = true;
        return;
    }
    if (status.code() != pb::STATUS_OK) {
        context.warn("Cannot renew the lease on locks and unlinked open files; retrying", {{"why", status.message()}});
        return keep_files_soon(is_temporary(status) ? kRetryUs : kRenewUs, context);
    }
    // Below the fencing level the cluster registers a client again without notice, but its clock shows the gap.
    const uint64_t clock_us = reply->mutation_result().clock_us();
    const uint64_t earlier_us = std::exchange(renewed_clock_us_, clock_us);
    if (is_registered_ && !request.renew() && clock_us >= earlier_us + kOpenFilesClientUs) {
        return lose_registration(context);
    }
    is_registered_ = true;
    is_described_ = is_described_ || request.has_description();
    for (const uint64_t inode : request.opened()) to_keep_.erase(inode);
    for (const uint64_t inode : request.closed()) to_release_.erase(inode);
    keeps_singly_ = keeps_singly_ && !to_keep_.empty();
    if (!to_keep_.empty()) keep_again_ = true;
    if (!to_release_.empty()) keep_files_soon(kKeepDelayUs, context);
}

void MountRegistration::note_awaited(const pb::Attributes& attributes, Context& context) {
    if (!attributes.awaits_close()) return;
    awaited_.insert(attributes.inode());
    note_closed(attributes.inode(), context);
}

void MountRegistration::note_closed(uint64_t inode, Context& context) {
    const File* file = mount_.files.find_file(inode);
    if (awaited_.contains(inode) && (file == nullptr || file->writers == 0)) keep_files_soon(kKeepDelayUs, context);
}

void MountRegistration::release_if_unused(uint64_t inode, Context& context) {
    if (mount_.kernel.knows(inode)) return;
    mount_.attributes.forget(inode);
    mount_.sizes.forget(inode);
    if (kept_.erase(inode) == 0) return;
    to_keep_.erase(inode);
    to_release_.insert(inode);
    keep_files_soon(kKeepDelayUs, context);
}

void MountRegistration::lose_registration(Context& context) {
    if (!std::exchange(is_registered_, false)) return;
    mount_.delegations.forget_inode_numbers();
    ++registration_;
    is_described_ = false;
    context.warn("The cluster has ended this mount's lease; its locks and unlinked open files are lost");
    mount_.locks.lose_all_locks(context);
    mount_.watch.invalidate_everything(context);
    mount_.watch.send_invalidations(context);
    keep_files(context);
}

// --- Handover

void MountRegistration::save(SavedState* state) const {
    for (const Removals& batch : removals_) {
        SavedState::Removals& saved = *state->add_removals();
        saved.set_index(batch.index);
        saved.mutable_inodes()->Add(batch.inodes.begin(), batch.inodes.end());
    }
    state->set_acknowledged_index(acknowledged_index_);
    state->set_renewed_clock_us(renewed_clock_us_);
    state->mutable_kept()->Add(kept_.begin(), kept_.end());
    state->mutable_to_keep()->Add(to_keep_.begin(), to_keep_.end());
    state->mutable_to_release()->Add(to_release_.begin(), to_release_.end());
    state->mutable_awaited()->Add(awaited_.begin(), awaited_.end());
}

void MountRegistration::restore(const SavedState& state) {
    is_registered_ = true;
    for (const SavedState::Removals& saved : state.removals())
        removals_.push_back({saved.index(), 0, {saved.inodes().begin(), saved.inodes().end()}});
    acknowledged_index_ = state.acknowledged_index();
    renewed_clock_us_ = state.renewed_clock_us();
    kept_.insert(state.kept().begin(), state.kept().end());
    to_keep_.insert(state.to_keep().begin(), state.to_keep().end());
    to_release_.insert(state.to_release().begin(), state.to_release().end());
    awaited_.insert(state.awaited().begin(), state.awaited().end());
}

void MountRegistration::resume(Context& context) {
    keep_files(context);
    mount_.watch.watch(context);
    renew(context);
}

}  // namespace sandstore
