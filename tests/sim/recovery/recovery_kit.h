// What the tests of forced recovery and salvage share: a simulated cluster with one table, and the disk of a stopped
// node on which a command fails at a chosen operation.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "apps/node/offline_directory.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {

// Throws std::runtime_error with `what` unless `holds`.
void require(bool holds, const std::string& what);
// Runs `run`, and returns the text of the failed requirement or assertion, or "".
std::string failure_of(const std::function<void()>& run);
// The same with an injected bug switched on (runtime/planted.h).
std::string failure_with_bug(const std::string& bug, const std::function<void()>& run);
// The value of an environment variable, or `otherwise`.
uint64_t setting_or(const char* variable, uint64_t otherwise);

class TableSite {
 public:
    static constexpr const char* kClient = "client-1";

    // Starts the nodes and creates the table. The simulator's invariants of the root group are off, because a forced
    // recovery breaks them on purpose; the product's own assertions remain.
    TableSite(int nodes, uint64_t seed, const SimOptions& options);

    SimCluster& cluster() { return cluster_; }
    void start(const std::string& node);
    void await(const std::string& what, const std::function<bool()>& happened);  // For two virtual minutes.
    void change_members(const pb::ChangeMembership& request);                    // Repeats it until it is accepted.
    const pb::RaftConfiguration& members();                                      // Waits for a leader.

    std::optional<std::vector<pb::Group>> list_groups(uint64_t timeout_us);  // Nothing: the root group did not respond.
    void refresh_ranges(uint64_t timeout_us);                                // Keeps the old ones in that case.
    const std::vector<pb::Group>& ranges() const { return ranges_; }

    // Sets the row, or without a value removes it. False: the outcome is unknown.
    bool write(const std::string& key, const std::optional<std::string>& value, uint64_t timeout_us);
    // Returns the value, which is empty if there is no such row. Nothing: the key's range does not serve it.
    std::optional<std::string> read(const std::string& key, uint64_t timeout_us);

 private:
    Message ask_range(const std::string& key, Message request, uint64_t timeout_us);

    SimCluster cluster_;
    std::vector<pb::Group> ranges_;
};

// A copy of a stopped node's disk. One operation of the next command fails.
class FailingDisk {
 public:
    enum class Failure {
        kPowerCut,  // In the middle of the operation. All later ones fail too, until reboot().
        kError,     // The operation fails with EIO and has no effect. Later ones work.
        kNoMemory,  // Likewise with ENOMEM, which is no sign of damage.
    };

    FailingDisk(const SimDisk::Copy& files, uint64_t seed);
    FailingDisk(const FailingDisk&) = delete;
    FailingDisk& operator=(const FailingDisk&) = delete;

    void fail_at(uint64_t operation, Failure failure);  // Counts from 0, and from now.
    bool has_failed() const { return has_failed_; }
    uint64_t operations() const { return disk_.operations(); }  // So far.
    void reboot();                                              // Loses what is not synced. Nothing fails afterwards.
    bool is_listing(uint64_t operation) const { return listings_.contains(operation); }

    // Opens the directory as a command does, and returns "" or the problem. This object must outlive `directory`.
    std::string open(OfflineDirectory* directory);
    SimDisk::Copy files() const { return disk_.copy(); }

 private:
    pb::DiskReply execute(const pb::DiskRequest& request, const Payload& in, Payload* out);
    bool rename_directory(const pb::DiskOperation::Rename& rename);

    SimDisk disk_;
    std::set<uint64_t> listings_;  // The operations that have listed a directory.
    std::optional<uint64_t> operations_left_;
    Failure failure_ = Failure::kError;
    bool has_failed_ = false;
};

}  // namespace sandstore
