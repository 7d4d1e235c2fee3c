#include "actors/placement/chunk_nodes.h"

#include <algorithm>
#include <utility>

#include "runtime/members.h"
#include "runtime/node_profile.h"

namespace sandstore {

ChunkNodes::Node* ChunkNodes::known_or_new(std::string_view node) {
    const auto found = nodes_.find(node);
    if (found != nodes_.end()) return &found->second;
    if (nodes_.size() >= kNodesKeptMax) return nullptr;
    return &nodes_[std::string(node)];
}

void ChunkNodes::set_members(const pb::ClusterView& view) {
    if (view.members().empty()) return;
    for (auto& [id, node] : nodes_) node.is_listed = false;
    for (const pb::Member& member : view.members()) {
        Node& node = nodes_[member.id()];
        node.is_listed = true;
        node.address = member.address();
    }
    labels_.set_view(view);
    decide_members();
}

void ChunkNodes::set_configuration(const pb::RaftConfiguration& configuration) {
    labels_.set_configuration(configuration);
    has_configuration_ = !configuration.voters().empty();
    for (auto& [id, node] : nodes_) node.is_configured = node.is_leaving = false;
    for (const std::string& id : members_of(configuration)) nodes_[id].is_configured = true;
    for (const std::string& id : configuration.leaving()) nodes_[id].is_leaving = true;
    if (!configuration.standby().empty()) nodes_[configuration.standby()].is_leaving = true;
    for (const pb::NodeProfile& profile : configuration.profiles()) {
        if (!stores_chunks(profile)) nodes_[profile.id()].is_leaving = true;  // Whatever it still holds moves away.
    }
    for (const pb::RaftMember& member : configuration.addresses()) {
        Node& node = nodes_[member.id()];
        if (!node.is_listed) node.address = member.address();
    }
    decide_members();
}

void ChunkNodes::decide_members() {
    Locations members;
    for (auto& [id, node] : nodes_) {
        relabel(id, &node);
        node.is_member =
            has_configuration_ ? node.is_configured && !node.is_leaving && !node.address.empty() : node.is_listed;
        if (node.is_member) members.push_back({id, node.zone, node.rack, node.host});
    }
    member_count_ = members.size();
    domains_ = FailureDomains(members);
    // Whether a node is up is kept: it may become a member again, and the transport will not tell twice. One that left
    // is still asked for the chunks that it holds, as long as it is there.
    std::erase_if(nodes_, [](const auto& entry) {
        const Node& node = entry.second;
        return !node.is_member && !node.is_configured && !node.is_listed && !node.is_up;
    });
}

bool ChunkNodes::relabel(std::string_view id, Node* node) {
    NodeLabels::Labels labels = labels_.of(id);
    if (labels.zone == node->zone && labels.rack == node->rack && labels.host == node->host) return false;
    node->zone = std::move(labels.zone);
    node->rack = std::move(labels.rack);
    node->host = std::move(labels.host);
    ++labels_version_;
    return true;
}

Location ChunkNodes::location_of(std::string_view node) const {
    const auto found = nodes_.find(node);
    if (found == nodes_.end()) return {node, "", ""};
    return {found->first, found->second.zone, found->second.rack, found->second.host};
}

void ChunkNodes::set_up(std::string_view node, bool up) {
    Node* known = known_or_new(node);
    if (known != nullptr) known->is_up = up;
}

void ChunkNodes::set_stats(const pb::ChunkStats& stats) {
    labels_.set_reported(stats);
    if (member_count_ > 0 && !nodes_.contains(stats.node_id())) return;
    Node* node = known_or_new(stats.node_id());
    if (node == nullptr) return;
    node->has_stats = true;
    node->takes_writes = stats.problem().empty();
    node->has_full_index = stats.chunk_count_max() != 0 && stats.chunk_count() >= stats.chunk_count_max();
    node->takes_parts = stats.takes_parts();
    node->chunk_bytes = stats.chunk_bytes();
    node->disk_total_bytes = stats.disk_total_bytes();
    node->disk_free_bytes = stats.disk_free_bytes();
    node->disk_reserve_bytes = stats.disk_reserve_bytes();
    node->promised_bytes = 0;
    if (relabel(stats.node_id(), node) && node->is_member) decide_members();
}

void ChunkNodes::promise(std::string_view node, uint64_t chunk_bytes) {
    nodes_.find(node)->second.promised_bytes += chunk_bytes;
}

std::string_view ChunkNodes::address_of(std::string_view node) const {
    const auto found = nodes_.find(node);
    return found == nodes_.end() ? std::string_view() : std::string_view(found->second.address);
}

uint32_t ChunkNodes::copies_of(uint32_t wanted) const {
    return member_count_ == 0 ? wanted : std::min(wanted, static_cast<uint32_t>(member_count_));
}

bool ChunkNodes::all_take_parts(const pb::ChunkPlace& place) const {
    return std::ranges::all_of(place.replicas(), [this](const std::string& id) {
        const auto found = nodes_.find(id);
        return found != nodes_.end() && found->second.takes_parts;
    });
}

uint64_t ChunkNodes::disk_total_bytes() const {
    uint64_t sum = 0;
    for (const auto& [id, node] : nodes_) sum += node.is_member ? node.disk_total_bytes : 0;
    return sum;
}

uint64_t ChunkNodes::disk_free_bytes() const {
    uint64_t sum = 0;
    for (const auto& [id, node] : nodes_) sum += node.is_member ? node.disk_free_bytes : 0;
    return sum;
}

UsableCapacity ChunkNodes::usable_capacity() const {
    UsableCapacity capacity;
    for (const auto& [id, node] : nodes_) {
        if (!node.is_member) continue;
        capacity.add(node.is_up ? node.disk_total_bytes : 0, node.disk_free_bytes, node.disk_reserve_bytes,
                     {node.zone, node.rack, node.host});
    }
    return capacity;
}

}  // namespace sandstore
