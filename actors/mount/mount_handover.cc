#include "actors/mount/mount_handover.h"

#include <algorithm>
#include <utility>

#include "actors/mount/mount.h"

namespace sandstore {

void MountHandover::pause(Context& context) {
    is_paused_ = true;
    mount_.delegations.end_all_delegations();
    mount_.writes.store_everything(context);
    mount_.kernel_attributes.drop_leased();
    mount_.kernel.end_all_postponements();
    mount_.watch.send_invalidations(context);
}

void MountHandover::resume(Context& context) {
    is_paused_ = false;
    if (std::exchange(is_restored_, false)) mount_.registration.resume(context);
}

std::optional<std::string_view> MountHandover::obstacle() const {
    if (!mount_.writes.is_idle()) return "buffered writes are not stored yet";
    if (!mount_.registration.is_registered()) return "the mount is not registered with the cluster";
    if (!mount_.delegations.is_idle()) return "delegations are not returned yet";
    if (!mount_.watch.is_idle() || !mount_.sizes.is_idle()) return "the kernel's caches are being invalidated";
    if (!mount_.names.is_idle() || !mount_.moves.is_idle() || !mount_.directory_locks.is_idle())
        return "the kernel's names have not expired yet";
    if (!mount_.locks.is_idle()) return "locks are being changed";
    if (mount_.calls.count() != mount_.locks.wait_count() ||
        mount_.requests.count() != (mount_.watch.is_asking() ? 1U : 0U))
        return "requests are unanswered";
    return std::nullopt;
}

bool MountHandover::awaits_call() const {
    return std::ranges::any_of(mount_.files.all(), [](const auto& file) { return file.second.open_append != 0; });
}

SavedState MountHandover::save() const {
    SavedState state;
    const auto save_parts = [&state](const auto&... parts) { (parts.save(&state), ...); };
    save_parts(mount_.kernel, mount_.sizes, mount_.files, mount_.listing, mount_.locks, mount_.registration,
               mount_.watch, mount_.writes, mount_.delegations, mount_.attributes);
    return state;
}

void MountHandover::restore(const SavedState& state, const Context& context) {
    const auto restore_parts = [&state](auto&... parts) { (parts.restore(state), ...); };
    restore_parts(mount_.kernel, mount_.sizes, mount_.listing, mount_.locks, mount_.registration, mount_.watch,
                  mount_.writes, mount_.delegations, mount_.attributes);
    mount_.files.restore(state, context);
    is_paused_ = is_restored_ = true;
}

}  // namespace sandstore
