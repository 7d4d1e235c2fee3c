// FileService: what it adds to requests about the groups of tables, since only a node that leads knows it.
#include <algorithm>
#include <utility>
#include <vector>

#include "actors/frontend/file_service.h"
#include "actors/placement/group_plan.h"
#include "actors/state/state_hasher.h"
#include "runtime/message_of.h"

namespace sandstore {

// Of the voters, those that are up before the others, and for each table beginning with another one.
void FileService::choose_replicas(pb::MakeTable* table) const {
    std::vector<const pb::RaftStorage*> found;
    for (const pb::RaftStorage& storage : configuration_.storages()) {
        if (std::ranges::count(configuration_.leaving(), storage.id()) == 0) found.push_back(&storage);
    }
    const uint64_t drawn = StateHasher(StateHasher::Kind::kGroup).add(table->name()).value();
    if (!found.empty()) std::ranges::rotate(found, found.begin() + static_cast<ptrdiff_t>(drawn % found.size()));
    std::ranges::stable_partition(found, [this](const pb::RaftStorage* storage) {
        const auto node = nodes_.all().find(storage->id());
        return node != nodes_.all().end() && node->second.is_up;
    });
    if (found.size() > kGroupReplicas) found.resize(kGroupReplicas);
    table->clear_replicas();
    for (const pb::RaftStorage* storage : found) {
        pb::RaftStorage* added = table->add_replicas();
        added->set_id(storage->id());
        added->set_storage(storage->storage());
    }
}

// Which replica of a group without a majority has the most, the Balancer finds out.
void FileService::ask_who_goes_on(Message message, Context& context) {
    pb::Mutation question;
    *question.mutable_recover_group() = message->mutation().recover_group();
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
    request->mutable_mutation()->mutable_recover_group()->set_node(chosen.groups(0).replicas(0).node());
    on_mutation(std::move(request), context);
}

}  // namespace sandstore
