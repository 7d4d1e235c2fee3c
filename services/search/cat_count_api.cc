// GET /_cat/count. Unlike the other _cat tables it runs a search, which applies the filters of aliases.
#include "services/search/admin/cat_table.h"
#include "services/search/catalog/catalog.h"
#include "services/search/routes.h"
#include "services/search/search_runner.h"

namespace sandstore::search {
namespace {

constexpr admin::CatColumn kCountColumns[] = {
    {"epoch", "t,time", "seconds since 1970-01-01 00:00:00"},
    {"timestamp", "ts,hms,hhmmss", "time in HH:MM:SS"},
    {"count", "dc,docs.count,docsCount", "searchable documents"},
};

Task<> handle_cat_count(Call& call) {
    admin::CatTable table(call, kCountColumns);
    const SearchParameters parameters(UrlParameters{});
    SearchOptions options = search_options(call, parameters);
    options.is_count = true;
    Json body = Json::object({{"size", 0}, {"track_total_hits", true}});
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    const std::string response =
        co_await run_search(call, *metadata, call.path_value("index"), parameters, std::move(body), std::move(options));
    const Json counted = Json::parse(response);
    // The table has no place to say that the count is partial.
    if (const Json& shards = counted.get("_shards"); shards.get("successful") != shards.get("total")) {
        fail(503, kUnavailableShards, "only ", shards.get("successful").text(), " of ", shards.get("total").text(),
             " shards responded; _count returns the partial count");
    }
    table.add_row({admin::cat_epoch(call), admin::cat_time_of_day(call), counted.get("count")});
    co_await table.respond();
}

constexpr Route kCatCountRoutes[] = {{"GET", "/_cat/count /_cat/count/{index}", "CatCount", "v h s help ts",
                                      Permission::kRead, Body::kNone, handle_cat_count}};

}  // namespace

std::span<const Route> cat_count_routes() {
    return kCatCountRoutes;
}

}  // namespace sandstore::search
