#include "services/policy/roles.h"

namespace sandstore {

namespace {

constexpr ClusterAction kActions[] = {
    {"cluster:GetStatus", "status"},
    {"cluster:GetGroups", "cluster groups"},
    {"cluster:GetQuota", "quota show"},
    {"cluster:GetChunks", "fsck"},
    {"cluster:AddNode", "cluster add"},
    {"cluster:PromoteNode", "cluster promote"},
    {"cluster:DemoteNode", "cluster demote"},
    {"cluster:DrainNode", "cluster drain"},
    {"cluster:RejoinNode", "cluster rejoin"},
    {"cluster:Rebalance", "cluster rebalance"},
    {"cluster:TransferLeadership", "cluster transfer"},
    {"cluster:TakeSnapshot", "cluster snapshot"},
    {"cluster:Repair", "fsck --repair"},
    {"cluster:SetQuota", "quota set"},
    {"cluster:ListMounts", "cluster mounts"},
    {"cluster:EvictMount", "cluster evict"},
    {"cluster:RemoveNode", "cluster remove"},
    {"cluster:RecoverTables", "cluster recover-tables"},
    {"cluster:AllowDeletions", "cluster allow-deletions"},
    {"cluster:RaiseFeatures", "cluster raise-features"},
    {"cluster:ListRequests", "requests"},
    {"cluster:Backup", "backup create"},
};

// The operator's actions are named one by one: what is new belongs to admins until somebody decides otherwise.
constexpr ClusterRole kRoles[] = {
    {"reader", R"({
  "Version": "2012-10-17",
  "Id": "reader",
  "Statement": [
    {"Sid": "See", "Effect": "Allow", "Action": "cluster:Get*", "Resource": "*"}
  ]
})"},
    {"operator", R"({
  "Version": "2012-10-17",
  "Id": "operator",
  "Statement": [
    {"Sid": "See", "Effect": "Allow", "Action": "cluster:Get*", "Resource": "*"},
    {"Sid": "Keep", "Effect": "Allow", "Resource": "*",
     "Action": ["cluster:AddNode", "cluster:PromoteNode", "cluster:DemoteNode", "cluster:DrainNode",
                "cluster:RejoinNode", "cluster:Rebalance", "cluster:TransferLeadership", "cluster:TakeSnapshot",
                "cluster:Repair", "cluster:SetQuota", "cluster:ListMounts", "cluster:EvictMount"]}
  ]
})"},
    {"admin", R"({
  "Version": "2012-10-17",
  "Id": "admin",
  "Statement": [
    {"Sid": "All", "Effect": "Allow", "Action": ["cluster:*", "cluster:Internal"], "Resource": "*"}
  ]
})"},
};

}  // namespace

std::span<const ClusterAction> cluster_actions() {
    return kActions;
}

std::span<const ClusterRole> cluster_roles() {
    return kRoles;
}

}  // namespace sandstore
