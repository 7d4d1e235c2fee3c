// Follows the changes of other clients, and invalidates the caches.
#pragma once

#include <deque>
#include <optional>
#include <string>

#include "actors/mount/mount_part.h"

namespace sandstore {

class MountWatch : public MountPart {
 public:
    static constexpr uint64_t kWatchUs = 10'000'000;   // How long one query for changes may wait.
    static constexpr uint64_t kWatchPauseUs = 20'000;  // From its answer to the next query.

    using MountPart::MountPart;

    void watch(Context& context);
    // Takes in the changes after `after_index`, then runs `then` with the reply. Waits if there is no later entry.
    void ask_for_changes(uint64_t after_index, uint64_t timeout_us, Then then, Context& context);
    void hear(uint64_t after_index, const pb::Changes& changes, Context& context);
    // The one path by which cached state is dropped: the kernel's pages, attributes and entries, this actor's
    // leases, attributes and read-ahead, and the client library's extents. send_invalidations() must follow.
    void invalidate(uint64_t inode, Context& context, uint64_t kept_bytes = 0);  // See pb::Changes::Change.
    void invalidate(const EntryName& name, Context& context);
    void invalidate_everything(Context& context);
    void send_invalidations(Context& context);
    void after_invalidated(Next next, Context& context);
    void after_queued(Next next, Context& context);  // The same, but postponed invalidations stay so.

    uint64_t seen_index() const { return seen_index_; }
    uint32_t feature_level() const { return feature_level_; }

    bool is_asking() const { return is_asking_; }  // The query of watch() is in flight.
    bool is_idle() const;                          // Apart from that.
    void save(SavedState* state) const;
    void restore(const SavedState& state);

 private:
    void forget(uint64_t inode, uint64_t kept_bytes, Context& context);
    void invalidate_changed(const pb::Changes& changes, Context& context);
    void end_batch(Context& context);
    void find_moved_directory(Context& context);
    // `root_path`: of the mounted directory, without a final slash; nothing if it is unknown.
    void follow_moved_directory(const std::optional<std::string>& root_path, Context& context);

    std::deque<std::pair<uint64_t, Next>> after_invalidated_;  // With the number of the invalidation.
    std::deque<std::pair<uint64_t, EntryName>> moved_;         // Directories and their former entries.
    uint64_t look_ups_ = 0;    // Requests in flight that make the kernel find a moved directory.
    uint64_t seen_index_ = 0;  // What others changed is known up to here.
    uint32_t feature_level_ = 0;
    bool is_asking_ = false;
};

}  // namespace sandstore
