#include "services/search/catalog/shard_tables.h"

#include <algorithm>

#include "actors/table/search_tables.h"

namespace sandstore::search {
namespace {

Task<> make_shard_table(cluster::Router& router, const IndexDefinition& index, uint32_t shard) {
    Message request;
    pb::MakeTable& make = *request->mutable_mutation()->mutable_make_table();
    make.set_name(shard_table(index.uuid, shard));
    *make.mutable_shard() = placement_of(index.settings());
    co_await router.ask_root(std::move(request), pb::STATUS_EEXIST);
}

}  // namespace

// The cluster never gives a shard more data replicas than it has data nodes, which is all that auto-expansion needs.
pb::ShardPlacement placement_of(const IndexSettings& settings) {
    pb::ShardPlacement placement;
    placement.set_data_replicas(1 + settings.replicas_wanted(IndexSettings::kReplicasMax + 1));
    for (const std::string& tier : settings.tiers) placement.add_tiers(tier);
    return placement;
}

bool is_same_placement(const pb::ShardPlacement& a, const pb::ShardPlacement& b) {
    return a.data_replicas() == b.data_replicas() && std::ranges::equal(a.tiers(), b.tiers());
}

// All must end before a failure is reported, or a table could appear after the caller has cleaned up.
Task<> make_shard_tables(cluster::Router& router, IndexPointer index, uint32_t first) {
    std::vector<Task<>> requests;
    for (uint32_t shard = first; shard < std::min(first + kShardTablesAtOnce, index->settings().shards); ++shard)
        requests.push_back(make_shard_table(router, *index, shard));
    co_await when_all(std::move(requests));
}

Task<> place_shard_tables(cluster::Router& router, IndexPointer index) {
    Message request;
    pb::PlaceShards& place = *request->mutable_mutation()->mutable_place_shards();
    place.set_index_uuid(index->uuid);
    *place.mutable_placement() = placement_of(index->settings());
    co_await router.ask_root(std::move(request), pb::STATUS_ENOENT);
}

Task<> remove_shard_tables(cluster::Router& router, std::vector<std::string> tables) {
    while (!tables.empty()) {
        std::vector<Task<Message>> requests;
        for (; !tables.empty() && requests.size() < kShardTablesAtOnce; tables.pop_back()) {
            Message request;
            request->mutable_mutation()->mutable_remove_table()->set_name(tables.back());
            requests.push_back(router.ask_root(std::move(request), pb::STATUS_ENOENT));
        }
        for (const Task<Message>& request : requests) co_await request;
    }
}

Task<bool> are_shards_fenced(cluster::Router& router, std::string uuid) {
    Message request;
    request->mutable_query()->mutable_list_groups()->set_table(shard_table(uuid, 0));
    const Message reply = co_await router.ask_root(std::move(request), pb::STATUS_ENOENT);
    co_return reply->query_result().groups().empty() && reply->query_result().groups_epoch() == 0;
}

}  // namespace sandstore::search
