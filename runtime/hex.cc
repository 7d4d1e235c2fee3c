#include "runtime/hex.h"

#include <charconv>

namespace sandstore {

std::string to_hex(std::string_view bytes) {
    constexpr std::string_view kDigits = "0123456789abcdef";
    std::string text(2 * bytes.size(), '\0');
    size_t at = 0;
    for (const unsigned char byte : bytes) {
        text[at++] = kDigits[byte >> 4];
        text[at++] = kDigits[byte & 15];
    }
    return text;
}

std::optional<std::string> from_hex(std::string_view text) {
    std::string bytes;
    for (uint8_t byte = 0; !text.empty(); text.remove_prefix(2)) {
        if (text.size() < 2 || std::from_chars(text.data(), text.data() + 2, byte, 16).ptr != text.data() + 2)
            return std::nullopt;
        bytes += static_cast<char>(byte);
    }
    return bytes;
}

std::string big_endian(uint64_t number, size_t bytes) {
    std::string text(bytes, '\0');
    for (; bytes > 0; number >>= 8) text[--bytes] = static_cast<char>(number);
    return text;
}

uint64_t from_big_endian(std::string_view bytes) {
    uint64_t number = 0;
    for (const unsigned char byte : bytes) number = number << 8 | byte;
    return number;
}

}  // namespace sandstore
