#include "search/query/node.h"

#include <algorithm>

#include "search/base/error.h"
#include "search/query/term_set.h"

namespace sandstore::search {

namespace queries {

void fail_too_many_clauses() {
    fail(400, "too_many_clauses", "maxClauseCount is set to ", kClausesMax);
}

void fail_too_deep() {
    illegal_argument("the query is nested too deeply: the limit is ", kQueryDepthMax, " levels");
}

void normalize_ranges(std::vector<NumberRange>* ranges) {
    std::sort(ranges->begin(), ranges->end(), [](const NumberRange& a, const NumberRange& b) { return a.min < b.min; });
    size_t kept = 0;
    for (const NumberRange range : *ranges) {
        if (range.is_empty()) continue;
        NumberRange* last = kept == 0 ? nullptr : &(*ranges)[kept - 1];
        if (last != nullptr && (range.min <= last->max || range.min - 1 == last->max)) {
            last->max = std::max(last->max, range.max);
        } else {
            (*ranges)[kept++] = range;
        }
    }
    ranges->resize(kept);
}

namespace {

HighlightTerms& highlights_of(const std::string& field, std::vector<HighlightTerms>* all) {
    for (HighlightTerms& terms : *all) {
        if (terms.field == field) return terms;
    }
    all->emplace_back().field = field;
    return all->back();
}

void add_highlights(const Query& query, float boost, std::vector<HighlightTerms>* all) {
    boost *= query.boost;
    if (query.kind == Query::Kind::kTerm) {
        for (const std::string& term : query.terms) highlights_of(query.field, all).terms.push_back({term, boost});
    } else if (query.kind == Query::Kind::kPhrase) {
        highlights_of(query.field, all).phrases.emplace_back(query.phrase).boost = boost;
    } else if (query.kind == Query::Kind::kTermSet) {
        highlights_of(query.field, all).predicates.push_back(query.term_set);
    }
    for (const Clause& clause : query.clauses) {
        if (clause.occur != Occur::kMustNot) add_highlights(*clause.query, boost, all);
    }
}

}  // namespace

}  // namespace queries

QueryPtr match_all_query() {
    auto query = std::make_shared<Query>();
    query->kind = Query::Kind::kAll;
    return query;
}

QueryPtr filtered_query(QueryPtr query, QueryPtr filter) {
    auto both = std::make_shared<Query>();
    both->kind = Query::Kind::kBool;
    both->depth = std::max(query->depth, filter->depth) + 1;
    both->named = query->named;
    both->named.insert(both->named.end(), filter->named.begin(), filter->named.end());
    both->clauses.push_back({std::move(query), queries::Occur::kMust});
    both->clauses.push_back({std::move(filter), queries::Occur::kFilter});
    return both;
}

bool is_match_all(const Query& query) {
    if (query.kind != Query::Kind::kBool && query.kind != Query::Kind::kConstant) {
        return query.kind == Query::Kind::kAll;
    }
    for (const queries::Clause& clause : query.clauses) {
        if (clause.occur == queries::Occur::kMustNot || !is_match_all(*clause.query)) return false;
    }
    return !query.clauses.empty() && query.minimum_should_match == 0;
}

std::vector<NamedQuery> named_queries(const QueryPtr& query) {
    // OpenSearch lists the names in the order of a Java hash table, and the last query of a name wins.
    std::vector<NamedQuery> unique;
    for (const NamedQuery& named : query->named) {
        auto same = unique.begin();
        while (same != unique.end() && same->name != named.name) ++same;
        if (same == unique.end()) {
            unique.push_back(named);
        } else {
            same->query = named.query;
        }
    }
    size_t bucket_count = 16;
    while (unique.size() > bucket_count * 3 / 4) bucket_count *= 2;
    std::vector<std::vector<NamedQuery>> buckets(bucket_count);
    for (NamedQuery& named : unique) {
        uint32_t hash = 0;
        for (const char32_t letter : queries::code_points(named.name)) hash = hash * 31 + letter;
        buckets[(hash ^ (hash >> 16)) % bucket_count].push_back(std::move(named));
    }
    unique.clear();
    for (const std::vector<NamedQuery>& bucket : buckets) unique.insert(unique.end(), bucket.begin(), bucket.end());
    return unique;
}

std::vector<HighlightTerms> highlight_terms(const Query& query) {
    std::vector<HighlightTerms> all;
    queries::add_highlights(query, 1, &all);
    return all;
}

}  // namespace sandstore::search
