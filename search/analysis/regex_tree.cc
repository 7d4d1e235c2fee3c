// The parser for the syntax of java.util.regex.Pattern.
#include "search/analysis/regex_tree.h"

#include <algorithm>
#include <optional>

#include "search/analysis/unicode.h"
#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

constexpr size_t kRegexNestingMax = 100;
constexpr size_t kRegexRangesMax = 32'000;  // In all distinct sets of one pattern.
// Set in a letter between \Q and \E, so that it equals no operator.
constexpr char32_t kQuotedLetter = 0x4000'0000;
constexpr char32_t kPatternEnd = 0x2000'0000;

enum JavaRegexFlag : uint32_t {
    kIgnoresCase = 1,
    kMultiline = 2,
    kDotMatchesAll = 4,
    kUnixLines = 8,
    kUnicodeCase = 16,
    kHasComments = 32,
    kUnicodeClasses = 64,
    kIsLiteral = 128,
    kCanonicalEquivalence = 256,
};

struct NamedRegexFlag {
    std::string_view name;
    char32_t letter;
    uint32_t bits;
};
constexpr NamedRegexFlag kJavaRegexFlags[] = {
    {"CASE_INSENSITIVE", 'i', kIgnoresCase},
    {"MULTILINE", 'm', kMultiline},
    {"DOTALL", 's', kDotMatchesAll},
    {"UNIX_LINES", 'd', kUnixLines},
    {"UNICODE_CASE", 'u', kUnicodeCase},
    {"COMMENTS", 'x', kHasComments},
    {"UNICODE_CHARACTER_CLASS", 'U', kUnicodeClasses | kUnicodeCase},
    {"UNICODE_CHAR_CLASS", 'U', kUnicodeClasses | kUnicodeCase},
    {"CANON_EQ", 'c', kCanonicalEquivalence},
    {"LITERAL", kQuotedLetter | kPatternEnd, kIsLiteral},  // It has no letter.
};

bool is_one_of(char32_t letter, std::u32string_view letters) {
    return letters.find(letter) != std::u32string_view::npos;
}

// -1 if `letter` is no digit in this base.
int digit_value(char32_t letter, int base) {
    const size_t value = std::u32string_view(U"0123456789abcdef").find(letter >= 'A' ? letter | 0x20U : letter);
    return value < static_cast<size_t>(base) ? static_cast<int>(value) : -1;
}

bool is_latin_letter(char32_t letter) {
    return (letter | 0x20U) >= 'a' && (letter | 0x20U) <= 'z';
}

CharacterSet vertical_spaces() {
    return CharacterSet({{'\n', '\r'}, {0x85, 0x85}, {0x2028, 0x2029}});
}

class JavaRegexParser {
 public:
    JavaRegexParser(std::string_view pattern, std::string_view flags, RegexProgram* program)
        : pattern_(pattern), program_(*program) {
        std::string names;
        append_upper_case(flags, &names);
        for (const std::string& name : split_list(names, '|')) {
            const auto* flag = std::ranges::find(kJavaRegexFlags, name, &NamedRegexFlag::name);
            if (flag == std::end(kJavaRegexFlags)) illegal_argument("Unknown regex flag [", name, "]");
            set_flag(flag->bits, true);
        }
        bool is_quoted = has(kIsLiteral);
        for (size_t at = 0; at < pattern.size();) {
            if (!has(kIsLiteral) && pattern.substr(at, 2) == (is_quoted ? "\\E" : "\\Q")) {
                is_quoted = !is_quoted;
                at += 2;
                continue;
            }
            letters_ += static_cast<char32_t>(next_character(pattern, &at) | (is_quoted ? kQuotedLetter : 0));
            if (letters_.back() == '\\' && at < pattern.size()) letters_ += next_character(pattern, &at);
        }
    }

    RegexNode parse() {
        RegexNode root = choice();
        if (peek() != kPatternEnd) refuse_syntax("Unmatched closing ')'");
        return root;
    }

 private:
    using Kind = RegexNode::Kind;
    using Greed = RegexNode::Greed;
    using Operation = RegexProgram::Operation;

    [[noreturn]] void refuse_syntax(std::string_view problem) const {
        fail(400, kPatternSyntaxError, problem, " in [", pattern_, "]");
    }
    [[noreturn]] void refuse_feature(std::string_view feature) const {
        unsupported(feature, " in the regular expression [", pattern_, "]");
    }

    bool has(uint32_t flag) const { return (flags_ & flag) != 0; }
    void set_flag(uint32_t bits, bool is_on) {
        flags_ = is_on ? flags_ | bits : flags_ & ~bits;
        if (has(kCanonicalEquivalence)) refuse_feature("the flag CANON_EQ");
    }

    char32_t raw(size_t ahead = 0) const { return at_ + ahead < letters_.size() ? letters_[at_ + ahead] : kPatternEnd; }
    char32_t take_raw() { return at_ < letters_.size() ? letters_[at_++] : kPatternEnd; }
    // With COMMENTS, Java skips white space and comments nearly everywhere, even in a character class.
    char32_t peek() {
        while (has(kHasComments) && is_one_of(raw(), U" \t\n\v\f\r#")) {
            if (take_raw() != '#') continue;
            const std::u32string_view ends = has(kUnixLines) ? U"\n" : U"\n\r\x85\u2028\u2029";
            while (raw() != kPatternEnd && !is_one_of(raw() & ~kQuotedLetter, ends)) ++at_;
        }
        return raw();
    }
    char32_t take() {
        peek();
        return take_raw();
    }
    bool accept(char32_t letter) { return peek() == letter && take_raw() == letter; }
    void descend() {
        if (++nesting_ > kRegexNestingMax) refuse_feature(str_cat("more than ", kRegexNestingMax, " nested brackets"));
    }

    uint32_t number_of(CharacterSet set) {
        const auto [known, is_new] = set_numbers_.try_emplace(set.ranges(), program_.sets.size());
        if (!is_new) return known->second;
        range_count_ += set.ranges().size();
        if (range_count_ > kRegexRangesMax) refuse_feature("so many large character classes");
        program_.sets.push_back(std::move(set));
        return known->second;
    }
    static RegexNode leaf(Operation operation, uint32_t first = 0, uint32_t second = 0) {
        return {Kind::kInstruction, {operation, first, second}};
    }
    RegexNode any_of(CharacterSet set) { return leaf(Operation::kCharacter, number_of(std::move(set))); }
    static RegexNode parent(Kind kind, std::vector<RegexNode> children) {
        RegexNode node{kind};
        node.children = std::move(children);
        return node;
    }
    static RegexNode above(Kind kind, RegexNode child) {
        RegexNode node{kind};
        node.children.push_back(std::move(child));
        return node;
    }
    CharacterSet range(char32_t first, char32_t last) const {
        return has(kIgnoresCase) ? case_insensitive_range(first, last, has(kUnicodeCase)) : CharacterSet(first, last);
    }

    RegexNode choice() {
        std::vector<RegexNode> alternatives;
        do {
            std::vector<RegexNode> parts;
            while (peek() != kPatternEnd && peek() != '|' && peek() != ')') {
                if (std::optional<RegexNode> part = atom()) parts.push_back(repeated(std::move(*part)));
            }
            alternatives.push_back(parts.size() == 1 ? std::move(parts[0]) : parent(Kind::kSequence, std::move(parts)));
        } while (accept('|'));
        return alternatives.size() == 1 ? std::move(alternatives[0]) : parent(Kind::kChoice, std::move(alternatives));
    }

    // Returns nothing for flags such as (?i).
    std::optional<RegexNode> atom() {
        if (peek() == '{') return RegexNode();  // Java repeats the empty text, so that a{2}{3} is a{2}.
        const char32_t letter = take();
        if (is_one_of(letter, U"?*+")) refuse_syntax(str_cat("Dangling meta character '", char(letter), "'"));
        if (letter == '(') return group();
        if (letter == '[') return any_of(character_class());
        if (letter == '\\') return escape();
        if (letter == '^')
            return leaf(has(kMultiline) ? Operation::kLineStart : Operation::kTextStart, has(kUnixLines));
        if (letter == '$')
            return leaf(has(kMultiline) ? Operation::kLineEnd : Operation::kLastLineEnd, has(kUnixLines));
        if (letter != '.') return any_of(range(letter & ~kQuotedLetter, letter & ~kQuotedLetter));
        if (has(kDotMatchesAll)) return any_of(~CharacterSet());
        return any_of(has(kUnixLines) ? ~CharacterSet('\n', '\n') : ~vertical_spaces() | CharacterSet('\v', '\f'));
    }

    uint32_t count() {
        if (digit_value(peek(), 10) < 0) refuse_syntax("Illegal repetition");
        int64_t value = 0;
        while (digit_value(peek(), 10) >= 0 && value <= INT32_MAX) value = value * 10 + digit_value(take(), 10);
        if (value > INT32_MAX) refuse_syntax("Illegal repetition range");
        return static_cast<uint32_t>(value);
    }

    RegexNode repeated(RegexNode body) {
        if (!is_one_of(peek(), U"?*+{")) return body;
        const char32_t letter = take();
        const bool is_character =
            body.kind == Kind::kInstruction && body.instruction.operation == Operation::kCharacter;
        RegexNode node = above(Kind::kRepetition, std::move(body));
        node.count_min = letter == '+' ? 1 : 0;
        node.count_max = letter == '?' ? 1 : RegexNode::kUnbounded;
        if (letter == '{') {
            node.count_min = node.count_max = count();
            if (accept(',')) node.count_max = peek() == '}' ? RegexNode::kUnbounded : count();
            if (!accept('}')) refuse_syntax("Unclosed counted closure");
            if (node.count_max < node.count_min) refuse_syntax("Illegal repetition range");
        }
        node.greed = accept('?') ? Greed::kLazy : accept('+') ? Greed::kPossessive : Greed::kGreedy;
        if (node.greed == Greed::kPossessive && !is_character) refuse_feature("a possessive quantifier on a group");
        if (is_behind_ && (node.greed == Greed::kPossessive || node.count_max == RegexNode::kUnbounded))
            refuse_feature("an unbounded or possessive quantifier in a look-behind");
        return node;
    }

    // Starts after the "(".
    std::optional<RegexNode> group() {
        const uint32_t outer_flags = flags_;
        const bool was_looking = is_looking_;
        const bool was_behind = is_behind_;
        RegexNode node;
        if (!accept('?')) {
            node = capturing_group();
        } else if (accept('>')) {
            refuse_feature("atomic groups");
        } else if (const bool has_angle = accept('<'); is_one_of(peek(), U"=!")) {
            node = {Kind::kLookAround, {has_angle ? Operation::kLookBehind : Operation::kLookAhead, 0, take() == '!'}};
            is_looking_ = true;
            is_behind_ = has_angle;
        } else if (has_angle) {
            node = capturing_group();
            name_group();
        } else {
            read_flags();
            if (accept(')')) return std::nullopt;  // The flags last until the enclosing group ends.
            if (!accept(':')) refuse_syntax("Unknown inline modifier");
        }
        descend();
        RegexNode body = choice();
        --nesting_;
        if (!accept(')')) refuse_syntax("Unclosed group");
        flags_ = outer_flags;
        is_looking_ = was_looking;
        is_behind_ = was_behind;
        if (node.kind == Kind::kSequence) return body;
        node.children.push_back(std::move(body));
        return node;
    }

    RegexNode capturing_group() {
        if (is_looking_) refuse_feature("a capturing group in a look-ahead or look-behind (write (?:...) instead)");
        if (++program_.group_count > RegexProgram::kGroupsMax)
            refuse_feature(str_cat("more than ", RegexProgram::kGroupsMax, " groups"));
        return {Kind::kGroup, {Operation::kSave, static_cast<uint32_t>(program_.group_count)}};
    }

    void name_group() {
        std::string name;
        while (is_latin_letter(peek()) || (!name.empty() && digit_value(peek(), 10) >= 0))
            name += static_cast<char>(take());
        if (name.empty() || !accept('>')) refuse_syntax("Illegal name of a capturing group");
        if (!program_.group_numbers.emplace(name, program_.group_count).second)
            refuse_syntax(str_cat("Named capturing group <", name, "> is already defined"));
    }

    void read_flags() {
        for (bool is_on = true;; take()) {
            const auto* flag = std::ranges::find(kJavaRegexFlags, peek(), &NamedRegexFlag::letter);
            if (flag != std::end(kJavaRegexFlags)) {
                set_flag(flag->bits, is_on);
            } else if (peek() != '-' || !std::exchange(is_on, false)) {
                return;
            }
        }
    }

    // Starts after the backslash, outside a character class.
    RegexNode escape() {
        if (std::optional<CharacterSet> set = escaped_class()) return any_of(std::move(*set));
        if (is_one_of(raw(), U"123456789k")) refuse_feature("backreferences");
        if (is_one_of(raw(), U"GX") || (raw() == 'b' && raw(1) == '{' && raw(2) == 'g'))
            refuse_feature("\\G, \\X and \\b{g}");
        if (!is_one_of(raw(), U"AzZRbB")) {
            const char32_t character = escaped_character();
            return any_of(range(character, character));
        }
        const char32_t letter = take_raw();
        if (letter == 'A') return leaf(Operation::kTextStart);
        if (letter == 'z') return leaf(Operation::kTextEnd);
        if (letter == 'Z') return leaf(Operation::kLastLineEnd, has(kUnixLines));
        if (letter == 'R') return line_break();
        // As in Java 17. Since Java 19, only ASCII has words unless UNICODE_CHARACTER_CLASS is set.
        CharacterSet words = named_class(has(kUnicodeClasses) ? "IsWord" : "LD") | CharacterSet('_', '_');
        return leaf(Operation::kWordBoundary, number_of(std::move(words)), letter == 'B');
    }

    RegexNode line_break() {
        const RegexNode cr = any_of(CharacterSet('\r', '\r'));
        const RegexNode lf = any_of(CharacterSet('\n', '\n'));
        const RegexNode crlf = parent(Kind::kSequence, {cr, lf});
        if (!is_one_of(peek(), U"?*+{")) return parent(Kind::kChoice, {crlf, any_of(vertical_spaces())});
        // Under a quantifier, Java does not go back to take the CR of CRLF alone.
        const RegexNode lone_cr = parent(Kind::kSequence, {cr, leaf(Operation::kNotBefore, lf.instruction.first)});
        return parent(Kind::kChoice, {crlf, lone_cr, any_of(vertical_spaces() & ~CharacterSet('\r', '\r'))});
    }

    CharacterSet named_class(std::string_view name) const {
        std::optional<CharacterSet> set = java_character_class(name, has(kIgnoresCase), has(kUnicodeClasses));
        if (!set) refuse_syntax(str_cat("Unknown or unsupported character property name {", name, "}"));
        return std::move(*set);
    }

    // Reads an escape such as \d or \P{L} after its backslash, if there is one.
    std::optional<CharacterSet> escaped_class() {
        if (!is_one_of(raw(), U"dDsSwWhHvVpP")) return std::nullopt;
        const char32_t letter = take_raw();
        const char32_t kind = letter | 0x20U;
        CharacterSet set;
        if (kind == 'd') set = named_class("Digit");
        if (kind == 's') set = named_class("Space");
        if (kind == 'w') set = named_class(has(kUnicodeClasses) ? "IsWord" : "Alnum") | CharacterSet('_', '_');
        if (kind == 'h') set = named_class("IsBlank") | CharacterSet(0x180E, 0x180E);
        if (kind == 'v') set = vertical_spaces();
        if (kind == 'p') {
            std::string name;
            const bool has_braces = accept('{');
            do {
                if (raw() == kPatternEnd) refuse_syntax("Unclosed character family");
                append_character(&name, take_raw());
            } while (has_braces && !accept('}'));
            set = named_class(name);
        }
        return letter == kind ? set : ~set;
    }

    char32_t digits(int base, size_t count_min, size_t count_max, char32_t value_max) {
        char32_t value = 0;
        size_t count = 0;
        for (; count < count_max && digit_value(peek(), base) >= 0; ++count) {
            const char32_t longer = value * base + digit_value(peek(), base);
            if (longer > value_max) break;
            value = longer;
            take();
        }
        if (count < count_min) refuse_syntax("Illegal escape sequence");
        return value;
    }

    // Reads an escape that stands for one character, after its backslash.
    char32_t escaped_character() {
        const char32_t letter = take_raw();
        if (const size_t known = std::u32string_view(U"tnrfaev").find(letter); known != std::u32string_view::npos)
            return U"\t\n\r\f\a\x1B\v"[known];
        if (letter == '0') return digits(8, 1, 3, 0xFF);
        if (letter == 'c' && peek() != kPatternEnd) return (take() & ~kQuotedLetter) ^ 0x40U;
        if (letter == 'N') refuse_feature("\\N{name}");
        if (letter == 'x') {
            if (!accept('{')) return digits(16, 2, 2, 0xFF);
            const char32_t character = digits(16, 1, SIZE_MAX, CharacterSet::kLast);
            if (!accept('}')) refuse_syntax("Illegal hexadecimal escape sequence");
            return character;
        }
        if (letter == 'u') {
            const char32_t unit = digits(16, 4, 4, 0xFFFF);
            const size_t after_unit = at_;
            if ((unit & 0xFC00U) == 0xD800 && accept('\\') && accept('u')) {
                const char32_t low = digits(16, 4, 4, 0xFFFF);
                if ((low & 0xFC00U) == 0xDC00) return code_point_of_surrogates(unit, low);
            }
            at_ = after_unit;
            return unit;
        }
        if (letter == kPatternEnd || is_latin_letter(letter) || digit_value(letter, 10) >= 0)
            refuse_syntax("Illegal/unsupported escape sequence");
        return letter;
    }

    // Starts after the "[". Negation applies last, and intersection after union.
    CharacterSet character_class() {
        descend();
        const bool is_negated = raw() == '^' && take_raw() == '^';
        CharacterSet set = class_union(true);
        while (take() == '&') {
            take();
            set = set & class_union(false);
        }
        --nesting_;
        return is_negated ? ~set : set;
    }

    // Reads up to a "]" or "&&".
    CharacterSet class_union(bool is_first_operand) {
        CharacterSet set;
        for (bool is_empty = true;; is_empty = false) {
            if (peek() == kPatternEnd) refuse_syntax("Unclosed character class");
            if (peek() == ']' && !(is_empty && is_first_operand)) {
                if (is_empty) refuse_feature("&& without a second operand");
                return set;
            }
            if (const size_t start = at_; accept('&')) {
                const bool is_operator = peek() == '&';
                at_ = start;
                if (is_operator ? is_empty : !is_first_operand) refuse_feature("an unescaped & beside &&");
                if (is_operator) return set;
            }
            set = set | (accept('[') ? character_class() : class_member());
        }
    }

    CharacterSet class_member() {
        char32_t first = take();
        if (first == '\\') {
            const bool is_vertical_tab = raw() == 'v' && raw(1) == '-';
            if (std::optional<CharacterSet> set = is_vertical_tab ? std::nullopt : escaped_class()) return *set;
            first = escaped_character();
        }
        first &= ~kQuotedLetter;
        if (peek() != '-' || is_one_of(raw(1), U"[]")) return range(first, first);
        take();
        char32_t last = take();
        last = last == '\\' ? escaped_character() : last & ~kQuotedLetter;
        if (last < first || last == kPatternEnd) refuse_syntax("Illegal character range");
        return range(first, last);
    }

    std::string_view pattern_;
    RegexProgram& program_;
    std::u32string letters_;
    size_t at_ = 0;
    uint32_t flags_ = 0;
    size_t nesting_ = 0;
    bool is_looking_ = false;  // Inside a look-ahead or a look-behind.
    bool is_behind_ = false;   // The innermost of these is a look-behind.
    std::map<std::vector<CharacterSet::Range>, uint32_t> set_numbers_;
    size_t range_count_ = 0;
};

}  // namespace

RegexNode parse_java_regex(std::string_view pattern, std::string_view flags, RegexProgram* program) {
    return JavaRegexParser(pattern, flags, program).parse();
}

}  // namespace sandstore::search
