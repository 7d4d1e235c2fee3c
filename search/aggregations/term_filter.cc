#include "search/aggregations/term_filter.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "search/aggregations/tables.h"
#include "search/base/error.h"
#include "search/query/term_set.h"

namespace sandstore::search::aggs {
namespace {

// MurmurHash3 (x86, 32 bits) with the seed 31, by which OpenSearch assigns strings to partitions.
int32_t partition_hash(std::string_view text) {
    uint32_t hash = 31;
    for (size_t at = 0; at < text.size(); at += 4) {
        uint32_t word = 0;
        std::memcpy(&word, text.data() + at, std::min<size_t>(4, text.size() - at));
        hash ^= std::rotl(word * 0xCC9E'2D51, 15) * 0x1B87'3593;
        if (at + 4 <= text.size()) hash = std::rotl(hash, 13) * 5 + 0xE654'6B64;
    }
    hash ^= static_cast<uint32_t>(text.size());
    hash = (hash ^ hash >> 16) * 0x85EB'CA6B;
    hash = (hash ^ hash >> 13) * 0xC2B2'AE35;
    return static_cast<int32_t>(hash ^ hash >> 16);
}

}  // namespace

TermFilter::TermFilter(const Spec& spec, const Binding& binding, const QueryContext& context)
    : spec_(spec),
      budget_(context.budget),
      include_(bind(spec.include, binding, context)),
      exclude_(bind(spec.exclude, binding, context)) {}

std::optional<TermFilter::Terms> TermFilter::bind(const TermFilterSpec& filter, const Binding& binding,
                                                  const QueryContext& context) const {
    if (!filter.pattern && !filter.values) return std::nullopt;
    Terms terms;
    if (filter.pattern) {
        if (binding.kind != ValueKind::kString || !binding.format.is_raw()) {
            execution_error(
                str_cat("Aggregation [", spec_.name,
                        "] cannot support regular expression style include/exclude settings as they can only "
                        "be applied to string fields. Use an array of numeric values for include/exclude "
                        "clauses used to filter numeric fields"));
        }
        if (filter.pattern->size() > context.regexp_length_max) {
            illegal_argument(
                "The length of regex [", filter.pattern->size(),
                "] used in the request has exceeded the allowed maximum of [", context.regexp_length_max,
                "]. This maximum can be set by changing the [index.max_regex_length] index level setting.");
        }
        terms.pattern = queries::regexp_terms(*filter.pattern, queries::kRegexpAll, false, context.budget);
        return terms;
    }
    for (const std::string& text : *filter.values) {
        context.budget->reserve(2 * sizeof(std::string) + text.size(), kMemoryPurpose);
        Key key = binding.format.parse(text, binding.kind, context.now_ms);
        if (key.kind == ValueKind::kString) {
            terms.texts.push_back(std::move(key.text));
        } else if (key.kind == binding.kind) {
            terms.numbers.push_back(key.number);
        }
    }
    std::sort(terms.texts.begin(), terms.texts.end());
    std::sort(terms.numbers.begin(), terms.numbers.end());
    return terms;
}

bool TermFilter::Terms::contains(std::string_view text) const {
    return pattern != nullptr ? pattern->matches(text) : std::binary_search(texts.begin(), texts.end(), text);
}

bool TermFilter::Terms::contains(int64_t number) const {
    return std::binary_search(numbers.begin(), numbers.end(), number);
}

bool TermFilter::accepts(std::string_view text) const {
    if (spec_.num_partitions > 0) return remainder_down(partition_hash(text), spec_.num_partitions) == spec_.partition;
    if (spec_.include.pattern || spec_.exclude.pattern) budget_->work(text.size());
    return (!include_ || include_->contains(text)) && (!exclude_ || !exclude_->contains(text));
}

bool TermFilter::accepts(int64_t number) const {
    if (spec_.num_partitions > 0) {
        const int64_t rest = static_cast<int64_t>(hash_number(number)) % spec_.num_partitions;
        return remainder_down(rest, spec_.num_partitions) == spec_.partition;
    }
    return (!include_ || include_->contains(number)) && (!exclude_ || !exclude_->contains(number));
}

}  // namespace sandstore::search::aggs
