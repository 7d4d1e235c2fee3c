#include "services/search/search_neural.h"

#include <algorithm>

#include "search/index/attached_source.h"
#include "search/query/parameters.h"
#include "services/search/core/permitted_indices.h"
#include "services/search/search_runner.h"
#include "services/search/semantic/embeddings.h"

namespace sandstore::search {
namespace {

constexpr size_t kNeuralQueriesMax = 16;
constexpr size_t kQueryTextBytesMax = 16 << 10;
constexpr int kNeuralNeighborsDefault = 10;
constexpr std::string_view kNeuralParameters =
    "query_text model_id k filter min_score max_distance ignore_unmapped method_parameters rescore expand_nested_docs "
    "boost _name";

// A field or an aggregation may have this name too. `parent` is the key that leads to the member's object.
bool is_neural_query(std::string_view parent, const Json::Member& member) {
    if (member.key != "neural") return false;
    const auto has_text = [](const Json::Member& field) { return field.value.find("query_text") != nullptr; };
    return queries::has_word("query queries must must_not should filter post_filter", parent) ||
           std::ranges::any_of(member.value.members(), has_text);
}

void check_neural_query(const Json& body) {
    if (body.members().size() != 1) parsing_error("[neural] query needs exactly one field");
    const Json& parameters = body.members()[0].value;
    for (const Json::Member& member : parameters.members()) {
        if (member.key == "query_image") unsupported("[query_image] in a [neural] query");
        if (!queries::has_word(kNeuralParameters, member.key))
            parsing_error("[neural] query does not support [", member.key, "]");
    }
    const std::string& text = parameters.get("query_text").text();
    if (text.find_first_not_of(" \t\r\n") == std::string::npos) illegal_argument("[neural] requires a [query_text]");
    if (text.size() > kQueryTextBytesMax)
        illegal_argument("[query_text] has ", text.size(), " bytes; the limit is ", kQueryTextBytesMax);
}

void gather_neural_queries(std::string_view parent, Json* json, std::vector<Json::Member*>* found) {
    for (Json& item : json->items()) gather_neural_queries(parent, &item, found);
    for (Json::Member& member : json->members()) {
        if (is_neural_query(parent, member)) {
            check_neural_query(member.value);
            if (found->size() == kNeuralQueriesMax)
                illegal_argument("a search may have at most ", kNeuralQueriesMax, " [neural] queries");
            found->push_back(&member);
        }
        gather_neural_queries(member.key, &member.value, found);
    }
}

// It also refuses a user who may not search these indices, before any text leaves the cluster.
Task<std::vector<IndexPointer>> searched_attached_indices(Call& call, const Metadata& metadata,
                                                          std::string_view expression, const Json& body) {
    std::vector<IndexPointer> indices;
    if (const Json& id = body.get("pit").get("id"); id.is_string()) {
        const SearchId point = SearchId::decode(id.text(), PhaseRequest::Scope::kPointInTime);
        for (const ChosenShard& shard : shards_of_id(call, metadata, point)) {
            if (shard.index && (indices.empty() || indices.back() != shard.index)) indices.push_back(shard.index);
        }
    } else {
        co_await call.inspect_sources(metadata, expression);
        ResolveOptions options = resolve_options_of(call);
        options.ignore_unavailable = true;
        options.allow_no_indices = true;
        for (const ResolvedIndex& resolved : resolve_permitted(call, Permission::kRead, metadata, expression, options))
            indices.push_back(resolved.index);
    }
    std::erase_if(indices, [](const IndexPointer& index) { return !source_of(*index); });
    co_return indices;
}

void turn_into_knn(const std::vector<float>& vector, Json::Member* query) {
    query->key = "knn";
    Json& parameters = query->value.members()[0].value;
    parameters.erase("query_text");
    parameters.erase("model_id");
    if (parameters.get("k").is_null() && parameters.get("min_score").is_null() &&
        parameters.get("max_distance").is_null()) {
        parameters["k"] = kNeuralNeighborsDefault;
    }
    Json& values = parameters.add("vector", Json::array());
    for (const float value : vector) values.push(value);
}

}  // namespace

std::string embeddings_client_of(const Call& call) {
    const Caller caller = call.caller();
    return str_cat(caller.user, " ", caller.remote.substr(0, caller.remote.rfind(':')));  // No port.
}

std::vector<Json::Member*> find_neural_queries(Json* body) {
    std::vector<Json::Member*> found;
    gather_neural_queries("body", body, &found);
    return found;
}

Task<> rewrite_neural_queries(Call& call, const Metadata& metadata, std::string_view expression, const Json& body,
                              std::vector<Json::Member*> queries) {
    std::vector<IndexPointer> indices = co_await searched_attached_indices(call, metadata, expression, body);
    Embeddings* embeddings = call.shared.embeddings;
    if (embeddings == nullptr) fail(503, kEmbeddingsError, kNoEmbeddingsServer);
    std::vector<std::string> texts;
    std::vector<size_t> text_numbers;
    for (const Json::Member* query : queries) {
        const Json& parameters = query->value.members()[0].value;
        const Json& model = parameters.get("model_id");
        if (!model.is_null() && model.as_string("model_id") != embeddings->model_name()) {
            illegal_argument("[model_id] is [", model.text(), "], but the only model is [", embeddings->model_name(),
                             "]");
        }
        const std::string& text = parameters.get("query_text").text();
        text_numbers.push_back(std::ranges::find(texts, text) - texts.begin());
        if (text_numbers.back() == texts.size()) texts.push_back(text);
    }
    const std::vector<std::vector<float>> vectors =
        co_await embeddings->embed_queries(embeddings_client_of(call), std::move(texts), std::move(indices));
    const std::function<void()> rewrite = [&] {
        for (size_t at = queries.size(); at-- > 0;) turn_into_knn(vectors[text_numbers[at]], queries[at]);
    };
    co_await run_search_work(call, true, rewrite);
}

}  // namespace sandstore::search
