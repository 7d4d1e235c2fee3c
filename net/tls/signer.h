// HMAC-SHA256, random bytes and constant-time comparison from OpenSSL: the primitives of the handshake's
// challenge-response authentication.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

struct evp_mac_ctx_st;

namespace sandstore {

inline constexpr size_t kKeyBytes = 32;

std::string random_bytes(size_t size);
bool same_secret(std::string_view one, std::string_view other);  // Its time tells nothing but the lengths.

// HMAC-SHA256 under a key of any length but 0. For one thread at a time.
class Signer {
 public:
    explicit Signer(std::string_view key);
    std::string sign(std::string_view text);  // kKeyBytes long.

 private:
    std::unique_ptr<evp_mac_ctx_st, void (*)(evp_mac_ctx_st*)> context_;
};

inline unsigned char* bytes_of(std::string& text) {
    return reinterpret_cast<unsigned char*>(text.data());
}
inline const unsigned char* bytes_of(std::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.data());
}

}  // namespace sandstore
