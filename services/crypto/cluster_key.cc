#include "services/crypto/cluster_key.h"

#include "runtime/text.h"
#include "runtime/text/base64.h"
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

std::vector<std::string> ClusterKey::derive_legacy(std::string_view use) const {
    std::vector<std::string> keys;
    for (const std::string& form : legacy_forms_) keys.push_back(ClusterKey(form).derive(use));
    return keys;
}

AccessKey ClusterKey::root() const {
    AccessKey root{"SKCLUSTERROOT", to_hex(derive("root").substr(0, kSecretBytes))};
    for (const std::string& key : derive_legacy("root"))
        root.legacy_secrets.push_back(to_hex(key.substr(0, kSecretBytes)));
    return root;
}

std::string ClusterKey::seal_secret(const AccessKey& key, std::string_view user) const {
    return base64_encode(seal(derive("secrets"), str_cat(key.id, " ", user), key.secret));
}

std::optional<std::string> ClusterKey::open_secret(std::string_view id, std::string_view user,
                                                   std::string_view sealed) const {
    const std::string purpose = str_cat(id, " ", user);
    const std::string bytes = base64_decode(sealed).value_or("");
    std::optional<std::string> secret = unseal(derive("secrets"), purpose, bytes);
    for (size_t i = 0; !secret && i < legacy_forms_.size(); ++i) {
        secret = unseal(ClusterKey(legacy_forms_[i]).derive("secrets"), purpose, bytes);
    }
    return secret;
}

}  // namespace sandstore
