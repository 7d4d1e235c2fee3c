#include "services/search/search_pipelines.h"

#include <set>

#include "search/base/json_size.h"
#include "search/base/values.h"
#include "search/index/records.h"
#include "search/phases/score_fusion.h"
#include "services/search/catalog/catalog.h"
#include "services/search/core/permitted_indices.h"

namespace sandstore::search {
namespace {

constexpr size_t kSearchPipelinesMax = 1000;
constexpr size_t kSearchPipelineBytesMax = 16 << 10;
constexpr size_t kSearchPipelineIdBytesMax = 512;
constexpr const char* kNoSearchPipeline = "_none";

std::vector<std::string> search_pipelines_matching(const Metadata& metadata, std::string_view patterns) {
    const std::vector<std::string> list = split_list(patterns.empty() ? "*" : patterns);
    std::vector<std::string> ids;
    for (auto at = metadata.records.lower_bound(kSearchPipelineRecords);
         at != metadata.records.end() && at->first.starts_with(kSearchPipelineRecords); ++at) {
        std::string id = at->first.substr(kSearchPipelineRecords.size());
        if (std::ranges::any_of(list, [&](const std::string& pattern) { return matches_pattern(pattern, id); })) {
            ids.push_back(std::move(id));
        }
    }
    return ids;
}

// As in OpenSearch, indices with different defaults have none together.
std::string default_search_pipeline(Call& call, const Metadata& metadata, std::string_view expression) {
    ResolveOptions options;
    options.ignore_unavailable = true;
    std::set<std::string> ids;
    for (const auto& target : resolve_permitted(call, Permission::kRead, metadata, expression, options)) {
        const FlatSettings& settings = target.index->settings().values;
        const auto found = settings.find("index.search.default_pipeline");
        if (found != settings.end()) ids.insert(found->second.text());
    }
    return ids.size() == 1 ? *ids.begin() : kNoSearchPipeline;
}

}  // namespace

void resolve_search_pipeline(Call& call, const Metadata& metadata, std::string_view expression, Json* body) {
    const bool is_hybrid = body->get("query").find("hybrid") != nullptr;
    if (!is_hybrid && body->find("search_pipeline") == nullptr) return;
    Json pipeline = std::move((*body)["search_pipeline"]);
    body->erase("search_pipeline");
    // A point in time names no indices, so the default would be that of any index in the cluster.
    if (is_hybrid && pipeline.is_null() && body->find("pit") == nullptr)
        pipeline = default_search_pipeline(call, metadata, expression);
    if (pipeline.is_null() || pipeline.text() == kNoSearchPipeline) return;
    if (pipeline.is_string()) {
        const Json& stored = metadata.record(str_cat(kSearchPipelineRecords, pipeline.text()));
        if (stored.is_null()) illegal_argument("Pipeline ", pipeline.text(), " is not defined");
        pipeline = stored;
    }
    ScoreFusion::of_pipeline(pipeline);
    if (is_hybrid) body->add("search_pipeline", std::move(pipeline));
}

Task<> handle_put_search_pipeline(Call& call) {
    const std::string id = call.path_value("id");
    call.audit(id);
    const Json body = co_await call.required_json_body();
    if (id.size() > kSearchPipelineIdBytesMax || id == kNoSearchPipeline) {
        illegal_argument("the id of a search pipeline may have at most ", kSearchPipelineIdBytesMax,
                         " bytes, and must not be [_none]");
    }
    if (const JsonSize size = json_size(body); size.text_bytes + size.values > kSearchPipelineBytesMax) {
        illegal_argument("a search pipeline may have at most ", kSearchPipelineBytesMax, " bytes");
    }
    ScoreFusion::of_pipeline(body);
    co_await call.reauthorize(Permission::kManageCluster);
    const Catalog::Edit edit = [id, body](Metadata* draft) {
        draft->set_record(str_cat(kSearchPipelineRecords, id), body);
        if (search_pipelines_matching(*draft, "*").size() <= kSearchPipelinesMax) return;
        illegal_argument("cannot add search pipeline [", id, "]: the limit is ", kSearchPipelinesMax, " pipelines");
    };
    co_await call.shared.catalog.change(edit);
    Json response = Json::object({{"acknowledged", true}});
    co_await call.respond(std::move(response));
}

Task<> handle_get_search_pipelines(Call& call) {
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    Json response = Json::object();
    const std::function<void()> build = [&, patterns = call.path_value("id")] {
        for (const std::string& id : search_pipelines_matching(*metadata, patterns)) {
            response.add(id, metadata->record(str_cat(kSearchPipelineRecords, id)));
        }
    };
    co_await call.compute(kSearchPipelinesMax * kSearchPipelineBytesMax, build);
    const int status = response.members().empty() ? 404 : 200;
    co_await call.respond(std::move(response), status);
}

Task<> handle_delete_search_pipelines(Call& call) {
    const std::string pattern = call.path_value("id");
    call.audit(pattern);
    co_await call.reauthorize(Permission::kManageCluster);
    const Catalog::Edit edit = [pattern](Metadata* draft) {
        const std::vector<std::string> ids = search_pipelines_matching(*draft, pattern);
        if (ids.empty() && pattern != "*")
            fail(404, "resource_not_found_exception", "pipeline [", pattern, "] is missing");
        for (const std::string& id : ids) draft->set_record(str_cat(kSearchPipelineRecords, id), Json());
    };
    co_await call.shared.catalog.change(edit);
    Json response = Json::object({{"acknowledged", true}});
    co_await call.respond(std::move(response));
}

}  // namespace sandstore::search
