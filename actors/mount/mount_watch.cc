// The client's registration, the changes of other clients, and the invalidation of caches.
#include <algorithm>

#include "actors/fs/limits.h"
#include "actors/mount/mount_actor.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

Message path_query(uint64_t directory) {
    pb::Query query;
    *query.mutable_stat()->mutable_at() = at_inode(directory);
    query.mutable_stat()->set_with_path(true);
    return message_of(std::move(query));
}

}  // namespace

// --- Registration ----------------------------------------------------------------------------------------------------

void MountActor::renew(Context& context) {
    after(
        kRenewUs,
        [this](Context& turn) {
            keep_files(turn);
            renew(turn);
        },
        context);
}

void MountActor::keep_files_soon(uint64_t delay_us, Context& context) {
    if (std::exchange(keeping_soon_, true)) return;
    const auto due = [this](Context& turn) {
        keeping_soon_ = false;
        keep_files(turn);
    };
    after(delay_us, due, context);
}

// Renews the registration, and tells the cluster which removed files the kernel still knows. A removal is acknowledged
// only when the calls that may yet return its inode have ended.
void MountActor::keep_files(Context& context) {
    if (leaving_) return;
    // A change that was sent under a lost lock would pass the fence of a new registration.
    if (!is_registered_ && fenced_stores_ > 0) return keep_files_soon(kRetryUs, context);
    keep_again_ = keeping_;
    if (std::exchange(keeping_, true)) return;
    while (!removals_.empty() && (finding_.empty() || *finding_.begin() >= removals_.front().barrier)) {
        for (const uint64_t inode : removals_.front().inodes) {
            // The entries of a removed tree are not reported one by one, and each would keep its file.
            if (kernel_.invalidate_entries_of(inode)) invalidate(inode, context);
            const bool is_used = planted("replaced-file-stale") ? files_.contains(inode) : kernel_.knows(inode);
            if (is_used && kept_.insert(inode).second) to_keep_.insert(inode);
        }
        acknowledged_index_ = removals_.front().index;
        removals_.pop_front();
    }
    send_invalidations(context);
    if (removals_.empty()) acknowledged_index_ = seen_index_;
    pb::Mutation mutation;
    pb::KeepFiles& keep = *mutation.mutable_keep_files();
    keep.set_renew(is_registered_ && feature_level_ >= kFencingLevel);
    const int files_max = kFilesKeptPerCommandMax / 2;
    for (auto at = to_keep_.begin(); at != to_keep_.end() && keep.opened_size() < (keeps_singly_ ? 1 : files_max);) {
        keep.add_opened(*at++);
    }
    for (auto at = to_release_.begin(); at != to_release_.end() && keep.closed_size() < files_max;) {
        keep.add_closed(*at++);
    }
    if (static_cast<size_t>(keep.opened_size()) == to_keep_.size()) keep.set_seen_index(acknowledged_index_);
    add_returned(&keep);
    const auto kept = [this, request = keep, registration = registration_, waiters = std::exchange(after_kept_, {})](
                          const Message& reply, Context& turn) {
        keeping_ = false;
        on_returned(request, status_of_answer(reply));
        if (registration == registration_) on_kept(request, reply, turn);
        if (is_registered_ && status_of_answer(reply).code() == pb::STATUS_OK) {
            for (const Next& next : waiters) next(turn);
        } else {
            after_kept_.insert(after_kept_.begin(), waiters.begin(), waiters.end());
        }
        if (keep_again_) keep_files(turn);
    };
    ask(message_of(std::move(mutation)), kept, context, std::min(settings_.timeout_us(), kRenewUs));
}

void MountActor::on_kept(const pb::KeepFiles& request, const Message& reply, Context& context) {
    const pb::Status status = status_of_answer(reply);
    if (starter_.request_id != 0) {
        const bool has_time = context.now_us() + 2 * kRetryUs < starter_.deadline_us;
        if (status.code() == pb::STATUS_DEADLINE_EXCEEDED && has_time) return keep_files_soon(kRetryUs, context);
        pb::StatusReply ready;
        *ready.mutable_status() = status;
        context.reply(std::exchange(starter_, {}), message_of(std::move(ready)));
        if (status.code() != pb::STATUS_OK) return;
        watch(context);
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
    for (const uint64_t inode : request.opened()) to_keep_.erase(inode);
    for (const uint64_t inode : request.closed()) to_release_.erase(inode);
    keeps_singly_ = keeps_singly_ && !to_keep_.empty();
    if (!to_keep_.empty()) keep_again_ = true;
    if (!to_release_.empty()) keep_files_soon(kKeepDelayUs, context);
}

void MountActor::release_if_unused(uint64_t inode, Context& context) {
    if (kernel_.knows(inode)) return;
    attributes_.erase(inode);
    followed_links_.erase(inode);
    if (kept_.erase(inode) == 0) return;
    to_keep_.erase(inode);
    to_release_.insert(inode);
    keep_files_soon(kKeepDelayUs, context);
}

void MountActor::lose_registration(Context& context) {
    if (!std::exchange(is_registered_, false)) return;
    inode_numbers_.clear();
    ++registration_;
    context.warn("The cluster has ended this mount's lease; its locks and unlinked open files are lost");
    std::vector<uint64_t> locked;
    locked.reserve(locks_.size());
    for (const auto& [inode, locks] : locks_) locked.push_back(inode);
    for (const uint64_t inode : locked) lose_locks(inode, context);
    invalidate_everything(context);
    send_invalidations(context);
    keep_files(context);
}

// --- Changes of other clients ----------------------------------------------------------------------------------------

void MountActor::watch(Context& context) {
    if (leaving_) return;
    const auto heard = [this](const Message& reply, Context& turn) {
        const pb::StatusCode code = status_of_answer(reply).code();
        const bool is_quiet = code == pb::STATUS_OK || code == pb::STATUS_DEADLINE_EXCEEDED;
        after(
            is_quiet ? kWatchPauseUs : 4 * kRetryUs, [this](Context& later) { watch(later); }, turn);
    };
    ask_for_changes(seen_index_, kWatchUs, heard, context);
}

void MountActor::ask_for_changes(uint64_t after_index, uint64_t timeout_us, Then then, Context& context) {
    pb::Query query;
    query.mutable_watch_changes()->set_after_index(after_index);
    const auto answered = [this, after_index, then = std::move(then)](Message reply, Context& turn) {
        if (status_of_answer(reply).code() == pb::STATUS_OK) hear(after_index, reply->query_result().changes(), turn);
        then(std::move(reply), turn);
    };
    ask(message_of(std::move(query)), answered, context, timeout_us);
}

void MountActor::hear(uint64_t after_index, const pb::Changes& changes, Context& context) {
    feature_level_ = changes.feature_level();
    const bool is_log_shorter = changes.lost() && changes.index() < after_index;  // After a forced recovery.
    if (changes.index() <= seen_index_ && !is_log_shorter) return;
    // The first answer has no changes, only the index to continue from.
    const bool has_gap = changes.lost() || (after_index == 0 && (seen_index_ != 0 || !kernel_.knows_only_root()));
    if (after_index == 0) changes_.add_everything();
    seen_index_ = changes.index();
    if (is_log_shorter) removals_.clear();
    if (is_log_shorter) inode_numbers_.clear();
    for (const uint64_t directory : changes.recalled()) disown_directory(directory);
    if (has_gap && !planted("missed-changes-ignored")) invalidate_everything(context);
    for (const pb::Changes::Change& change : changes.changes()) {
        if (change.concealed()) {
            changes_.add(EntryName(change.inode(), ""), By::kOthers);
            kernel_.invalidate_entries_in(change.inode());
        } else if (change.name().empty()) {
            invalidate(change.inode(), context);
        } else {
            invalidate(EntryName(change.inode(), change.name()), context);
        }
    }
    if (!changes.removed().empty()) {
        removals_.push_back({changes.index(), next_call_, {changes.removed().begin(), changes.removed().end()}});
        keep_files_soon(kKeepDelayUs, context);
    }
    send_invalidations(context);
    end_waits(changes, context);
}

// --- Invalidation ----------------------------------------------------------------------------------------------------

void MountActor::invalidate(uint64_t inode, Context& context) {
    changes_.add(inode, By::kOthers);
    attributes_.erase(inode);
    kernel_.invalidate_inode(inode);
    File* file = find_file(inode);
    if (file == nullptr) return;
    forget_ahead(*file);
    file->changed_us = context.now_us();
}

void MountActor::invalidate(const EntryName& name, Context& context) {
    changes_.add(name, By::kOthers);
    disown_directory(name.first);
    const uint64_t directory = kernel_.invalidate_entry(name);
    if (directory == 0) return;
    moved_.emplace_back(directory, name);
    if (moved_.size() == 1) find_moved_directory(context);
}

void MountActor::invalidate_everything(Context& context) {
    changes_.add_everything();
    attributes_.clear();
    end_all_delegations();
    kernel_.invalidate_everything();
    for (auto& [inode, file] : files_) {
        forget_ahead(file);
        file.changed_us = context.now_us();
    }
}

void MountActor::send_invalidations(Context& context) {
    std::optional<pb::ForgetCached> batch = kernel_.take_batch();
    if (!batch) return;
    const auto done = [this](const Message&, Context& turn) { resolve_doubts(turn); };
    pending_.emplace(context.ask(pb::PORT_KERNEL, message_of(std::move(*batch)), kNoTimeoutUs), done);
}

void MountActor::resolve_doubts(Context& context) {
    const std::vector<KernelCache::Doubt> doubts = kernel_.take_doubts(kDoubtsInParallel);
    if (doubts.empty()) return end_batch(context);
    const auto left = std::make_shared<size_t>(doubts.size());
    const Next resolved = [this, left](Context& turn) {
        if (--*left == 0) resolve_doubts(turn);
    };
    for (const KernelCache::Doubt& doubt : doubts) resolve_doubt(doubt, resolved, context);
}

void MountActor::resolve_doubt(const KernelCache::Doubt& doubt, const Next& next, Context& context) {
    pb::Query query;
    pb::At& at = *query.mutable_stat()->mutable_at();
    at.set_inode(doubt.name.first);
    at.set_path(doubt.name.second);
    at.set_no_follow(true);
    const auto found = [this, doubt, next](const Message& reply, Context& turn) {
        if (kernel_.inode_at(doubt.name) != doubt.inode) return next(turn);
        if (is_temporary(status_of_answer(reply))) {
            const auto again = [this, doubt, next](Context& later) { resolve_doubt(doubt, next, later); };
            return after(kRetryUs, again, turn);
        }
        if (reply->query_result().attributes().inode() != doubt.inode) invalidate(doubt.name, turn);
        next(turn);
    };
    ask(message_of(std::move(query)), found, context);
}

void MountActor::end_batch(Context& context) {
    const auto oldest = std::ranges::find_if(calls_, [](const auto& call) { return is_walk_step(call.second); });
    kernel_.acknowledge_batch(context.now_us(), oldest == calls_.end() ? context.now_us() : oldest->second.since_us);
    send_invalidations(context);
    while (!after_invalidated_.empty() && after_invalidated_.front().first <= kernel_.completed()) {
        const Next next = std::move(after_invalidated_.front().second);
        after_invalidated_.pop_front();
        next(context);
    }
}

void MountActor::after_invalidated(Next next, Context& context) {
    if (kernel_.completed() == kernel_.queued()) return next(context);
    after_invalidated_.emplace_back(kernel_.queued(), std::move(next));
    send_invalidations(context);
}

// The kernel updates the path of a working directory only when it looks up the new name.
void MountActor::find_moved_directory(Context& context) {
    while (!moved_.empty() && !kernel_.knows(moved_.front().first)) moved_.pop_front();
    if (moved_.empty()) return;
    const uint64_t root = kernel_.traits().root_inode();
    if (root == kRootInode) return follow_moved_directory("", context);
    const auto found = [this](const Message& reply, Context& turn) {
        const std::string& path = reply->query_result().value();
        follow_moved_directory(path.empty() ? std::nullopt : std::optional(path), turn);
    };
    ask(path_query(root), found, context);
}

void MountActor::follow_moved_directory(const std::optional<std::string>& root_path, Context& context) {
    const auto found = [this, root_path](const Message& reply, Context& turn) {
        const pb::StatusCode code = status_of_answer(reply).code();
        const std::string& path = reply->query_result().value();
        const bool is_located = root_path && !path.empty();
        if (is_located && path.starts_with(*root_path + '/')) {
            kernel_.look_up(path.substr(root_path->size()));
        } else if (is_located || code == pb::STATUS_ESTALE || code == pb::STATUS_ENOENT) {
            kernel_.drop_entry(moved_.front().second);
        }
        moved_.pop_front();
        send_invalidations(turn);
        find_moved_directory(turn);
    };
    ask(path_query(moved_.front().first), found, context);
}

void MountActor::set_traits(const pb::KernelTraits& traits, Context& context) {
    const bool caches_less = traits.names() > kernel_.traits().names();
    kernel_.set_traits(traits);
    if (!caches_less) return;
    if (traits.names() == pb::NAME_CACHING_NONE) {
        context.warn("A caller is outside this process's PID namespace; names are no longer cached");
    } else {
        context.warn(
            "Cannot read /proc/PID/syscall of a caller; the names of directories and symbolic links are no longer "
            "cached");
    }
    // Entries that cannot be expired stay in use until they time out.
    const bool some_stay = traits.cannot_expire() && kernel_.has_directory_entries();
    const auto expired = [this, some_stay, names = traits.names()](Context& turn) {
        if (names != kernel_.traits().names()) return;
        kernel_.set_restricted_since(turn.now_us() + (some_stay ? settings_.remember_ms() * 1000 : 0));
    };
    after_invalidated(expired, context);
}

}  // namespace sandstore
