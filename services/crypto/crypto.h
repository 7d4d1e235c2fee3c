// The little cryptography that keys and identities need, all of it OpenSSL's. Keys are kKeyBytes long.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "net/tls/signer.h"
#include "runtime/hex.h"

namespace sandstore {

// AES-256-GCM: nonce, bytes, tag. `purpose` must be the same to open it. At most 2 GiB.
inline constexpr size_t kSealBytes = 12 + 16;  // So much longer than the bytes.
std::string seal(std::string_view key, std::string_view purpose, std::string_view bytes);
// Nothing when it was sealed with another key, for something else, or is damaged.
std::optional<std::string> unseal(std::string_view key, std::string_view purpose, std::string sealed);

// A key from what a person may have chosen (scrypt): each guess costs some 50 ms and 16 MiB.
std::string stretch_key(std::string_view chosen, std::string_view salt);

}  // namespace sandstore
