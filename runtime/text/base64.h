// Base64 (RFC 4648). The decoders return nothing for invalid text.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace sandstore {

inline constexpr std::string_view kBase64UrlAlphabet =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

// The standard alphabet, with padding. The decoder accepts only what the encoder can produce.
std::string base64_encode(std::string_view bytes);
std::optional<std::string> base64_decode(std::string_view text);
// Also accepts missing or excess padding, and ignores bits that complete no byte.
std::optional<std::string> base64_decode_lenient(std::string_view text);

// The URL-safe alphabet, without padding.
std::string base64url_encode(std::string_view bytes);
std::optional<std::string> base64url_decode(std::string_view text);

}  // namespace sandstore
