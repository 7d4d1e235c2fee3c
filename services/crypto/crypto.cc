#include "services/crypto/crypto.h"

#include "net/tls/openssl_objects.h"
#include "runtime/check.h"

namespace sandstore {
namespace {

constexpr size_t kNonceBytes = 12;
constexpr size_t kTagBytes = kSealBytes - kNonceBytes;
constexpr uint64_t kScryptN = 1 << 14, kScryptR = 8, kScryptP = 1, kScryptMemory = uint64_t{64} << 20;

// OpenSSL would otherwise look it up for each call, which costs more than encrypting a short record.
const EVP_CIPHER* sealing_cipher() {
    static const EVP_CIPHER* const kCipher = EVP_CIPHER_fetch(nullptr, "AES-256-GCM", nullptr);
    return kCipher;
}

}  // namespace

std::string seal(std::string_view key, std::string_view purpose, std::string_view bytes) {
    std::string sealed = random_bytes(kNonceBytes) + std::string(bytes) + std::string(kTagBytes, '\0');
    unsigned char* text = bytes_of(sealed) + kNonceBytes;
    const CipherContext context(EVP_CIPHER_CTX_new());
    int done = 0;
    const int size = static_cast<int>(bytes.size());
    const bool good =
        EVP_EncryptInit_ex2(context.get(), sealing_cipher(), bytes_of(key), bytes_of(sealed), nullptr) == 1 &&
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
        EVP_DecryptInit_ex2(context.get(), sealing_cipher(), bytes_of(key), bytes_of(sealed), nullptr) == 1 &&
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

}  // namespace sandstore
