// Translates Lucene's wildcards and regular expressions to RE2's syntax.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore::search::queries {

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
