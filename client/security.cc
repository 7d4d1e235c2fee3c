#include "client/security.h"

#include "net/refusal_counter.h"
#include "net/transport_options.h"

namespace sandstore {
namespace {

ClientStatus check_settings_complete(const ClientTls& tls, const ClientCredentials& credentials) {
    if (tls.certificate_file.empty() != tls.key_file.empty()) {
        return ClientStatus(pb::STATUS_EINVAL, "tls.certificate_file and tls.key_file must be set together");
    }
    if (tls.ca_file.empty() && !tls.certificate_file.empty()) {
        return ClientStatus(pb::STATUS_EINVAL, "TLS needs tls.ca_file, the certificate of the cluster's CA");
    }
    if (credentials.access_key.empty() != credentials.secret_key.empty()) {
        return ClientStatus(pb::STATUS_EINVAL,
                            "credentials.access_key and credentials.secret_key must be set together");
    }
    return {};
}

}  // namespace

ClientStatus configure_security(const ClientOptions& options, TransportOptions* transport) {
    if (ClientStatus status = check_settings_complete(options.tls, options.credentials); !status.ok()) return status;
    const bool has_tls = !options.tls.ca_file.empty();
    transport->give_up_after_dial = RefusalCounter(options.servers);
    if (!has_tls && options.credentials.access_key.empty()) return {};
    return load_security(options, transport);
}

}  // namespace sandstore
