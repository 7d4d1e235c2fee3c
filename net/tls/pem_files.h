// Loads an operator's PEM files into an OpenSSL context. Unlike OpenSSL's own loaders, these accept whatever
// read_pem_file() (runtime/input_text.h) does. Each function returns an empty string, or else the cause of the failure.
#pragma once

#include <openssl/types.h>

#include <string>
#include <string_view>

namespace sandstore {

// Trusts every certificate in `pem`, whether it is a root or an intermediate CA, and obeys the revocation lists in it.
// `rules` are the parameters with which `store` will be used.
std::string trust_certificates(X509_STORE* store, X509_VERIFY_PARAM* rules, std::string_view pem);

// The same for a file and the context's peers.
std::string load_ca_file(SSL_CTX* context, const std::string& path);

// Presents the first certificate in the file, with the others as its chain.
std::string load_certificate_file(SSL_CTX* context, const std::string& path);

// Uses the file's private key, which must match the loaded certificate and must not have a passphrase.
std::string load_private_key_file(SSL_CTX* context, const std::string& path);

}  // namespace sandstore
