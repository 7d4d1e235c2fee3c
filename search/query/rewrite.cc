// Replaces queries by simpler ones, using the terms of a shard. A replacement does not include the boost of the query.
#include <algorithm>

#include "search/query/plan.h"
#include "search/query/term_set.h"

namespace sandstore::search::queries {
namespace {

std::shared_ptr<Query> query_of_kind(Query::Kind kind, std::vector<Clause> clauses = {}) {
    auto query = std::make_shared<Query>();
    query->kind = kind;
    query->clauses = std::move(clauses);
    return query;
}

std::shared_ptr<Query> term_on_field_of(const Query& source, std::string term) {
    std::shared_ptr<Query> query = query_of_kind(Query::Kind::kTerm);
    query->field = source.field;
    query->has_boolean_similarity = source.has_boolean_similarity;
    query->terms.push_back(std::move(term));
    return query;
}

bool is_pure_disjunction(const Query& query) {
    for (const Clause& clause : query.clauses) {
        if (clause.occur != Occur::kShould) return false;
    }
    return query.is_plain_bool() && query.minimum_should_match <= 1;
}

QueryPtr simplify_bool(const Query& query) {
    if (query.clauses.size() == 1) {
        const Clause& only = query.clauses[0];
        if (only.occur == Occur::kShould && query.minimum_should_match <= 1) return only.query;
        if (only.occur == Occur::kMust && query.minimum_should_match == 0) return only.query;
    }
    // One flat disjunction prunes better than nested ones.
    const auto is_nested = [](const Clause& clause) {
        return clause.occur == Occur::kShould && is_pure_disjunction(*clause.query);
    };
    if (query.minimum_should_match > 1 || std::none_of(query.clauses.begin(), query.clauses.end(), is_nested)) {
        return nullptr;
    }
    std::shared_ptr<Query> flat = query_of_kind(Query::Kind::kBool);
    flat->minimum_should_match = query.minimum_should_match;
    for (const Clause& clause : query.clauses) {
        if (is_nested(clause)) {
            flat->clauses.insert(flat->clauses.end(), clause.query->clauses.begin(), clause.query->clauses.end());
        } else {
            flat->clauses.push_back(clause);
        }
    }
    return flat;
}

}  // namespace

struct Planner::Expansion {
    bool operator<(const Expansion& other) const {
        return similarity != other.similarity ? similarity > other.similarity : term < other.term;
    }

    float similarity = 1;
    std::string term;
};

// The most similar terms first, and of equally similar ones the lowest.
std::vector<Planner::Expansion> Planner::best_terms(const std::string& field, const TermSet& set, size_t count_max) {
    std::vector<Expansion> best;
    if (count_max == 0) return best;
    for (const ShardSegment& segment : reader_.segments()) {
        TermCursor cursor = segment.reader->terms(field);
        for (bool is_found = set.first(&cursor, budget_); is_found; is_found = set.next(&cursor, budget_)) {
            Expansion candidate{set.similarity(cursor.term()), std::string(cursor.term())};
            const size_t rank = std::lower_bound(best.begin(), best.end(), candidate) - best.begin();
            if (rank == count_max && best.back().similarity == 1 && best.back().term < candidate.term) break;
            if (rank == count_max || (rank < best.size() && best[rank].term == candidate.term)) continue;
            if (best.size() == count_max) best.pop_back();
            budget_->work(best.size() - rank);
            best.insert(best.begin() + static_cast<ptrdiff_t>(rank), std::move(candidate));
        }
    }
    for (const Expansion& expansion : best) reserve(expansion.term.size());
    return best;
}

QueryPtr Planner::expand_terms(const Query& query) {
    using Method = Rewrite::Method;
    const Method method = query.rewrite.method;
    std::vector<Expansion> terms =
        best_terms(query.field, *query.term_set, query.rewrite.size + (method == Method::kScoring ? 1 : 0));
    if (terms.size() > kClausesMax) fail_too_many_clauses();
    uint64_t highest = 0;
    for (const Expansion& expansion : terms) {
        if (method == Method::kTopTermsBlended) highest = std::max(highest, doc_frequency(query.field, expansion.term));
    }
    std::vector<Clause> clauses;
    for (Expansion& expansion : terms) {
        std::shared_ptr<Query> term = term_on_field_of(query, std::move(expansion.term));
        term->doc_frequency = highest;
        if (method == Method::kTopTermsBoost) term = query_of_kind(Query::Kind::kConstant, {{term, Occur::kFilter}});
        term->boost = std::max(expansion.similarity, 0.0F);
        clauses.push_back({term});
    }
    return query_of_kind(clauses.empty() ? Query::Kind::kNone : Query::Kind::kBool, clauses);
}

QueryPtr Planner::expand_phrase(const Query& query) {
    const size_t count_max = std::min<size_t>(query.rewrite.size, kClausesMax);
    std::vector<std::string> terms;
    for (const std::string& prefix : query.phrase.slots.back().terms) {
        for (Expansion& expansion : best_terms(query.field, *term_prefix(prefix), count_max - terms.size())) {
            if (std::find(terms.begin(), terms.end(), expansion.term) == terms.end())
                terms.push_back(std::move(expansion.term));
        }
    }
    if (terms.empty()) return query_of_kind(Query::Kind::kNone);
    if (query.phrase.slots.size() == 1) {
        std::shared_ptr<Query> any = query_of_kind(Query::Kind::kBool);
        for (std::string& term : terms) any->clauses.push_back({term_on_field_of(query, std::move(term))});
        return any;
    }
    auto phrase = std::make_shared<Query>(query);
    phrase->boost = 1;
    phrase->phrase.ends_with_prefix = false;
    phrase->phrase.slots.back().terms = std::move(terms);
    return phrase;
}

// Every field gets the document frequency of the field in which the term is most frequent, plus one for each step down
// in that ranking. The field that usually holds the term therefore scores slightly higher.
QueryPtr Planner::blend(const Query& query) {
    std::vector<uint64_t> own;
    uint64_t ceiling = reader_.doc_count();
    for (const Clause& clause : query.clauses) {
        own.push_back(doc_frequency(clause.query->field, clause.query->terms[0]));
        if (own.back() > 0) ceiling = std::min(ceiling, reader_.field_stats(clause.query->field).sum_total_frequency);
    }
    std::vector<uint64_t> ranking = own;
    std::sort(ranking.begin(), ranking.end());
    ranking.erase(std::unique(ranking.begin(), ranking.end()), ranking.end());
    std::shared_ptr<Query> best = query_of_kind(Query::Kind::kDisMax);
    best->factor = query.factor;
    for (size_t i = 0; i < own.size(); ++i) {
        const auto term = std::make_shared<Query>(*query.clauses[i].query);
        const auto steps =
            static_cast<uint64_t>(ranking.end() - std::upper_bound(ranking.begin(), ranking.end(), own[i]));
        if (own[i] > 0) {
            term->doc_frequency =
                std::min({ranking.back() + steps, ceiling, reader_.field_stats(term->field).doc_count});
        }
        best->clauses.push_back({term});
    }
    return best;
}

QueryPtr Planner::rewrite(const Query& query, bool is_scored) {
    switch (query.kind) {
        case Query::Kind::kBool:
            return simplify_bool(query);
        case Query::Kind::kDisMax:
            if (query.clauses.size() == 1) return query.clauses[0].query;
            return query.factor == 1 || !is_scored ? query_of_kind(Query::Kind::kBool, query.clauses) : nullptr;
        case Query::Kind::kBlended:
            return is_scored ? blend(query) : query_of_kind(Query::Kind::kBool, query.clauses);
        case Query::Kind::kPhrase:
            return query.phrase.ends_with_prefix ? expand_phrase(query) : nullptr;
        case Query::Kind::kTermSet:
            return query.rewrite.method == Rewrite::Method::kConstant ? nullptr : expand_terms(query);
        default:
            return nullptr;
    }
}

}  // namespace sandstore::search::queries
