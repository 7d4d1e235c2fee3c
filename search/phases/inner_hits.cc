#include "search/phases/inner_hits.h"

#include <algorithm>
#include <cmath>
#include <numeric>

#include "search/base/error.h"
#include "search/highlight/highlighter.h"
#include "search/mapping/mapping.h"
#include "search/phases/hit_fetcher.h"
#include "search/phases/top_documents.h"
#include "search/query/nested.h"
#include "search/store/nested_objects.h"

namespace sandstore::search {

namespace {

// The path of a nested field from the nested field above it.
std::string_view relative_nested_path(const Field& nested) {
    return std::string_view(nested.path)
        .substr(nested.nested_scope == nullptr ? 0 : nested.nested_scope->path.size() + 1);
}

// Counts as indexing does: objects in source order, whatever arrays and dotted keys lead to them.
const Json* nth_nested_object(const Json& parent, const Field& nested, int64_t position) {
    Field relative;
    relative.source_paths.emplace_back(relative_nested_path(nested));
    for (const Json* value : source_values(relative, parent)) {
        if (value->is_object() && position-- == 0) return value;
    }
    return nullptr;
}

}  // namespace

void check_inner_hits(const Query& query, const IndexSettings& settings) {
    std::vector<std::string> names;
    for (const NestedClause* clause : nested_clauses(query)) {
        if (clause->inner_hits.is_null()) continue;
        const InnerHitsOptions options = InnerHitsOptions::parse(clause->inner_hits);
        const std::string name = options.name.value_or(clause->path);
        if (std::ranges::count(names, name) > 0) {
            illegal_argument("[inner_hits] already contains an entry for key [", name, "]");
        }
        names.push_back(name);
        if (options.hits.from + options.hits.size > settings.max_inner_result_window) {
            illegal_argument("Inner result window is too large, the inner hit definition's [",
                             options.name.value_or("null"), "]'s from + size must be less than or equal to: [",
                             settings.max_inner_result_window, "] but was [", options.hits.from + options.hits.size,
                             "]. This limit can be set by changing the [index.max_inner_result_window] index level "
                             "setting.");
        }
        check_fetch_limits(options.hits, settings);
        if (!options.hits.highlight.is_null()) Highlighter::validate(options.hits.highlight);
        check_inner_hits(*clause->query, settings);
    }
}

const ParsedDocument& ParsedRoot::load(const ShardReader& reader, const DocAddress& root, bool skips_passages,
                                       Budget* budget) {
    if (root.segment == address_.segment && root.doc == address_.doc && (skips_passages || !parsed_->text.empty()))
        return *parsed_;
    *this = {};
    const SegmentReader& segment = *reader.segments()[root.segment].reader;
    parsed_ = skips_passages ? load_without_passages(segment, root.doc, budget)
                             : std::make_shared<ParsedDocument>(segment.document(root.doc), budget);
    address_ = root;
    return *parsed_;
}

NestedSources::Object NestedSources::read(const DocAddress& address, bool skips_passages, ParsedRoot* parsed) {
    Object object;
    DocAddress root = address;
    std::vector<std::pair<const Field*, int64_t>> steps;  // From the innermost.
    for (const Field* field = &nested_; field != nullptr; field = field->nested_scope) {
        const SegmentReader& parents = *reader_.at_level(field->nested_level - 1).segments()[address.segment].reader;
        const int64_t position = parents.nested()->numbers(kNestedPathField).first(root.doc).value_or(0);
        steps.emplace_back(field, position);
        Json identity = Json::object({{"field", relative_nested_path(*field)}, {"offset", position}});
        if (!object.identity.is_null()) identity.add("_nested", std::move(object.identity));
        object.identity = std::move(identity);
        root.doc = NestedRanges(parents, 1).parent_of(root.doc);
    }
    const ParsedDocument& whole = parsed->load(reader_.at_level(0), root, skips_passages, budget_);
    const Json* found = &whole.source;
    for (size_t at = steps.size(); at-- > 0 && found != nullptr;) {
        found = nth_nested_object(*found, *steps[at].first, steps[at].second);
    }
    Json passage;
    if (skips_passages)
        found = &(passage = passage_in(whole.source, *reader_.segments()[address.segment].reader, address.doc));
    object.document = whole.document;
    std::string& source = object.document.source;
    const std::vector<std::string> names = split_list(nested_.path, '.');
    for (const std::string& name : names) str_append(&source, '{', Json(name).dump(), ':');
    str_append(&source, found != nullptr ? found->dump() : "{}", std::string(names.size(), '}'));
    return object;
}

Json NestedSources::unwrap(const Json& source) const {
    const Json parsed = Json::parse(source.dump());
    const Json* object = &parsed;
    for (const std::string& name : split_list(nested_.path, '.')) object = &object->get(name);
    return object->is_object() ? *object : Json::object();
}

class InnerHitsFetcher::Definition {
 public:
    Definition(const ShardSearch& search, const NestedClause& clause, const Field& nested, const ShardReader& parents,
               Budget* budget, ParsedRoot* root)
        : parents_(parents),
          objects_(parents.at_level(nested.nested_level)),
          levels_(nested.nested_level - parents.level()),
          budget_(budget),
          options_(InnerHitsOptions::parse(clause.inner_hits)),
          sort_(options_.hits.sort, search.query_context(budget), false),
          keys_(sort_, objects_, budget),
          weight_(nested_objects_query(clause.path, clause.query), objects_, Scoring::kAll, budget,
                  search.statistics()),
          fetcher_(search, options_.hits, sort_, objects_, budget, {&nested, clause.query, root}) {
        if (!options_.name) options_.name = clause.path;
    }

    const std::string& name() const { return *options_.name; }

    // A scorer only moves forward, so `order` lists the parents in document order.
    void select(std::span<const Hit> parents, const std::vector<size_t>& order) {
        budget_->reserve(parents.size() * sizeof(Selected), "inner_hits");
        selected_.assign(parents.size(), {});
        std::unique_ptr<Scorer> scorer;
        NestedRanges ranges;
        uint32_t segment = UINT32_MAX;
        for (const size_t index : order) {
            const DocAddress parent = parents_.address_of(parents[index].document);
            if (std::exchange(segment, parent.segment) != parent.segment) {
                ranges = NestedRanges(*parents_.segments()[segment].reader, levels_);
                scorer = ranges.objects() != nullptr ? weight_.scorer(segment) : nullptr;
                if (scorer != nullptr) keys_.enter(objects_.segments()[segment]);
            }
            if (scorer != nullptr)
                selected_[index] = best_objects(scorer.get(), ranges.begin(parent.doc), ranges.begin(parent.doc + 1));
        }
    }

    Json render(size_t parent) {
        const Selected& selected = selected_[parent];
        const HitOptions& options = options_.hits;
        const bool has_score =
            selected.total > 0 && options.size > 0 && (options.sort.empty() || options.tracks_scores);
        Json hits = Json::object({{"total", Json::object({{"value", selected.total}, {"relation", "eq"}})},
                                  {"max_score", has_score ? Json(selected.max_score) : Json()}});
        Json& list = hits.add("hits", Json::array());
        const size_t from = std::min<size_t>(options.from, selected.hits.size());
        for (std::string& hit : fetcher_.fetch(std::span(selected.hits).subspan(from), SIZE_MAX)) {
            budget_->release(hit.size());  // It is charged again as a part of its parent.
            list.push(Json::raw(std::move(hit)));
        }
        return hits;
    }

 private:
    struct Selected {
        uint64_t total = 0;
        float max_score = 0;
        std::vector<Hit> hits;
    };

    Selected best_objects(Scorer* scorer, DocId begin, DocId end) {
        const size_t wanted = options_.hits.size == 0 ? 0 : options_.hits.from + options_.hits.size;
        Selected selected;
        TopDocuments top(&keys_, std::max<size_t>(wanted, 1), nullptr, budget_);
        top.begin_segment();
        for (DocId object = begin; object < end; ++object) {
            budget_->work(1);
            if (!scorer->matches(object)) continue;
            const float score = scorer->score();
            ++selected.total;
            selected.max_score = std::max(selected.max_score, score);
            top.offer(keys_.read(0, object, score), object, score);
        }
        top.end_segment();
        if (wanted > 0) selected.hits = std::move(top.hits());
        return selected;
    }

    const ShardReader& parents_;
    const ShardReader& objects_;
    uint32_t levels_;
    Budget* budget_;
    InnerHitsOptions options_;
    const SortPlan sort_;
    SortKeys keys_;
    const Weight weight_;
    HitFetcher fetcher_;
    std::vector<Selected> selected_;
};

InnerHitsFetcher::InnerHitsFetcher() = default;
InnerHitsFetcher::~InnerHitsFetcher() = default;

std::unique_ptr<InnerHitsFetcher> InnerHitsFetcher::make(const ShardSearch& search, std::span<const QueryPtr> queries,
                                                         const ShardReader& reader, Budget* budget, ParsedRoot* root) {
    std::unique_ptr<InnerHitsFetcher> fetcher;
    for (const QueryPtr& query : queries) {
        if (query == nullptr) continue;
        for (const NestedClause* clause : nested_clauses(*query)) {
            const Field& nested = *search.definition->mapping()->find_object(clause->path);
            if (clause->inner_hits.is_null() || nested.nested_level <= reader.level()) continue;
            if (fetcher == nullptr) fetcher = std::make_unique<InnerHitsFetcher>();
            budget->reserve(sizeof(Definition), "inner_hits");
            auto added = std::make_unique<Definition>(search, *clause, nested, reader, budget, root);
            // A name in the post filter replaces the same name in the query.
            std::erase_if(fetcher->definitions_, [&](const auto& known) { return known->name() == added->name(); });
            fetcher->definitions_.push_back(std::move(added));
        }
    }
    return fetcher;
}

void InnerHitsFetcher::select(std::span<const Hit> parents) {
    std::vector<size_t> order(parents.size());
    std::iota(order.begin(), order.end(), 0);
    std::ranges::sort(order, [&](size_t a, size_t b) { return parents[a].document < parents[b].document; });
    for (const auto& definition : definitions_) definition->select(parents, order);
}

Json InnerHitsFetcher::render(size_t parent) {
    Json all;
    for (const auto& definition : definitions_) all[definition->name()].add("hits", definition->render(parent));
    return all;
}

}  // namespace sandstore::search
