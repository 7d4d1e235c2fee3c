// What the parts of a Mount (mount.h) have in common.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "actors/mount/open_file.h"
#include "actors/mount/saved_state.h"
#include "messages/envelope.pb.h"

namespace sandstore {

struct Mount;

// An open file description.
struct MountHandle {
    enum class FirstUser : uint8_t { kUnknown, kHere, kElsewhere };

    uint64_t inode = 0;
    bool reads = false;
    bool writes = false;
    uint64_t errors_at_open = 0;  // WritebackError::count at these times:
    uint64_t errors_synced = 0;   // when fsync last returned,
    uint64_t errors_refused = 0;  // and when a write was last refused.
    uint64_t size_at_open = 0;    // KernelSizes::highest_size() at that time.
    // On which mount the presence lock (database_files.h) was held when it was last refused to this handle.
    FirstUser first_user = FirstUser::kUnknown;
};

class MountPart {
 public:
    static constexpr uint64_t kRetryUs = 250'000;      // After a request has failed temporarily.
    static constexpr size_t kRememberedMax = 100'000;  // Cached attributes, and errors of closed files.
    static constexpr uint64_t kNoTimeoutUs = uint64_t{365} * 24 * 3600 * 1'000'000;

    using Call = MountCall;
    using File = OpenFile;
    using Then = std::function<void(Message reply, Context& context)>;
    using Next = std::function<void(Context& context)>;
    using Handle = MountHandle;
    using By = RecentChanges::By;

    explicit MountPart(Mount& mount) : mount_(mount) {}
    // Continuations refer to the part.
    MountPart(const MountPart&) = delete;
    MountPart& operator=(const MountPart&) = delete;

 protected:
    Mount& mount_;
};

pb::Status status_of_answer(const Message& reply);
// Whether a request that failed with this status may succeed if it is sent again.
bool is_temporary(const pb::Status& status);
pb::At at_inode(uint64_t inode);
EntryName name_of(const pb::At& at);
uint64_t inode_changed_by(const pb::Mutation& mutation);  // 0: it changes only names.
std::vector<EntryName> entries_changed_by(const pb::Mutation& mutation);
pb::Status lost_lock_status();

}  // namespace sandstore
