// The handover of a mount from a running process to a new one, without unmounting (messages/handover.proto).
//
// 1. The new process has reached the cluster, and sends a Request.
// 2. The running one holds back the kernel's calls until the mount is at rest (actors/mount/mount_handover.h). It sends
//    an Offer with its state and /dev/fuse, and blocks its loop, so that the state stays true.
// 3. The new process restores the state, without a change in the cluster or the kernel, and sends the commit.
//
// That last send decides, atomically: if it succeeds, the old process exits. If the new process ends before it, or
// takes too long, the old one makes it fail, and continues as after any other pause.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "apps/mount/handover_socket.h"
#include "apps/mount/mounted.h"
#include "messages/handover.pb.h"
#include "net/event_handle.h"
#include "runtime/event_runtime.h"

namespace sandstore {

class KernelDoor;
namespace s3 {
class BucketView;
}

inline constexpr uint32_t kHandoverVersion = 1;

// Describes a mount of this process, to be compared with the other's.
pb::handover::Request handover_request(const MountSettings& settings, uint64_t root_inode, uint32_t generation);

// The running process's side.
class HandoverServer {
 public:
    struct Served {
        const MountSettings& settings;
        KernelDoor& door;
        const s3::BucketView& view;
        int bare_directory;  // A descriptor, or -1.
    };

    explicit HandoverServer(EventRuntime& runtime);
    std::string address() const { return listener_.address(); }  // Empty if it cannot listen.
    bool has_caller() const { return has_caller_; }

    // Serves one caller, running the loop itself. Returns its connection if it has taken the mount. The loop must not
    // run after that, and closing the connection tells the caller that this process has closed its HTTP port.
    std::optional<HandoverSocket> hand_over(const Served& served);

 private:
    std::string check(const pb::handover::Request& request, const Served& served) const;
    std::string come_to_rest(KernelDoor& door, const HandoverSocket& caller, uint64_t timeout_us);
    pb::handover::Offer make_offer(const Served& served) const;

    EventRuntime& runtime_;
    HandoverSocket listener_ = HandoverSocket::listen();
    EventPointer readable_;
    bool has_caller_ = false;
};

// The new process's side, up to step 3. Until `socket` sends the commit or is closed, the mount answers no call.
struct Takeover {
    HandoverSocket socket;
    pb::handover::Offer offer;
    FileDescriptor fuse;
    FileDescriptor bare_directory;  // May be closed.
};
// Returns an empty string, or why it has failed.
std::string request_takeover(const std::string& directory, const pb::handover::Request& request, Takeover* takeover);

}  // namespace sandstore
