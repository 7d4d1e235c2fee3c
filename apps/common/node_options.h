// How one node is to run: what the command line says, and what nobody has wanted to set yet.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/raft/election_timing.h"
#include "actors/status/status_timeouts.h"
#include "messages/chunk.pb.h"
#include "messages/common.pb.h"

namespace sandstore {

class Security;
struct FaultPoints;

enum class IdentityUse { kOff, kOptional, kRequired };

struct NodeOptions {
    std::string node_id;
    std::string cluster_id;                      // Empty: from discovery.
    std::string new_cluster_id;                  // For a new cluster that has no other name. Empty: derive one.
    std::string listen;                          // Peers and clients.
    std::string http_listen;                     // Health, metrics, status.
    std::string etcd_api_listen;                 // The etcd gateway. Empty: off.
    std::string etcd_api_address;                // What it advertises: host:port, or :port for the node's own host.
    std::string search_listen;                   // The search API. Empty: off.
    std::string search_address;                  // What it advertises, as etcd_api_address.
    std::string s3_address;                      // The same for S3. Empty: off.
    std::string s3_region;                       // That S3 requests are signed for.
    std::string data_directory;                  // Made when missing.
    std::vector<std::string> chunk_directories;  // One for each disk. Empty: chunks stand in the data directory.
    bool keeps_copy_on_write = false;            // On btrfs.
    std::string trace_file;                      // Empty: none.
    bool trace_content = false;                  // File data too.
    bool debug_faults = false;                   // POST /debug/faults makes disk and clock misbehave.
    const FaultPoints* faults = nullptr;         // What they suffer now; Node sets it, for its disks.
    std::vector<pb::Member> peers;               // Static discovery; empty: etcd is asked.
    std::vector<std::string> etcd_endpoints;
    uint64_t poll_interval_ms = 2'000;
    bool single_node = false;    // The NoOp replicator instead of Raft.
    bool join = false;           // A new node of a cluster that runs already.
    bool ask_to_rejoin = false;  // A voter that lost its storage waits for an operator.
    bool auto_join = false;      // On the leader: nodes that appear in etcd become learners, or hosts.
    uint32_t voters = 5;         // Later members are hosts: they have no log of the first group.

    pb::NodeProfile profile;           // Roles, storage tier and shard limit.
    bool has_search = true;            // The build has the search engine; otherwise the node gets no shard data.
    std::vector<std::string> masters;  // Addresses through which a node without the master role joins.
    std::string address;  // Where other nodes reach this one if `peers` omits it. Empty: it must be listed.
    bool rejoins_after_removal = false;
    bool was_member = false;    // See pb::StartNode.
    bool may_stand_by = false;  // See pb::RaftConfiguration.standby.

    IdentityUse identities = IdentityUse::kOff;
    bool insecure = false;                // That there are none is meant.
    bool open_to_all = false;             // Other machines reach it, and nobody is asked who they are.
    bool open_metrics = true;             // They need no key.
    std::vector<std::string> http_hosts;  // Names with dots under which the HTTP port is reached.

    std::shared_ptr<Security> https;  // Of the HTTP, S3, search and website ports. Null: no HTTPS.

    std::optional<uint64_t> shutdown_delay_us;                 // Nothing: as long as the load balancers need.
    uint32_t status_timeout_ms = kStatusNodeTimeoutDefaultMs;  // For each other node's part of a cluster status.

    uint64_t election_timeout_ms = kElectionTimeoutDefaultMs;  // Of each election, drawn from here
    uint64_t election_timeout_max_ms = longest_election_timeout_ms(kElectionTimeoutDefaultMs);  // to here.
    uint64_t heartbeat_interval_ms = kHeartbeatIntervalDefaultMs;
    uint32_t election_priority = 50;  // 0: leads only as a last resort.
    bool lease_reads = false;
    uint32_t append_window = 16;
    uint64_t append_window_bytes = 8 << 20;
    uint64_t append_bytes_max = 1 << 20;
    uint64_t uncommitted_bytes_max = 64 << 20;
    uint64_t log_cache_bytes = 64 << 20;
    uint64_t segment_bytes = 16 << 20;
    uint64_t snapshot_log_bytes = 256 << 20;  // Log since the last snapshot. 0: only on request.
    uint64_t snapshot_piece_bytes = 1 << 20;
    uint64_t disk_reserve_bytes = 256 << 20;  // Less on a small disk. 0: none.
    uint64_t volume_bytes = 1 << 30;          // Of the files that chunks stand in.
    uint64_t range_bytes_max = 512 << 20;     // Of a table: one that is larger is split. 0: it is not.
    uint64_t range_rows_max = 0;
    uint32_t vacuum_percent = 30;            // A volume with more garbage than this is rewritten. 0: none ever is.
    uint64_t vacuum_bytes_per_s = 64 << 20;  // How fast at most. 0: as fast as it goes.
    uint64_t scrub_bytes_per_s = 1 << 20;    // How fast all chunks are verified in the background. 0: they are not.
    bool scrub_auto = true;                  // That is only the minimum (actors/log/scrub_rate.h).
    bool chunks_on_disk = true;

    std::optional<uint64_t> memory_limit_bytes;  // Absent: what the system grants the process.
    std::optional<uint64_t> state_memory_bytes;  // Absent: derived from the system's limits. 0: no limit.
    std::optional<uint64_t> state_cache_bytes;   // Absent: derived from that limit.
    bool pages_state = true;
    bool reads_damaged_state = false;
    std::optional<uint64_t> s3_inline_memory_bytes;  // Absent: no limit on this node.
    std::string default_dialect;                     // As in pb::StartFiles.

    uint32_t copies = 3;  // Of each chunk; of as many nodes as there are when they are fewer.
    pb::PlacementStrategy placement = pb::PLACEMENT_LOAD;
    uint64_t chunk_bytes_max = 8 << 20;
    uint64_t inline_bytes_max = 4096;          // Of content that clients put into the log itself. 0: none.
    uint64_t memory_budget_bytes = 256 << 20;  // That clients may make the node hold.
    uint64_t spin_us = 0;                      // Loop and log's disk thread look for more before they sleep.
    size_t io_threads = 0;                     // 0: the event loop does their work.
    uint64_t chunk_index_bytes = 0;            // Memory limit of the chunk index. 0: none.
    uint64_t code_after_us = 3600'000'000;   // A file that has not changed for so long is coded, where it is asked for.
    uint64_t repair_delay_us = 600'000'000;  // A node away for longer gets its chunks' copies made elsewhere.
    uint64_t host_repair_delay_us = 14'400'000'000;  // Likewise, while all nodes of its host are down.
    uint64_t repair_interval_us = 10'000'000;        // Between rounds of the chunk audit, repair and erasure coding.
    uint64_t repair_bytes_per_s = 64 << 20;          // Of copies, to each node that gets some. 0: no limit.
    bool repair_auto = true;                         // That is only the minimum (actors/chunk/repair_budget.h).
    uint64_t link_bytes_per_s = 0;                   // Of the interface that peers reach. 0: unknown.
    uint64_t rebalance_after_us = 3600'000'000;      // Of imbalance, before a rebalance starts. 0: never.
};

}  // namespace sandstore
