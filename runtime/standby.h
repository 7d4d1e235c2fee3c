// The standby is the second node of a cluster of two (pb::RaftConfiguration.standby). It gets a copy of all data in the
// background. It has no vote, and no request is sent to its copies or waits for them.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "messages/fs.pb.h"
#include "messages/raft.pb.h"
#include "messages/table.pb.h"

namespace sandstore {

// Returns the standby if it is to get copies, and otherwise "": there is none, it is draining, it lacks the data role,
// or the cluster's feature level is too low.
std::string standby_with_copies(const pb::RaftConfiguration& root);

// Returns the node's replica of the group or its standby copy; null if it has neither.
const pb::GroupReplica* copy_on(const pb::Group& group, std::string_view node);

// Returns the group's replicas, followed by its standby copy if it has one.
std::vector<pb::GroupReplica> replicas_and_standby(const pb::Group& group);

// Asks the root group for QueryResult.absent_chunks and QueryResult.blocks. Its cost does not grow with the chunks.
pb::Query standby_backlog_query(const std::string& standby);

// Removes the standby from a place that is given to a reader, unless it has the only replica.
void hide_standby(const std::string& standby, pb::ChunkPlace* place);

inline bool is_standby_phase(pb::GroupReplica::Phase phase) {
    return phase == pb::GroupReplica::STANDBY_COMES || phase == pb::GroupReplica::STANDBY ||
           phase == pb::GroupReplica::STANDBY_GOES;
}

}  // namespace sandstore
