#include "runtime/text/base64.h"

#include <array>
#include <cstdint>

namespace sandstore {
namespace {

struct Base64Alphabet {
    constexpr explicit Base64Alphabet(std::string_view all) : digits(all) {
        values.fill(-1);
        for (size_t i = 0; i < all.size(); ++i) values[static_cast<uint8_t>(all[i])] = static_cast<int16_t>(i);
    }

    std::string encode(std::string_view bytes) const {
        std::string text((bytes.size() + 2) / 3 * 4, '\0');
        char* out = text.data();
        const auto put_group = [&out, table = digits](const char* in) {
            const uint32_t bits =
                static_cast<uint8_t>(in[0]) << 16 | static_cast<uint8_t>(in[1]) << 8 | static_cast<uint8_t>(in[2]);
            *out++ = table[bits >> 18];
            *out++ = table[bits >> 12 & 63];
            *out++ = table[bits >> 6 & 63];
            *out++ = table[bits & 63];
        };
        size_t at = 0;
        for (; at + 3 <= bytes.size(); at += 3) put_group(&bytes[at]);
        std::array<char, 3> rest = {};
        if (bytes.copy(rest.data(), rest.size(), at) != 0) put_group(rest.data());
        text.resize((bytes.size() * 4 + 2) / 3);
        return text;
    }

    std::optional<std::string> decode(std::string_view text, bool allows_spare_bits) const {
        std::string bytes(text.size() * 3 / 4, '\0');
        char* out = bytes.data();
        uint32_t pending = 0;
        int bits = 0;
        for (const char digit : text) {
            const int16_t value = values[static_cast<uint8_t>(digit)];
            if (value < 0) return std::nullopt;
            pending = pending << 6 | static_cast<uint32_t>(value);
            bits += 6;
            if (bits < 8) continue;
            bits -= 8;
            *out++ = static_cast<char>(pending >> bits);
        }
        if (!allows_spare_bits && (pending & ((1U << bits) - 1)) != 0) return std::nullopt;
        return bytes;
    }

    std::string_view digits;
    std::array<int16_t, 256> values = {};
};

constexpr Base64Alphabet kStandardBase64("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/");
constexpr Base64Alphabet kUrlBase64(kBase64UrlAlphabet);

std::string_view without_padding(std::string_view text) {
    return text.substr(0, text.find_last_not_of('=') + 1);
}

}  // namespace

std::string base64_encode(std::string_view bytes) {
    std::string text = kStandardBase64.encode(bytes);
    text.resize((text.size() + 3) / 4 * 4, '=');
    return text;
}

std::optional<std::string> base64_decode(std::string_view text) {
    if (text.size() % 4 != 0 || text.ends_with("===")) return std::nullopt;
    return kStandardBase64.decode(without_padding(text), false);
}

std::optional<std::string> base64_decode_lenient(std::string_view text) {
    return kStandardBase64.decode(without_padding(text), true);
}

std::string base64url_encode(std::string_view bytes) {
    return kUrlBase64.encode(bytes);
}

std::optional<std::string> base64url_decode(std::string_view text) {
    if (text.size() % 4 == 1) return std::nullopt;
    return kUrlBase64.decode(text, false);
}

}  // namespace sandstore
