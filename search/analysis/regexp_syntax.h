// Translates Lucene's wildcards and regular expressions to RE2's syntax.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore::search::queries {

// The optional operators of Lucene's regular expressions, with the values of the `flags_value` parameter.
enum RegexpFlag : uint32_t {
    kRegexpIntersection = 1,
    kRegexpComplement = 2,
    kRegexpEmpty = 4,
    kRegexpAnyString = 8,
    kRegexpInterval = 32,
    kRegexpAll = 255,
};

// RE2 has neither intersection nor complement, so a pattern becomes a Boolean formula over RE2 patterns.
struct PatternFormula {
    enum class Kind : uint8_t { kPattern, kAnd, kOr, kNot };

    Kind kind = Kind::kPattern;
    std::string pattern;
    std::vector<PatternFormula> operands;
};

// Throws 400 for bad syntax, and for an intersection or complement that does not apply to the whole term.
PatternFormula translate_regexp(std::string_view pattern, uint32_t flags, bool ignores_case);
std::string translate_wildcard(std::string_view pattern, bool ignores_case);

}  // namespace sandstore::search::queries
