#include "services/crypto/cluster_key.h"

#include "runtime/json/base64.h"
#include "runtime/text.h"
#include "services/crypto/crypto.h"

namespace sandstore {
namespace {

constexpr size_t kIdLetters = 20;
constexpr size_t kSecretBytes = 20;

}  // namespace

AccessKey draw_access_key() {
    constexpr std::string_view kLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
    std::string id = "SK";
    for (const unsigned char byte : random_bytes(kIdLetters - id.size())) id += kLetters[byte % kLetters.size()];
    return {id, to_hex(random_bytes(kSecretBytes))};
}

std::string ClusterKey::derive(std::string_view use) const {
    return Signer(bytes_).sign(str_cat("sandstore key for ", use));
}

AccessKey ClusterKey::root() const {
    return {"SKCLUSTERROOT", to_hex(derive("root").substr(0, kSecretBytes))};
}

std::string ClusterKey::seal_secret(const AccessKey& key, std::string_view user) const {
    return base64_encode(seal(derive("secrets"), str_cat(key.id, " ", user), key.secret));
}

std::optional<std::string> ClusterKey::open_secret(std::string_view id, std::string_view user,
                                                   std::string_view sealed) const {
    return unseal(derive("secrets"), str_cat(id, " ", user), base64_decode(sealed).value_or(""));
}

}  // namespace sandstore
