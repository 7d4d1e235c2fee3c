// SEARCH=on: the search engine, shards and the OpenSearch-compatible API.
#include "actors/shard/shard_service.h"
#include "apps/common/modules.h"
#include "apps/search/node_search.h"

namespace sandstore {

const Module& search_module() {
    static const Module kModule = {
        .option = "SEARCH",
        .value = "on",
        .node_flags = {"search_listen", "search_advertise", "search_threads", "search_cache", "search_buffer"},
        .read_flags = read_search_flags,
        .check = problem_with_search_flags,
        .open_search = open_search,
        .replayable = {{"ShardService", pb::ACTOR_SHARDS, [] { return std::make_unique<ShardService>(); }}},
    };
    return kModule;
}

}  // namespace sandstore
