// FileService: what it adds to requests about the groups of tables, since only a node that leads knows it.
#include <algorithm>
#include <utility>
#include <vector>

#include "actors/frontend/file_service.h"
#include "actors/placement/group_plan.h"
#include "actors/root/service_tables.h"
#include "actors/state/state_hasher.h"
#include "actors/table/search_maintenance.h"
#include "actors/table/search_tables.h"
#include "runtime/message_of.h"
#include "runtime/node_profile.h"
#include "runtime/tolerance.h"

namespace sandstore {

// Of the voters, those that are up before the others, then in different zones and racks, and for each table beginning
// with another one. If only a node that is down or does not vote would spread the table, the Balancer moves a replica
// there later.
void FileService::choose_replicas(pb::MakeTable* table) const {
    std::vector<const pb::RaftStorage*> voters;
    for (const pb::RaftStorage& storage : configuration_.storages()) {
        if (std::ranges::count(configuration_.leaving(), storage.id()) == 0) voters.push_back(&storage);
    }
    const uint64_t drawn = StateHasher(StateHasher::Kind::kGroup).add(table->name()).value();
    const SpreadRule rule = nodes_.domains().rule_for_voters(kGroupReplicasMin);
    if (rule.has_domains()) {
        // In a mere rotation, the first node of each zone would be chosen far more often than its neighbors.
        std::ranges::sort(voters, {}, [drawn](const pb::RaftStorage* storage) {
            return StateHasher(StateHasher::Kind::kGroup).add(drawn).add(storage->id()).value();
        });
    } else if (!voters.empty()) {
        std::ranges::rotate(voters, voters.begin() + static_cast<ptrdiff_t>(drawn % voters.size()));
    }
    std::vector<const pb::RaftStorage*> found;
    Locations locations;
    const auto rank = [&](const pb::RaftStorage* storage) {
        const auto node = nodes_.all().find(storage->id());
        const bool is_down = node == nodes_.all().end() || !node->second.is_up;
        return std::pair(is_down, rule.crowding(nodes_.location_of(storage->id()), locations));
    };
    while (found.size() < kGroupReplicasMin && !voters.empty()) {
        const auto best = std::ranges::min_element(voters, {}, rank);
        found.push_back(*best);
        locations.push_back(nodes_.location_of((*best)->id()));
        voters.erase(best);
    }
    table->clear_replicas();
    table->clear_witnesses();
    for (const pb::RaftStorage* storage : found) {
        pb::RaftStorage* added = table->add_replicas();
        added->set_id(storage->id());
        added->set_storage(storage->storage());
    }
}

// Search keeps its own invariants in its tables, so clients other than the maintenance commands may only read them.
Outcome FileService::check_search_access(const Message& request) const {
    const pb::Mutation& mutation = request->mutation();
    if (mutation.has_open_session() || mutation.has_close_session()) return {};
    const bool from_client =
        request->from_node().starts_with('~') || request->storage_access() == pb::STORAGE_ACCESS_GUARDED;
    if (settings_.is_shard() || mutation.has_change_shard_rows()) {
        const bool from_shards = !from_client && request->from_actor() == pb::ACTOR_SHARDS;
        if (settings_.is_shard() && mutation.has_change_shard_rows() && from_shards) return {};
        return {pb::STATUS_EPERM, "a search shard can be changed only through the search API"};
    }
    const bool is_about_search = settings_.is_search_table() || mutation.has_place_shards() ||
                                 is_search_table(mutation.make_table().name()) ||
                                 is_search_table(mutation.remove_table().name());
    if (!from_client || !is_about_search || mutation.filler() == kSearchMaintenanceMark) return {};
    return {pb::STATUS_EPERM, "tables whose names begin with \"search:\" can be changed only through the search API"};
}

// Whether the state machine keeps the mutation away from the storage of S3 and etcd (actors/root/storage_guard.h).
bool FileService::is_guarded(const Message& request) const {
    if (usable_level() < kStorageGuardLevel || (!has_files() && !settings_.is_service_table())) return false;
    if (request->storage_access() == pb::STORAGE_ACCESS_FORCED) return false;
    return request->from_node().starts_with('~') || request->storage_access() == pb::STORAGE_ACCESS_GUARDED;
}

// Other tables begin on the root group's voters. Those are masters, which is where the search catalog belongs.
bool FileService::is_placed_by_balancer(const pb::MakeTable& table) const {
    if (promised_failures(configuration_) != 0) return true;
    if (is_search_table(table.name())) return is_shard_table(table.name());
    return std::ranges::any_of(configuration_.profiles(), &pb::NodeProfile::no_data);
}

bool FileService::is_for_balancer(const pb::Mutation& mutation) {
    const pb::RecoverGroup& request = mutation.recover_group();
    if (request.step_case() != pb::RecoverGroup::STEP_NOT_SET) return !request.has_adopt();
    return mutation.has_recover_group() && request.node().empty();
}

// The Balancer finds out which replica of a group without a majority has the most, and where a new table belongs.
void FileService::ask_who_goes_on(Message message, Context& context) {
    pb::Mutation question;
    if (message->mutation().has_make_table()) {
        *question.mutable_make_table() = message->mutation().make_table();
    } else {
        *question.mutable_recover_group() = message->mutation().recover_group();
    }
    const uint64_t timeout_us = time_left_us(reply_to(message), context);
    const RequestId request = context.ask(pb::ACTOR_BALANCER, message_of(std::move(question)), timeout_us);
    recoveries_.emplace(request, std::move(message));
}

// With that the request is one like others.
void FileService::on_survivor_chosen(const Message& answer, Context& context) {
    auto asked = recoveries_.extract(answer->reply_to());
    if (asked.empty()) return;
    Message request = std::move(asked.mapped());
    const pb::MutationResult& chosen = answer->mutation_result();
    const pb::Status& status = answer->has_request_failed() ? answer->request_failed().status() : chosen.status();
    if (status.code() != pb::STATUS_OK) return refuse(origin_of(request, context), status_for_client(status), context);
    if (request->mutation().has_make_table()) {
        pb::MakeTable& table = *request->mutable_mutation()->mutable_make_table();
        *table.mutable_replicas() = chosen.groups(0).founders();
        table.clear_witnesses();
        for (const pb::GroupReplica& replica : chosen.groups(0).replicas()) {
            if (replica.witness()) table.add_witnesses(replica.node());
        }
        return on_mutation(std::move(request), context, true);
    }
    if (request->mutation().recover_group().step_case() != pb::RecoverGroup::STEP_NOT_SET) {  // Only a report.
        return this->answer(origin_of(request, context), pb::STATUS_OK, message_of(pb::MutationResult(chosen)),
                            context);
    }
    request->mutable_mutation()->mutable_recover_group()->set_node(chosen.groups(0).replicas(0).node());
    on_mutation(std::move(request), context);
}

}  // namespace sandstore
