// load_security() with OpenSSL. It replaces client/no_tls.cc in programs that link Sandstore::client.
#include <unistd.h>

#include <cerrno>
#include <string>
#include <system_error>

#include "client/security.h"
#include "net/tls/access_key.h"
#include "net/tls/tls.h"
#include "net/transport_options.h"
#include "runtime/text.h"

// Sandstore::client passes this name to the linker's --undefined, which pulls this file out of its static library.
extern "C" void sandstore_link_client_tls() {}

namespace sandstore {

ClientStatus load_security(const ClientOptions& options, TransportOptions* transport) {
    if (const ClientCredentials& key = options.credentials; !key.access_key.empty()) {
        if (!is_valid_access_key_id(key.access_key)) {
            return ClientStatus(pb::STATUS_EINVAL,
                                "credentials.access_key must be at most 128 ASCII characters without spaces or colons");
        }
        transport->credentials = credentials_of({key.access_key, key.secret_key});
    }
    const ClientTls& tls = options.tls;
    if (tls.ca_file.empty()) return {};
    // OpenSSL has no text for system errors, so it could not say why a file is unreadable.
    for (const std::string& path : {tls.ca_file, tls.certificate_file, tls.key_file}) {
        if (path.empty() || ::eaccess(path.c_str(), R_OK) == 0) continue;
        const std::string reason = std::generic_category().message(errno);
        return ClientStatus(pb::STATUS_EINVAL, str_cat("cannot read ", path, ": ", reason));
    }
    std::string error;
    transport->security = make_tls({Security::Use::kRequired, tls.ca_file, tls.certificate_file, tls.key_file}, &error);
    return transport->security != nullptr ? ClientStatus() : ClientStatus(pb::STATUS_EINVAL, error);
}

}  // namespace sandstore
