// The routes of the search API, and the handlers of _search, _count, _explain and _validate/query.
#include "search/mapping/mapping.h"
#include "services/search/catalog/catalog.h"
#include "services/search/core/permitted_indices.h"
#include "services/search/routes.h"
#include "services/search/search_pipelines.h"
#include "services/search/search_runner.h"

namespace sandstore::search {
namespace {

// A search body with the request's query, and with what its URL parameters add.
Json search_body_of_query(const SearchParameters& parameters, Json request) {
    Json body = Json::object();
    apply_search_parameters(parameters.values, &body);
    Json query = query_of_request(parameters.values, std::move(request));
    if (!query.is_null()) body["query"] = std::move(query);
    return body;
}

PhaseRequest single_round_request(PhaseRequest::Kind kind, const CheckedSearch& search, const SearchOptions& options) {
    PhaseRequest request;
    request.kind = kind;
    request.token = options.token;
    request.owner = options.owner;
    request.now_ms = options.now_ms;
    request.body = search.text;
    return request;
}

Task<> handle_search(Call& call) {
    const SearchParameters parameters(call.parameters());
    Json body = co_await call.json_body();
    apply_search_parameters(parameters.values, &body);
    SearchOptions options = search_options(call, parameters);
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    std::string response =
        co_await run_search(call, *metadata, call.path_value("index"), parameters, std::move(body), std::move(options));
    co_await call.respond_rendered(std::move(response));
}

Task<> handle_count(Call& call) {
    const SearchParameters parameters(call.parameters());
    Json request = co_await call.json_body();
    Json body = search_body_of_query(parameters, std::move(request));
    body["size"] = 0;
    body["track_total_hits"] = true;
    SearchOptions options = search_options(call, parameters);
    options.is_count = true;
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    std::string response =
        co_await run_search(call, *metadata, call.path_value("index"), parameters, std::move(body), std::move(options));
    co_await call.respond_rendered(std::move(response));
}

Task<std::vector<ChosenShard>> shard_of_document(Call& call, const Metadata& metadata, int64_t now_ms) {
    const std::string& id = call.path_value("id");
    // This comes first, so that a user without permission cannot learn whether the index exists.
    resolve_permitted(call, Permission::kRead, metadata, call.path_value("index"), {});
    const DocumentTarget target = resolve_read_target(metadata, resolve_date_math(call.path_value("index"), now_ms));
    const IndexDefinition& index = *target.index;
    call.authorize(Permission::kRead, index.name);
    const std::string routing = target.routing(call.text_parameter("routing"));
    bool lacks_routing = false;
    const std::function<void()> check = [&] {
        lacks_routing = routing.empty() && index.mapping()->is_routing_required();
    };
    co_await run_search_work(call, index.mapping_text().size() > Call::kInlineBytesMax / 4, check);
    if (lacks_routing) fail(400, "routing_missing_exception", "routing is required for [", index.name, "]/[", id, "]");
    std::vector<ChosenShard> shards;
    shards.push_back({{{index.name, index.uuid, index.shard_of(routing.empty() ? id : routing), ""}}, target.index});
    if (target.alias != nullptr && !target.alias->filter.is_null()) {
        shards[0].target.alias_filter = target.alias->filter.dump();
    }
    co_await apply_preference(call, call.text_parameter("preference"), &shards);
    if (shards.empty()) illegal_argument("[preference] excludes the shard of the document [", id, "]");
    co_return shards;
}

Task<> handle_explain(Call& call) {
    const SearchParameters parameters(call.parameters());
    Json request = co_await call.json_body();
    Json body = search_body_of_query(parameters, std::move(request));
    if (body.find("query") == nullptr) validation_failed("query is missing");
    body["size"] = 0;
    const SearchOptions options = search_options(call, parameters);
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    const CheckedSearch search =
        co_await check_search(call, *metadata, call.path_value("index"), std::move(body), options);
    const std::vector<ChosenShard> shards = co_await shard_of_document(call, *metadata, options.now_ms);
    PhaseRequest message = single_round_request(PhaseRequest::Kind::kExplain, search, options);
    message.text = call.path_value("id");
    ShardAnswer answer = co_await ask_search_shard(call, shards[0], message);
    if (answer.error) throw Error(*answer.error);
    const int status = answer.body.ends_with("\"matched\":false}") ? 404 : 200;  // No explanation follows.
    co_await call.respond_rendered(std::move(answer.body), status);
}

struct ValidationResult {
    bool is_valid = true;
    Json explanations = Json::array();
    std::vector<ShardFailure> failures;
};

void add_validation(const ShardAddress& address, const ShardAnswer& answer, bool shows_shard,
                    ValidationResult* result) {
    if (answer.error && answer.error->status != 400) {
        result->failures.push_back({address, *answer.error});
        return;
    }
    Json& item = result->explanations.push(Json::object({{"index", address.index}}));
    if (shows_shard) item.add("shard", address.shard);
    item.add("valid", !answer.error);
    if (answer.error) {
        item.add("error", str_cat(answer.error->type, ": ", answer.error->reason));
        result->is_valid = false;
    } else {
        item.add("explanation", answer.body);
    }
}

Task<> handle_validate(Call& call) {
    const SearchParameters parameters(call.parameters());
    const bool explains = parameters.flag("explain", false);
    const bool describes = explains || parameters.flag("rewrite", false);
    const bool asks_all_shards = parameters.flag("all_shards", false);
    const SearchOptions options = search_options(call, parameters);
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    std::optional<CheckedSearch> search;
    Json response = Json::object();
    try {
        Json request = co_await call.json_body();
        Json body = search_body_of_query(parameters, std::move(request));
        body["size"] = 0;
        search = co_await check_search(call, *metadata, call.path_value("index"), std::move(body), options);
    } catch (const Error& error) {
        if (error.status != 400) throw;
        response.add("valid", false);
        if (explains) response.add("error", str_cat(error.type, ": ", error.reason));
    }
    if (!search) {
        co_await call.respond(std::move(response));
        co_return;
    }
    std::vector<ChosenShard> shards = co_await choose_shards(call, *metadata, call.path_value("index"), parameters);
    // All shards of an index have the same mapping, so one can speak for them.
    std::map<std::string, bool> is_asked;
    std::erase_if(shards, [&](const ChosenShard& shard) {
        return !asks_all_shards && std::exchange(is_asked[shard.target.address.index], true);
    });
    ValidationResult result;
    const PhaseRequest message = single_round_request(PhaseRequest::Kind::kValidate, *search, options);
    for (const ChosenShard& shard : shards) {
        const ShardAnswer answer = co_await ask_search_shard(call, shard, message);
        add_validation(shard.target.address, answer, asks_all_shards, &result);
    }
    if (!shards.empty() && result.failures.size() == shards.size()) throw Error(result.failures[0].error);
    response.add("_shards", render_shard_counts(shards.size(), result.failures)).erase("skipped");
    response.add("valid", result.is_valid);
    if (describes && !result.explanations.items().empty()) response.add("explanations", std::move(result.explanations));
    co_await call.respond(std::move(response));
}

#define SEARCH_QUERY_PARAMETERS "q df analyzer analyze_wildcard default_operator lenient "
#define SEARCH_INDEX_PARAMETERS "ignore_unavailable allow_no_indices expand_wildcards ignore_throttled "
#define SEARCH_SOURCE_PARAMETERS "_source _source_includes _source_excludes stored_fields "
#define SEARCH_SHARED_PARAMETERS                                                           \
    "routing search_type typed_keys rest_total_hits_as_int max_concurrent_shard_requests " \
    "pre_filter_shard_size ccs_minimize_roundtrips allow_partial_search_results cancel_after_time_interval "

constexpr Route kSearchRoutes[] = {
    {"GET POST", "/_search /{index}/_search", "Search",
     SEARCH_QUERY_PARAMETERS SEARCH_INDEX_PARAMETERS SEARCH_SOURCE_PARAMETERS SEARCH_SHARED_PARAMETERS
     "preference scroll from size sort timeout terminate_after explain version seq_no_primary_term track_scores "
     "track_total_hits docvalue_fields include_named_queries_score request_cache batched_reduce_size stats phase_took "
     "search_pipeline verbose_pipeline suggest_field suggest_text suggest_mode suggest_size",
     Permission::kRead, Body::kQuery, handle_search},
    {"GET POST", "/_count /{index}/_count", "Count",
     SEARCH_QUERY_PARAMETERS SEARCH_INDEX_PARAMETERS "routing preference min_score terminate_after", Permission::kRead,
     Body::kQuery, handle_count},
    {"GET POST", "/_msearch /{index}/_msearch", "MultiSearch",
     SEARCH_INDEX_PARAMETERS SEARCH_SHARED_PARAMETERS "max_concurrent_searches", Permission::kRead, Body::kLines,
     handle_multi_search},
    {"GET POST", "/{index}/_explain/{id}", "Explain",
     SEARCH_QUERY_PARAMETERS SEARCH_SOURCE_PARAMETERS "routing preference", Permission::kRead, Body::kQuery,
     handle_explain},
    {"GET POST", "/_validate/query /{index}/_validate/query", "ValidateQuery",
     SEARCH_QUERY_PARAMETERS SEARCH_INDEX_PARAMETERS "explain rewrite all_shards", Permission::kRead, Body::kQuery,
     handle_validate},
    {"GET POST", "/_search/scroll /_search/scroll/{scroll_id}", "Scroll", "scroll scroll_id rest_total_hits_as_int",
     Permission::kRead, Body::kQuery, handle_scroll},
    {"DELETE", "/_search/scroll /_search/scroll/{scroll_id}", "ClearScroll", "scroll_id", Permission::kRead,
     Body::kJson, handle_clear_scroll},
    {"POST", "/{index}/_search/point_in_time", "CreatePit",
     SEARCH_INDEX_PARAMETERS "keep_alive routing preference allow_partial_pit_creation", Permission::kRead, Body::kNone,
     handle_create_point_in_time},
    {"GET", "/_search/point_in_time/_all", "ListPits", "", Permission::kRead, Body::kNone, handle_list_points_in_time},
    {"DELETE", "/_search/point_in_time /_search/point_in_time/_all", "DeletePit", "", Permission::kRead, Body::kJson,
     handle_delete_points_in_time},
    {"PUT", "/_search/pipeline/{id}", "PutSearchPipeline", "timeout master_timeout cluster_manager_timeout",
     Permission::kManageCluster, Body::kJson, handle_put_search_pipeline},
    {"GET", "/_search/pipeline /_search/pipeline/{id}", "GetSearchPipelines", "master_timeout cluster_manager_timeout",
     Permission::kMonitor, Body::kNone, handle_get_search_pipelines},
    {"DELETE", "/_search/pipeline/{id}", "DeleteSearchPipelines", "timeout master_timeout cluster_manager_timeout",
     Permission::kManageCluster, Body::kNone, handle_delete_search_pipelines},
};

#undef SEARCH_QUERY_PARAMETERS
#undef SEARCH_INDEX_PARAMETERS
#undef SEARCH_SOURCE_PARAMETERS
#undef SEARCH_SHARED_PARAMETERS

}  // namespace

std::span<const Route> search_routes() {
    return kSearchRoutes;
}

}  // namespace sandstore::search
