// Roles for working on the cluster itself, as policy documents like any others. Who has none of them may do nothing of
// the kind: that is the default.
//
//   reader     sees how the cluster is
//   operator   also does what keeps it well and can be undone
//   admin      everything, also what may lose data or cannot be taken back
#pragma once

#include <span>
#include <string_view>

namespace sandstore {

// Guards direct access to the tables of buckets, and every request that has no action of its own. It bypasses S3
// policies and object lock, so only a statement that spells it out allows it: no wildcard and no NotAction does.
inline constexpr std::string_view kInternalAction = "cluster:Internal";

// An operation on the cluster; its resource is "*", or what it is about: arn:aws:cluster:::node/node-1.
struct ClusterAction {
    std::string_view name;     // "cluster:AddNode"
    std::string_view command;  // What people type for it: "cluster add"
};

struct ClusterRole {
    std::string_view name;
    std::string_view document;  // For parse_policy().
};

std::span<const ClusterAction> cluster_actions();
std::span<const ClusterRole> cluster_roles();

}  // namespace sandstore
