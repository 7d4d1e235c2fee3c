#include "services/s3/protocol/customer_key.h"

#include <openssl/evp.h>

#include "runtime/check.h"
#include "runtime/text/base64.h"
#include "services/crypto/crypto.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/checksums.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kBlockBytes = 16;
constexpr size_t kSaltBytes = 16;

std::string md5_text(std::string_view key) {
    return base64_encode(Hash().add(key).finish());
}

}  // namespace

CustomerKey::CustomerKey(const Fields& headers, std::string_view prefix) {
    const auto first = headers.lower_bound(prefix);
    if (first == headers.end() || !first->first.starts_with(prefix)) return;
    const auto value = [&](std::string_view name) { return value_in(headers, str_cat(prefix, name)); };
    key_ = base64_decode(value("key")).value_or("");
    if (value("algorithm") != "AES256" || key_.size() != kKeyBytes)
        fail(kInvalidArgument, "SSE-C requires the AES256 algorithm and a 256-bit key.");
    if (value("key-md5") != md5_text(key_))
        fail(kInvalidArgument, "The calculated MD5 hash of the key did not match the hash that was provided.");
}

std::string CustomerKey::derive(std::string_view use, std::string_view of) const {
    return Signer(key_).sign(str_cat(use, " ", of));
}

std::string CustomerKey::make_check() const {
    if (!*this) return "";
    const std::string salt = random_bytes(kSaltBytes);
    return salt + derive("check", salt);
}

void CustomerKey::demand_fits(const pb::ObjectVersion& object) const {
    if (!*this && object.key_check().empty()) return;
    if (!*this)
        fail(kInvalidRequest,
             "The object is encrypted with a customer-provided key (SSE-C). Provide the key to access it.");
    if (object.key_check().empty())
        fail(kInvalidRequest, "The encryption parameters are not applicable to this object.");
    const std::string salt = object.key_check().substr(0, kSaltBytes);
    if (!same_secret(salt + derive("check", salt), object.key_check()))
        fail(kAccessDenied, "The SSE-C key does not match the key that the object was encrypted with.");
}

void CustomerKey::apply(std::string_view blob, uint64_t offset, std::span<char> bytes) const {
    if (!*this) return;
    const std::unique_ptr<EVP_CIPHER_CTX, void (*)(EVP_CIPHER_CTX*)> cipher(EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
    const std::string key = derive("blob", blob);
    const std::string counter = big_endian(offset / kBlockBytes, kBlockBytes);
    std::string before(offset % kBlockBytes, '\0');
    bool is_good = EVP_EncryptInit_ex(cipher.get(), EVP_aes_256_ctr(), nullptr, bytes_of(key), bytes_of(counter)) == 1;
    for (const std::span<char> part : {std::span<char>(before), bytes}) {
        auto* data = reinterpret_cast<unsigned char*>(part.data());
        int done = 0;
        is_good = is_good && EVP_EncryptUpdate(cipher.get(), data, &done, data, static_cast<int>(part.size())) == 1;
    }
    SANDSTORE_CHECK(is_good, "AES failed");
}

std::string CustomerKey::etag(const std::string& md5) const {
    return *this ? derive("etag", md5).substr(0, md5.size()) : md5;
}

std::string CustomerKey::headers() const {
    return *this ? str_cat(kOwn, "algorithm: AES256\r\n", kOwn, "key-MD5: ", md5_text(key_), "\r\n") : "";
}

}  // namespace sandstore::s3
