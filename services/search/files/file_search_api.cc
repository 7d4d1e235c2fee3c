#include "services/search/files/file_search_api.h"

#include <algorithm>

#include "search/base/values.h"
#include "services/search/admin/support.h"
#include "services/search/core/permitted_indices.h"
#include "services/search/files/file_ranking.h"
#include "services/search/files/query_words.h"
#include "services/search/indexer/indexer.h"
#include "services/search/indexer/source_document.h"
#include "services/search/search_neural.h"
#include "services/search/semantic/embeddings.h"

namespace sandstore::search {
namespace {

class FileSearch {
 public:
    FileSearch(Call& call, FileRequest request) : call_(call), request_(std::move(request)) {}

    Task<Json> run();

 private:
    Task<> open_views();
    void list_sources();
    Task<bool> embed_query();
    Task<> add_hits(Ranking ranking);
    Task<> add_counts();

    Call& call_;
    const FileRequest request_;
    std::list<IndexView> views_;
    Json response_;
};

Task<Json> FileSearch::run() {
    co_await open_views();
    list_sources();
    if (request_.query.empty() && !request_.lists_unread && !request_.is_preview) co_return std::move(response_);
    const bool is_semantic = co_await embed_query();
    response_.add("ranking", is_semantic ? "meaning" : "words");
    const size_t count = request_.from + request_.size;
    Ranking ranking;
    if (is_semantic) {
        ranking = co_await rank_by_meaning(call_, &views_, request_.query, count);
    } else if (request_.query.empty()) {
        Json query = request_.lists_unread ? Json::parse(kUnreadFilesQuery) : key_prefix_query("");
        ranking = co_await rank_by_query(call_, &views_, std::move(query), Json(), count);
    } else {
        // Programs rely on `words_only` for exact matches alone. A preview marks the other forms too.
        Json forms = request_.words_only && !request_.is_preview ? Json() : word_forms_query(request_.query);
        ranking = co_await rank_by_query(call_, &views_, all_words_query(request_.query), std::move(forms), count);
    }
    co_await add_hits(std::move(ranking));
    response_.add("incomplete", std::ranges::any_of(views_, &IndexView::is_incomplete));
    co_await add_counts();
    response_.add("took", call_.elapsed_ms());
    co_return std::move(response_);
}

Task<> FileSearch::open_views() {
    const std::string& expression = call_.path_value("index");
    const MetadataPointer metadata = co_await call_.shared.catalog.read();
    for (const ResolvedIndex& resolved :
         resolve_permitted(call_, Permission::kRead, *metadata, expression, admin::expanding_to("all"))) {
        if (source_of(*resolved.index)) {
            views_.emplace_back(call_, request_, resolved);
        } else if (!expression.empty()) {
            response_["not_attached"].push(resolved.index->name);
        }
    }
    views_.remove_if(std::mem_fn(&IndexView::is_outside_path));
    const std::function<Task<>(IndexView&)> check = &IndexView::check_permissions;
    co_await for_each_view(&views_, check);
    const std::vector<std::string> named = split_list(expression);
    for (const IndexView& view : views_) {
        if (view.is_hidden() && std::ranges::count(named, view.index->name) != 0) {
            fail(403, "security_exception", "no permissions: user ", call_.user(), " may read nothing in [",
                 view.source.text(), "], the source of index [", view.index->name, "]");
        }
    }
    views_.remove_if(std::mem_fn(&IndexView::is_hidden));
    // BM25's order would reveal which words the unreadable files have. All views must score alike to be merged.
    const bool is_restricted = std::ranges::any_of(views_, &IndexView::is_restricted);
    for (IndexView& view : views_) view.has_fixed_scores = is_restricted;
}

// A source's counts and errors are left out, because they are about all of its files.
void FileSearch::list_sources() {
    Json sources = Json::array();
    for (const IndexView& view : views_) {
        const Json all = describe_source(*view.index, view.record, admin::wall_ms(call_));
        Json& source = sources.push(Json());
        for (const char* field : {"index", "source", "state", "lag_ms", "analysis_version"})
            source.add(field, all.get(field));
    }
    response_.add("sources", std::move(sources));
}

// Gives the query's vector to each view whose index has the server's model, and returns whether there is one.
Task<bool> FileSearch::embed_query() {
    if (request_.words_only || request_.query.empty() || has_search_operators(request_.query)) co_return false;
    std::vector<std::pair<IndexView*, EmbeddingModel>> semantic;
    for (IndexView& view : views_) {
        if (std::optional<EmbeddingModel> model = embedding_model_of(*view.index))
            semantic.emplace_back(&view, std::move(*model));
    }
    if (semantic.empty()) co_return false;
    Embeddings* embeddings = call_.shared.embeddings;
    Json vector;
    try {
        if (embeddings == nullptr) fail(503, kEmbeddingsError, kNoEmbeddingsServer);
        const std::vector<std::string> texts(1, request_.query);
        const std::vector<std::vector<float>> vectors =
            co_await embeddings->embed_queries(embeddings_client_of(call_), texts, std::vector<IndexPointer>());
        for (const float value : vectors[0]) vector.push(value);
    } catch (const Error& error) {
        response_.add("meaning_error", error.reason);
        co_return false;
    }
    bool is_used = false;
    for (const auto& [view, model] : semantic) {
        if (const std::string problem = embeddings->problem_with(model); !problem.empty()) {
            response_["meaning_error"] = str_cat("index [", view->index->name, "]: ", problem);
            continue;
        }
        view->vector = vector;
        is_used = true;
    }
    co_return is_used;
}

Task<> FileSearch::add_hits(Ranking ranking) {
    const size_t end = std::min(ranking.files.size(), request_.from + request_.size);
    std::map<std::pair<const IndexView*, std::string>, Json> fetched;  // Never iterated.
    const std::function<Task<>(IndexView&)> fetch = [&](IndexView& view) -> Task<> {
        std::map<size_t, std::vector<std::string>> keys;  // By their snippet query.
        for (size_t rank = request_.from; rank < end; ++rank) {
            const RankedFile& file = ranking.files[rank];
            if (file.view == &view) keys[file.snippet_query].push_back(file.key);
        }
        for (const auto& group : keys) {
            std::vector<FoundFile> files = co_await view.fetch(group.second, ranking.snippet_queries[group.first]);
            for (FoundFile& file : files) fetched[{&view, file.key}] = std::move(file.hit);
        }
    };
    co_await for_each_view(&views_, fetch);
    // A view can become restricted during the search, and BM25 would reveal how many unreadable files have a word.
    const bool hides_scores = std::ranges::any_of(views_, &IndexView::is_restricted);
    const auto score_at = [&](size_t rank) {
        return static_cast<float>(hides_scores ? 1 / static_cast<double>(rank + 1) : ranking.files[rank].score);
    };
    Json& hits = response_["hits"];
    hits.add("total", Json::object({{"value", ranking.total}, {"relation", ranking.is_total_exact ? "eq" : "gte"}}));
    hits.add("max_score", ranking.files.empty() ? Json() : Json(score_at(0)));
    Json& list = hits.add("hits", Json::array());
    for (size_t rank = request_.from; rank < end; ++rank) {
        const RankedFile& file = ranking.files[rank];
        Json& hit = fetched[{file.view, file.key}];
        if (hit.is_null()) continue;  // It has just been deleted.
        hit["_score"] = score_at(rank);
        hit.add("match", file.is_exact ? "exact" : "similar");
        list.push(std::move(hit));
    }
}

Task<> FileSearch::add_counts() {
    FileCounts counts;
    const std::function<Task<>(IndexView&)> count = [&](IndexView& view) {
        const auto overlaps = [&view](const IndexView& other) {
            const std::string own = top_of(view.source);
            const std::string top = top_of(other.source);
            return &other != &view && (own.starts_with(top) || top.starts_with(own));
        };
        return view.count_statuses(std::ranges::any_of(views_, overlaps), &counts);
    };
    co_await for_each_view(&views_, count);
    response_.add("unread", Json::object());
    response_.add("unread_reasons", Json::object());
    response_.add("unembedded", Json::object());
    for (const auto& [reason, files] : counts.reasons) response_["unread_reasons"].add(reason, files);
    for (const auto& [status, files] : counts.unread) response_["unread"].add(status, files);
    for (const auto& [status, files] : counts.unembedded) response_["unembedded"].add(status, files);
    response_.add("counts_relation", counts.are_exact ? "eq" : "gte");
}

Task<> search_files(Call& call) {
    const Json body = co_await call.json_body();
    FileSearch search(call, FileRequest::parse(body));
    Json response = co_await search.run();
    co_await call.respond(std::move(response));
}

constexpr Route kFileSearchRoutes[] = {
    {"GET POST", "/_file_search /{index}/_file_search", "SearchFiles", "", Permission::kRead, Body::kQuery,
     search_files},
};

}  // namespace

std::span<const Route> file_search_routes() {
    return kFileSearchRoutes;
}

}  // namespace sandstore::search
