// Applies the TLS settings and credentials of ClientOptions to a transport. Internal to the client library.
#pragma once

#include "client/client.h"

namespace sandstore {

struct TransportOptions;

// Validates the settings and puts them into `transport`; empty settings keep its defaults. Fails with EINVAL or, in a
// program without TLS, with EOPNOTSUPP. The transport must not be used after a failure.
ClientStatus configure_security(const ClientOptions& options, TransportOptions* transport);

// The step of configure_security() that needs OpenSSL, for settings that are complete and not all empty. It is chosen
// at link time: client/tls/load_security.cc, or else client/no_tls.cc.
ClientStatus load_security(const ClientOptions& options, TransportOptions* transport);

}  // namespace sandstore
