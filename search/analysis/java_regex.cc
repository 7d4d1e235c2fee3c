#include "search/analysis/java_regex.h"

#include <re2/re2.h>
#include <algorithm>

#include "search/analysis/components.h"
#include "search/analysis/re2_classes.h"
#include "search/analysis/regex_program.h"
#include "search/analysis/regexp_syntax.h"
#include "search/analysis/unicode.h"
#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

constexpr int64_t kRegexMemoryBytesMax = 2 << 20;
constexpr size_t kRegexGroupsMax = RegexProgram::kGroupsMax;
constexpr size_t kJavaRegexBytesMax = 8 << 10;  // RE2's limit on memory does not cover its parser.
constexpr size_t kRegexStatesPerScan = 32;      // With more states RE2 may have to leave its fast automaton.

// The translation to RE2 defines AnalysisVersion::kOriginal, so its differences from Java must stay as they are.

// Java's named classes, as the content of a character class of RE2.
constexpr std::pair<std::string_view, std::string_view> kJavaClasses[] = {
    {"\\p{Alpha}", "[:alpha:]"},   {"\\p{Alnum}", "[:alnum:]"},     {"\\p{Digit}", "[:digit:]"},
    {"\\p{Lower}", "[:lower:]"},   {"\\p{Upper}", "[:upper:]"},     {"\\p{Punct}", "[:punct:]"},
    {"\\p{Space}", "[:space:]"},   {"\\p{Blank}", "[:blank:]"},     {"\\p{Cntrl}", "[:cntrl:]"},
    {"\\p{ASCII}", "[:ascii:]"},   {"\\p{Print}", "[:print:]"},     {"\\p{Graph}", "[:graph:]"},
    {"\\p{XDigit}", "[:xdigit:]"}, {"\\p{IsAlphabetic}", "\\p{L}"}, {"\\h", " \\t\\p{Zs}"},
};

// Translates the escape at the start of `rest`, and returns its length.
size_t translate_escape(std::string_view rest, bool is_in_class, std::string* out) {
    for (const auto& [java, translated] : kJavaClasses) {
        if (!rest.starts_with(java)) continue;
        str_append(out, is_in_class ? "" : "[", translated, is_in_class ? "" : "]");
        return java.size();
    }
    if (rest.starts_with("\\p{Is")) {
        *out += "\\p{";
        return 5;
    }
    if (rest.starts_with("\\u") && rest.size() >= 6) {
        str_append(out, "\\x{", rest.substr(2, 4), "}");
        return 6;
    }
    const size_t quote_end = rest.starts_with("\\Q") ? std::min(rest.find("\\E"), rest.size()) : 0;
    *out += rest.substr(0, quote_end + 2);
    return quote_end + 2;
}

std::string translate_java_regex(std::string_view pattern, bool has_comments) {
    std::string out;
    bool is_in_class = false;
    for (size_t at = 0; at < pattern.size();) {
        const std::string_view rest = pattern.substr(at);
        if (rest[0] == '\\') {
            at += translate_escape(rest, is_in_class, &out);
        } else if (has_comments && rest[0] == '#') {
            at = std::min(pattern.find('\n', at), pattern.size());
        } else if (has_comments && (rest[0] == ' ' || rest[0] == '\t' || rest[0] == '\n' || rest[0] == '\r')) {
            ++at;
        } else if (is_in_class && (rest[0] == '[' || rest.starts_with("&&"))) {
            unsupported("nested character classes in the regular expression [", pattern, "]");
        } else if (!is_in_class && (rest.starts_with("(?=") || rest.starts_with("(?!") || rest.starts_with("(?<=") ||
                                    rest.starts_with("(?<!"))) {
            unsupported("look-ahead and look-behind in the regular expression [", pattern, "]");
        } else if (!is_in_class && rest.starts_with("(?<")) {
            out += "(?P<";
            at += 3;
        } else {
            if (rest[0] == '[' || rest[0] == ']') is_in_class = rest[0] == '[';
            out += pattern[at++];
        }
    }
    return out;
}

// With a repetition before its end, as in `a*b|a`, every search can read to the end of the text before it settles for
// a short match. Finding all matches then takes quadratic time.
bool has_inner_repetition(std::string_view pattern) {
    bool is_in_class = false;
    for (size_t at = 0; at < pattern.size(); ++at) {
        const char letter = pattern[at];
        if (letter == '\\') {
            if (pattern.substr(++at).starts_with('Q')) return true;  // Quoted brackets would mislead this loop.
        } else if (letter == '[' || letter == ']') {
            is_in_class = letter == '[';
        } else if (!is_in_class && (letter == '*' || letter == '+' || pattern.substr(at).starts_with(",}"))) {
            if (at + (letter == ',' ? 2 : 1) < pattern.size()) return true;
        }
    }
    return false;
}

// The product of the counts of repetitions such as {2,50}, up to RE2's limit.
size_t repetition_factor(std::string_view pattern) {
    constexpr size_t kFactorMax = 1000;
    size_t factor = 1;
    for (size_t end = pattern.find('}'); end != std::string_view::npos; end = pattern.find('}', end + 1)) {
        std::string_view count = pattern.substr(0, end);
        if (count.ends_with(',')) count.remove_suffix(1);
        count.remove_prefix(count.find_last_not_of("0123456789") + 1);
        factor = std::min(factor * std::clamp<size_t>(parse_int64(count).value_or(1), 1, kFactorMax), kFactorMax);
    }
    return factor;
}

}  // namespace

JavaRegex::JavaRegex(std::string_view pattern, std::string_view flags, AnalysisVersion version) {
    if (pattern.size() > kJavaRegexBytesMax)
        unsupported("regular expressions of more than ", kJavaRegexBytesMax, " bytes");
    if (version == AnalysisVersion::kOriginal) {
        use_original_translation(pattern, flags);
        return;
    }
    try {
        program_ = std::make_shared<const RegexProgram>(RegexProgram::compile(pattern, flags));
    } catch (const Error& error) {
        if (error.type != kPatternSyntaxError) throw;
        try {
            use_original_translation(pattern, flags);  // Stored templates may have RE2's syntax, such as (?P<name>x).
        } catch (const Error&) {
            throw Error(error);
        }
    }
}

JavaRegex JavaRegex::of_lucene_syntax(std::string_view pattern) {
    if (pattern.size() > kJavaRegexBytesMax)
        unsupported("regular expressions of more than ", kJavaRegexBytesMax, " bytes");
    queries::PatternFormula formula;
    try {
        formula = queries::translate_regexp(pattern, queries::kRegexpAll, false);
    } catch (const Error& error) {
        if (error.kind == Error::Kind::kUnsupported) throw;
        return JavaRegex(pattern, {}, AnalysisVersion::kOriginal);  // Stored templates may have escapes such as \t.
    }
    if (formula.kind != queries::PatternFormula::Kind::kPattern)
        unsupported("the operators [~] and [&] in the pattern [", pattern, "]; escape them with a backslash");
    re2::RE2::Options options;
    options.set_log_errors(false);
    options.set_max_mem(kRegexMemoryBytesMax);
    options.set_dot_nl(true);
    options.set_longest_match(true);
    JavaRegex regex;
    regex.compiled_ = std::make_shared<re2::RE2>(formula.pattern, options);
    if (!regex.compiled_->ok()) unsupported("the pattern [", pattern, "]: ", regex.compiled_->error());
    regex.width_ =
        std::min(1 + pattern.size() * repetition_factor(pattern), static_cast<size_t>(regex.compiled_->ProgramSize()));
    regex.may_rescan_ = has_inner_repetition(formula.pattern);
    regex.skips_empty_matches_ = true;
    return regex;
}

void JavaRegex::use_original_translation(std::string_view pattern, std::string_view flags) {
    re2::RE2::Options options;
    options.set_log_errors(false);
    options.set_max_mem(kRegexMemoryBytesMax);
    std::string prefix;
    bool has_comments = false;
    std::string upper_flags;
    append_upper_case(flags, &upper_flags);
    for (const std::string& flag : split_list(upper_flags, '|')) {
        if (flag == "CASE_INSENSITIVE") {
            options.set_case_sensitive(false);
        } else if (flag == "DOTALL") {
            options.set_dot_nl(true);
        } else if (flag == "LITERAL") {
            options.set_literal(true);
        } else if (flag == "MULTILINE") {
            prefix = "(?m)";
        } else if (flag == "COMMENTS") {
            has_comments = true;
        } else if (flag != "UNICODE_CASE" && flag != "UNIX_LINES") {  // RE2 always behaves this way.
            unsupported("the regular expression flag [", flag, "]");
        }
    }
    const std::string translated =
        options.literal() ? std::string(pattern) : prefix + translate_java_regex(pattern, has_comments);
    compiled_ = std::make_shared<re2::RE2>(translated, options);
    // Whether the program fits also depends on the classes, so the pinned pattern decides that.
    if (!options.literal() && (compiled_->ok() || compiled_->error_code() == re2::RE2::ErrorPatternTooLarge)) {
        const std::string pinned = pin_unicode_classes(translated);
        if (pinned != translated) compiled_ = std::make_shared<re2::RE2>(pinned, options);
    }
    if (!compiled_->ok()) fail(400, kPatternSyntaxError, compiled_->error(), " in [", pattern, "]");
    if (group_count() > kRegexGroupsMax) unsupported("more than ", kRegexGroupsMax, " groups in [", pattern, "]");
    width_ = std::min(1 + pattern.size() * repetition_factor(pattern), static_cast<size_t>(compiled_->ProgramSize()));
    may_rescan_ = !options.literal() && has_inner_repetition(translated);
}

size_t JavaRegex::group_count() const {
    return program_ ? program_->group_count : static_cast<size_t>(compiled_->NumberOfCapturingGroups());
}

bool JavaRegex::matches(std::string_view text, AnalysisWork* work) const {
    uint32_t slots[2 * (kRegexGroupsMax + 1)];
    if (program_) return program_->search(text, 0, true, slots, work);
    work->add(text.size() * width_);
    return compiled_->Match({text.data(), text.size()}, 0, text.size(), re2::RE2::ANCHOR_BOTH, nullptr, 0);
}

bool JavaRegex::search(std::string_view text, size_t from, Groups* groups, AnalysisWork* work) const {
    const size_t count = group_count() + 1;
    groups->assign(count, {});
    if (program_) {
        uint32_t slots[2 * (kRegexGroupsMax + 1)];
        if (!program_->search(text, from, false, slots, work)) return false;
        for (size_t group = 0; group < count; ++group) {
            const uint32_t start = slots[2 * group];
            if (start != RegexProgram::kNoOffset) (*groups)[group] = text.substr(start, slots[2 * group + 1] - start);
        }
        return true;
    }
    if (from == 0) work->add(text.size() * width_);
    work->add(width_ + (may_rescan_ ? (text.size() - from) * (1 + width_ / kRegexStatesPerScan) : 0));
    re2::StringPiece found[kRegexGroupsMax + 1];
    if (!compiled_->Match({text.data(), text.size()}, from, text.size(), re2::RE2::UNANCHORED, found,
                          static_cast<int>(count))) {
        return false;
    }
    for (size_t group = 0; group < count; ++group) (*groups)[group] = {found[group].data(), found[group].size()};
    return true;
}

bool JavaRegex::find(std::string_view text, size_t* at, Groups* groups, AnalysisWork* work) const {
    while (*at <= text.size() && search(text, *at, groups, work)) {
        const std::string_view match = groups->front();
        *at = static_cast<size_t>(match.data() - text.data()) + match.size();
        if (!match.empty()) return true;
        do ++*at;
        while (*at < text.size() && is_continuation_byte(text[*at]));
        if (!skips_empty_matches_) return true;
    }
    return false;
}

void JavaRegex::expand(std::string_view replacement, const Groups& groups, std::string* out) const {
    const auto digit_at = [&](size_t at) {
        return at < replacement.size() && replacement[at] >= '0' && replacement[at] <= '9' ? replacement[at] - '0' : -1;
    };
    for (size_t at = 0; at < replacement.size(); ++at) {
        if (replacement[at] != '$') {
            if (replacement[at] == '\\' && at + 1 < replacement.size()) ++at;
            out->push_back(replacement[at]);
            continue;
        }
        int group = digit_at(++at);
        if (group >= 0) {
            while (digit_at(at + 1) >= 0 && group * 10 + digit_at(at + 1) < static_cast<int>(groups.size())) {
                group = group * 10 + digit_at(++at);
            }
        } else if (const size_t end = replacement.find('}', at); end != std::string::npos && replacement[at] == '{') {
            const auto& names = program_ ? program_->group_numbers : compiled_->NamedCapturingGroups();
            const auto found = names.find(std::string(replacement.substr(at + 1, end - at - 1)));
            if (found != names.end()) group = found->second;
            at = end;
        }
        if (group < 0 || group >= static_cast<int>(groups.size())) {
            illegal_argument("Illegal group reference in the replacement [", replacement, "]");
        }
        *out += groups[static_cast<size_t>(group)];
        if (out->size() > TokenList::kBytesMax) refuse_token_list();
    }
}

void JavaRegex::check_replacement(std::string_view replacement) const {
    std::string unused;
    expand(replacement, Groups(group_count() + 1), &unused);
}

}  // namespace sandstore::search
