// What the cluster's TLS (tls.cc) shares with that of public certificates.
#pragma once

#include <openssl/types.h>

#include <array>
#include <cstdint>
#include <memory>
#include <string>

#include "net/tls/tls.h"

namespace sandstore {

// By which a changed file is known.
struct FileMark {
    int64_t changed_ns = 0;
    uint64_t inode = 0;
    int64_t bytes = -1;
    bool operator==(const FileMark&) const = default;
};
using FileMarks = std::array<FileMark, 3>;

FileMarks marks_of(const TlsOptions& options);  // Follows symbolic links.

// A server that asks for no client certificate, and so needs no CA. Null, and a sentence in *error.
std::shared_ptr<SSL_CTX> make_https_context(const TlsOptions& options, std::string* error);
uint64_t certificate_expiry_us(SSL_CTX* context);  // 0: it has no certificate.

}  // namespace sandstore
