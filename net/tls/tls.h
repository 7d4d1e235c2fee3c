// TLS 1.3 for all connections of a program, by OpenSSL: the Security of net/channel.h from three PEM files.
//
// - Between nodes and clients both sides show a certificate of the same authority, the cluster's own. A node's has
//   its node id among its DNS names; what follows from a certificate net/handshake.h decides.
// - Whoever accepts takes plain connections as well: the first byte tells. What they may do then is up to the callers.
// - The HTTP side asks for no certificate, and speaks TLS 1.2 too: browsers and scrapers come there.
// - The files are read again when they change. Connections that exist stay as they are.
#pragma once

#include <memory>
#include <string>

#include "net/channel.h"

namespace sandstore {

struct TlsOptions {
    Security::Use use = Security::Use::kRequired;
    std::string ca = {};  // Whom we believe: one or more certificates, and lists of revoked ones if there are any.
    std::string certificate =
        {};  // Ours, with intermediate ones behind it. May be empty in clients; so is the key then.
    std::string key = {};
};

// Null, and a sentence in *error that names the file, when they cannot be used.
std::shared_ptr<Security> make_tls(const TlsOptions& options, std::string* error);

}  // namespace sandstore
