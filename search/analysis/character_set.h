// Sets of code points, and the named sets of Java's regular expressions.
#pragma once

#include <bitset>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

namespace sandstore::search {

class CharacterSet {
 public:
    using Range = std::pair<char32_t, char32_t>;  // The first and the last code point.
    static constexpr char32_t kLast = 0x10FFFF;

    CharacterSet() = default;
    explicit CharacterSet(std::vector<Range> ranges);  // In any order. They may overlap.
    CharacterSet(char32_t first, char32_t last) : CharacterSet(std::vector<Range>{{first, last}}) {}

    bool contains(char32_t character) const {
        return character < ascii_.size() ? ascii_[character] : has_in_ranges(character);
    }
    const std::vector<Range>& ranges() const { return ranges_; }  // Sorted, with gaps between them.

    CharacterSet operator|(const CharacterSet& other) const;
    CharacterSet operator&(const CharacterSet& other) const { return ~(~*this | ~other); }
    CharacterSet operator~() const;

 private:
    bool has_in_ranges(char32_t character) const;

    std::vector<Range> ranges_;
    std::bitset<128> ascii_;
};

// The characters from `first` to `last` and those that differ from them only in case, as Java's CASE_INSENSITIVE
// has it. Without `is_unicode` (UNICODE_CASE), only ASCII letters have a case.
CharacterSet case_insensitive_range(char32_t first, char32_t last, bool is_unicode);

// The set that \p{name} stands for, or nothing for an unknown name. `is_unicode` is UNICODE_CHARACTER_CLASS.
std::optional<CharacterSet> java_character_class(std::string_view name, bool ignores_case, bool is_unicode);

// One line for each script ("sc=LATIN 0041..005A 00AA"), block ("blk=") and needed binary property ("is=").
// Names are in upper case, without separators. Generated from data/unicode_properties.txt.
std::string_view unicode_properties();

}  // namespace sandstore::search
