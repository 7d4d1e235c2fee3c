#include "actors/mount/mount_watch.h"

#include <algorithm>
#include <memory>
#include <vector>

#include "actors/fs/limits.h"
#include "actors/mount/mount.h"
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

// --- Changes of other clients ----------------------------------------------------------------------------------------

void MountWatch::watch(Context& context) {
    if (mount_.registration.is_leaving()) return;
    is_asking_ = true;
    const auto heard = [this](const Message& reply, Context& turn) {
        is_asking_ = false;
        const pb::StatusCode code = status_of_answer(reply).code();
        const bool is_quiet = code == pb::STATUS_OK || code == pb::STATUS_DEADLINE_EXCEEDED;
        if (code == pb::STATUS_OK && mount_.leases.take_urgency()) return watch(turn);
        mount_.requests.after(
            is_quiet ? kWatchPauseUs : 4 * kRetryUs, [this](Context& later) { watch(later); }, turn);
    };
    pb::Query query;
    query.mutable_watch_changes();
    mount_.leases.ask(std::move(query), heard, context, kWatchUs);
}

void MountWatch::ask_for_changes(uint64_t after_index, uint64_t timeout_us, Then then, Context& context) {
    pb::Query query;
    query.mutable_watch_changes()->set_after_index(after_index);
    const auto answered = [this, after_index, then = std::move(then)](Message reply, Context& turn) {
        if (status_of_answer(reply).code() == pb::STATUS_OK) hear(after_index, reply->query_result().changes(), turn);
        then(std::move(reply), turn);
    };
    mount_.requests.ask(message_of(std::move(query)), answered, context, timeout_us);
}

void MountWatch::hear(uint64_t after_index, const pb::Changes& changes, Context& context) {
    feature_level_ = changes.feature_level();
    const bool is_log_shorter = changes.lost() && changes.index() < after_index;  // After a forced recovery.
    if (changes.index() <= seen_index_ && !is_log_shorter) return;
    // The first answer has no changes, only the index to continue from.
    const bool has_gap = changes.lost() || (after_index == 0 && (seen_index_ != 0 || !mount_.kernel.knows_only_root()));
    if (after_index == 0) mount_.changes.add_everything();
    seen_index_ = changes.index();
    if (is_log_shorter) mount_.registration.forget_removals();
    if (is_log_shorter) mount_.delegations.forget_inode_numbers();
    for (const uint64_t directory : changes.recalled()) mount_.delegations.disown_directory(directory);
    if (has_gap && !planted("missed-changes-ignored")) invalidate_everything(context);
    invalidate_changed(changes, context);
    mount_.registration.add_removals(changes, context);
    mount_.registration.check(changes, context);
    send_invalidations(context);
    mount_.locks.end_waits(changes, context);
}

// --- Invalidation ----------------------------------------------------------------------------------------------------

void MountWatch::invalidate_changed(const pb::Changes& changes, Context& context) {
    std::vector<uint64_t> postponed;
    for (const pb::Changes::Change& change : changes.changes()) {
        const uint64_t inode = change.inode();
        if (change.permissions()) mount_.kernel_attributes.unsettle(inode, context);
        if (change.concealed()) {
            mount_.changes.add(EntryName(inode, ""), By::kOthers);
            mount_.leases.forget(EntryName(inode, ""));
        } else if (!change.name().empty()) {
            invalidate(EntryName(inode, change.name()), context);
        } else if (!mount_.kernel_attributes.is_unsettled(inode, context)) {
            mount_.kernel_attributes.drop(inode, context);
            invalidate(inode, context, change.kept_bytes());
        } else {  // Dropping the pages now could make the kernel ignore the new permissions.
            mount_.kernel_attributes.drop(inode, context);
            forget(inode, change.kept_bytes(), context);
            if (mount_.kernel.postpone_invalidation(inode, change.kept_bytes())) postponed.push_back(inode);
        }
    }
    if (postponed.empty()) return;
    const auto due = [this, postponed = std::move(postponed)](Context& turn) {
        for (const uint64_t inode : postponed) mount_.kernel.end_postponement(inode);
        send_invalidations(turn);
    };
    mount_.requests.after(KernelAttributes::kSettlingUs, due, context);
}

void MountWatch::invalidate(uint64_t inode, Context& context, uint64_t kept_bytes) {
    forget(inode, kept_bytes, context);
    if (mount_.kernel.may_be_directory(inode)) mount_.kernel_attributes.drop(inode, context);
    mount_.kernel.invalidate_inode(inode, kept_bytes);
}

void MountWatch::forget(uint64_t inode, uint64_t kept_bytes, Context& context) {
    mount_.changes.add(inode, By::kOthers);
    mount_.leases.forget(inode);
    mount_.attributes.forget(inode);
    File* file = mount_.files.find_file(inode);
    if (file == nullptr) return;
    if (kept_bytes != UINT64_MAX) mount_.reads.forget_ahead(*file);
    file->changed_us = context.now_us();  // The same bytes may be in other chunks now.
}

void MountWatch::invalidate(const EntryName& name, Context& context) {
    mount_.changes.add(name, By::kOthers);
    mount_.delegations.disown_directory(name.first);
    mount_.leases.forget(name);
    const uint64_t directory = mount_.kernel.invalidate_entry(name);
    if (directory == 0) return;
    mount_.leases.forget_tree(directory);  // If it was removed, what was in it is not reported.
    moved_.emplace_back(directory, name);
    if (moved_.size() == 1) find_moved_directory(context);
}

void MountWatch::invalidate_everything(Context& context) {
    mount_.changes.add_everything();
    mount_.leases.forget_all();
    mount_.attributes.forget_all();
    mount_.delegations.end_all_delegations();
    mount_.kernel.invalidate_everything();
    for (auto& [inode, file] : mount_.files.all()) {
        mount_.reads.forget_ahead(file);
        file.changed_us = context.now_us();
    }
}

void MountWatch::send_invalidations(Context& context) {
    mount_.kernel_attributes.send(context);
    std::optional<pb::ForgetCached> batch = mount_.kernel.take_batch();
    if (!batch) return;
    const auto kept = std::make_shared<pb::ForgetCached>(std::move(*batch));
    const auto drop = [this, kept](const Next& dropped, Context& turn) {
        const auto done = [this, dropped](const Message&, Context& last) {
            dropped(last);
            end_batch(last);
        };
        mount_.requests.ask_kernel(std::move(*kept), done, turn, kNoTimeoutUs);
    };
    mount_.sizes.drop_in_batch(kept, drop, context);
}

void MountWatch::end_batch(Context& context) {
    mount_.kernel.acknowledge_batch();
    send_invalidations(context);
    while (!after_invalidated_.empty() && after_invalidated_.front().first <= mount_.kernel.completed()) {
        const Next next = std::move(after_invalidated_.front().second);
        after_invalidated_.pop_front();
        next(context);
    }
}

void MountWatch::after_invalidated(Next next, Context& context) {
    mount_.kernel.end_all_postponements();
    after_queued(std::move(next), context);
}

void MountWatch::after_queued(Next next, Context& context) {
    if (mount_.kernel.completed() == mount_.kernel.queued()) return next(context);
    after_invalidated_.emplace_back(mount_.kernel.queued(), std::move(next));
    send_invalidations(context);
}

// The kernel updates the path of a working directory only when it looks up the new name.
void MountWatch::find_moved_directory(Context& context) {
    while (!moved_.empty() && !mount_.kernel.knows(moved_.front().first)) moved_.pop_front();
    if (moved_.empty()) return;
    const uint64_t root = mount_.kernel.traits().root_inode();
    if (root == kRootInode) return follow_moved_directory("", context);
    const auto found = [this](const Message& reply, Context& turn) {
        const std::string& path = reply->query_result().value();
        follow_moved_directory(path.empty() ? std::nullopt : std::optional(path), turn);
    };
    mount_.requests.ask(path_query(root), found, context);
}

void MountWatch::follow_moved_directory(const std::optional<std::string>& root_path, Context& context) {
    const auto found = [this, root_path](const Message& reply, Context& turn) {
        const pb::StatusCode code = status_of_answer(reply).code();
        const std::string& path = reply->query_result().value();
        const bool is_located = root_path && !path.empty();
        if (is_located && path.starts_with(*root_path + '/')) {
            pb::ForgetCached request;
            request.add_look_up(path.substr(root_path->size()));
            ++look_ups_;
            mount_.requests.ask_kernel(
                std::move(request), [this](const Message&, Context&) { --look_ups_; }, turn, kNoTimeoutUs);
        } else if (is_located || code == pb::STATUS_ESTALE || code == pb::STATUS_ENOENT) {
            mount_.kernel.drop_entry(moved_.front().second);
        }
        moved_.pop_front();
        send_invalidations(turn);
        find_moved_directory(turn);
    };
    mount_.requests.ask(path_query(moved_.front().first), found, context);
}

// --- Handover --------------------------------------------------------------------------------------------------------

bool MountWatch::is_idle() const {
    return moved_.empty() && look_ups_ == 0 && !mount_.kernel.has_postponed() &&
           mount_.kernel.completed() == mount_.kernel.queued();
}

void MountWatch::save(SavedState* state) const {
    state->set_seen_index(seen_index_);
    state->set_feature_level(feature_level_);
}

void MountWatch::restore(const SavedState& state) {
    seen_index_ = state.seen_index();
    feature_level_ = state.feature_level();
}

}  // namespace sandstore
