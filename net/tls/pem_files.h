// Loads an operator's PEM files into an OpenSSL context. Unlike OpenSSL's own loaders, these accept whatever
// read_pem_file() (runtime/input_text.h) does. Each function returns an empty string, or else the cause of the failure.
#pragma once

#include <openssl/types.h>

#include <string>

namespace sandstore {

// Trusts all certificates in the file, and adds its revocation lists to the context's store.
std::string load_ca_file(SSL_CTX* context, const std::string& path);

// Presents the first certificate in the file, with the others as its chain.
std::string load_certificate_file(SSL_CTX* context, const std::string& path);

// Uses the file's private key, which must match the loaded certificate and must not have a passphrase.
std::string load_private_key_file(SSL_CTX* context, const std::string& path);

}  // namespace sandstore
