#include "actors/mount/mount_watch.h"

#include <algorithm>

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
        mount_.requests.after(
            is_quiet ? kWatchPauseUs : 4 * kRetryUs, [this](Context& later) { watch(later); }, turn);
    };
    ask_for_changes(seen_index_, kWatchUs, heard, context);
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
    for (const pb::Changes::Change& change : changes.changes()) {
        if (change.concealed()) {
            mount_.changes.add(EntryName(change.inode(), ""), By::kOthers);
            mount_.kernel.invalidate_entries_in(change.inode());
        } else if (change.name().empty()) {
            invalidate(change.inode(), context);
        } else {
            invalidate(EntryName(change.inode(), change.name()), context);
        }
    }
    mount_.registration.add_removals(changes, context);
    mount_.registration.check(changes, context);
    send_invalidations(context);
    mount_.locks.end_waits(changes, context);
}

// --- Invalidation ----------------------------------------------------------------------------------------------------

void MountWatch::invalidate(uint64_t inode, Context& context) {
    mount_.changes.add(inode, By::kOthers);
    mount_.attributes.forget(inode);
    mount_.kernel.invalidate_inode(inode);
    File* file = mount_.files.find_file(inode);
    if (file == nullptr) return;
    mount_.reads.forget_ahead(*file);
    file->changed_us = context.now_us();
}

void MountWatch::invalidate(const EntryName& name, Context& context) {
    mount_.changes.add(name, By::kOthers);
    mount_.delegations.disown_directory(name.first);
    const uint64_t directory = mount_.kernel.invalidate_entry(name);
    if (directory == 0) return;
    moved_.emplace_back(directory, name);
    if (moved_.size() == 1) find_moved_directory(context);
}

void MountWatch::invalidate_everything(Context& context) {
    mount_.changes.add_everything();
    mount_.attributes.forget_all();
    mount_.delegations.end_all_delegations();
    mount_.kernel.invalidate_everything();
    for (auto& [inode, file] : mount_.files.all()) {
        mount_.reads.forget_ahead(file);
        file.changed_us = context.now_us();
    }
}

void MountWatch::send_invalidations(Context& context) {
    std::optional<pb::ForgetCached> batch = mount_.kernel.take_batch();
    if (!batch) return;
    const auto done = [this](const Message&, Context& turn) { resolve_doubts(turn); };
    mount_.requests.ask_kernel(std::move(*batch), done, context, kNoTimeoutUs);
}

void MountWatch::resolve_doubts(Context& context) {
    const std::vector<KernelCache::Doubt> doubts = mount_.kernel.take_doubts(kDoubtsInParallel);
    if (doubts.empty()) return end_batch(context);
    const auto left = std::make_shared<size_t>(doubts.size());
    const Next resolved = [this, left](Context& turn) {
        if (--*left == 0) resolve_doubts(turn);
    };
    for (const KernelCache::Doubt& doubt : doubts) resolve_doubt(doubt, resolved, context);
}

void MountWatch::resolve_doubt(const KernelCache::Doubt& doubt, const Next& next, Context& context) {
    pb::Query query;
    pb::At& at = *query.mutable_stat()->mutable_at();
    at.set_inode(doubt.name.first);
    at.set_path(doubt.name.second);
    at.set_no_follow(true);
    const auto found = [this, doubt, next](const Message& reply, Context& turn) {
        if (mount_.kernel.inode_at(doubt.name) != doubt.inode) return next(turn);
        if (is_temporary(status_of_answer(reply))) {
            const auto again = [this, doubt, next](Context& later) { resolve_doubt(doubt, next, later); };
            return mount_.requests.after(kRetryUs, again, turn);
        }
        if (reply->query_result().attributes().inode() != doubt.inode) invalidate(doubt.name, turn);
        next(turn);
    };
    mount_.requests.ask(message_of(std::move(query)), found, context);
}

void MountWatch::end_batch(Context& context) {
    mount_.kernel.acknowledge_batch(context.now_us(), mount_.calls.oldest_walk_us(context));
    send_invalidations(context);
    while (!after_invalidated_.empty() && after_invalidated_.front().first <= mount_.kernel.completed()) {
        const Next next = std::move(after_invalidated_.front().second);
        after_invalidated_.pop_front();
        next(context);
    }
}

void MountWatch::after_invalidated(Next next, Context& context) {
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
            mount_.kernel.look_up(path.substr(root_path->size()));
        } else if (is_located || code == pb::STATUS_ESTALE || code == pb::STATUS_ENOENT) {
            mount_.kernel.drop_entry(moved_.front().second);
        }
        moved_.pop_front();
        send_invalidations(turn);
        find_moved_directory(turn);
    };
    mount_.requests.ask(path_query(moved_.front().first), found, context);
}

void MountWatch::set_traits(const pb::KernelTraits& traits, Context& context) {
    const bool caches_less = traits.names() > mount_.kernel.traits().names();
    mount_.kernel.set_traits(traits);
    if (!caches_less) return;
    if (traits.names() == pb::NAME_CACHING_NONE) {
        context.warn("A caller is outside this process's PID namespace; names are no longer cached");
    } else {
        context.warn(
            "Cannot read /proc/PID/syscall of a caller; the names of directories and symbolic links are no longer "
            "cached");
    }
    // Entries that cannot be expired stay in use until they time out.
    const bool some_stay = traits.cannot_expire() && mount_.kernel.has_directory_entries();
    const auto expired = [this, some_stay, names = traits.names()](Context& turn) {
        if (names != mount_.kernel.traits().names()) return;
        mount_.kernel.set_restricted_since(turn.now_us() + (some_stay ? mount_.settings.remember_ms() * 1000 : 0));
    };
    after_invalidated(expired, context);
}

// --- Handover --------------------------------------------------------------------------------------------------------

bool MountWatch::is_idle() const {
    return moved_.empty() && mount_.kernel.completed() == mount_.kernel.queued();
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
