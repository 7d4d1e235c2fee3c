#include "search/query/plan.h"

#include <algorithm>
#include <cfloat>
#include <utility>

#include "search/query/extension.h"
#include "search/query/fixed_statistics.h"
#include "search/query/neighbors.h"

namespace sandstore::search {

namespace queries {
namespace {

constexpr uint64_t kTermLookupWork = 32;
constexpr float kPlanBoostMax = FLT_MAX / 4096;

uint64_t documents_of(const Plan::Term& term) {
    uint64_t documents = 0;
    for (const TermInfo& info : term) documents += info.doc_frequency;
    return documents;
}

std::string statistics_key(const std::string& field, const std::string& term) {
    return field + '\0' + term;
}

// With include_in_parent, a field is on several levels. OpenSearch's statistics cover all of them.
void add_counts_of_other_levels(const ShardReader& reader, std::string_view key, Statistics::Counts* counts) {
    const size_t end = key.find('\0');
    for (uint32_t level = 0; !reader.at_level(level).segments().empty(); ++level) {
        if (level == reader.level()) continue;
        const ShardReader& other = reader.at_level(level);
        if (end == std::string_view::npos) {
            const FieldStats stats = other.field_stats(key);
            counts->documents += stats.doc_count;
            counts->occurrences += stats.sum_total_frequency;
            continue;
        }
        for (const ShardSegment& segment : other.segments()) {
            const std::optional<TermInfo> term = segment.reader->find_term(key.substr(0, end), key.substr(end + 1));
            if (term) counts->documents += term->doc_frequency;
        }
    }
}

}  // namespace

Plan Planner::plan_at(uint32_t level, QueryPtr query, float boost, bool is_scored) {
    const ShardReader& other = reader_.at_level(level);
    Planner planner(other, budget_, given_, other.segments().empty() ? nullptr : collected_);
    Plan result = planner.plan(std::move(query), boost, is_scored);
    reserved_bytes_ += std::exchange(planner.reserved_bytes_, 0);
    return result;
}

void Planner::reserve(uint64_t bytes) {
    budget_->reserve(bytes, "the terms of the query");
    reserved_bytes_ += bytes;
}

Plan::Term Planner::look_up(const std::string& field, const std::string& term) {
    budget_->work(kTermLookupWork * reader_.segments().size());
    Plan::Term infos;
    infos.reserve(reader_.segments().size());
    for (const ShardSegment& segment : reader_.segments()) {
        infos.push_back(segment.reader->find_term(field, term).value_or(TermInfo{}));
    }
    return infos;
}

uint64_t Planner::doc_frequency(const std::string& field, const std::string& term) {
    return documents_of(look_up(field, term));
}

Statistics::Counts Planner::counts(const std::string& key, Statistics::Counts own) {
    if (reader_.has_levels()) add_counts_of_other_levels(reader_, key, &own);
    if (collected_ != nullptr) collected_->counts[key] = own;
    if (given_ == nullptr) return own;
    auto found = given_->counts.find(key);
    if (found == given_->counts.end())
        found = given_->counts.find(std::string(key.find('\0') == key.npos ? kAnyFieldKey : kAnyTermKey));
    return found == given_->counts.end() ? own : found->second;
}

void Planner::plan_terms(Plan* plan) {
    const Query& query = *plan->query;
    const bool is_phrase = query.kind == Query::Kind::kPhrase;
    std::vector<uint64_t> doc_frequencies;
    plan->slots.resize(is_phrase ? query.phrase.slots.size() : 1);
    for (size_t slot = 0; slot < plan->slots.size(); ++slot) {
        for (const std::string& term : is_phrase ? query.phrase.slots[slot].terms : query.terms) {
            reserve(sizeof(TermInfo) * reader_.segments().size());
            const uint64_t found = documents_of(plan->slots[slot].emplace_back(look_up(query.field, term)));
            if (!plan->is_scored) continue;
            const uint64_t own = query.doc_frequency == 0 ? found : query.doc_frequency;
            const uint64_t documents = counts(statistics_key(query.field, term), {own, 0}).documents;
            if (documents > 0) doc_frequencies.push_back(documents);
        }
    }
    if (!plan->is_scored) return;
    // Synonyms count as one term that is as frequent as the most frequent of them.
    if (!is_phrase && doc_frequencies.size() > 1) {
        doc_frequencies = {*std::max_element(doc_frequencies.begin(), doc_frequencies.end())};
    }
    const FieldStats stats = reader_.field_stats(query.field);
    reserve(sizeof(Bm25));
    plan->similarity =
        std::make_unique<Bm25>(plan->boost, counts(query.field, {stats.doc_count, stats.sum_total_frequency}),
                               std::move(doc_frequencies), query.has_boolean_similarity);
}

// OpenSearch indexes a boolean as a term. Here it is a column, so its statistics have to be counted.
void Planner::plan_boolean_term(Plan* plan) {
    const Query& query = *plan->query;
    const int64_t wanted = query.numbers[0].min;
    Statistics::Counts field;
    uint64_t matches = 0;
    std::array<DocId, kColumnBlockDocsMax> scratch;
    for (const ShardSegment& segment : reader_.segments()) {
        NumericColumn column = segment.reader->numbers(query.field);
        if (column.empty()) continue;
        field.documents += column.docs_with_values();
        if (column.is_single_valued()) field.occurrences += column.docs_with_values();
        for (uint32_t block = 0; block < column.block_count(); ++block) {
            budget_->work(column.block_docs());
            const uint32_t found = column.match_range(block, wanted, wanted, scratch.data());
            matches += found;
            if (column.is_single_valued()) continue;
            field.occurrences += found + column.match_range(block, 1 - wanted, 1 - wanted, scratch.data());
        }
    }
    const uint64_t documents = counts(statistics_key(query.field, query.terms[0]), {matches, 0}).documents;
    reserve(sizeof(Bm25));
    plan->similarity = std::make_unique<Bm25>(plan->boost, counts(query.field, field), std::vector{documents}, false);
}

Plan Planner::plan(QueryPtr query, float boost, bool is_scored) {
    reserve(sizeof(Plan) + sizeof(Query));
    boost = std::min(boost * query->boost, kPlanBoostMax);
    if (QueryPtr simpler = rewrite(*query, is_scored)) return plan(std::move(simpler), boost, is_scored);
    Plan result;
    result.query = std::move(query);
    result.boost = boost;
    result.is_scored = is_scored;
    result.level = reader_.level();
    const Query& node = *result.query;
    if (node.extension != nullptr && node.extension->prepare(this, &result)) return result;
    if (node.kind == Query::Kind::kIds && result.level > 0) result.neighbors = objects_with_ids(node, this);
    if (node.kind == Query::Kind::kTerm || node.kind == Query::Kind::kPhrase) plan_terms(&result);
    if (node.kind == Query::Kind::kNumbers && !node.terms.empty() && is_scored) plan_boolean_term(&result);
    if (node.extension != nullptr && node.extension->needs_scores) is_scored = true;
    result.children.reserve(node.clauses.size());
    for (const Clause& clause : node.clauses) {
        const bool counts_in_score = clause.occur == Occur::kMust || clause.occur == Occur::kShould;
        result.children.push_back(
            plan(clause.query, node.kind == Query::Kind::kBoosting ? 1 : boost, is_scored && counts_in_score));
    }
    return result;
}

}  // namespace queries

Statistics Statistics::collect(const QueryPtr& query, const ShardReader& reader, Budget* budget) {
    Statistics statistics;
    queries::Planner(reader, budget, nullptr, &statistics).plan(query, 1, true);
    return statistics;
}

void Statistics::merge(const Statistics& other) {
    for (const auto& [key, theirs] : other.counts) {
        Counts& ours = counts[key];
        ours.documents += theirs.documents;
        ours.occurrences += theirs.occurrences;
    }
}

void Statistics::encode(ByteWriter* out) const {
    out->varint(counts.size());
    for (const auto& [key, count] : counts) {
        out->string(key);
        out->varint(count.documents);
        out->varint(count.occurrences);
    }
}

Statistics Statistics::decode(ByteReader* in) {
    Statistics statistics;
    for (size_t left = in->count(); left > 0; --left) {
        Counts& count = statistics.counts[std::string(in->string())];
        count.documents = in->varint();
        count.occurrences = in->varint();
    }
    return statistics;
}

}  // namespace sandstore::search
