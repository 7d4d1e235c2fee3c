// Where a passage may begin and end. The rules are those of Java's BreakIterator, so that fragments equal OpenSearch's;
// they differ from the Unicode rules that the standard tokenizer follows.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace sandstore::search {

// `text` has one element for each UTF-16 unit: both units of a surrogate pair hold the whole code point. The results
// are increasing offsets, from 0 to the size of the text.
std::vector<int64_t> word_boundaries(std::u32string_view text);
std::vector<int64_t> sentence_boundaries(std::u32string_view text);

}  // namespace sandstore::search
