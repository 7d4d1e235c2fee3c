#include "search/highlight/highlighter.h"

#include <map>

#include "search/analysis/unicode.h"
#include "search/base/error.h"
#include "search/highlight/excerpts.h"
#include "search/highlight/matcher.h"
#include "search/highlight/options.h"
#include "search/highlight/passages.h"
#include "search/mapping/mapping.h"
#include "search/query/query.h"

namespace sandstore::search {
namespace {

// What to look for, for one query.
struct QueryMatchers {
    explicit QueryMatchers(const std::vector<HighlightTerms>& all) {
        for (const HighlightTerms& terms : all) {
            by_field[terms.field].add(terms);
            if (terms.field != kFieldNamesField) of_any_field.add(terms);
        }
    }

    // Null if nothing in the field can match.
    const HighlightMatcher* find(const Field& field, bool requires_field_match) const {
        if (!requires_field_match) return &of_any_field;
        const auto found = by_field.find(field.path);
        return found == by_field.end() ? nullptr : &found->second;
    }

    std::map<std::string, HighlightMatcher> by_field;
    HighlightMatcher of_any_field;
};

// A request can have thousands of highlighters, and each keeps the terms twice.
void reserve_highlight_terms(const std::vector<HighlightTerms>& all, Budget* budget) {
    constexpr size_t kTermOverheadBytes = 128;
    size_t bytes = 0;
    for (const HighlightTerms& terms : all) {
        bytes += (1 + terms.predicates.size()) * kTermOverheadBytes;
        for (const HighlightTerms::Term& term : terms.terms) bytes += kTermOverheadBytes + term.text.size();
        for (const HighlightTerms::Phrase& phrase : terms.phrases) {
            for (const HighlightTerms::Phrase::Slot& slot : phrase.slots) {
                for (const std::string& term : slot.terms) bytes += kTermOverheadBytes + term.size();
            }
        }
    }
    budget->reserve(2 * bytes, "highlighting");
}

struct HighlightedField {
    struct Search {
        const Field* field;  // The highlighted one, or one of its matched_fields.
        const HighlightMatcher* matcher;
    };

    const Field* field = nullptr;
    const HighlightOptions* options = nullptr;
    std::vector<Search> searches;
};

}  // namespace

struct Highlighter::Plan {
    const Mapping* mapping = nullptr;
    std::string index_name;
    size_t analyzed_size_max = 0;
    std::vector<HighlightOptions> options;
    std::map<const Json*, QueryMatchers> matchers;  // By highlight_query; null for the search's query. Never iterated.
    std::map<std::string_view, HighlightedField> fields;
};

void Highlighter::validate(const Json& request) {
    parse_highlight_options(request);
}

Highlighter::Highlighter(const Json& request, const Query& query, const QueryContext& context,
                         size_t analyzed_size_max) {
    auto plan = std::make_unique<Plan>();
    plan->mapping = context.mapping;
    plan->index_name = context.index_name;
    plan->analyzed_size_max = analyzed_size_max;
    plan->options = parse_highlight_options(request);
    for (const HighlightOptions& options : plan->options) {
        if (!plan->matchers.contains(options.query)) {
            const QueryPtr own = options.query != nullptr ? parse_query(*options.query, context) : nullptr;
            const std::vector<HighlightTerms> terms = highlight_terms(own ? *own : query);
            reserve_highlight_terms(terms, context.budget);
            plan->matchers.emplace(options.query, terms);
        }
        const QueryMatchers& matchers = plan->matchers.at(options.query);
        context.budget->reserve(sizeof(options) + options.pre_tag.size() + options.post_tag.size(), "highlighting");
        for (const Mapping::Match& match : context.mapping->fields_matching(options.pattern)) {
            context.budget->work(1 + options.matched_fields.size());
            if (!match.field->is_string()) continue;
            HighlightedField& target = plan->fields[match.name] = {match.field, &options, {}};
            const auto add_search = [&](const Field* field) {
                if (field == nullptr || !field->is_string()) return;
                const HighlightMatcher* matcher = matchers.find(*field, options.requires_field_match);
                if (matcher == nullptr) return;
                context.budget->reserve(sizeof(HighlightedField), "highlighting");
                target.searches.push_back({field, matcher});
            };
            add_search(match.field);
            for (const std::string& name : options.matched_fields) {
                if (name != match.field->path) add_search(context.mapping->find(name));
            }
            if (target.searches.empty() && options.no_match_size == 0) plan->fields.erase(match.name);
        }
    }
    plan_ = std::move(plan);
}

Highlighter::~Highlighter() = default;

Json Highlighter::highlight(const Json& source, Budget* budget) const {
    Json result;
    for (const auto& [name, target] : plan_->fields) {
        const HighlightOptions& options = *target.options;
        const bool keeps_values_whole = options.fragment_count == 0 || target.field->type == FieldType::kKeyword;
        std::vector<const Json*> stored;
        if (options.uses_excerpts && !keeps_values_whole && target.searches.size() == 1)
            stored = source_values(*target.field, source);
        Json fetched;
        std::vector<std::string_view> values;
        if (stored.size() == 1 && stored[0]->is_string()) {
            values = find_excerpts(stored[0]->text(), *target.searches[0].field, *target.searches[0].matcher,
                                   static_cast<size_t>(options.fragment_count), budget);
        } else {
            fetched = plan_->mapping->fetch(*target.field, source);
            for (const Json& value : fetched.items()) values.push_back(value.text());
        }
        std::vector<std::string_view> analyzed;
        size_t size = 0;
        for (const std::string_view value : values) {
            const auto limit = static_cast<size_t>(options.analyzed_size);
            if (limit == 0 || size < limit) analyzed.push_back(limit == 0 ? value : utf16_prefix(value, limit - size));
            size += utf16_length(value) + 1;
        }
        if (size > plan_->analyzed_size_max + 1 && !target.field->has_offsets &&
            (options.analyzed_size == 0 || static_cast<size_t>(options.analyzed_size) > plan_->analyzed_size_max)) {
            illegal_argument("The length of [", name, "] field of a doc of [", plan_->index_name,
                             "] index has exceeded [", plan_->analyzed_size_max,
                             "] - maximum allowed to be analyzed for highlighting. This maximum "
                             "can be set by changing the [index.highlight.max_analyzed_offset] index level setting, or "
                             "avoided with the [max_analyzer_offset] option.");
        }
        budget->work(1 + source.members().size() + size / 16);
        std::vector<HighlightMatch> matches;
        for (const HighlightedField::Search& search : target.searches) {
            search.matcher->find(*search.field, analyzed, budget, &matches);
        }
        Json fragments = make_fragments(values, std::move(matches), options, keeps_values_whole, budget);
        if (!fragments.is_null()) result.add(std::string(name), std::move(fragments));
    }
    return result;
}

}  // namespace sandstore::search
