// Which lane a message takes, and what happens to it when the receiver's mailbox is full.
#pragma once

#include "messages/envelope.pb.h"

namespace sandstore {

enum class Lane { kControl, kData };

enum class FullPolicy {
    kReject,  // The sender gets RESOURCE_EXHAUSTED. For requests.
    kDrop,    // Lost and counted; its protocol sends again.
    kAccept,  // Never refused: its sender bounds how many there are.
};

// Control: short and urgent: votes, heartbeats, timers, completions. They overtake data, except that up to 16 waiting
// data messages join the control lane after a slice that ends with a timer.
constexpr Lane lane_of(pb::Envelope::BodyCase body) {
    switch (body) {
        case pb::Envelope::kTimerFired:
        case pb::Envelope::kRequestFailed:
        case pb::Envelope::kPeerUp:
        case pb::Envelope::kPeerDown:
        case pb::Envelope::kStartPeers:
        case pb::Envelope::kPeerProbe:
        case pb::Envelope::kPeerView:
        case pb::Envelope::kDrain:
        case pb::Envelope::kDiskReply:
        case pb::Envelope::kLogPersisted:
        case pb::Envelope::kRequestVote:
        case pb::Envelope::kVoteReply:
        case pb::Envelope::kHeartbeat:
        case pb::Envelope::kHeartbeatReply:
        case pb::Envelope::kClusterFacts:
        case pb::Envelope::kGroupsAlive:
        case pb::Envelope::kAppendReply:
        case pb::Envelope::kDuplicateNode:
        case pb::Envelope::kTimeoutNow:
        case pb::Envelope::kInstallSnapshotReply:
        case pb::Envelope::kLogSpace:
            return Lane::kControl;
        default:
            return Lane::kData;
    }
}

constexpr FullPolicy full_policy_of(pb::Envelope::BodyCase body) {
    switch (body) {
        case pb::Envelope::kMutation:
        case pb::Envelope::kQuery:
        case pb::Envelope::kAllocateChunks:
        case pb::Envelope::kPropose:
        case pb::Envelope::kReadIndex:
        case pb::Envelope::kChunkPut:
        case pb::Envelope::kChunkGet:
        case pb::Envelope::kChunkList:
        case pb::Envelope::kChunkAudit:
        case pb::Envelope::kClusterStatusRequest:
        case pb::Envelope::kClientRead:
        case pb::Envelope::kClientWrite:
        case pb::Envelope::kChangeMembership:
        case pb::Envelope::kTransferLeadership:
        case pb::Envelope::kRequestSnapshot:
        case pb::Envelope::kAllowDeletions:
        case pb::Envelope::kRunRepair:
        case pb::Envelope::kHandRows:
        case pb::Envelope::kCheckPages:
            return FullPolicy::kReject;
        case pb::Envelope::kAppendEntries:
        case pb::Envelope::kChunkStats:
        case pb::Envelope::kInstallSnapshot:
        case pb::Envelope::kChunksCollected:
            return FullPolicy::kDrop;
        default:
            return FullPolicy::kAccept;
    }
}

}  // namespace sandstore
