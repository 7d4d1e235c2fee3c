// A node's profile: its roles, storage tier, shard limit, zone, rack and host. The root group's configuration records
// the profiles of its members, so every leader knows them, also for members that are down.
#pragma once

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "messages/common.pb.h"
#include "messages/raft.pb.h"
#include "runtime/features.h"
#include "runtime/members.h"

namespace sandstore {

inline constexpr uint32_t kProfilesLevel = feature::kProfiles;

inline bool is_storage_tier(std::string_view name) {
    return name == "hot" || name == "warm" || name == "cold";
}

// Returns the roles as --roles takes them, for example "master,data".
inline std::string roles_text(const pb::NodeProfile& profile) {
    std::string text;
    if (!profile.no_master()) text += ",master";
    if (!profile.no_data()) text += ",data";
    if (!profile.no_coordination()) text += ",coordination";
    return text.empty() ? text : text.substr(1);
}

inline bool has_all_roles(const pb::NodeProfile& profile) {
    return !profile.no_master() && !profile.no_data() && !profile.no_coordination();
}

// Compares what an operator sets with flags.
inline bool have_same_flags(const pb::NodeProfile& a, const pb::NodeProfile& b) {
    return a.no_master() == b.no_master() && a.no_data() == b.no_data() && a.no_coordination() == b.no_coordination() &&
           a.tier() == b.tier() && a.max_shards() == b.max_shards() && a.zone() == b.zone() && a.rack() == b.rack() &&
           a.host() == b.host() && a.metadata_drive() == b.metadata_drive();
}

// Compares everything but the id.
inline bool is_same_profile(const pb::NodeProfile& a, const pb::NodeProfile& b) {
    return have_same_flags(a, b) && a.no_search() == b.no_search();
}

// Returns the default profile if none is recorded. The result is valid as long as `configuration` is.
inline const pb::NodeProfile& profile_of(const pb::RaftConfiguration& configuration, std::string_view node) {
    const auto found = std::ranges::find(configuration.profiles(), node, &pb::NodeProfile::id);
    return found == configuration.profiles().end() ? pb::NodeProfile::default_instance() : *found;
}

// A metadata drive has the data role, but only for table ranges and search shards.
inline bool stores_chunks(const pb::NodeProfile& profile) {
    return !profile.no_data() && !profile.metadata_drive();
}

// Whether the node may hold chunks, and therefore table ranges too.
inline bool is_data_node(const pb::RaftConfiguration& configuration, std::string_view node) {
    return stores_chunks(profile_of(configuration, node)) && (node.empty() || node != configuration.standby());
}

// The members for which is_data_node() holds, including those that are leaving.
inline std::set<std::string> data_nodes_of(const pb::RaftConfiguration& configuration) {
    std::set<std::string> nodes = members_of(configuration);
    nodes.erase(configuration.standby());
    for (const pb::NodeProfile& profile : configuration.profiles()) {
        if (!stores_chunks(profile)) nodes.erase(profile.id());
    }
    return nodes;
}

// The members that may hold table ranges: the data nodes and the metadata drives.
inline std::set<std::string> range_nodes_of(const pb::RaftConfiguration& configuration) {
    std::set<std::string> nodes = members_of(configuration);
    nodes.erase(configuration.standby());
    for (const pb::NodeProfile& profile : configuration.profiles()) {
        if (profile.no_data()) nodes.erase(profile.id());
    }
    return nodes;
}

// Whether some member lacks a role.
inline bool separates_roles(const pb::RaftConfiguration& configuration) {
    return !std::ranges::all_of(configuration.profiles(), has_all_roles);
}

}  // namespace sandstore
