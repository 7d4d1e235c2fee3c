// The `completion` field type. Each input is indexed as one term per reading of its text: the analyzed text (the key),
// a zero byte, the weight as eight hexadecimal digits, and the input as it was written.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "search/mapping/field.h"

namespace sandstore::search {

struct CompletionTerm {
    std::string encode() const;
    static CompletionTerm decode(std::string_view term);  // Views `term`. Throws corrupt().

    std::string_view key;
    uint32_t weight = 1;
    std::string_view input;
};

// The keys of an analyzed text: its tokens, joined as the field's parameters say. Synonyms give several, and a text
// without tokens gives none. Throws 400 if there are more than 256.
std::vector<std::string> completion_keys(const Field& field, const TokenList& tokens);

// Adds the parameters that a definition of the type always shows.
void add_completion_defaults(Json* definition);

}  // namespace sandstore::search
