// Brings a mount to rest, so that another process can continue from its state.
//
// At rest, all writes are stored, all delegations are returned, and all invalidations have taken effect. Only the watch
// is in flight, and only calls that wait for another owner's lock are unanswered. The successor gets those calls again,
// and they keep their places in the cluster's queue.
#pragma once

#include <optional>
#include <string_view>

#include "actors/mount/mount_part.h"

namespace sandstore {

class MountHandover : public MountPart {
 public:
    using MountPart::MountPart;

    // The kernel's calls are being held back. Hastens the work in progress; repeat it until nothing is left.
    void pause(Context& context);
    void resume(Context& context);  // After pause() or restore().
    bool is_paused() const { return is_paused_; }

    std::optional<std::string_view> obstacle() const;  // What keeps the mount from being at rest.
    bool awaits_call() const;                          // Only another call of the kernel can remove the obstacle.

    SavedState save() const;
    // Leaves the mount paused. It sends nothing to the cluster before resume().
    void restore(const SavedState& state, const Context& context);

 private:
    bool is_paused_ = false;
    bool is_restored_ = false;  // And not resumed since.
};

}  // namespace sandstore
