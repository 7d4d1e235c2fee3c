// UTF-8 and the properties of code points. Bytes that are not valid UTF-8 are read as U+FFFD, one at a time.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace sandstore::search {

char32_t next_multibyte_character(std::string_view text, size_t* at);

// Returns the code point at `*at`, which must be inside `text`, and moves past it.
inline char32_t next_character(std::string_view text, size_t* at) {
    const auto byte = static_cast<uint8_t>(text[*at]);
    if (byte >= 0x80) return next_multibyte_character(text, at);
    ++*at;
    return byte;
}

void append_character(std::string* out, char32_t character);
inline char32_t code_point_of_surrogates(char32_t high, char32_t low) {
    return 0x10000 + ((high & 0x3FFU) << 10 | (low & 0x3FFU));
}
inline bool is_continuation_byte(char byte) {
    return (static_cast<uint8_t>(byte) & 0xC0) == 0x80;
}
bool is_all_ascii(std::string_view text);

// OpenSearch counts offsets and most lengths in UTF-16 units.
size_t utf16_length(std::string_view text);
// The longest prefix of whole characters that has at most `units`.
std::string_view utf16_prefix(std::string_view text, size_t units);

// Sets of character classes. Each class is defined as in Java's Character.
enum CharacterClass : uint8_t {
    kLetterClass = 1,
    kDigitClass = 2,
    kWhitespaceClass = 4,
    kPunctuationClass = 8,
    kSymbolClass = 16,
    kLowerCaseClass = 32,
    kUpperCaseClass = 64,
};
uint8_t character_classes(char32_t character);

// These append to `out`. Case changes one code point at a time, without regard to language.
void append_lower_case(std::string_view text, std::string* out);
void append_upper_case(std::string_view text, std::string* out);
void append_ascii_folded(std::string_view text, std::string* out);  // Latin letters and symbols lose their accents.
void append_ascii_digits(std::string_view text, std::string* out);  // Decimal digits of any script become 0 to 9.

std::string_view trim_whitespace(std::string_view text);

}  // namespace sandstore::search
