// HTTPS with ordinary server certificates, such as those of a public CA (docs/operations/tls.md). They only identify
// the server: nothing in their directory is trusted.
#pragma once

#include <openssl/types.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "net/channel.h"

namespace sandstore {

struct PublicTlsOptions {
    std::string directory;              // It and its subdirectories may each hold public.crt and private.key.
    std::shared_ptr<Security> cluster;  // Has the certificate for other names. Null: the directory's first one serves.
    bool refuses_remote_http = false;   // Plain HTTP is only for clients on loopback.
    bool is_lenient = false;            // Unusable files are no error: their names get another certificate, or none.
};

// The places in `directory` that have a public.crt, itself first.
std::vector<std::string> certificate_directories(const std::string& directory);

// Returns the Security for HTTP listeners, and a sentence in *error if a file is unusable. Unless it is lenient, the
// result is then null. Its look_at_files() reports a problem for as long as that lasts, and the earliest expiry.
std::shared_ptr<Security> make_public_tls(PublicTlsOptions options, std::string* error);

// Has a client name the CAs in `pem` (RFC 8446, 4.2.4). If one is the cluster's, it gets the node's own certificate.
void announce_trusted_cas(SSL_CTX* client, std::string_view pem);

}  // namespace sandstore
