// The data directory of a node that does not run: for commands that look at it, or change whose it is. Holds the
// directory's lock, so that no node starts on it meanwhile. Log and snapshots are read by the code with which a node
// reads them, and nothing of them is written.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "actors/log/log_index.h"
#include "actors/log/record.h"
#include "messages/cluster.pb.h"
#include "runtime/disk/disk_files.h"

namespace sandstore {

// What a directory knows of its cluster's log.
struct OfflineLog {
    uint64_t term = 0;
    uint64_t last_index = 0;  // 0: it holds nothing.
    uint64_t last_term = 0;
    uint64_t snapshot_index = 0;
    pb::RaftConfiguration configuration;  // In force: the newest one.
    LogIndex entries;
    std::string directory;
};

class OfflineDirectory {
 public:
    using Disk = std::function<pb::DiskReply(const pb::DiskRequest& request, const Payload& in, Payload* out)>;

    // Empty: it is locked and its identity read. Else why not, and what to do.
    [[nodiscard]] std::string open(const std::string& path);
    [[nodiscard]] std::string open_unlocked(const std::string& path);  // For reading while the node may be running.
    [[nodiscard]] std::string open_on(Disk disk, const std::string& path);  // Any disk; `path` is only for messages.
    const pb::Identity& identity() const { return identity_; }
    const Disk& disk() const { return disk_; }

    [[nodiscard]] std::string read_log(OfflineLog* log);  // The replicator module defines it.
    [[nodiscard]] std::string read_entry(const OfflineLog& log, uint64_t index, Record* record);
    // The entries of a table's group after an index, from the log that these groups share.
    [[nodiscard]] std::string read_group_entries(uint32_t group, uint64_t after, std::vector<Record>* records);
    // The intact snapshots in a folder of the directory, newest first. `has_damaged`, if given, is set to whether
    // others are damaged or unreadable.
    [[nodiscard]] std::string read_snapshots(std::string_view folder, std::vector<pb::SnapshotMeta>* found,
                                             bool* has_damaged = nullptr);
    // Atomically, and durable when it returns.
    [[nodiscard]] std::string write_identity(const pb::Identity& identity);
    // Renames a directory in it, which need not be there; *name is what it is called then, empty when there was none.
    [[nodiscard]] std::string set_aside(std::string_view directory, std::string* name);
    // Renames the markers of all table replicas, so that the node neither starts nor deletes a replica before it has
    // compared it with the recovered root log (actors/groups/group_marks.h). `founding` is the incarnation that ends.
    [[nodiscard]] std::string set_replicas_aside(const std::string& founding);

 private:
    pb::StartLog start_of_log(std::string_view directory) const;
    std::string read_raft_log(OfflineLog* log);

    std::unique_ptr<DiskFiles> files_;  // Null after open_on() alone.
    Disk disk_;
    pb::Identity identity_;
};

}  // namespace sandstore
