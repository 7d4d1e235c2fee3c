#include "search/analysis/regexp_syntax.h"

#include <algorithm>

#include "search/analysis/unicode.h"
#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search::queries {
namespace {

constexpr int kRegexpDepthMax = 100;
constexpr size_t kRegexpBytesMax = 32 << 10;  // Whatever index.max_regex_length allows: translating can be quadratic.
constexpr size_t kIntervalDigitsMax = 64;     // Each digit is a level of recursion.
constexpr std::string_view kNoCharacter = "[^\\x{0}-\\x{10FFFF}]";

bool is_ascii_letter(char32_t letter) {
    return (letter | 0x20U) >= 'a' && (letter | 0x20U) <= 'z';
}

std::string class_member(char32_t letter, bool ignores_case) {
    std::string text = str_format("\\x{%X}", static_cast<unsigned>(letter));
    if (ignores_case && is_ascii_letter(letter)) text += static_cast<char>(letter ^ 0x20U);
    return text;
}

std::string literal_pattern(char32_t letter, bool ignores_case) {
    return str_cat('[', class_member(letter, ignores_case), ']');
}

// The numbers from `low` to `high`, which have the same number of digits.
std::string digits_between(std::string_view low, std::string_view high) {
    if (low.empty()) return "";
    if (low[0] == high[0]) return low[0] + digits_between(low.substr(1), high.substr(1));
    const size_t rest = low.size() - 1;
    const std::string zeros(rest, '0');
    const std::string nines(rest, '9');
    if (low.substr(1) == zeros && high.substr(1) == nines)
        return str_cat('[', low[0], '-', high[0], "]\\d{", rest, '}');
    std::string text = str_cat("(?:", low[0], digits_between(low.substr(1), nines));
    if (high[0] - low[0] > 1) {
        str_append(&text, "|[", static_cast<char>(low[0] + 1), '-', static_cast<char>(high[0] - 1), "]\\d{", rest, '}');
    }
    return str_cat(text, '|', high[0], digits_between(zeros, high.substr(1)), ')');
}

class RegexpTranslator {
 public:
    RegexpTranslator(std::string_view pattern, uint32_t flags, bool ignores_case)
        : flags_(flags), ignores_case_(ignores_case) {
        for (size_t at = 0; at < pattern.size();) letters_ += next_character(pattern, &at);
    }

    PatternFormula translate() {
        if (letters_.empty()) return {};
        PatternFormula formula = alternatives();
        if (!at_end()) illegal_argument("end-of-string expected at position ", at_);
        return formula;
    }

 private:
    using Kind = PatternFormula::Kind;

    bool at_end() const { return at_ == letters_.size(); }
    bool sees(char letter, uint32_t flag = 0) const {
        return !at_end() && letters_[at_] == static_cast<char32_t>(letter) && (flags_ & flag) == flag;
    }
    bool accept(char letter, uint32_t flag = 0) {
        const bool is_seen = sees(letter, flag);
        at_ += is_seen ? 1 : 0;
        return is_seen;
    }
    void expect(char letter) {
        if (!accept(letter)) illegal_argument("expected '", letter, "' at position ", at_);
    }
    char32_t take() {
        if (at_end()) illegal_argument("unexpected end-of-string");
        return letters_[at_++];
    }
    char32_t take_unescaped() {
        accept('\\');
        return take();
    }
    std::string take_digits() {
        std::string digits;
        while (!at_end() && letters_[at_] >= '0' && letters_[at_] <= '9') digits += static_cast<char>(take());
        return digits;
    }

    static PatternFormula plain(std::string pattern) { return {Kind::kPattern, std::move(pattern), {}}; }
    static const std::string& pattern_of(const PatternFormula& formula) {
        if (formula.kind != Kind::kPattern) {
            unsupported("the operators [~] and [&] on a part of a term in a regular expression. Apply them to the ",
                        "whole term, as in [a.*&~(abc)], or escape them with a backslash");
        }
        return formula.pattern;
    }

    PatternFormula alternatives() {
        PatternFormula any{Kind::kOr, "", {}};
        do {
            any.operands.push_back(intersection());
        } while (accept('|'));
        if (any.operands.size() == 1) return std::move(any.operands[0]);
        std::string pattern;
        for (const PatternFormula& operand : any.operands) {
            if (operand.kind != Kind::kPattern) return any;
            str_append(&pattern, pattern.empty() ? "(?:" : "|", operand.pattern);
        }
        return plain(pattern + ")");
    }

    PatternFormula intersection() {
        PatternFormula all{Kind::kAnd, "", {}};
        do {
            all.operands.push_back(sequence());
        } while (accept('&', kRegexpIntersection));
        if (all.operands.size() == 1) return std::move(all.operands[0]);
        return all;
    }

    PatternFormula sequence() {
        PatternFormula formula = repetition();
        while (!at_end() && !sees(')') && !sees('|') && !sees('&', kRegexpIntersection)) {
            pattern_of(formula);
            formula.pattern += pattern_of(repetition());
        }
        return formula;
    }

    PatternFormula repetition() {
        PatternFormula formula = complement();
        while (sees('?') || sees('*') || sees('+') || sees('{')) {
            std::string suffix(1, static_cast<char>(take()));
            if (suffix == "{") {
                const int64_t min = repetition_count(take_digits());
                str_append(&suffix, min);
                if (accept(',')) {
                    const std::string max = take_digits();
                    if (!max.empty() && repetition_count(max) < min) {
                        illegal_argument("invalid repetition range(out of order): ", min, "..", max);
                    }
                    str_append(&suffix, ',', max.empty() ? "" : str_cat(repetition_count(max)));
                }
                expect('}');
                suffix += '}';
            }
            formula.pattern = str_cat("(?:", pattern_of(formula), ')', suffix);
        }
        return formula;
    }

    int64_t repetition_count(std::string_view digits) const {
        const std::optional<int64_t> count = parse_int64(digits);
        if (!count) illegal_argument("integer expected at position ", at_);
        return std::min<int64_t>(*count, 1'000'000);  // RE2 would read a larger count as literal text.
    }

    PatternFormula complement() {
        bool is_negated = false;
        while (accept('~', kRegexpComplement)) is_negated = !is_negated;
        if (!is_negated) return atom();
        PatternFormula negation{Kind::kNot, "", {}};
        negation.operands.push_back(atom());
        return negation;
    }

    PatternFormula atom() {
        if (accept('[')) return plain(character_class());
        if (accept('.')) return plain(".");
        if (accept('#', kRegexpEmpty)) return plain(std::string(kNoCharacter));
        if (accept('@', kRegexpAnyString)) return plain(".*");
        if (accept('<', kRegexpInterval)) return plain(interval());
        if (accept('"')) {
            std::string pattern;
            while (!at_end() && !sees('"')) pattern += literal_pattern(take(), ignores_case_);
            expect('"');
            return plain(pattern);
        }
        if (accept('(')) {
            if (accept(')')) return {};
            if (++depth_ > kRegexpDepthMax) {
                illegal_argument("the regular expression has more than ", kRegexpDepthMax, " nested groups");
            }
            PatternFormula group = alternatives();
            --depth_;
            expect(')');
            return group;
        }
        const std::string named = named_class();
        return plain(named.empty() ? literal_pattern(take_unescaped(), ignores_case_) : str_cat("[", named, "]"));
    }

    // Returns the content of a character class, or nothing if no escape such as \d follows.
    std::string named_class() {
        if (!sees('\\') || at_ + 1 == letters_.size() || !is_ascii_letter(letters_[at_ + 1])) return "";
        const auto name = static_cast<char>(letters_[at_ + 1]);
        if (std::string_view("dDsSwW").find(name) == std::string_view::npos) {
            illegal_argument("invalid character class \\", name);
        }
        at_ += 2;
        // Unlike RE2's, Lucene's white space has no form feed.
        if (name == 's') return R"(\t\n\r\x{20})";
        if (name == 'S') return R"(\S\f)";
        return {'\\', name};
    }

    std::string character_class() {
        std::string pattern = accept('^') ? "[^" : "[";
        do {
            const std::string named = named_class();
            pattern += named;
            if (!named.empty()) continue;
            const char32_t low = take_unescaped();
            if (!accept('-')) {
                pattern += class_member(low, ignores_case_);
                continue;
            }
            const char32_t high = take_unescaped();
            if (low > high) {
                illegal_argument("invalid range: from (", static_cast<uint32_t>(low), ") cannot be > to (",
                                 static_cast<uint32_t>(high), ")");
            }
            str_append(&pattern, class_member(low, false), '-', class_member(high, false));
        } while (!at_end() && !sees(']'));
        expect(']');
        return pattern + "]";
    }

    // <7-120> allows leading zeros; bounds of equal length, as in <007-120>, fix the number of digits.
    std::string interval() {
        std::string low = take_digits();
        const bool has_dash = accept('-');
        std::string high = take_digits();
        if (at_end()) expect('>');
        std::optional<int64_t> min = parse_int64(low);
        std::optional<int64_t> max = parse_int64(high);
        if (!has_dash || !accept('>') || !min || !max || std::max(*min, *max) > INT32_MAX ||
            low.size() > kIntervalDigitsMax) {
            illegal_argument("interval syntax error at position ", at_);
        }
        if (*min > *max) std::swap(min, max);
        if (low.size() == high.size()) return digits_between(std::min(low, high), std::max(low, high));
        low = str_cat(*min);
        high = str_cat(*max);
        std::string pattern = "0*(?:";
        for (; low.size() < high.size(); low = '1' + std::string(low.size(), '0')) {
            str_append(&pattern, digits_between(low, std::string(low.size(), '9')), '|');
        }
        return str_cat(pattern, digits_between(low, high), ')');
    }

    std::u32string letters_;
    size_t at_ = 0;
    int depth_ = 0;
    uint32_t flags_;
    bool ignores_case_;
};

}  // namespace

PatternFormula translate_regexp(std::string_view pattern, uint32_t flags, bool ignores_case) {
    if (pattern.size() > kRegexpBytesMax) {
        fail(400, "too_complex_to_determinize_exception", "the pattern is too long: ", pattern.size(), " bytes, limit ",
             kRegexpBytesMax);
    }
    return RegexpTranslator(pattern, flags, ignores_case).translate();
}

std::string translate_wildcard(std::string_view pattern, bool ignores_case) {
    std::string translated;
    for (size_t offset = 0; offset < pattern.size();) {
        char32_t letter = next_character(pattern, &offset);
        if (letter == '*' || letter == '?') {
            translated += letter == '*' ? ".*" : ".";
            continue;
        }
        if (letter == '\\' && offset < pattern.size()) letter = next_character(pattern, &offset);
        translated += literal_pattern(letter, ignores_case);
    }
    return translated;
}

}  // namespace sandstore::search::queries
