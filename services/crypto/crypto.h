// The little cryptography that keys and identities need, all of it OpenSSL's. Keys are kKeyBytes long.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "runtime/hex.h"

struct evp_mac_ctx_st;

namespace sandstore {

inline constexpr size_t kKeyBytes = 32;

std::string random_bytes(size_t size);
bool same_secret(std::string_view one, std::string_view other);  // Its time tells nothing but the lengths.

// AES-256-GCM: nonce, bytes, tag. `purpose` must be the same to open it. At most 2 GiB.
inline constexpr size_t kSealBytes = 12 + 16;  // So much longer than the bytes.
std::string seal(std::string_view key, std::string_view purpose, std::string_view bytes);
// Nothing when it was sealed with another key, for something else, or is damaged.
std::optional<std::string> unseal(std::string_view key, std::string_view purpose, std::string sealed);

// A key from what a person may have chosen (scrypt): each guess costs some 50 ms and 16 MiB.
std::string stretch_key(std::string_view chosen, std::string_view salt);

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
