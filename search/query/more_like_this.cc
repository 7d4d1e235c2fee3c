// The more_like_this query. Parsing counts the terms of the liked texts and documents. Each shard then selects those
// with the highest tf-idf, and runs a disjunction of them.
#include <algorithm>
#include <cmath>
#include <set>

#include "search/analysis/unicode.h"
#include "search/mapping/mapping.h"
#include "search/query/extension.h"
#include "search/query/parser.h"

namespace sandstore::search::queries {
namespace {

constexpr size_t kLikedTokensMax = 5000;  // Of one text; the rest is ignored.
constexpr size_t kLikedTermCostBytes = 128;

struct LikedTerm {
    std::string text;
    uint32_t frequency = 0;
};

// Terms that compete for `max_query_terms` places. Each is looked for in the field where it is most frequent.
struct LikedTerms {
    std::vector<Field> fields;
    std::vector<LikedTerm> terms;
};

// Among terms with equal tf-idf, those that OpenSearch selects depend on the order of a Java HashMap.
void order_as_hash_map(std::vector<LikedTerm>* terms) {
    uint32_t slots = 16;
    while (terms->size() > size_t{slots} / 4 * 3) slots *= 2;
    std::multimap<uint32_t, LikedTerm> by_slot;
    for (LikedTerm& term : *terms) {
        uint32_t hash = 0;
        for (const char32_t letter : code_points(term.text)) {
            if (letter > 0xFFFF) hash = 31 * hash + 0xD7C0 + (letter >> 10);
            hash = 31 * hash + (letter > 0xFFFF ? 0xDC00 | (letter & 0x3FF) : letter);
        }
        by_slot.emplace((hash ^ hash >> 16) % slots, std::move(term));
    }
    terms->clear();
    for (auto& entry : by_slot) terms->push_back(std::move(entry.second));
}

// The best terms so far, in a binary heap with the worst on top. Its shape decides which of equal terms is replaced.
struct SelectedTerms {
    struct Entry {
        float score;
        const LikedTerm* term;
        const Field* field;
    };

    void offer(const Entry& entry, size_t size_max) {
        size_t at = heap.size();
        if (at < size_max) {
            heap.push_back(entry);
            for (; at > 0 && entry.score < heap[(at - 1) / 2].score; at = (at - 1) / 2) heap[at] = heap[(at - 1) / 2];
        } else if (heap[0].score < entry.score) {
            at = 0;
            for (size_t child = 1; child < heap.size(); child = 2 * at + 1) {
                if (child + 1 < heap.size() && heap[child + 1].score < heap[child].score) ++child;
                if (heap[child].score >= entry.score) break;
                heap[at] = heap[child];
                at = child;
            }
        } else {
            return;
        }
        heap[at] = entry;
    }

    std::vector<Entry> heap;
};

class MoreLikeThis final : public Extension {
 public:
    bool prepare(Planner* planner, Plan* plan) const override {
        const std::shared_ptr<const Mapping> any_mapping = Mapping::make(Json());  // The fields are resolved already.
        QueryContext context;
        context.mapping = any_mapping.get();
        context.budget = planner->budget();
        QueryBuilder builder(context);
        std::vector<Clause> parts;
        for (const std::vector<LikedTerms>* groups : {&of_documents, &of_texts}) {
            std::vector<Clause> clauses;
            for (const LikedTerms& group : *groups) select(group, planner->reader(), &builder, &clauses);
            if (clauses.empty()) continue;
            parts.push_back(
                {builder.with_minimum_should_match(builder.boolean(std::move(clauses)), minimum_should_match)});
        }
        const QueryPtr query =
            parts.empty() ? builder.none("no terms were selected") : builder.boolean(std::move(parts));
        *plan = planner->plan(query, plan->boost, plan->is_scored);
        return true;
    }
    // prepare() has replaced the plan.
    MatcherPtr match(const Plan& /*plan*/, bool /*is_scored*/, uint32_t /*depth*/,
                     Workspace* /*workspace*/) const override {
        return nullptr;
    }
    std::string describe(const Query& /*query*/) const override { return description; }

    std::vector<LikedTerms> of_documents;  // One for each field.
    std::vector<LikedTerms> of_texts;      // At most one.
    uint32_t terms_max = 0;
    uint32_t doc_frequency_min = 0;
    uint32_t doc_frequency_max = 0;
    float term_boost = 0;  // 0: all terms have the same weight.
    std::string minimum_should_match;
    std::string description;

 private:
    void select(const LikedTerms& group, const ShardReader& reader, QueryBuilder* builder,
                std::vector<Clause>* clauses) const {
        constexpr uint64_t kLookupWork = 32;
        uint64_t documents = 0;
        for (uint32_t level = 0; !reader.at_level(level).segments().empty(); ++level) {
            documents += reader.at_level(level).live_count();
        }
        SelectedTerms selected;
        for (const LikedTerm& term : group.terms) {
            builder->budget()->work(kLookupWork * group.fields.size() * reader.segments().size());
            uint64_t highest = 0;
            const Field* best = nullptr;
            for (const Field& field : group.fields) {
                uint64_t found = 0;
                for (const ShardSegment& segment : reader.segments()) {
                    found += segment.reader->find_term(field.path, term.text).value_or(TermInfo{}).doc_frequency;
                }
                if (found > highest) best = &field;
                highest = std::max(highest, found);
            }
            if (best == nullptr || highest < doc_frequency_min || highest > doc_frequency_max) continue;
            const auto idf =
                static_cast<float>(std::log(static_cast<double>(documents + 1) / static_cast<double>(highest + 1)) + 1);
            selected.offer({static_cast<float>(term.frequency) * idf, &term, best}, terms_max);
        }
        for (const SelectedTerms::Entry& entry : selected.heap) {
            const float boost = term_boost == 0 ? 1 : term_boost * entry.score / selected.heap[0].score;
            clauses->push_back({builder->boosted(builder->analyzed_terms(*entry.field, {entry.term->text}), boost)});
        }
    }
};

// Analyzes `like` and `unlike`.
class LikedTermCounter {
 public:
    LikedTermCounter(const Parameters& parameters, QueryBuilder* builder)
        : builder_(builder),
          frequency_min_(parameters.count("min_term_freq", 2)),
          length_min_(parameters.count("min_word_length", 0)),
          length_max_(parameters.count("max_word_length", 0)),
          analyzer_(builder->analyzer(parameters.text("analyzer"), "more_like_this")) {
        if (const Json* words = parameters.find("stop_words")) {
            for (std::string& word : words->as_strings("stop_words")) stop_words_.insert(std::move(word));
        }
    }

    // Texts are analyzed as the first field's values are. `field` is null if that is unmapped.
    void add_text(const Field* field, const std::string& text, bool is_liked) {
        const Analyzer* fallback = builder_->context().mapping->analyzers().find("default");
        add(analyzer_ != nullptr ? *analyzer_ : *(field != nullptr ? field->analyzer : fallback), text,
            is_liked ? kLikedTokensMax : SIZE_MAX, is_liked);
    }

    void add_document(const Field& field, const Json& item, bool is_liked) {
        const Json* source = item.find("doc");
        Field own = field;
        if (source == nullptr) {
            source = &item.get(kLikedSourceKey);
            // Without term vectors, OpenSearch does not see the values that were copied to the field.
            if (!field.definition.find("term_vector") && !own.source_paths.empty()) own.source_paths.resize(1);
        }
        const Json& per_field = item.get("per_field_analyzer").get(field.path);
        const Analyzer* analyzer = builder_->analyzer(per_field.text(), "more_like_this");
        const size_t known = terms_.size();
        for (const Json* value : source_values(own, *source)) {
            if (value->is_scalar())
                add(analyzer != nullptr ? *analyzer : *field.analyzer, value->text(), SIZE_MAX, is_liked);
        }
        std::sort(terms_.begin() + static_cast<ptrdiff_t>(known), terms_.end());  // As in a term vector.
    }

    // Returns the terms that are frequent enough, and starts again.
    std::vector<LikedTerm> take() {
        std::vector<LikedTerm> terms;
        for (std::string& term : terms_) {
            const uint32_t frequency = frequencies_[term];
            if (!unliked_.contains(term)) terms.push_back({std::move(term), frequency});
        }
        order_as_hash_map(&terms);
        std::erase_if(terms, [&](const LikedTerm& term) { return term.frequency < frequency_min_; });
        terms_.clear();
        frequencies_.clear();
        unliked_.clear();
        return terms;
    }

 private:
    void add(const Analyzer& analyzer, const std::string& text, size_t tokens_max, bool is_liked) {
        builder_->budget()->work(1 + text.size());
        analyzer.analyze(text, &tokens_);
        for (size_t at = 0; at < std::min(tokens_.tokens.size(), tokens_max); ++at) {
            const std::string term(tokens_.term(tokens_.tokens[at]));
            const size_t length = utf16_length(term);
            if (length < length_min_ || (length_max_ > 0 && length > length_max_) || stop_words_.contains(term))
                continue;
            if (is_liked ? frequencies_[term]++ > 0 : !unliked_.insert(term).second) continue;
            builder_->budget()->reserve(kLikedTermCostBytes + 2 * term.size(), "the query");
            if (is_liked) terms_.push_back(term);
        }
    }

    QueryBuilder* builder_;
    uint32_t frequency_min_;
    uint32_t length_min_;
    uint32_t length_max_;
    const Analyzer* analyzer_;
    std::set<std::string> stop_words_;
    TokenList tokens_;
    std::vector<std::string> terms_;  // In the order of their first occurrence.
    std::map<std::string, uint32_t> frequencies_;
    std::set<std::string> unliked_;
};

std::span<const Json> liked_items(const Parameters& parameters, std::string_view name, bool has_mapping) {
    const Json* value = parameters.find(name);
    if (value == nullptr) return {};
    const std::span<const Json> items = value->is_array() ? std::span(value->items()) : std::span(value, 1);
    for (const Json& item : items) {
        if (item.is_scalar()) continue;
        for (const Json::Member& member : item.as_object(name)) {
            if (member.key == "version" || member.key == "version_type")
                unsupported("[", member.key, "] in [more_like_this]");
            if (member.key == kLikedSourceKey ||
                has_word("_index _id doc fields per_field_analyzer routing", member.key))
                continue;
            fail(400, "parse_exception", "failed to parse More Like This item. unknown field [", member.key, "]");
        }
        if ((item.find("_id") == nullptr) == (item.find("doc") == nullptr)) {
            fail(400, "parse_exception", "failed to parse More Like This item. either [id] or [doc] must be specified");
        }
        if (has_mapping && item.find("doc") == nullptr && item.find(kLikedSourceKey) == nullptr) {
            unsupported("a document's [_id] in [more_like_this] in this place");
        }
    }
    return items;
}

// The text and keyword fields that the patterns name.
std::vector<const Field*> liked_fields(const std::vector<std::string>& patterns, bool is_strict,
                                       QueryBuilder* builder) {
    std::vector<const Field*> fields;
    if (patterns.size() > kClausesMax) fail_too_many_clauses();
    for (const std::string& pattern : patterns) {
        builder->budget()->work(builder->context().mapping->fields().size());
        for (const Mapping::Match& match : builder->context().mapping->fields_matching(pattern)) {
            const std::string_view type = match.field->type_name;
            const bool has_words = match.field->is_string() && type != "constant_keyword" && type != "wildcard";
            if (!has_words && is_strict && pattern.find('*') == std::string::npos) {
                illegal_argument("more_like_this only supports text/keyword fields: [", pattern, "]");
            }
            if (has_words && match.field->is_indexed && std::ranges::count(fields, match.field) == 0) {
                fields.push_back(match.field);
            }
        }
    }
    return fields;
}

// What a term query needs of the field, which must not refer to the mapping.
Field searched_field(const Field& field) {
    Field copy;
    copy.path = field.path;
    copy.type = field.type;
    copy.has_boolean_similarity = field.has_boolean_similarity;
    return copy;
}

void count_liked_terms(const Parameters& parameters, std::span<const Json> liked, std::span<const Json> unliked,
                       QueryBuilder* builder, MoreLikeThis* query) {
    const Json* given = parameters.find("fields");
    const std::vector<std::string> names =
        given != nullptr ? given->as_strings("fields") : builder->context().default_fields;
    const bool has_documents = std::ranges::any_of(liked, &Json::is_object);
    const bool has_texts = std::ranges::any_of(liked, &Json::is_scalar);
    if (has_texts && given == nullptr && names == std::vector<std::string>{"*"}) {
        illegal_argument(
            "[more_like_this] query cannot infer the field to analyze the free text, you should update the "
            "[index.query.default_field] index setting to a field that exists in the mapping or set the "
            "[fields] option in the query.");
    }
    const std::vector<const Field*> fields =
        liked_fields(names, parameters.flag("fail_on_unsupported_field", true), builder);
    const Field* first = nullptr;
    for (const std::string& name : names) {
        first = builder->context().mapping->find(name);
        if (first == nullptr || first->is_string()) break;
        first = nullptr;
    }
    // An item's own `fields` replace those of the query. Without them, all fields of a `doc` count, as in OpenSearch.
    std::map<std::string, std::vector<std::pair<const Json*, bool>>> documents_by_field;
    for (const bool is_liked : {true, false}) {
        for (const Json& item : is_liked ? liked : unliked) {
            // As in OpenSearch, unliked documents count only if a document is liked too.
            if (item.is_scalar() || (!is_liked && !has_documents)) continue;
            const Json* own = item.find("fields");
            std::vector<const Field*> used = fields;
            if (own != nullptr || item.find("doc") != nullptr) {
                used = liked_fields(own != nullptr ? own->as_strings("fields") : std::vector<std::string>{"*"}, false,
                                    builder);
            }
            for (const Field* field : used) {
                builder->budget()->reserve(kLikedTermCostBytes, "the query");
                documents_by_field[field->path].emplace_back(&item, is_liked);
            }
        }
    }
    LikedTermCounter counter(parameters, builder);
    const auto add_unliked_texts = [&] {
        for (const Json& item : unliked) {
            if (item.is_scalar()) counter.add_text(first, item.text(), false);
        }
    };
    for (const auto& [path, documents] : documents_by_field) {
        const Field& field = *builder->context().mapping->find(path);
        if (&field == first) add_unliked_texts();
        for (const auto& [item, is_liked] : documents) counter.add_document(field, *item, is_liked);
        query->of_documents.push_back({{searched_field(field)}, counter.take()});
    }
    if (!has_texts) return;
    add_unliked_texts();
    if (first != nullptr) {
        for (const auto& [item, is_liked] : documents_by_field[first->path]) {
            if (!is_liked) counter.add_document(*first, *item, false);
        }
    }
    for (const Json& item : liked) {
        if (item.is_scalar()) counter.add_text(first, item.text(), true);
    }
    LikedTerms& group = query->of_texts.emplace_back();
    group.terms = counter.take();
    for (const Field* field : fields) {
        if (std::ranges::count(names, field->path) > 0) group.fields.push_back(searched_field(*field));
    }
}

}  // namespace

QueryPtr parse_more_like_this(QueryParser* parser, const Json& body) {
    const Parameters parameters("more_like_this", body,
                                "fields like unlike max_query_terms min_term_freq min_doc_freq max_doc_freq "
                                "min_word_length max_word_length stop_words analyzer minimum_should_match boost_terms "
                                "include fail_on_unsupported_field");
    QueryBuilder& builder = parser->builder;
    const std::span<const Json> liked = liked_items(parameters, "like", builder.has_mapping());
    const std::span<const Json> unliked = liked_items(parameters, "unlike", builder.has_mapping());
    if (liked.empty()) parsing_error("more_like_this requires 'like' to be specified");
    if (const Json* fields = parameters.find("fields"); fields != nullptr && fields->items().empty()) {
        parsing_error("more_like_this requires 'fields' to be non-empty");
    }
    const auto query = std::make_shared<MoreLikeThis>();
    query->terms_max = parameters.count("max_query_terms", 25);
    if (query->terms_max == 0) illegal_argument("requires 'maxQueryTerms' to be greater than 0");
    query->doc_frequency_min = parameters.count("min_doc_freq", 5);
    query->doc_frequency_max = parameters.count("max_doc_freq", INT32_MAX);
    query->term_boost = parameters.number("boost_terms", 0);
    query->minimum_should_match = parameters.text("minimum_should_match", "30%");
    const bool includes_liked = parameters.flag("include", false);
    if (!builder.has_mapping()) return parser->finish(builder.all(), parameters);

    count_liked_terms(parameters, liked, unliked, &builder, query.get());
    std::string texts;
    std::vector<std::string> ids;
    for (const Json& item : liked) {
        if (item.is_scalar()) str_append(&texts, texts.empty() ? "" : ", ", item.text());
        if (item.find("_id") != nullptr && !includes_liked) ids.push_back(item.get("_id").text());
    }
    query->description = str_cat("like:[", texts, "]");
    QueryPtr result = builder.extended(query);
    if (!ids.empty()) result = builder.boolean({{result}, {builder.ids(std::move(ids)), Occur::kMustNot}});
    return parser->finish(result, parameters);
}

}  // namespace sandstore::search::queries
