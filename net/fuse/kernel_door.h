// The kernel's side of a mount: FUSE's descriptor, watched by the loop. Each call of the kernel becomes a KernelCall
// to the MountActor of this process (messages/mount.proto), and its answer the kernel's.
//
// In   ForgetCached    from the MountActor
//
// Telling the kernel to forget something may wait for calls that this loop has yet to answer, so a thread of its own
// does it. Answers that must not be seen before (a lock that was granted) go the same way.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "messages/mount.pb.h"
#include "net/event_handle.h"
#include "runtime/dispatcher.h"

struct fuse_session;

namespace sandstore {

class KernelDoor final : public Port {
 public:
    struct Options {
        std::string directory;             // Where it is mounted.
        std::vector<std::string> options;  // As mount(8) takes them: "ro", "allow_other".
        uint64_t timeout_us = 0;           // Of a step of a call; a call has several.
        std::optional<uint32_t> uid;       // Whose everything looks to be. Not given: as the cluster has it.
        std::optional<uint32_t> gid;
        std::function<void()> on_unmounted;
    };

    // Mounts. Throws std::runtime_error with a sentence when that cannot be.
    KernelDoor(event_base* base, Dispatcher& dispatcher, Options options);
    ~KernelDoor() override;  // Unmounts.
    KernelDoor(const KernelDoor&) = delete;
    KernelDoor& operator=(const KernelDoor&) = delete;

    void handle(Message message) override;
    // The kernel lets go when nothing is open there any more; then on_unmounted() is called. May be called again.
    void unmount();

    // --- For the calls (kernel_calls.cc)
    using Answer = std::function<void(Message reply)>;
    uint64_t ask(pb::KernelCall call, Payload bytes, Answer answer, bool may_last_for_ever = false);
    void interrupt(uint64_t call);
    void after_forgetting(std::function<void()> then);

    // What a directory was listed with, as far as the kernel has not taken it.
    struct Page {
        uint64_t first_cookie = 0;
        bool last = false;
        uint64_t remember_ms = 0;
        std::vector<pb::DirectoryEntry> entries;
    };
    std::map<uint64_t, Page>& pages() { return pages_; }  // By handle.

 private:
    void show_owner(pb::KernelReply* reply) const;
    static void on_readable(int, short, void* self);
    void read_calls();
    void run_tasks();

    Dispatcher& dispatcher_;
    Options options_;
    fuse_session* session_ = nullptr;
    struct Buffer;
    std::unique_ptr<Buffer> buffer_;
    EventPointer readable_;
    uint64_t next_call_ = 1;
    std::map<uint64_t, Page> pages_;

    std::mutex mutex_;
    std::condition_variable has_tasks_;
    std::deque<std::function<void()>> tasks_;
    bool working_ = false;  // One of them is being done.
    bool ending_ = false;
    std::thread worker_;
};

}  // namespace sandstore
