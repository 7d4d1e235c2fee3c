// Crafted statuses of a cluster.
#pragma once

#include "messages/cluster.pb.h"
#include "runtime/text.h"

namespace sandstore::status_kit {

// node-1 leads, all are up and equal; each chunk is on three nodes.
inline pb::ClusterStatus cluster_of(int size) {
    pb::ClusterStatus status;
    status.set_leader_id("node-1");
    status.set_term(4);
    for (int i = 1; i <= size; ++i) {
        pb::NodeStatus* node = status.add_nodes();
        node->set_id(str_cat("node-", i));
        node->set_up(true);
        node->set_copies(3);
        node->mutable_chunks()->set_chunk_count(10);
        pb::RaftStatus* raft = node->mutable_raft();
        raft->set_role(i == 1 ? pb::RoleChanged::LEADER : pb::RoleChanged::FOLLOWER);
        raft->set_leader_id("node-1");
        raft->set_applied_index(5000);
        raft->set_commit_index(5000);
        raft->set_last_index(5000);
        for (int voter = 1; voter <= size; ++voter) {
            raft->mutable_configuration()->add_voters(str_cat("node-", voter));
        }
    }
    pb::CopiesReport* report = status.mutable_nodes(0)->mutable_copies_report();
    report->set_rounds(1);
    report->set_current(true);
    report->set_chunks(10);
    report->set_copies(3);
    for (int i = 1; i <= size; ++i) {
        pb::CopiesReport::Node* node = report->add_nodes();
        node->set_node_id(str_cat("node-", i));
        node->set_counted(true);
        node->set_places(10);
    }
    return status;
}

inline pb::CopiesReport& report_of(pb::ClusterStatus& status) {
    return *status.mutable_nodes(0)->mutable_copies_report();
}

// Also the leader has seen it go, and counted again.
inline void take_down(pb::ClusterStatus& status, int node) {
    report_of(status).mutable_nodes(node - 1)->set_counted(false);
    status.mutable_nodes(node - 1)->set_up(false);
    status.mutable_nodes(node - 1)->clear_raft();
}

}  // namespace sandstore::status_kit
