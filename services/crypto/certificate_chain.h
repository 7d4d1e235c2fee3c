// Certificate chains in PEM text: who issued a certificate, and whether a peer would accept it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "net/tls/openssl_objects.h"

namespace sandstore {

// Returns the certificates of `pem` in their order, up to the first one that cannot be parsed.
std::vector<X509Pointer> parse_certificates(std::string_view pem);
std::string certificate_pem(const X509* certificate);

// Returns the certificate of `pem` that belongs to `key`, or null. A CA file may hold others too.
X509Pointer certificate_with_key(std::string_view pem, const EVP_PKEY* key);

// Whether `certificate` names `issuer` and carries its signature. The name alone may also fit a renewed CA.
bool has_issued(X509* issuer, X509* certificate);

// Returns the CAs of `ca_file` that lead from `certificate` towards a root, nearest first, and the root if it is there.
std::vector<X509Pointer> issuers_of(X509* certificate, std::string_view ca_file);

// Returns the same without the root, as PEM.
std::string intermediates_of(X509* certificate, std::string_view ca_file);

// Returns the digest for signatures with `key`: SHA-256, or null for EdDSA, which takes none.
const EVP_MD* signature_digest(const EVP_PKEY* key);

enum class CertificateUse : uint8_t { kAny, kServer, kClient };

// Verifies the first certificate of `chain` as a Sandstore peer with `ca_file` would. Without `now_s` (Unix time),
// validity periods are ignored. Returns an empty string, or else the reason.
std::string verify_certificate(std::string_view chain, std::string_view ca_file, CertificateUse use,
                               std::optional<int64_t> now_s);

}  // namespace sandstore
