// OpenSSL's objects with an owner each, and its errors as text.
#pragma once

#include <openssl/bio.h>
#include <openssl/bn.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <memory>
#include <string>

namespace sandstore {

template <auto Free>
struct OpensslFree {
    void operator()(auto* object) const { Free(object); }
};
using BioPointer = std::unique_ptr<BIO, OpensslFree<BIO_free>>;
using BignumPointer = std::unique_ptr<BIGNUM, OpensslFree<BN_free>>;
using CipherContext = std::unique_ptr<EVP_CIPHER_CTX, OpensslFree<EVP_CIPHER_CTX_free>>;
using KeyPointer = std::unique_ptr<EVP_PKEY, OpensslFree<EVP_PKEY_free>>;
using X509Pointer = std::unique_ptr<X509, OpensslFree<X509_free>>;
using X509ExtensionPointer = std::unique_ptr<X509_EXTENSION, OpensslFree<X509_EXTENSION_free>>;
using GeneralNamesPointer = std::unique_ptr<GENERAL_NAMES, OpensslFree<GENERAL_NAMES_free>>;

// Why the last call failed, and nothing is left for the next one to find.
inline std::string openssl_error() {
    const char* reason = ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return reason == nullptr ? "unknown OpenSSL error" : reason;
}

// For keys that want a passphrase: none is known, and nobody is asked on the terminal, as OpenSSL would by itself.
inline int no_passphrase(char*, int, int, void*) {
    return -1;
}

}  // namespace sandstore
