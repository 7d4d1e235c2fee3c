// The decisions of a host's supervisor (drive_supervisor.h): events in, actions out. No I/O, no clock and no
// randomness, so tests/unit/apps/supervisor_core_test.cc can drive it with generated faults.
//
// Each directory has one child process at a time. The child inspects the drive until DriveSet admits it, and then runs
// its node. A child that ends or hangs is replaced.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "apps/minio/drive_set.h"
#include "runtime/logging.h"

namespace sandstore {

// As in apps/gateways/drive_link.h.
struct DriveHeartbeat {
    bool is_ready = false;
    bool has_hung_disk = false;
    bool is_drained = false;
    bool is_removed = false;               // The node has seen its own removal.
    std::optional<ClusterNews> news = {};  // The committed members,
    uint64_t news_index = 0;               // as of this entry of the root log.
};

struct SupervisorAction {
    enum class Kind : uint8_t {
        kSpawn,       // Start a child for `drive`.
        kDismiss,     // Close its link and kill it. Report nothing more about that child.
        kStop,        // Have its node shut down gracefully.
        kMarkAll,     // Mark every drive as new. With all marks before the first label, a creation can resume.
        kCreateKeys,  // Call on_keys() with what completed_keys() makes of keys().
        kUseKeys,     // Give the nodes keys(). If they replace others, call restart_nodes().
        kAdmit,       // Have the child store `label` and run its node.
        kRelabel,     // Have it store `label`.
        kGreet,       // Ask the other hosts, and call on_greetings().
        kLog,         // `text` about `drive`, with `detail` under the name `field`.
    };

    Kind kind = Kind::kLog;
    size_t drive = 0;
    DriveLabel label = {};
    LogLevel level = LogLevel::kInfo;
    std::string text = {};
    std::string field = {};
    std::string detail = {};
};

class SupervisorCore {
 public:
    enum class Step : uint8_t { kEnded, kInspecting, kStarting, kRunning, kStopping };

    explicit SupervisorCore(HostWishes wishes);

    // `now_us` counts from the start, and leaves out pauses of the whole machine. Call it before the other events.
    void set_time(uint64_t now_us) { now_us_ = now_us; }
    void on_contents(size_t drive, DriveContents contents);
    void on_heartbeat(size_t drive, const DriveHeartbeat& heartbeat);
    void on_ended(size_t drive, const std::string& how);  // Also if the child could not be started.
    void on_greetings(std::vector<HostGreeting> greetings);
    void on_keys(const HostKeys& keys) { set_.note_keys(keys); }
    void restart_nodes();

    // Returns what to do now, in order. Throws std::runtime_error if the server must exit.
    std::vector<SupervisorAction> decide();

    const DriveSet& drives() const { return set_; }
    Step step(size_t drive) const { return drives_[drive].step; }
    bool is_hung(size_t drive) const;
    bool is_drained(size_t drive) const { return drives_[drive].is_drained; }

    // Whether clients are served. They keep their connections, so the first node to be ready must not get them all.
    bool is_open() const { return is_open_; }
    bool is_unavailable() const;  // No node will serve a client for now, so the supervisor responds itself.
    // The drives whose nodes are fittest for a connection, in turn from `first`.
    std::vector<size_t> fittest(size_t first) const;

    struct Offline {
        std::string reason;
        std::string node;  // That last ran there. Empty: unknown.
    };
    std::map<std::string, Offline> offline() const;  // By directory.

 private:
    enum class Fitness : uint8_t { kNone, kLate, kResponsive, kReady };
    struct Drive {
        Step step = Step::kEnded;
        uint64_t heard_us = 0;            // With kEnded: when to start again.
        uint32_t failures = 0;            // Since its node was last ready.
        std::optional<DriveLabel> label;  // With which its node was last started.
        uint64_t quiet_until_us = 0;      // Until then, its node's start is not reported as a fault of the drive.
        bool is_ready = false;
        bool has_hung_disk = false;
        bool is_drained = false;
        bool is_removed = false;
        bool is_retired = false;
        std::string problem = "it has not responded yet";  // Why it is offline. It lasts until its node is ready.
    };

    Fitness fitness(const Drive& drive) const;
    size_t ready_nodes() const;
    size_t drives_in_use() const;
    void add(SupervisorAction::Kind kind, size_t drive = 0, DriveLabel label = {});
    void set_problem(size_t drive, const std::string& problem);
    void reset(size_t drive);
    void stop(size_t drive);
    void supervise(size_t drive);
    void check_failures() const;
    void admit(size_t drive);
    void follow_record(size_t drive);
    void greet_if_due();
    void open_if_due();

    const std::vector<std::string> paths_;
    const bool is_listed_;
    DriveSet set_;
    std::vector<Drive> drives_;
    std::vector<SupervisorAction> actions_;
    uint64_t now_us_ = 0;
    std::optional<uint64_t> first_admission_us_;
    std::optional<uint64_t> greeted_us_ = 0;  // When the last round ended. Nothing: one is in progress.
    uint64_t served_us_ = 0;                  // When a node was last ready.
    uint64_t news_index_ = 0;
    HostKeys used_keys_;
    bool is_open_ = false;
    bool has_served_ = false;
};

}  // namespace sandstore
