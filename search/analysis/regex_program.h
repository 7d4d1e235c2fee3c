// A compiled regular expression, and the machine that runs it (R. Pike's, as in R. Cox, "Regular Expression Matching:
// the Virtual Machine Approach"). It finds the match that Java's backtracking finds, but follows all alternatives at
// once, so one search without look-arounds takes linear time. RE2 works alike, but lacks Java's anchors.
#pragma once

#include <bitset>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "search/analysis/character_set.h"

namespace sandstore::search {

class AnalysisWork;

struct RegexProgram {
    static constexpr size_t kGroupsMax = 32;
    static constexpr uint32_t kNoOffset = UINT32_MAX;

    enum class Operation : uint8_t {
        kCharacter,  // Reads a character of sets[first].
        kMatch,
        kSplit,  // Continues at `first`, and with a lower priority at `second`.
        kJump,   // Continues at `first`.
        kSave,   // Stores the offset in the slot `first`. Group n has the slots 2n and 2n + 1.
        // These enclose each round of a repetition that may read nothing. As in Java, such a round is the last one: it
        // continues at kLeaveRound's `first`.
        kEnterRound,
        kLeaveRound,
        // The rest are conditions. A look-around's own instructions follow it, up to `first`; those of a look-behind
        // read backwards. With `second` it is negated.
        kLookAhead,
        kLookBehind,
        kNotBefore,  // The next character is not in sets[first].
        kTextStart,
        kTextEnd,
        kLineStart,  // With `first`, only LF ends a line. Likewise for the next two.
        kLineEnd,
        kLastLineEnd,
        kWordBoundary,  // sets[first] has the characters of words. With `second` it is negated.
    };
    struct Instruction {
        Operation operation;
        uint32_t first = 0;
        uint32_t second = 0;
    };

    // Translates Java's syntax. `flags` is such as "CASE_INSENSITIVE|DOTALL". Throws 400: kPatternSyntaxError for
    // what Java refuses too, and unsupported() for backreferences, atomic groups and the like.
    static RegexProgram compile(std::string_view pattern, std::string_view flags);

    // Finds the first match that starts at or after `from`, or with `is_whole` one from there to the end of the text.
    // `slots` has two for each group, and receives byte offsets or kNoOffset. Adds the cost to `work`, which throws.
    bool search(std::string_view text, size_t from, bool is_whole, std::span<uint32_t> slots, AnalysisWork* work) const;

    std::vector<Instruction> instructions;
    std::vector<CharacterSet> sets;
    std::bitset<256> first_bytes;  // Every match starts with one of these. All are set if a match may be empty.
    uint32_t round_depth = 0;      // The deepest nesting of kEnterRound.
    size_t group_count = 0;        // Without group 0, the whole match.
    std::map<std::string, int> group_numbers;  // By name.
};

inline constexpr std::string_view kPatternSyntaxError = "pattern_syntax_exception";

}  // namespace sandstore::search
