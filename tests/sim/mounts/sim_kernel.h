// A model of Linux's FUSE client above one simulated mount: it caches pages, attributes and names as the replies
// allow, checks permissions with what it has cached, repeats a system call once after ESTALE, and
// carries out invalidations after a random delay.
//
// System calls block and run the simulation until they are answered. They do not overlap, except where a hook runs
// others in the middle of one, for the threads of start_readers() and start_visitors(), and for the mount's own steps.
// As on Linux, a short read is padded with zeros, it and attributes change the size only if the inode is unchanged
// since their request, and a new size shows before the pages are dropped. A step that finds no descriptor looks the
// file up, and a lookup of an uncached name waits for the others in its directory. A write and the mount's LOCK step
// take turns with the inode lock, and attributes are ignored while a write extends the file. Symbolic links, ACLs and
// the kernel's read-ahead are not modelled.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <utility>

#include "messages/envelope.pb.h"
#include "runtime/random.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {

// Thrown when a mount breaks one of its guarantees.
struct MountViolation : std::runtime_error {
    using std::runtime_error::runtime_error;
};

class SimKernel final : public Port {
 public:
    static constexpr uint64_t kPageBytes = 16;
    static constexpr uint64_t kTimeoutUs = 10'000'000;  // The mount's.

    enum Flag : unsigned { kWrite = 1, kCreate = 2, kTruncate = 4, kAppend = 8, kExclusive = 16 };
    // An open file description. Its handle also identifies it as the owner of locks.
    struct File {
        pb::StatusCode error = pb::STATUS_OK;  // Of the open.
        uint64_t inode = 0;
        uint64_t handle = 0;
        unsigned flags = 0;
        uint64_t directory = 0;  // In which it was found.
    };
    struct Bytes {
        pb::StatusCode error = pb::STATUS_OK;
        std::string bytes;
    };
    struct PendingCall {
        uint64_t number = 0;
        std::optional<Message> reply;
    };
    using Pending = std::shared_ptr<PendingCall>;

    // A stat(2) whose thread stores the reply only in end_slow_stat().
    struct SlowStat {
        Pending call;
        uint32_t thread = 0;
        uint64_t version = 0;
    };

    // A read(2) whose thread has a page, and is preempted before it takes the size.
    struct SlowRead {
        uint64_t inode = 0;
        uint64_t page = 0;
        uint64_t fill = 0;                  // Inode::fills of that page when the thread took it.
        bool was_cached = false;            // Otherwise the thread has filled the page.
        std::string bytes;                  // Of its page, which gets the writes for as long as it is cached.
        std::optional<std::string> copied;  // What the program got.
    };

    SimKernel(SimCluster& cluster, std::string id, uint64_t seed, bool async_close);
    const std::string& id() const { return id_; }
    void handle(Message message) override;

    uint64_t find(const std::string& path);        // Returns the inode, or 0.
    uint64_t lookups() const { return lookups_; }  // How many the paths of system calls have caused.
    SlowStat begin_slow_stat(uint64_t inode);
    void end_slow_stat(const SlowStat& stat);
    // A chmod(2) whose thread stores the reply after `delay_us`. Only one may be in progress.
    void begin_slow_change(uint64_t inode, uint64_t delay_us);
    void end_slow_change();  // Waits for it.
    // A read(2) at the end of the file asks for the attributes. `done` gets the kernel's size after that, or 0.
    void begin_read_at_end(const File& file, std::function<void(uint64_t size)> done);
    // Opens the file once more without a lookup, and closes it. `done` gets the kernel's size in between.
    void begin_reopen(const File& file, std::function<void(uint64_t size)> done);
    // A read(2) beyond the size, in the two steps below. The thread continues after `delay_us`.
    void begin_slow_read(const File& file, uint64_t page, bool was_cached, uint64_t delay_us);
    void begin_overread(const File& file);  // Only a mount that cannot see threads is asked for the attributes.
    void take_page_slowly(const File& file, uint64_t page, bool was_cached, uint64_t delay_us);  // `file` fills it.
    std::string end_slow_read();  // Waits for it, and returns its bytes.

    File open(const std::string& path, unsigned flags, uint32_t uid = 0, uint32_t mode = 0644);
    pb::StatusCode close(const File& file);
    pb::StatusCode close_duplicate(const File& file);  // As a child process does.
    pb::StatusCode sync(const File& file);
    uint64_t size(const File& file);
    Bytes read(const File& file);                   // All of it, through the page cache.
    std::string read_first_page(const File& file);  // A read within the cached size does not refresh it.
    Bytes read_direct(const File& file, uint64_t offset, uint64_t length);  // O_DIRECT.
    pb::StatusCode write(const File& file, uint64_t offset, const std::string& bytes);
    void write_mapped(const File& file, uint64_t offset, char byte);  // Only dirties the page.
    pb::StatusCode make_directory(const std::string& path, uint32_t mode = 0755);
    std::set<std::string> list(const std::string& path);  // Throws MountViolation if it fails.
    pb::StatusCode remove(const std::string& path);
    pb::StatusCode rename(const std::string& from, const std::string& to);

    // Starts threads that read random pages of a file without zeros, and call fstat(2), until stop_readers().
    void start_readers(const File& file, int count);
    // Starts threads that open such a file, read all of it and close it, as cat does, until stop_readers().
    void start_visitors(const std::string& path, int count);
    // The visits that begin from now on use this path, and must find at least this size.
    void visit_instead(const std::string& path, uint64_t size_min);
    // Throws MountViolation if a call has failed, or if a reader could have seen a zero at any moment.
    void stop_readers();

    // flock(2), or an open file description lock on the whole range.
    Pending begin_lock(const File& file, pb::LockType type, bool is_flock, bool wait);
    pb::StatusCode lock(const File& file, pb::LockType type, bool is_flock, bool wait = false);
    void signal(const Pending& call, pb::Interrupt::Signal kind = pb::Interrupt::FATAL);
    pb::StatusCode await(const Pending& call);
    // What the mount's process does on SIGTERM, up to the unmount. Dirty pages that are left are lost.
    void prepare_unmount();
    // From now on, the mount's actors are replaced before some calls, as by a new process, if they soon come to rest.
    void enable_handovers() { hands_over_ = true; }
    uint64_t handovers() const { return handovers_; }

    uint64_t working_directory = 1;  // Paths begin here. It must stay cached.
    // While it is set, the caller has this signal pending, which the kernel reports with each of its requests.
    std::optional<pb::Interrupt::Signal> pending_signal;
    // Runs between the path walk of an open and its request to the mount, in each attempt.
    std::function<void()> before_open;
    // Runs once, between the reply to the next lookup and the moment at which its thread stores it.
    std::function<void()> before_storing_name;
    // If set, threads compute instead of sleeping between their calls, and have used this much CPU time.
    std::optional<uint64_t> busy_threads_cpu_ms;
    uint64_t hidden_waits = 0;  // How often the mount has waited for readers that it cannot see.
    // Runs once, just before a write takes its page.
    std::function<void()> before_next_write;
    uint64_t write_delay_us = 0;      // Between the reply to a write and the moment at which its thread sets the size.
    bool refuses_inode_lock = false;  // As if the mount's user had no permission to write the file.

 private:
    static constexpr uint64_t kRoot = 1;

    using Name = std::pair<uint64_t, std::string>;
    struct Inode {
        pb::Attributes attributes;
        uint64_t attributes_until_us = 0;
        uint64_t version = 0;  // Of the latest change or invalidation of the attributes.
        uint64_t lookups = 0;
        uint64_t references = 0;  // Entries, open files and path walks.
        uint64_t descriptors = 0;
        std::map<uint64_t, std::string> pages;
        std::map<uint64_t, uint64_t> fills;  // How often each page was read.
        std::set<uint64_t> dirty;
        File writer;                        // Used for writeback.
        std::set<uint64_t> reading;         // Locked pages.
        uint32_t lock_steps = 0;            // That hold the inode lock or wait for it.
        std::optional<uint64_t> write_end;  // Of the write that holds that lock.
    };
    struct Walked {
        pb::StatusCode error = pb::STATUS_OK;
        Name name;           // The last part.
        uint64_t inode = 0;  // 0: the last part is missing.
    };

    using Done = std::function<void(const Message& reply)>;
    using Found = std::function<void(uint64_t inode)>;  // Gets a reference to the inode. 0: the lookup has failed.

    // --- sim_kernel_steps.cc
    void begin_lookup(const Name& name, bool is_own, const Found& found);
    void begin_walk(uint64_t directory, const std::string& path, bool is_own, Found found);
    void open_for_step(const pb::InodeStep& step, const Found& found);
    void run_step(const Message& request);
    void run_lock(uint64_t inode, const Done& done);
    void run_drop(const pb::InodeStep& step, std::function<void()> done);

    // --- sim_kernel_pages.cc
    void later(std::function<void()> next);  // When a thread that is ready gets to run.
    pb::KernelReply wait_for(const std::function<void(Done)>& start);
    void adopt(const pb::KernelReply& reply, uint64_t version, std::function<void()> done);
    void drop_pages(uint64_t inode, uint64_t first, uint64_t last, std::function<void()> done,
                    std::function<void()> on_locked = nullptr);
    void begin_getattr(uint64_t inode, bool is_own, Done done, uint32_t thread = 0);
    void begin_fill(const File& file, uint64_t page, Done done, uint32_t thread = 0);
    void run_reader(const File& file, uint32_t thread, bool stats);
    bool note_reader_failure(const Message& reply);  // Returns whether it is one.
    void run_visitor();
    void after_attributes(uint64_t inode, std::function<void()> next);
    void open_as_visitor(uint64_t inode, uint64_t size_min);
    void read_as_visitor(const File& file, uint64_t page, uint64_t size_min);
    void check_pages(uint64_t inode);

    void try_handover();
    Pending begin(pb::KernelCall call, Payload bytes = {}, Done done = nullptr);
    Message call(pb::KernelCall request, Payload bytes = {});
    uint64_t now_us();  // By the machine's clock.
    void probe_threads(const Message& request);
    void after_reply(const Pending& call, const std::function<void()>& next);
    using Evicted = std::function<void(pb::StatusCode code)>;
    void run_eviction(uint64_t inode, uint64_t page, const Evicted& done);
    void evict_page(uint64_t inode, uint64_t page, uint64_t deadline_us, const Evicted& done);
    bool has_slow_reader(uint64_t inode, uint64_t page);  // If so, the kernel cannot evict that page.
    void await_threads(const pb::InodeStep& step, std::function<void()> done);
    uint64_t until(const pb::KernelReply& reply);
    void set_entry(const Name& name, uint64_t inode);
    void drop_entry(const Name& name);
    void take_entry(const Name& name, const pb::KernelReply& reply, uint64_t version = UINT64_MAX);
    void unreference(uint64_t inode);
    void invalidate_attributes(uint64_t inode);
    pb::StatusCode refresh_attributes(uint64_t inode, uint64_t* size = nullptr);
    pb::StatusCode look_up(const Name& name, uint64_t* inode);
    pb::StatusCode check_permission(uint64_t inode, uint32_t uid, uint32_t wanted);
    Walked walk(const std::string& path, uint32_t uid = 0);
    pb::StatusCode with_retry(const std::function<pb::StatusCode()>& attempt);
    File try_open(const std::string& path, unsigned flags, uint32_t uid, uint32_t mode);
    pb::StatusCode fill_page(const File& file, uint64_t page);
    Pending begin_writeback(uint64_t inode, uint64_t page);
    void write_back(uint64_t inode);
    void invalidate_next();

    SimCluster& cluster_;
    const std::string id_;
    RandomStream random_;
    const bool shows_threads_;
    const bool shows_descriptors_;  // A mount in a container cannot see those of its callers.
    pb::StartMount start_;
    bool hands_over_ = false;
    uint64_t handovers_ = 0;
    uint64_t next_call_ = 1;
    uint32_t thread_ = 0;
    uint32_t depth_ = 0;
    uint32_t next_thread_ = 1000;      // For the calls that overlap with system calls.
    std::multiset<uint32_t> storing_;  // The threads that have not stored their reply yet.
    bool revalidates_ = false;         // The system call is being repeated, and so uses no cached name.
    uint64_t lookups_ = 0;
    std::map<Name, uint64_t> entries_;
    std::map<Name, uint64_t> entries_until_us_;
    std::map<uint64_t, Inode> inodes_;
    std::multiset<uint64_t> locked_directories_;  // By the lookups of uncached names.
    std::deque<Message> invalidations_;
    Pending laundering_;
    bool is_invalidating_ = false;
    uint64_t version_ = 0;
    uint64_t read_inode_ = 0;   // Of the readers. 0: they are to stop.
    std::string visited_path_;  // Empty: the visitors are to stop.
    uint64_t visited_size_min_ = 0;
    int readers_ = 0;
    SlowRead slow_read_;
    std::optional<uint32_t> late_writer_;  // The thread that is in write_delay_us.
    enum class SlowChange : uint8_t { kNone, kAsking, kStoring } slow_change_ = SlowChange::kNone;
    std::string readers_fault_;
};

}  // namespace sandstore
