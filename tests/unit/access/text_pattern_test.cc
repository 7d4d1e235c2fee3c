// Wildcards, whatever stands around them, and what the worst of them cost.
#include "services/policy/text_pattern.h"

#include <gtest/gtest.h>

namespace sandstore {
namespace {

TextPattern pattern_of(std::string_view text) {
    std::string error;
    std::optional<TextPattern> pattern = TextPattern::parse(text, {}, &error);
    EXPECT_TRUE(pattern) << error;
    return pattern.value_or(TextPattern());
}

// The definition, which takes exponential time.
bool matches_by_definition(std::string_view pattern, std::string_view text) {
    if (pattern.empty()) return text.empty();
    if (pattern[0] == '*') {
        return matches_by_definition(pattern.substr(1), text) ||
               (!text.empty() && matches_by_definition(pattern, text.substr(1)));
    }
    return !text.empty() && (pattern[0] == '?' || pattern[0] == text[0]) &&
           matches_by_definition(pattern.substr(1), text.substr(1));
}

std::string nth_word(size_t number, std::string_view letters) {
    std::string word;
    for (; number > 0; number /= letters.size() + 1) {
        const size_t letter = number % (letters.size() + 1);
        if (letter > 0) word.push_back(letters[letter - 1]);
    }
    return word;
}

std::string with(std::string text, char letter, std::string_view instead) {
    for (size_t at = text.find(letter); at != std::string::npos; at = text.find(letter, at + instead.size())) {
        text.replace(at, 1, instead);
    }
    return text;
}

TEST(TextPattern, every_short_pattern_matches_what_its_definition_says) {
    RequestContext context;
    context.add("k:star", "*");
    for (size_t i = 0; i < 3125; ++i) {  // Up to 5 of 4 characters.
        const std::string written = nth_word(i, "ab*?");
        const TextPattern pattern = pattern_of(written);
        // One of the letters is a character of two bytes; or a variable, whose value would be a wildcard elsewhere.
        const TextPattern accented = pattern_of(with(written, 'b', "é"));
        const TextPattern variable = pattern_of(with(written, 'b', "${k:star}"));
        for (size_t j = 0; j < 243; ++j) {
            const std::string text = nth_word(j, "ab");
            const bool expected = matches_by_definition(written, text);
            ASSERT_EQ(pattern.matches(text, context), expected) << written << " " << text;
            ASSERT_EQ(accented.matches(with(text, 'b', "é"), context), expected) << written << " " << text;
            ASSERT_EQ(variable.matches(with(text, 'b', "*"), context), expected) << written << " " << text;
        }
    }
}

TEST(TextPattern, patterns_may_be_longer_than_a_machine_word) {
    const std::string long_text(200, 'a');
    EXPECT_TRUE(pattern_of("*" + long_text + "*").matches("b" + long_text + "b", {}));
    EXPECT_FALSE(pattern_of("*" + long_text + "*").matches("b" + long_text.substr(1) + "b", {}));
    EXPECT_TRUE(pattern_of(std::string(130, '?') + "b*").matches(long_text.substr(0, 130) + "b", {}));
    EXPECT_FALSE(pattern_of(std::string(130, '?') + "b*").matches(long_text.substr(0, 129) + "b", {}));
    std::string accents;
    for (int i = 0; i < 130; ++i) accents += "é";
    EXPECT_TRUE(pattern_of(std::string(130, '?')).matches(accents, {}));
    EXPECT_FALSE(pattern_of(std::string(131, '?')).matches(accents, {}));
}

TEST(TextPattern, the_worst_patterns_cost_a_step_for_each_byte_and_64_bytes_of_the_pattern) {
    std::string many_stars;
    for (int i = 0; i < 30; ++i) many_stars += "*a";
    const std::string patterns[] = {many_stars + "b*", "*" + std::string(60, 'a') + "b*", "*a?a?a?a?a?b*",
                                    "*" + std::string(1000, 'a') + "b*"};
    for (const std::string& written : patterns) {
        const TextPattern pattern = pattern_of(written);
        for (const size_t size : {1'000, 10'000, 100'000}) {
            size_t steps = 0;
            EXPECT_FALSE(pattern.matches(std::string(size, 'a'), {}, &steps));
            EXPECT_LE(steps, size * (written.size() / 64 + 1)) << written;
        }
    }
}

TEST(TextPattern, what_is_no_variable_is_refused) {
    for (const char* wrong : {"${", "${}", "${aws:username", "${aws:username, nobody}", "${aws:username, 'nobody}",
                              "${aws:username,}", "${aws username}", "${**}", "${a'b}", "${a:b, 'it''s'}"}) {
        std::string error;
        EXPECT_FALSE(TextPattern::parse(wrong, {}, &error)) << wrong;
        EXPECT_TRUE(error.ends_with(
            "is not a valid policy variable; examples: ${aws:username}, ${aws:username, 'nobody'}, ${*}, "
            "${?} or ${$}"))
            << error;
    }
}

}  // namespace
}  // namespace sandstore
