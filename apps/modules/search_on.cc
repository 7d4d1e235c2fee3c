// SEARCH=on: the search engine, shards and the OpenSearch-compatible API.
#include "actors/shard/shard_service.h"
#include "apps/common/modules.h"
#include "apps/search/node_search.h"
#include "apps/search_command/commands.h"

namespace sandstore {

const Module& search_module() {
    static const Module kModule = {
        .option = "SEARCH",
        .value = "on",
        .node_flags = {"search_listen", "search_advertise", "search_threads", "search_cache", "search_buffer",
                       "search_ocr", "search_tika_url", "search_embeddings_url", "search_embeddings_model",
                       "search_embeddings_key_file", "search_embeddings_document_prefix",
                       "search_embeddings_query_prefix", "search_embeddings_timeout"},
        .read_flags = read_search_flags,
        .check = problem_with_search_flags,
        .open_search = open_search,
        .commands = {{"search", search_command, "find files and objects by their content, names and tags"},
                     {"index", index_command, "make a directory or bucket searchable: attach, status, detach"}},
        .replayable = {{"ShardService", pb::ACTOR_SHARDS, [] { return std::make_unique<ShardService>(); }}},
    };
    return kModule;
}

}  // namespace sandstore
