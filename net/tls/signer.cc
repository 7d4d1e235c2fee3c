#include "net/tls/signer.h"

#include <openssl/rand.h>

#include "net/tls/openssl_objects.h"
#include "runtime/check.h"

namespace sandstore {

std::string random_bytes(size_t size) {
    std::string bytes(size, '\0');
    SANDSTORE_CHECK(RAND_bytes(bytes_of(bytes), static_cast<int>(size)) == 1, "no randomness");
    return bytes;
}

bool same_secret(std::string_view one, std::string_view other) {
    return one.size() == other.size() && CRYPTO_memcmp(one.data(), other.data(), one.size()) == 0;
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
