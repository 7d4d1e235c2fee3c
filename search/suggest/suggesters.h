// What the two suggesters do on one shard.
#pragma once

#include "search/mapping/field.h"
#include "search/suggest/suggest.h"

namespace sandstore::search {

// An entry for each token of the text, with up to `shard_size` options in order.
std::vector<SuggestEntry> suggest_terms(const Suggester& suggester, const Field& field, const Analyzer& analyzer,
                                        const ShardReader& reader, Budget* budget);
// Up to `shard_size` options in order, without their `hit`.
std::vector<SuggestOption> suggest_completions(const Suggester& suggester, const Field& field, const Analyzer& analyzer,
                                               const ShardReader& reader, Budget* budget);

// Sorts the options, best first, and keeps `size` of them. Equal ones keep their order.
void keep_best_options(const Suggester& suggester, size_t size, std::vector<SuggestOption>* options);

// From 0 for unrelated words to 1 for equal ones. Not for the Damerau-Levenshtein distance, which a TermSet computes.
float word_similarity(Suggester::Distance distance, std::u32string_view a, std::u32string_view b);

}  // namespace sandstore::search
