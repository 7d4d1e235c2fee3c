// The kernel's side of a mount: FUSE's descriptor, watched by the loop. Each call of the kernel becomes a KernelCall
// to the MountActor of this process (messages/mount.proto), and its answer the kernel's.
//
// In   ForgetCached (a request)    from the MountActor; see invalidator.h and inode_steps.h. Without a reply if
//                                  it has `attributes`
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "messages/handover.pb.h"
#include "messages/mount.pb.h"
#include "net/event_handle.h"
#include "net/fuse/inode_steps.h"
#include "net/fuse/interrupts.h"
#include "net/fuse/invalidator.h"
#include "runtime/dispatcher.h"

struct fuse_session;

namespace sandstore {

// This extended attribute of the mounted directory is Options::handover_address.
inline constexpr const char* kHandoverAttribute = "system.sandstore.handover";

class KernelDoor final : public Port {
 public:
    struct Options {
        std::string directory;             // Where it is mounted.
        uint64_t root_inode = 1;           // The directory of the cluster that is mounted.
        uint32_t generation = 0;           // Of all file handles: QueryResult.handle_generation.
        std::vector<std::string> options;  // As mount(8) takes them: "ro", "allow_other".
        uint64_t write_back_us = 0;        // How long unmount() waits for the dirty pages of shared mappings.
        std::optional<uint32_t> uid;       // Whose everything looks to be. Not given: as the cluster has it.
        std::optional<uint32_t> gid;
        std::function<void()> on_unmounted;
        std::string handover_address;  // Where a new process can ask for the mount.
    };
    // A mount that another process has made.
    struct Inherited {
        int descriptor = -1;  // Of /dev/fuse. The door makes its own copy.
        pb::handover::Connection state;
        std::function<void()> detach;  // Takes the file system off its directory, which libfuse leaves to others.
    };

    // Mounts. Throws std::runtime_error with a sentence when that cannot be. An inherited mount stays that of the
    // other process until resume().
    KernelDoor(event_base* base, Dispatcher& dispatcher, Options options, std::optional<Inherited> inherited = {});
    ~KernelDoor() override;  // Unmounts, unless the mount is another process's.
    KernelDoor(const KernelDoor&) = delete;
    KernelDoor& operator=(const KernelDoor&) = delete;

    void handle(Message message) override;
    // Makes the kernel write back dirty mapped pages, unmounts, and calls on_unmounted(). Files that are still open
    // fail with ENOTCONN from then on. A second call stops waiting for the pages.
    void unmount();
    bool is_visible() const;  // It has neither been detached from its directory, nor covered by another mount.
    // Whether unmount() gave up before the kernel had written all dirty pages.
    bool has_dropped_pages() const { return has_dropped_pages_; }
    bool is_unmounting() const { return is_unmounting_; }

    // --- Handover
    void pause();  // Calls stay in the kernel's queue, apart from those that read_calls() takes.
    void resume();
    void read_calls();
    bool awaits_kernel() const;  // An invalidation or a step is in progress, and may be waiting for a queued call.
    bool is_idle() const;        // It does not, and all calls but those that wait for a lock are answered.
    int descriptor() const;
    uint64_t root_inode() const { return options_.root_inode; }
    pb::handover::Connection save() const;
    void give_up() { is_owner_ = false; }  // Another process serves the mount. The loop must not run any more.

    // --- For the calls (kernel_calls.cc)
    using Answer = std::function<void(Message reply)>;
    // Returns the call's number. The MountActor answers every call, and applies the timeouts.
    uint64_t ask(pb::KernelCall call, Payload bytes, Answer answer);
    void tell(pb::KernelCall call);               // For calls without an answer.
    void interrupt(uint64_t call, pid_t thread);  // The call's thread has a signal.
    unsigned max_read_bytes() const;              // The option max_read; 0 without it.
    uint64_t inode_of(uint64_t node) const;       // The kernel calls the mounted directory 1, whatever its inode.
    bool is_evicting(pid_t thread) { return steps_->kind_of(thread) == pb::InodeStep::EVICT_PAGE; }
    uint32_t generation() const { return options_.generation; }
    const std::string& handover_address() const { return options_.handover_address; }
    void begin();  // Sends the KernelTraits to the MountActor.
    // Where the next append to each inode is expected. Only a hint: it saves asking the kernel about most appends.
    std::unordered_map<uint64_t, uint64_t>& append_offsets() { return append_offsets_; }

 private:
    void show_owner(pb::KernelReply* reply) const;
    void drop_attributes(uint64_t inode);
    void raise_size(uint64_t inode, uint64_t size);
    pb::KernelReply probe_threads(const pb::ForgetCached& request) const;
    void report_signal(uint64_t call, pb::Interrupt::Signal signal);
    void let_caller_exit();
    static void on_readable(int, short, void* self);
    void process(char* request, size_t bytes);
    void inherit(Inherited inherited);
    void disconnect();
    void detach(bool has_all_pages);

    Dispatcher& dispatcher_;
    Options options_;
    fuse_session* session_ = nullptr;
    uint64_t device_ = 0;
    struct Buffer;
    std::unique_ptr<Buffer> buffer_;
    EventPointer readable_;
    uint64_t next_call_ = 1;
    std::unique_ptr<Invalidator> invalidator_;
    std::unique_ptr<Invalidator> finder_;  // Carries out ForgetCached.look_up.
    std::unique_ptr<InodeSteps> steps_;
    Interrupts interrupts_;
    LoopTimer caller_exit_;  // While it runs, no calls are read.
    std::unordered_map<uint64_t, uint64_t> append_offsets_;
    pb::KernelTraits traits_;
    bool is_unmounting_ = false;
    bool is_detaching_ = false;
    bool has_dropped_pages_ = false;

    bool is_owner_ = false;
    std::function<void()> detach_inherited_;
    std::string init_request_;
    std::string_view request_;                       // That is being processed.
    std::map<uint64_t, std::string> lock_requests_;  // Unanswered ones that may wait, by the call's number.
    std::vector<std::string> inherited_requests_;    // The other process's, until resume().
    size_t unanswered_ = 0;
    std::unordered_multiset<uint32_t>
        awaiting_timeouts_;                             // The threads of unanswered calls whose replies can have one.
    std::unordered_multiset<uint32_t> awaiting_pages_;  // Those of unanswered reads that fill the cache.
};

}  // namespace sandstore
