#include "search/analysis/unicode.h"

#include <utf8proc.h>

#include <algorithm>
#include <array>

#include "search/analysis/unicode_data.h"

namespace sandstore::search {
namespace {

uint8_t look_up_classes(char32_t character) {
    if ((character >= 9 && character <= 13) || (character >= 0x1C && character <= 0x1F)) return kWhitespaceClass;
    if (character == 0xA0 || character == 0x2007 || character == 0x202F) return 0;  // No-break spaces.
    const utf8proc_category_t category = category_of(character);
    if (category == UTF8PROC_CATEGORY_LU) return kLetterClass | kUpperCaseClass;
    if (category == UTF8PROC_CATEGORY_LL) return kLetterClass | kLowerCaseClass;
    if (category >= UTF8PROC_CATEGORY_LT && category <= UTF8PROC_CATEGORY_LO) return kLetterClass;
    if (category == UTF8PROC_CATEGORY_ND) return kDigitClass;
    if (category >= UTF8PROC_CATEGORY_PC && category <= UTF8PROC_CATEGORY_PO) return kPunctuationClass;
    if (category >= UTF8PROC_CATEGORY_SM && category <= UTF8PROC_CATEGORY_SO) return kSymbolClass;
    if (category >= UTF8PROC_CATEGORY_ZS && category <= UTF8PROC_CATEGORY_ZP) return kWhitespaceClass;
    return 0;
}

}  // namespace

char32_t next_multibyte_character(std::string_view text, size_t* at) {
    int32_t character = 0;
    const auto length = utf8proc_iterate(reinterpret_cast<const uint8_t*>(text.data()) + *at,
                                         static_cast<utf8proc_ssize_t>(text.size() - *at), &character);
    *at += length > 0 ? static_cast<size_t>(length) : 1;
    return length > 0 ? static_cast<char32_t>(character) : U'\uFFFD';
}

void append_character(std::string* out, char32_t character) {
    if (character < 0x80) return out->push_back(static_cast<char>(character));
    if (character > 0x10FFFF || (character >= 0xD800 && character <= 0xDFFF)) character = U'\uFFFD';
    uint8_t bytes[4];
    const auto length = utf8proc_encode_char(static_cast<int32_t>(character), bytes);
    out->append(reinterpret_cast<const char*>(bytes), static_cast<size_t>(length));
}

bool is_all_ascii(std::string_view text) {
    uint8_t bits = 0;
    for (const char byte : text) bits |= static_cast<uint8_t>(byte);
    return bits < 0x80;
}

size_t utf16_length(std::string_view text) {
    size_t units = 0;
    for (const char byte : text) units += !is_continuation_byte(byte) + (static_cast<uint8_t>(byte) >= 0xF0);
    return units;
}

std::string_view utf16_prefix(std::string_view text, size_t units) {
    if (text.size() <= units) return text;
    size_t end = 0;
    while (end < text.size()) {
        size_t next = end;
        const size_t width = next_character(text, &next) > 0xFFFF ? 2 : 1;
        if (width > units) break;
        units -= width;
        end = next;
    }
    return text.substr(0, end);
}

uint8_t character_classes(char32_t character) {
    static const std::array<uint8_t, 128> ascii = [] {
        std::array<uint8_t, 128> table{};
        for (char32_t at = 0; at < table.size(); ++at) table[at] = look_up_classes(at);
        return table;
    }();
    return character < ascii.size() ? ascii[character] : look_up_classes(character);
}

void append_lower_case(std::string_view text, std::string* out) {
    for (size_t at = 0; at < text.size();) append_character(out, simple_lower_case(next_character(text, &at)));
}

void append_upper_case(std::string_view text, std::string* out) {
    for (size_t at = 0; at < text.size();) append_character(out, simple_upper_case(next_character(text, &at)));
}

void append_ascii_digits(std::string_view text, std::string* out) {
    for (size_t at = 0; at < text.size();) {
        char32_t character = next_character(text, &at);
        if (category_of(character) == UTF8PROC_CATEGORY_ND) {
            // Unicode keeps the digits of a script in one run, from zero to nine.
            char32_t zero = character;
            while (category_of(zero - 1) == UTF8PROC_CATEGORY_ND) --zero;
            character = '0' + (character - zero) % 10;
        }
        append_character(out, character);
    }
}

std::string_view trim_whitespace(std::string_view text) {
    size_t begin = text.size();
    size_t end = 0;
    for (size_t at = 0; at < text.size();) {
        const size_t start = at;
        if (character_classes(next_character(text, &at)) & kWhitespaceClass) continue;
        begin = std::min(begin, start);
        end = at;
    }
    return begin < end ? text.substr(begin, end - begin) : std::string_view();
}

}  // namespace sandstore::search
