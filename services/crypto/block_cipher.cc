#include "services/crypto/block_cipher.h"

#include <openssl/rand.h>

#include <cstring>
#include <optional>

#include "actors/log/little_endian.h"
#include "net/tls/openssl_objects.h"
#include "runtime/check.h"
#include "services/crypto/crypto.h"

namespace sandstore {
namespace {

constexpr size_t kNonceAt = 4;
constexpr size_t kTagAt = 16;
constexpr int kBlockTagBytes = kBlockSealBytes - kTagAt;

unsigned char* bytes_in(std::span<char> bytes) {
    return reinterpret_cast<unsigned char*>(bytes.data());
}

// Setting up an HMAC takes several times as long as using it.
std::string key_of(std::string_view name, const std::string& data_key) {
    thread_local std::string known;
    thread_local std::optional<Signer> signer;
    if (data_key != known) signer.emplace(known = data_key);
    return signer->sign(name);
}

class GcmBlocks final : public BlockCipher {
 public:
    GcmBlocks(std::string_view name, uint32_t newest, std::function<std::string(uint32_t)> data_key)
        : name_(name), newest_(newest), data_key_(std::move(data_key)) {}

    void seal(uint32_t number, std::span<char> block, Seal seal) override {
        put_integer(seal.data(), newest_);
        const bool good =
            RAND_bytes(bytes_in(seal) + kNonceAt, kTagAt - kNonceAt) == 1 && apply(number, block, seal, true) &&
            EVP_CIPHER_CTX_ctrl(context_.get(), EVP_CTRL_AEAD_GET_TAG, kBlockTagBytes, &seal[kTagAt]) == 1;
        SANDSTORE_CHECK(good, openssl_error());
    }

    bool open(uint32_t number, std::span<char> block, Seal seal) override {
        if (apply(number, block, seal, false)) return true;
        ERR_clear_error();
        return false;
    }

 private:
    bool apply(uint32_t number, std::span<char> block, Seal seal, bool encrypting) {
        static const std::unique_ptr<EVP_CIPHER, OpensslFree<EVP_CIPHER_free>> kCipher(
            EVP_CIPHER_fetch(nullptr, "AES-256-GCM", nullptr));
        EVP_CIPHER_CTX* context = context_.get();
        if (const uint32_t id = get_integer<uint32_t>(seal.data()); id != keyed_) {
            const std::string data_key = data_key_(id);
            if (data_key.empty()) return false;
            const std::string key = key_of(name_, data_key);
            SANDSTORE_CHECK(
                EVP_CipherInit_ex2(context, kCipher.get(), bytes_of(key), nullptr, encrypting, nullptr) == 1,
                openssl_error());
            keyed_ = id;
        }
        char place[sizeof(number)];
        put_integer(place, number);
        int done = 0;
        return EVP_CipherInit_ex2(context, nullptr, nullptr, bytes_in(seal) + kNonceAt, encrypting, nullptr) == 1 &&
               EVP_CipherUpdate(context, nullptr, &done, bytes_in(place), sizeof(place)) == 1 &&
               EVP_CipherUpdate(context, bytes_in(block), &done, bytes_in(block), static_cast<int>(block.size())) ==
                   1 &&
               (encrypting ||
                EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, kBlockTagBytes, &seal[kTagAt]) == 1) &&
               EVP_CipherFinal_ex(context, bytes_in(place), &done) == 1;
    }

    const std::string name_;
    const uint32_t newest_;
    const std::function<std::string(uint32_t)> data_key_;
    const CipherContext context_{EVP_CIPHER_CTX_new()};
    std::optional<uint32_t> keyed_;  // The data key that the context's key was made of.
};

}  // namespace

std::unique_ptr<BlockCipher> make_block_cipher(std::string_view name, uint32_t newest,
                                               std::function<std::string(uint32_t)> data_key) {
    return std::make_unique<GcmBlocks>(name, newest, std::move(data_key));
}

}  // namespace sandstore
