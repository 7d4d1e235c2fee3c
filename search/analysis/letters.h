// A term as UTF-16 units, in which the rules of Lucene's stemmers and normalizers count its length.
#pragma once

#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>

namespace sandstore::search {

class TokenFilter;

struct Letters : std::u16string {
    // Replaces one of `suffixes`, which are separated by spaces, in a word of more than `longer_than` units.
    struct Rule {
        size_t longer_than;
        std::u16string_view suffixes;
        std::u16string_view replacement = {};
    };

    bool apply(std::initializer_list<Rule> rules);  // Applies the first rule that matches, and returns whether one did.
    // Replaces each letter of `from` with the one at the same place in `to`, or removes it if `to` is shorter.
    void translate(std::u16string_view from, std::u16string_view to);
};

// A filter that needs feature level 12. A stemmer skips keywords; any other filter may be part of a normalizer.
std::shared_ptr<TokenFilter> make_letters_filter(void (*rewrite)(Letters& word), bool is_stemmer);

}  // namespace sandstore::search
