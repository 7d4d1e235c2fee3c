#include "runtime/standby.h"

#include <algorithm>

#include "runtime/features/membership.h"
#include "runtime/node_profile.h"

namespace sandstore {

std::string standby_with_copies(const pb::RaftConfiguration& root) {
    const std::string& standby = root.standby();
    const bool gets_copies = root.feature_level() >= feature::kStandbyCopies &&
                             stores_chunks(profile_of(root, standby)) &&
                             std::ranges::count(root.leaving(), standby) == 0;
    return gets_copies ? standby : "";
}

const pb::GroupReplica* copy_on(const pb::Group& group, std::string_view node) {
    const auto replica = std::ranges::find(group.replicas(), node, &pb::GroupReplica::node);
    if (replica != group.replicas().end()) return &*replica;
    return group.has_standby() && group.standby().node() == node ? &group.standby() : nullptr;
}

std::vector<pb::GroupReplica> replicas_and_standby(const pb::Group& group) {
    std::vector<pb::GroupReplica> copies(group.replicas().begin(), group.replicas().end());
    if (group.has_standby()) copies.push_back(group.standby());
    return copies;
}

pb::Query standby_backlog_query(const std::string& standby) {
    pb::Query query;
    pb::ChunksOfNode& chunks = *query.mutable_chunks_of_node();
    chunks.set_every_node(true);
    chunks.set_only_blocks(true);
    chunks.set_count_absent_from(standby);
    return query;
}

void hide_standby(const std::string& standby, pb::ChunkPlace* place) {
    if (standby.empty()) return;
    const auto hide_in = [&standby](google::protobuf::RepeatedPtrField<std::string>* nodes) {
        const auto found = std::ranges::find(*nodes, standby);
        if (found != nodes->end() && nodes->size() > 1) nodes->erase(found);
    };
    hide_in(place->mutable_replicas());
    if (!place->has_stripe()) return;
    for (pb::Stripe::Part& part : *place->mutable_stripe()->mutable_parts()) hide_in(part.mutable_nodes());
}

}  // namespace sandstore
