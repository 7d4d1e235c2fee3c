#include "runtime/text/percent.h"

#include <charconv>
#include <cstdint>

namespace sandstore {

std::string percent_encode(std::string_view text, std::string_view kept) {
    constexpr std::string_view kDigits = "0123456789ABCDEF";
    std::string encoded;
    encoded.reserve(text.size());
    for (const char c : text) {
        if ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || kept.find(c) != kept.npos) {
            encoded += c;
        } else {
            encoded += {'%', kDigits[static_cast<uint8_t>(c) >> 4], kDigits[c & 15]};
        }
    }
    return encoded;
}

std::optional<std::string> percent_decode(std::string_view text, bool plus_is_space, size_t* error_offset) {
    std::string decoded(text);
    size_t size = 0;
    for (size_t at = 0; at < text.size(); ++at) {
        auto byte = static_cast<uint8_t>(plus_is_space && text[at] == '+' ? ' ' : text[at]);
        if (byte == '%') {
            const char* digits = text.data() + at + 1;
            if (text.size() - at < 3 || std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2) {
                if (error_offset != nullptr) *error_offset = at;
                return std::nullopt;
            }
            at += 2;
        }
        decoded[size++] = static_cast<char>(byte);
    }
    decoded.resize(size);
    return decoded;
}

}  // namespace sandstore
