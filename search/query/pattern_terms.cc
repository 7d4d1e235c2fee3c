// The terms that match a wildcard or a regular expression.
#include <re2/re2.h>

#include "search/analysis/regexp_syntax.h"
#include "search/base/error.h"
#include "search/query/term_set.h"
#include "search/store/dictionary.h"

namespace sandstore::search::queries {
namespace {

constexpr size_t kWildcardBytesMax = 4096;
// What RE2 may use for a program and its cache of states. When the cache is full, it matches more slowly.
constexpr int64_t kPatternMemoryBytes = 96 << 10;
constexpr int64_t kPatternMemoryBytesPerByte = 1 << 10;
constexpr int64_t kCountedPatternMemoryBytes = 1 << 20;  // A repetition such as {500} multiplies the program.
constexpr int kPatternBoundBytes = 64;

int64_t pattern_memory_bytes(std::string_view pattern) {
    return kPatternMemoryBytes + kPatternMemoryBytesPerByte * static_cast<int64_t>(pattern.size());
}

class PatternTermSet final : public TermSet {
 public:
    PatternTermSet(const PatternFormula& formula, std::string description, int64_t memory_bytes, Budget* budget)
        : description_(std::move(description)), root_(compile(formula, memory_bytes, budget)) {
        if (root_.program && !root_.program->PossibleMatchRange(&lowest_, &highest_, kPatternBoundBytes)) {
            lowest_.clear();
            highest_.clear();
        }
    }

    bool matches(std::string_view term) const override { return evaluate(root_, term); }
    std::string describe() const override { return description_; }

 private:
    struct Compiled {
        PatternFormula::Kind kind = PatternFormula::Kind::kPattern;
        std::unique_ptr<RE2> program;
        std::vector<Compiled> operands;
    };

    Compiled compile(const PatternFormula& formula, int64_t memory_bytes, Budget* budget) {
        Compiled compiled;
        compiled.kind = formula.kind;
        for (const PatternFormula& operand : formula.operands) {
            compiled.operands.push_back(compile(operand, memory_bytes, budget));
        }
        if (formula.kind != PatternFormula::Kind::kPattern) return compiled;
        budget->reserve(memory_bytes, "a pattern of the query");
        RE2::Options options;
        options.set_log_errors(false);
        options.set_dot_nl(true);
        options.set_max_mem(memory_bytes);
        compiled.program = std::make_unique<RE2>(formula.pattern, options);
        if (!compiled.program->ok()) {
            fail(400, "too_complex_to_determinize_exception", "the pattern ", description_,
                 " is too complex: it may repeat at most 1000 times and compile to at most ", memory_bytes, " bytes");
        }
        instructions_ += static_cast<uint64_t>(compiled.program->ProgramSize());
        budget->work(instructions_);
        return compiled;
    }

    static bool evaluate(const Compiled& compiled, std::string_view term) {
        using Kind = PatternFormula::Kind;
        if (compiled.program) return RE2::FullMatch(re2::StringPiece(term.data(), term.size()), *compiled.program);
        if (compiled.kind == Kind::kNot) return !evaluate(compiled.operands[0], term);
        const bool decisive = compiled.kind == Kind::kOr;
        for (const Compiled& operand : compiled.operands) {
            if (evaluate(operand, term) == decisive) return decisive;
        }
        return !decisive;
    }

    bool settle(DictionaryCursor* cursor, Budget* budget) const override {
        while (highest_.empty() || cursor->key() <= highest_) {
            budget->work(1 + cursor->key().size() * instructions_ / 64);
            if (matches(cursor->key())) return true;
            if (!cursor->next()) break;
        }
        return false;
    }

    std::string description_;
    uint64_t instructions_ = 0;
    Compiled root_;
    std::string highest_;  // Empty: no bound.
};

}  // namespace

TermSetPtr wildcard_terms(std::string_view pattern, bool ignores_case, Budget* budget) {
    if (pattern.size() > kWildcardBytesMax) {
        fail(400, "too_complex_to_determinize_exception", "the pattern is too long: ", pattern.size(), " bytes, limit ",
             kWildcardBytesMax);
    }
    const PatternFormula formula{PatternFormula::Kind::kPattern, translate_wildcard(pattern, ignores_case), {}};
    return std::make_shared<PatternTermSet>(formula, std::string(pattern), pattern_memory_bytes(pattern), budget);
}

TermSetPtr regexp_terms(std::string_view pattern, uint32_t flags, bool ignores_case, Budget* budget) {
    const bool has_count = pattern.find('{') != std::string_view::npos;
    const int64_t memory_bytes = pattern_memory_bytes(pattern) + (has_count ? kCountedPatternMemoryBytes : 0);
    return std::make_shared<PatternTermSet>(translate_regexp(pattern, flags, ignores_case), str_cat('/', pattern, '/'),
                                            memory_bytes, budget);
}

std::string escape_wildcard(std::string_view literal) {
    std::string pattern;
    for (const char letter : literal) {
        if (letter == '*' || letter == '?' || letter == '\\') pattern += '\\';
        pattern += letter;
    }
    return pattern;
}

}  // namespace sandstore::search::queries
