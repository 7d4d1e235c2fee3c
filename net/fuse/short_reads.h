// Keeps zeros out of the page cache when another client truncates a file that is being read.
//
// The kernel pads a short reply to a read with zeros, and takes it for the new end of the file only if it has heard
// nothing else about the inode since it made the request (fuse_read_update_size() in Linux). The invalidation for the
// truncation usually arrives in just that time. The kernel then keeps the old size, and the program reads the padding.
//
// So a reply that ends before the kernel's size is replaced by ESTALE. For read-ahead the kernel ignores the error and
// asks for the page again, and this retry gets its reply while invalidations of the file are held back.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "messages/mount.pb.h"
#include "net/event_handle.h"
#include "net/fuse/invalidator.h"
#include "runtime/message.h"

struct fuse_req;

namespace sandstore {

class ShortReads {
 public:
    // A request of the kernel to fill pages of its cache.
    struct Read {
        fuse_req* request = nullptr;
        uint64_t inode = 0;
        uint64_t offset = 0;
        uint64_t length = 0;
        bool is_retry = false;  // Set by begin().
    };

    // The invalidator must outlive this object.
    ShortReads(event_base* base, Invalidator& invalidator) : base_(base), invalidator_(invalidator) {}
    ~ShortReads();  // Fails the reads that are held.
    ShortReads(const ShortReads&) = delete;
    ShortReads& operator=(const ShortReads&) = delete;

    // Call when the request arrives, and pass the result to end().
    Read begin(Read read);
    // Replies to the kernel, now or later. `answer` is the MountActor's; with attributes, it has the kernel's last
    // known size.
    void end(const Read& read, const Message& answer);
    // As Invalidator::run(), but waits for the retries of the files that it names. Takes one request at a time.
    void invalidate(pb::ForgetCached request, std::function<void()> done);

 private:
    // Each phase lasts long enough for a thread that is ready to run to do so.
    enum class Phase : uint8_t {
        kHolding,   // An invalidation that has been started reaches the inode.
        kRetrying,  // The held reads have failed, and new ones count as their retries.
        kSettling,  // The kernel takes in the replies to the retries.
    };
    struct File {
        std::unique_ptr<LoopTimer> timer;
        Phase phase = Phase::kHolding;
        std::vector<fuse_req*> held;
        uint64_t retries_in_flight = 0;
        bool has_new_end = false;  // A retry got a short reply since the timer was started.
    };
    struct Invalidation {
        pb::ForgetCached request;
        std::function<void()> done;
    };

    static void fail_held(File& file);
    void hold(const Read& read);
    void advance(uint64_t inode);
    void run_invalidation(uint64_t released_inode);  // That file counts as having no retries.

    event_base* const base_;
    Invalidator& invalidator_;
    std::map<uint64_t, File> files_;  // By inode.
    std::optional<Invalidation> waiting_;
};

}  // namespace sandstore
