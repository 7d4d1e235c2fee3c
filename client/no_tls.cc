// load_security() for programs without OpenSSL. It is alone in this file, so that the linker takes it from the library
// only when the program has no other definition.
#include "client/security.h"

namespace sandstore {

ClientStatus load_security(const ClientOptions& /*options*/, TransportOptions* /*transport*/) {
    return ClientStatus(pb::STATUS_EOPNOTSUPP,
                        "TLS and access keys need OpenSSL: build Sandstore with TLS=on and link Sandstore::client");
}

}  // namespace sandstore
