// Balancer: chooses the first replicas of a new search shard, and of a new table if the cluster has a promise
// (runtime/tolerance.h) or not every member is a data node. The FileService asks, and then proposes the table with
// that choice.
//
// The votes of a new group are bound to the storage of its first replicas. The root configuration has the storage ids
// of its voters; other nodes are asked for theirs, once for each connection.
#include <algorithm>
#include <set>
#include <utility>

#include "actors/groups/balancer.h"
#include "actors/placement/shard_plan.h"
#include "actors/table/search_tables.h"
#include "runtime/member_directories.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "runtime/tolerance.h"

namespace sandstore {

void Balancer::on_make_table(Creation creation, Context& context) {
    if (!settings_ || !leads_) {
        return refuse(creation.asker, pb::STATUS_NOT_LEADER, "this node is not the leader", context);
    }
    pb::Group group;
    if (const pb::Status status = choose_first_replicas(creation.table, &group, context);
        status.code() != pb::STATUS_OK) {
        return refuse(creation.asker, status.code(), status.message(), context);
    }
    for (const pb::GroupReplica& replica : group.replicas()) {
        const uint64_t storage = storage_of(replica.node());
        if (storage == 0) return wait_for_storage(replica.node(), std::move(creation), context);
        pb::RaftStorage* founder = group.add_founders();
        founder->set_id(replica.node());
        founder->set_storage(storage);
    }
    pb::MutationResult result;
    *result.add_groups() = group;
    chosen_.insert_or_assign(creation.table.name(), Chosen{std::move(group), context.now_us() + kChosenForUs});
    context.reply(creation.asker, message_of(std::move(result)));
}

pb::Status Balancer::choose_first_replicas(const pb::MakeTable& table, pb::Group* group, Context& context) {
    std::erase_if(chosen_, [&](const auto& entry) { return entry.second.until_us <= context.now_us(); });
    const bool is_shard = is_shard_table(table.name());
    std::vector<const pb::Group*> others;
    const auto add = [&](const pb::Group& other) {
        if (is_shard ? other.has_shard() : !is_search_table(other.name())) others.push_back(&other);
    };
    for (const auto& [id, other] : groups_) {
        if (other.name() != table.name()) {
            add(other);
            continue;
        }
        // The state machine decides between EEXIST and the result of an earlier attempt, even if no node has room.
        *group->mutable_founders() = other.founders();
        return {};
    }
    for (const auto& [name, chosen] : chosen_) {
        if (name != table.name()) add(chosen.group);
    }
    const GroupNodes nodes = known_nodes(context);
    if (is_shard) return ShardPlanner(others, nodes).place(table.name(), table.shard(), group);
    std::set<std::string> absent;
    for (const auto& [id, node] : nodes) {
        if (!node.is_up && promised_failures(members_) != 0 && storage_of(id) != 0) absent.insert(id);
    }
    return place_table(table.name(), others, nodes, group, policy_, absent);
}

uint64_t Balancer::storage_of(const std::string& node) const {
    // With a promise the feature level is one at which each member records its directory.
    if (const uint64_t recorded = directory_of(members_, node); recorded != 0 && promised_failures(members_) != 0)
        return recorded;
    const auto voter = std::ranges::find(members_.storages(), node, &pb::RaftStorage::id);
    if (voter != members_.storages().end()) return voter->storage();
    const auto known = storages_.find(node);
    return known == storages_.end() ? 0 : known->second;
}

void Balancer::wait_for_storage(const std::string& node, Creation creation, Context& context) {
    const auto is_asked = [&node](const auto& entry) { return entry.second.node == node; };
    auto query = std::ranges::find_if(storage_queries_, is_asked);
    if (query == storage_queries_.end()) {
        query =
            storage_queries_.emplace(NodeRoom::ask(node, settings_->node_id(), context), StorageQuery{node, {}}).first;
    }
    query->second.waiting.push_back(std::move(creation));
}

void Balancer::on_storage_answer(const Message& message, Context& context) {
    StorageQuery query = std::move(storage_queries_.extract(message->reply_to()).mapped());
    const auto& lines = message->cluster_status().nodes();
    const uint64_t storage = lines.empty() ? 0 : lines.begin()->founding().storage();
    if (storage != 0) storages_[query.node] = storage;
    for (Creation& creation : query.waiting) {
        if (storage != 0) {
            on_make_table(std::move(creation), context);
        } else {
            refuse(creation.asker, pb::STATUS_UNAVAILABLE, str_cat(query.node, " is not responding"), context);
        }
    }
}

}  // namespace sandstore
