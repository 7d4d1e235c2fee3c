#include "net/message_policy.h"

#include <algorithm>

#include "runtime/message.h"
#include "runtime/names.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

using Body = pb::Envelope::BodyCase;

// Everything that a client may ask, and of whom.
constexpr struct {
    Body body;
    pb::ActorKind actor;
} kClientRequests[] = {
    {Body::kMutation, pb::ACTOR_FILES},          {Body::kQuery, pb::ACTOR_FILES},
    {Body::kAllocateChunks, pb::ACTOR_FILES},    {Body::kChunkPut, pb::ACTOR_CHUNKS},
    {Body::kChunkGet, pb::ACTOR_CHUNKS},         {Body::kClusterStatusRequest, pb::ACTOR_STATUS},
    {Body::kChangeMembership, pb::ACTOR_STATUS}, {Body::kTransferLeadership, pb::ACTOR_STATUS},
    {Body::kRequestSnapshot, pb::ACTOR_STATUS},  {Body::kAllowDeletions, pb::ACTOR_STATUS},
    {Body::kRunRepair, pb::ACTOR_STATUS},        {Body::kChunkList, pb::ACTOR_CHUNKS},
    {Body::kChunkGet, pb::ACTOR_STRIPES},        {Body::kAccessCall, pb::ACTOR_STATUS},
    {Body::kShardCall, pb::ACTOR_SHARDS},        {Body::kCheckPages, pb::ACTOR_SNAPSHOTS},
    {Body::kAccessCall, pb::ACTOR_REQUESTS},
};

enum class Travels {
    kFreely,
    kAsReply,  // Only as the answer to a request.
    kNever,    // Has a meaning inside a node only.
};

// No default: a new body must be given its place here.
Travels between_nodes(Body body) {
    switch (body) {
        case Body::kRequestVote:
        case Body::kVoteReply:
        case Body::kAppendEntries:
        case Body::kAppendReply:
        case Body::kHeartbeat:
        case Body::kHeartbeatReply:
        case Body::kReadIndex:
        case Body::kRaftStatusRequest:
        case Body::kTimeoutNow:
        case Body::kInstallSnapshot:
        case Body::kInstallSnapshotReply:
        case Body::kChangeMembership:
        case Body::kTransferLeadership:
        case Body::kRequestSnapshot:
        case Body::kAllowDeletions:
        case Body::kRunRepair:
        case Body::kMutation:
        case Body::kQuery:
        case Body::kStateHashRequest:
        case Body::kAllocateChunks:
        case Body::kChunkPut:
        case Body::kChunkGet:
        case Body::kChunkList:
        case Body::kChunkDelete:
        case Body::kChunkFetch:
        case Body::kChunkStats:
        case Body::kStripeWrite:
        case Body::kChunkAudit:
        case Body::kClusterStatusRequest:
        case Body::kGroupsAlive:
        case Body::kSplitWanted:
        case Body::kClusterFacts:
        case Body::kGroupsChanged:
        case Body::kGroupFigures:
        case Body::kHandRows:
        case Body::kRowsMoved:
        case Body::kDroppedGroupsFenced:
        case Body::kGroupsCensus:
        case Body::kTableUsage:
        case Body::kShardCall:
        case Body::kShardTrim:
        case Body::kPeerProbe:
            return Travels::kFreely;

        case Body::kRequestFailed:
        case Body::kGroupsReport:
        case Body::kStatusReply:
        case Body::kProposeReply:
        case Body::kReadIndexReply:
        case Body::kRaftStatus:
        case Body::kMembershipChanged:
        case Body::kSnapshotSaved:
        case Body::kMutationResult:
        case Body::kQueryResult:
        case Body::kStateHash:
        case Body::kAllocateChunksReply:
        case Body::kChunkPutReply:
        case Body::kChunkGetReply:
        case Body::kChunkListReply:
        case Body::kChunkAuditReply:
        case Body::kClusterStatus:
        case Body::kRowsTaken:
        case Body::kCheckPages:
        case Body::kShardReply:
        case Body::kAccessReply:
            return Travels::kAsReply;

        case Body::kPropose:  // What is proposed was looked at by the same program (actors/state/known.h).
        case Body::kJobHealth:
        case Body::kBucketTraffic:
        case Body::kScrubRate:
        case Body::kStartPeers:
        case Body::kPeerView:
        case Body::kReportedProblem:
        case Body::kTimerFired:
        case Body::kPeerUp:
        case Body::kPeerDown:
        case Body::kFlush:
        case Body::kDrain:
        case Body::kDiskRequest:
        case Body::kDiskReply:
        case Body::kStartLog:
        case Body::kLogRecovered:
        case Body::kLogWrite:
        case Body::kLogPersisted:
        case Body::kLogRead:
        case Body::kLogRecords:
        case Body::kLogCompact:
        case Body::kLogSpace:
        case Body::kStorageChanged:
        case Body::kUnfinishedWork:
        case Body::kChunksCollected:
        case Body::kRepairTraffic:
        case Body::kRepairState:
        case Body::kConfigurationChanged:
        case Body::kStartSnapshots:
        case Body::kSnapshotsRecovered:
        case Body::kTakeSnapshot:
        case Body::kSnapshotTaken:
        case Body::kReadState:
        case Body::kStatePiece:
        case Body::kDropSnapshot:
        case Body::kSaveSnapshot:
        case Body::kSnapshotRead:
        case Body::kSnapshotBytes:
        case Body::kSnapshotVerify:
        case Body::kSnapshotVerified:
        case Body::kSnapshotReceive:
        case Body::kSnapshotReceived:
        case Body::kRestoreSnapshot:
        case Body::kSnapshotRestored:
        case Body::kReadSection:
        case Body::kSnapshotSection:
        case Body::kStartRaft:
        case Body::kApply:
        case Body::kApplied:
        case Body::kRoleChanged:
        case Body::kStartStateMachine:
        case Body::kStartFiles:
        case Body::kStateMachineReady:
        case Body::kStartChunks:
        case Body::kStartRepairer:
        case Body::kStartMover:
        case Body::kStartStripes:
        case Body::kStartCoder:
        case Body::kCodingPolicy:
        case Body::kCodingReport:
        case Body::kCopiesReport:
        case Body::kEarlierChunks:
        case Body::kLeaderNotes:
        case Body::kClusterView:
        case Body::kStartPoller:
        case Body::kStartNode:
        case Body::kStartTransport:
        case Body::kDuplicateNode:
        case Body::kHttpRequest:
        case Body::kHttpReply:
        case Body::kStartStatus:
        case Body::kBootProgress:
        case Body::kNodeFigures:
        case Body::kStartClient:
        case Body::kClientWrite:
        case Body::kClientWriteReply:
        case Body::kClientRead:
        case Body::kClientReadReply:
        case Body::kClientReadChunk:
        case Body::kClientReadChunkReply:
        case Body::kStartMount:
        case Body::kKernelCall:
        case Body::kKernelReply:
        case Body::kForgetCached:
        case Body::kStartGroups:
        case Body::kHostGroup:
        case Body::kOpenGroupLog:
        case Body::kCloseGroupLog:
        case Body::kGroupsHere:
        case Body::kReplicaState:
        case Body::kResourceLimits:
        case Body::kGroupUsage:
        case Body::kNodeResources:
        case Body::kMemoryStatus:
        case Body::kReleaseLogMemory:
        case Body::kGroupLimits:
        case Body::kRemoveOlderSnapshots:
        case Body::kPageJob:
        case Body::kPageJobDone:
        case Body::kPagesInUse:
        case Body::kCacheShare:
        case Body::kStateDamaged:
        case Body::kDiskAccount:
        case Body::kCollectPages:
        case Body::kReleaseDiskSpace:
        case Body::kStartBalancer:
        case Body::kGroupShape:
        case Body::kHostShard:
        case Body::kShardCopyState:
        case Body::kShardJob:
        case Body::kShardJobDone:
        case Body::kAccessCall:
        case Body::kHello:  // Belongs to the connection, not to an actor.
        case Body::kHelloReply:
        case Body::BODY_NOT_SET:
            return Travels::kNever;
    }
    return Travels::kNever;
}

// Actors that other nodes talk to. Ports are never reached from outside.
bool is_open_to_peers(pb::ActorKind actor) {
    switch (actor) {
        case pb::ACTOR_RAFT:
        case pb::ACTOR_STATE_MACHINE:
        case pb::ACTOR_FILES:
        case pb::ACTOR_CHUNKS:
        case pb::ACTOR_REPAIRER:
        case pb::ACTOR_MOVER:
        case pb::ACTOR_STRIPES:
        case pb::ACTOR_STATUS:
        case pb::ACTOR_GROUPS:
        case pb::ACTOR_BALANCER:
        case pb::ACTOR_SHARDS:
        case pb::ACTOR_PEERS:
            return true;
        default:
            return false;
    }
}

// Replies go to whoever asked; the runtime matches them with the open request.
bool is_actor(pb::ActorKind actor) {
    return actor > pb::ACTOR_NONE && actor < pb::PORT_TRANSPORT;
}

// What backup, restore and fsck need. The other kinds belong to the gateway, or move replicas.
bool is_open_to_clients(const pb::ShardCall& call) {
    const bool is_ping = call.group() == 0 && call.kind() == pb::ShardCall::LOCAL;
    return is_ping || call.kind() == pb::ShardCall::GET || call.kind() == pb::ShardCall::MAINTAIN ||
           call.kind() == pb::ShardCall::WRITE || call.kind() == pb::ShardCall::VERIFY ||
           call.kind() == pb::ShardCall::INSPECT || call.kind() == pb::ShardCall::RECOVER;
}

std::string not_for(const pb::Envelope& envelope, std::string_view sender) {
    return str_cat(sender, " may not send ", body_name(envelope), " to ", actor_name(envelope.to_actor()));
}

}  // namespace

bool is_control_message(const pb::Envelope& envelope) {
    switch (envelope.body_case()) {
        case Body::kRequestVote:
        case Body::kVoteReply:
        case Body::kAppendEntries:
        case Body::kAppendReply:
        case Body::kHeartbeat:
        case Body::kHeartbeatReply:
        case Body::kTimeoutNow:
        case Body::kGroupsAlive:
        case Body::kClusterFacts:
            return true;
        case Body::kPeerProbe:
            return !envelope.peer_probe().over_bulk();
        default:
            return false;
    }
}

// Requests and replies are independent of each other, so their size decides. Messages that form a sequence must stay on
// one connection.
bool is_bulk_message(const pb::Envelope& envelope, size_t payload_bytes) {
    constexpr size_t kSmallMessageBytesMax = 32 << 10;
    if (envelope.chunk_put().has_part() || envelope.has_install_snapshot() || envelope.has_peer_probe()) return true;
    if (envelope.request_id() == 0 && envelope.reply_to() == 0) return false;
    return payload_bytes + envelope.ByteSizeLong() > kSmallMessageBytesMax;
}

std::string refuse_from_client(const pb::Envelope& envelope) {
    if (envelope.has_relay()) return "a client may not send relayed messages";
    if (envelope.reply_to() == 0 && (!envelope.has_shard_call() || is_open_to_clients(envelope.shard_call()))) {
        for (const auto& allowed : kClientRequests) {
            if (allowed.body == envelope.body_case() && allowed.actor == envelope.to_actor()) return "";
        }
    }
    return not_for(envelope, "a client");
}

std::string refuse_from_peer(const pb::Envelope& envelope) {
    const Travels travels = between_nodes(envelope.body_case());
    if (envelope.reply_to() != 0 && travels != Travels::kNever && is_actor(envelope.to_actor())) return "";
    if (envelope.reply_to() == 0 && travels == Travels::kFreely && is_open_to_peers(envelope.to_actor())) return "";
    const bool takes_calls = envelope.to_actor() == pb::ACTOR_REQUESTS || envelope.to_actor() == pb::ACTOR_HOST;
    if (envelope.reply_to() == 0 && envelope.has_access_call() && takes_calls) return "";
    return not_for(envelope, "another node");
}

std::string refuse_from_server(const pb::Envelope& envelope) {
    if (envelope.reply_to() != 0 && between_nodes(envelope.body_case()) != Travels::kNever &&
        is_actor(envelope.to_actor())) {
        return "";
    }
    return not_for(envelope, "a server");
}

bool is_valid_node_id(std::string_view id) {
    if (id.empty() || id.size() > kNodeIdBytesMax) return false;
    return std::all_of(id.begin(), id.end(), [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '_' ||
               c == '-';
    });
}

}  // namespace sandstore
