#include "apps/node/node_checks.h"

#include <algorithm>
#include <string_view>

#include "actors/chunk/chunk_file.h"
#include "actors/cluster/member_record.h"
#include "actors/fs/limits.h"
#include "actors/log/record.h"
#include "actors/log/segment_format.h"
#include "apps/common/modules.h"
#include "net/frame.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint64_t kHeartbeatsPerElection = 5;
constexpr uint32_t kPriorityMax = 100;
constexpr uint64_t kSnapshotPieceMin = 4 << 10;

class Problems {
 public:
    template <typename... Pieces>
    void when(bool wrong, const Pieces&... pieces) {
        if (wrong) found_.push_back(str_cat(pieces...));
    }
    std::vector<std::string> take() { return std::move(found_); }

 private:
    std::vector<std::string> found_;
};

// "host:port" in two; an empty host listens everywhere.
struct Listening {
    explicit Listening(std::string_view address)
        : host(address.substr(0, address.rfind(':'))), port(address.substr(address.rfind(':') + 1)) {}
    bool everywhere() const { return host.empty() || host == "0.0.0.0" || host == "[::]"; }
    bool overlaps(const Listening& other) const {
        return port == other.port && (everywhere() || other.everywhere() || host == other.host);
    }
    std::string_view host;
    std::string_view port;
};

void check_names(const NodeOptions& options, Problems* problems) {
    problems->when(!is_node_name(options.node_id), "bad value \"", options.node_id,
                   "\" for --node-id: expected letters, digits, '-', '_', '.'");
    problems->when(!options.cluster_id.empty() && !is_cluster_name(options.cluster_id), "bad value \"",
                   options.cluster_id, "\" for --cluster-id: expected letters, digits, '-', '_', '.'");
    problems->when(Listening(options.listen).overlaps(Listening(options.http_listen)), "--listen=", options.listen,
                   " and --http-listen=", options.http_listen, ": they need different ports");
}

void check_discovery(const NodeOptions& options, Problems* problems) {
    const bool from_peers = !options.peers.empty();
    const auto others = std::count_if(options.peers.begin(), options.peers.end(),
                                      [&](const pb::Member& peer) { return peer.id() != options.node_id; });
    problems->when(options.single_node && others > 0,
                   "--replicator=noop does not replicate, so --peers may name only this node");
    problems->when(options.single_node && options.join,
                   "--join cannot be used with --replicator=noop, which runs a single node");
    const bool knows_nobody = from_peers && others == 0 && options.masters.empty();
    problems->when(knows_nobody && options.join,
                   "--join needs --peers to name at least one other node of the running cluster");
    const pb::NodeProfile& profile = options.profile;
    problems->when(knows_nobody && profile.no_master() && !options.single_node,
                   "a node without the master role needs a master to join: set --masters, or add one to --peers");
    problems->when(!options.masters.empty() && !profile.no_master(),
                   "--masters is for nodes without the master role: set --roles, or list the masters in --peers");
    problems->when(options.single_node && (profile.no_master() || profile.no_data()),
                   "--replicator=noop runs a single node, which needs the master and data roles");
    problems->when(profile.metadata_drive() && profile.host().empty(),
                   "--metadata-drive needs --host, which names the machine that the drive is in");
    problems->when(profile.metadata_drive() && (profile.no_data() || options.single_node),
                   "--metadata-drive needs the data role, and other nodes to hold the chunks");
}

void check_elections(const NodeOptions& options, Problems* problems) {
    problems->when(options.heartbeat_interval_ms == 0,
                   "--heartbeat-interval=0: followers need heartbeats to detect a leader; use at least 1 ms");
    problems->when(options.election_timeout_ms < kHeartbeatsPerElection * options.heartbeat_interval_ms,
                   "--election-timeout=", options.election_timeout_ms, " is less than ", kHeartbeatsPerElection,
                   " times --heartbeat-interval=", options.heartbeat_interval_ms,
                   ": a slightly late heartbeat would cause an election");
    problems->when(options.election_timeout_max_ms <= options.election_timeout_ms, "the longest election timeout (",
                   options.election_timeout_max_ms, " ms) is not above the shortest (", options.election_timeout_ms,
                   " ms): elections would repeatedly end in split votes");
    problems->when(options.election_priority > kPriorityMax, "--election-priority=", options.election_priority,
                   " is not in 0..", kPriorityMax);
    const bool only_voter = options.peers.size() == 1 && options.peers[0].id() == options.node_id && !options.join &&
                            options.masters.empty();
    problems->when(options.election_priority == 0 && (only_voter || options.single_node),
                   "--election-priority=0 on the only node: there is no other node that could lead instead");
}

void check_replication(const NodeOptions& options, Problems* problems) {
    problems->when(options.append_window == 0, "an append window of 0 messages prevents replication");
    problems->when(options.append_bytes_max == 0, "an append limit of 0 bytes prevents replication");
    problems->when(options.append_bytes_max > options.append_window_bytes, "one append of ", options.append_bytes_max,
                   " bytes is larger than the window of ", options.append_window_bytes,
                   " bytes and could never be sent");
    problems->when(
        std::max<uint64_t>(options.append_bytes_max, kRecordHeaderBytes + kRecordDataBytesMax) > kFramePayloadBytesMax,
        "one append of ", options.append_bytes_max, " bytes does not fit into a frame (", kFramePayloadBytesMax,
        " bytes) and could never be sent");
    problems->when(options.uncommitted_bytes_max < kCommandBytesMax, "the limit of ", options.uncommitted_bytes_max,
                   " uncommitted bytes is less than the largest command (", kCommandBytesMax,
                   " bytes), which would always be rejected");
    problems->when(options.log_cache_bytes < options.append_window_bytes, "a log cache of ", options.log_cache_bytes,
                   " bytes is smaller than the window to one follower (", options.append_window_bytes,
                   " bytes): even up-to-date followers would be served from disk");
}

void check_storage(const NodeOptions& options, Problems* problems) {
    constexpr uint64_t kRecordMax = kSegmentHeaderBytes + kBlockHeaderBytes + kRecordHeaderBytes + kCommandBytesMax;
    problems->when(options.segment_bytes < kRecordMax || options.segment_bytes > kSegmentBytesMax, "log segments of ",
                   options.segment_bytes, " bytes: the largest command with its headers needs ", kRecordMax, ", and ",
                   kSegmentBytesMax, " is the maximum segment size");
    problems->when(
        options.snapshot_log_bytes != 0 && options.snapshot_log_bytes < options.segment_bytes,
        "--snapshot-log-size=", options.snapshot_log_bytes, " is less than a log segment (", options.segment_bytes,
        " bytes): the log is compacted in whole segments, so a snapshot would free nothing (0: on request only)");
    problems->when(
        options.snapshot_piece_bytes < kSnapshotPieceMin || options.snapshot_piece_bytes > kFramePayloadBytesMax,
        "snapshot transfer blocks of ", options.snapshot_piece_bytes, " bytes: the minimum is ", kSnapshotPieceMin,
        ", and the maximum is the frame size (", kFramePayloadBytesMax, ")");
    problems->when(options.copies == 0 || options.copies > kChunkReplicasMax, "--copies=", options.copies,
                   " is not in 1..", kChunkReplicasMax, ", the supported range of the replication factor");
    problems->when(options.single_node && options.copies > 1, "--copies=", options.copies,
                   " with --replicator=noop: a single node stores only one replica");
    problems->when(options.chunk_bytes_max == 0 || options.chunk_bytes_max > kFramePayloadBytesMax,
                   "--chunk-size=", options.chunk_bytes_max, ": a chunk must fit into one frame of ",
                   kFramePayloadBytesMax, " bytes");
}

}  // namespace

std::vector<std::string> node_problems(const NodeOptions& options) {
    Problems problems;
    check_names(options, &problems);
    check_discovery(options, &problems);
    check_elections(options, &problems);
    check_replication(options, &problems);
    check_storage(options, &problems);
    for (const Module* module : modules()) {
        const std::string problem = module->check ? module->check(options) : "";
        problems.when(!problem.empty(), problem);
    }
    return problems.take();
}

}  // namespace sandstore
