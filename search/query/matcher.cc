// Turns a plan into matchers, and the operations on lists of hits.
#include "search/query/matcher.h"

#include <algorithm>

#include "search/query/extension.h"
#include "search/query/neighbors.h"

namespace sandstore::search::queries {
namespace {

constexpr NumberRange kEveryNumber[] = {{INT64_MIN, INT64_MAX}};

MatcherPtr match_exists(const Query& query, uint32_t depth, Workspace* workspace) {
    const SegmentReader& segment = workspace->segment;
    std::vector<MatcherPtr> fields;
    for (const std::string& path : query.terms) {
        MatcherPtr matcher = match_column(segment.numbers(path), kEveryNumber, workspace);
        if (matcher == nullptr) matcher = match_column(segment.strings(path).ordinals(), kEveryNumber, workspace);
        fields.push_back(std::move(matcher));
        // A field with `fielddata` has both: its column lacks the texts without terms.
        const std::optional<TermInfo> named = segment.find_term(kFieldNamesField, path);
        if (named) fields.push_back(match_term(*named, nullptr, workspace));
    }
    return match_any(std::move(fields), {}, depth, workspace);
}

// A bool query is a conjunction at `depth` above a disjunction, so its clauses start two levels down.
MatcherPtr match_bool(const Plan& plan, bool is_scored, uint32_t depth, Workspace* workspace) {
    const Query& query = *plan.query;
    ConjunctionClauses clauses;
    for (size_t i = 0; i < query.clauses.size(); ++i) {
        const Occur occur = query.clauses[i].occur;
        if (occur != Occur::kMust && occur != Occur::kFilter) continue;
        MatcherPtr matcher = make_matcher(plan.children[i], is_scored, depth + 2, workspace);
        if (matcher == nullptr) return nullptr;
        (is_scored && occur == Occur::kMust ? clauses.scored : clauses.filters).push_back(std::move(matcher));
    }
    const bool has_required = !clauses.scored.empty() || !clauses.filters.empty();
    const bool needs_optional = !has_required || query.minimum_should_match > 0;
    std::vector<MatcherPtr> optional;
    for (size_t i = 0; i < query.clauses.size(); ++i) {
        const Occur occur = query.clauses[i].occur;
        if (occur != Occur::kMustNot && (occur != Occur::kShould || (!needs_optional && !is_scored))) continue;
        const bool was_negated =
            std::exchange(workspace->is_negated, workspace->is_negated != (occur == Occur::kMustNot));
        MatcherPtr matcher = make_matcher(plan.children[i], is_scored, depth + 2, workspace);
        workspace->is_negated = was_negated;
        if (matcher != nullptr) (occur == Occur::kShould ? optional : clauses.excluded).push_back(std::move(matcher));
    }
    MatcherPtr any =
        match_any(std::move(optional), {is_scored, std::max(query.minimum_should_match, 1U), 1}, depth + 1, workspace);
    if (!needs_optional) {
        clauses.optional = std::move(any);
    } else if (any == nullptr) {
        return nullptr;
    } else {
        (is_scored ? clauses.scored : clauses.filters).push_back(std::move(any));
    }
    const bool scores_nothing = is_scored && clauses.scored.empty() && clauses.optional == nullptr;
    MatcherPtr all = match_all_of(std::move(clauses), depth, workspace);
    if (scores_nothing) return with_constant_score(std::move(all), 0);
    return all;
}

// For the kinds of query whose matches all have the same score.
MatcherPtr match_without_scores(const Plan& plan, uint32_t depth, Workspace* workspace) {
    const Query& query = *plan.query;
    const SegmentReader& segment = workspace->segment;
    switch (query.kind) {
        case Query::Kind::kAll:
            return match_everything(workspace);
        case Query::Kind::kTermSet:
            return match_term_set(query, workspace);
        case Query::Kind::kNumbers:
            return match_column(query.field == kSequenceNumberField ? segment.seq_nos() : segment.numbers(query.field),
                                query.numbers, workspace);
        case Query::Kind::kAddresses:
            return match_addresses(query, workspace);
        case Query::Kind::kExists:
            return match_exists(query, depth, workspace);
        case Query::Kind::kIds:
            return plan.level > 0 ? match_neighbors(plan, workspace) : match_ids(query, workspace);
        case Query::Kind::kConstant:
            return make_matcher(plan.children[0], false, depth, workspace);
        default:
            return nullptr;
    }
}

}  // namespace

MatcherPtr make_matcher(const Plan& plan, bool wants_scores, uint32_t depth, Workspace* workspace) {
    const Query& query = *plan.query;
    const bool is_scored = wants_scores && plan.is_scored;
    const Bm25* similarity = is_scored ? plan.similarity.get() : nullptr;
    if (query.is_term()) return match_term(plan.slots[0][0][workspace->index], similarity, workspace);
    if (!plan.slots.empty()) return match_slots(plan, similarity, workspace);
    if (query.kind == Query::Kind::kBool) return match_bool(plan, is_scored, depth, workspace);
    if (query.extension != nullptr) return query.extension->match(plan, is_scored, depth, workspace);
    if (query.kind == Query::Kind::kDisMax) {
        std::vector<MatcherPtr> clauses;
        clauses.reserve(plan.children.size());
        for (const Plan& child : plan.children) clauses.push_back(make_matcher(child, is_scored, depth + 1, workspace));
        return match_any(std::move(clauses), {is_scored, 1, query.factor}, depth, workspace);
    }
    if (query.kind == Query::Kind::kBoosting) {
        MatcherPtr positive = make_matcher(plan.children[0], is_scored, depth + 1, workspace);
        if (!is_scored || positive == nullptr) return positive;
        return with_demotion(std::move(positive), make_matcher(plan.children[1], false, depth + 1, workspace), plan,
                             depth, workspace);
    }
    MatcherPtr matcher = match_without_scores(plan, depth, workspace);
    if (!is_scored) return matcher;
    return with_constant_score(std::move(matcher), similarity != nullptr ? similarity->score(1, 1) : plan.boost);
}

void Workspace::defer_failure(DocId doc, const Error& error) {
    constexpr uint64_t kFailureWork = 256;
    if (error.status != 400) throw Error(error);
    budget->work(kFailureWork);
    failures.emplace(doc, error);
}

void Workspace::throw_deferred(const WindowHits& hits) {
    if (failures.empty()) return;
    for (const DocId doc : hits.span()) {
        if (const auto found = failures.find(doc); found != failures.end()) throw Error(found->second);
    }
    failures.clear();
}

void WindowHits::drop_below(float min_score) {
    if (min_score <= 0) return;
    uint32_t kept = 0;
    for (uint32_t i = 0, count = size; i < count; ++i) {
        const float score = scores[i];
        docs[kept] = docs[i];
        scores[kept] = score;
        kept += score >= min_score ? 1 : 0;
    }
    size = kept;
}

void Candidates::assign(std::span<const DocId> documents) {
    size = static_cast<uint32_t>(documents.size());
    std::copy_n(documents.begin(), size, docs.begin());
    std::fill_n(sums.begin(), size, 0);
}

void Candidates::assign(const WindowHits& hits, bool adds_scores) {
    if (!adds_scores) return assign(hits.span());
    size = hits.size;
    std::copy_n(hits.docs.begin(), size, docs.begin());
    std::copy_n(hits.scores.begin(), size, sums.begin());
}

void Candidates::drop_below(double min_sum) {
    if (min_sum <= 0) return;
    uint32_t kept = 0;
    for (uint32_t i = 0, count = size; i < count; ++i) {
        const double sum = sums[i];
        docs[kept] = docs[i];
        sums[kept] = sum;
        kept += sum >= min_sum ? 1 : 0;
    }
    size = kept;
}

void Candidates::keep(const WindowHits& hits, bool adds_scores) {
    for (uint32_t hit = 0, i = 0, count = hits.size; hit < count; ++hit, ++i) {
        while (docs[i] != hits.docs[hit]) ++i;
        docs[hit] = docs[i];
        sums[hit] = sums[i] + (adds_scores ? hits.scores[hit] : 0);
    }
    size = hits.size;
}

void Candidates::remove(const WindowHits& hits) {
    uint32_t kept = 0;
    for (uint32_t hit = 0, i = 0, count = size; i < count; ++i) {
        const bool is_hit = hit < hits.size && hits.docs[hit] == docs[i];
        docs[kept] = docs[i];
        sums[kept] = sums[i];
        ++(is_hit ? hit : kept);
    }
    size = kept;
}

void Candidates::add(const WindowHits& hits) {
    for (uint32_t hit = 0, i = 0; hit < hits.size; ++hit, ++i) {
        while (docs[i] != hits.docs[hit]) ++i;
        sums[i] += hits.scores[hit];
    }
}

void Candidates::write(WindowHits* out) const {
    out->size = size;
    std::copy_n(docs.begin(), size, out->docs.begin());
    for (uint32_t i = 0, count = size; i < count; ++i) out->scores[i] = static_cast<float>(sums[i]);
}

}  // namespace sandstore::search::queries
