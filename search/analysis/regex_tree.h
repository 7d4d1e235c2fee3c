// The syntax tree of a regular expression, between its parser and its compiler.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "search/analysis/regex_program.h"

namespace sandstore::search {

struct RegexNode {
    enum class Kind : uint8_t { kSequence, kChoice, kInstruction, kGroup, kRepetition, kLookAround };
    enum class Greed : uint8_t { kGreedy, kLazy, kPossessive };
    static constexpr uint32_t kUnbounded = UINT32_MAX;

    Kind kind = Kind::kSequence;
    // Of kInstruction and kLookAround. For kGroup, `first` is the group's number.
    RegexProgram::Instruction instruction = {RegexProgram::Operation::kMatch};
    std::vector<RegexNode> children = {};
    uint32_t count_min = 0;
    uint32_t count_max = 0;
    Greed greed = Greed::kGreedy;  // Only a single character is repeated possessively.
};

// Parses Java's syntax, and fills the sets and the groups of `program`. Throws as RegexProgram::compile() does.
RegexNode parse_java_regex(std::string_view pattern, std::string_view flags, RegexProgram* program);

}  // namespace sandstore::search
