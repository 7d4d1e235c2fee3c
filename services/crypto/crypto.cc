#include "services/crypto/crypto.h"

#include <openssl/rand.h>

#include "net/tls/openssl_objects.h"
#include "runtime/check.h"

namespace sandstore {
namespace {

constexpr size_t kNonceBytes = 12;
constexpr size_t kTagBytes = kSealBytes - kNonceBytes;
constexpr uint64_t kScryptN = 1 << 14, kScryptR = 8, kScryptP = 1, kScryptMemory = uint64_t{64} << 20;

}  // namespace

std::string random_bytes(size_t size) {
    std::string bytes(size, '\0');
    SANDSTORE_CHECK(RAND_bytes(bytes_of(bytes), static_cast<int>(size)) == 1, "no randomness");
    return bytes;
}

bool same_secret(std::string_view one, std::string_view other) {
    return one.size() == other.size() && CRYPTO_memcmp(one.data(), other.data(), one.size()) == 0;
}

std::string seal(std::string_view key, std::string_view purpose, std::string_view bytes) {
    std::string sealed = random_bytes(kNonceBytes) + std::string(bytes) + std::string(kTagBytes, '\0');
    unsigned char* text = bytes_of(sealed) + kNonceBytes;
    const CipherContext context(EVP_CIPHER_CTX_new());
    int done = 0;
    const int size = static_cast<int>(bytes.size());
    const bool good =
        EVP_EncryptInit_ex2(context.get(), EVP_aes_256_gcm(), bytes_of(key), bytes_of(sealed), nullptr) == 1 &&
        EVP_EncryptUpdate(context.get(), nullptr, &done, bytes_of(purpose), static_cast<int>(purpose.size())) == 1 &&
        EVP_EncryptUpdate(context.get(), text, &done, text, size) == 1 &&
        EVP_EncryptFinal_ex(context.get(), text + size, &done) == 1 &&
        EVP_CIPHER_CTX_ctrl(context.get(), EVP_CTRL_AEAD_GET_TAG, kTagBytes, text + size) == 1;
    SANDSTORE_CHECK(good, openssl_error());
    return sealed;
}

std::optional<std::string> unseal(std::string_view key, std::string_view purpose, std::string sealed) {
    if (sealed.size() < kSealBytes) return std::nullopt;
    const int size = static_cast<int>(sealed.size() - kSealBytes);
    unsigned char* text = bytes_of(sealed) + kNonceBytes;
    const CipherContext context(EVP_CIPHER_CTX_new());
    int done = 0;
    const bool good =
        EVP_DecryptInit_ex2(context.get(), EVP_aes_256_gcm(), bytes_of(key), bytes_of(sealed), nullptr) == 1 &&
        EVP_DecryptUpdate(context.get(), nullptr, &done, bytes_of(purpose), static_cast<int>(purpose.size())) == 1 &&
        EVP_DecryptUpdate(context.get(), text, &done, text, size) == 1 &&
        EVP_CIPHER_CTX_ctrl(context.get(), EVP_CTRL_AEAD_SET_TAG, kTagBytes, text + size) == 1 &&
        EVP_DecryptFinal_ex(context.get(), text + size, &done) == 1;
    ERR_clear_error();
    return good ? std::optional(sealed.substr(kNonceBytes, sealed.size() - kSealBytes)) : std::nullopt;
}

std::string stretch_key(std::string_view chosen, std::string_view salt) {
    std::string key(kKeyBytes, '\0');
    const bool good = EVP_PBE_scrypt(chosen.data(), chosen.size(), bytes_of(salt), salt.size(), kScryptN, kScryptR,
                                     kScryptP, kScryptMemory, bytes_of(key), key.size()) == 1;
    SANDSTORE_CHECK(good, openssl_error());
    return key;
}

Signer::Signer(std::string_view key) : context_(nullptr, EVP_MAC_CTX_free) {
    const std::unique_ptr<EVP_MAC, OpensslFree<EVP_MAC_free>> hmac(EVP_MAC_fetch(nullptr, "HMAC", nullptr));
    SANDSTORE_CHECK(hmac != nullptr, openssl_error());
    context_.reset(EVP_MAC_CTX_new(hmac.get()));
    char digest[] = "SHA256";
    const OSSL_PARAM parameters[] = {OSSL_PARAM_construct_utf8_string("digest", digest, 0), OSSL_PARAM_construct_end()};
    const bool good = EVP_MAC_init(context_.get(), bytes_of(key), key.size(), parameters) == 1;
    SANDSTORE_CHECK(good, openssl_error());
}

std::string Signer::sign(std::string_view text) {
    std::string signature(kKeyBytes, '\0');
    size_t length = 0;
    const bool good = EVP_MAC_init(context_.get(), nullptr, 0, nullptr) == 1 &&  // Anew, with the same key.
                      EVP_MAC_update(context_.get(), bytes_of(text), text.size()) == 1 &&
                      EVP_MAC_final(context_.get(), bytes_of(signature), &length, signature.size()) == 1;
    SANDSTORE_CHECK(good, openssl_error());
    return signature;
}

}  // namespace sandstore
