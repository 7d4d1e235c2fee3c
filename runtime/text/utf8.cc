#include "runtime/text/utf8.h"

#include <array>
#include <cstdint>
#include <cstring>

namespace sandstore {

// RFC 3629, section 4. The second byte's range excludes overlong forms, surrogates and values above U+10FFFF.
size_t utf8_sequence_bytes(std::string_view text) {
    const auto first = static_cast<uint8_t>(text[0]);
    if (first < 0x80) return 1;
    if (first < 0xC2 || first > 0xF4) return 0;
    const size_t size = first < 0xE0 ? 2 : (first < 0xF0 ? 3 : 4);
    if (text.size() < size) return 0;
    uint8_t low = first == 0xE0 ? 0xA0 : (first == 0xF0 ? 0x90 : 0x80);
    uint8_t high = first == 0xED ? 0x9F : (first == 0xF4 ? 0x8F : 0xBF);
    for (size_t at = 1; at < size; ++at, low = 0x80, high = 0xBF) {
        const auto byte = static_cast<uint8_t>(text[at]);
        if (byte < low || byte > high) return 0;
    }
    return size;
}

size_t valid_utf8_prefix(std::string_view text) {
    size_t at = 0;
    while (at < text.size()) {
        uint64_t word = 0;
        if (text.size() - at >= sizeof(word)) {
            std::memcpy(&word, text.data() + at, sizeof(word));
            if ((word & 0x8080808080808080) == 0) {
                at += sizeof(word);
                continue;
            }
        }
        const size_t size = utf8_sequence_bytes(text.substr(at));
        if (size == 0) break;
        at += size;
    }
    return at;
}

void append_utf8(char32_t character, std::string* text) {
    constexpr std::array<uint32_t, 4> kLeadBits = {0x00, 0xC0, 0xE0, 0xF0};
    if (character > 0x10FFFF || (character >= 0xD800 && character < 0xE000)) character = 0xFFFD;
    unsigned more = 0;
    for (const char32_t limit : {0x80U, 0x800U, 0x10000U}) more += character >= limit ? 1 : 0;
    text->push_back(static_cast<char>(kLeadBits.at(more) | character >> (6 * more)));
    while (more-- > 0) text->push_back(static_cast<char>(0x80 | (character >> (6 * more) & 0x3F)));
}

}  // namespace sandstore
