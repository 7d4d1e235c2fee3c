#include "client/security.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "net/transport_options.h"

namespace sandstore {
namespace {

// A node that shuts down can break off one handshake, which looks like a refusal.
constexpr int kRefusalsBeforeGivingUp = 3;

// Decides when retrying is pointless: all configured servers keep refusing the client. A single node with an expired
// certificate must not fail calls that another node can serve.
class RefusalCounter {
 public:
    explicit RefusalCounter(const std::vector<std::string>& servers) {
        for (const std::string& server : servers) consecutive_[server] = 0;
    }

    bool operator()(const std::string& address, bool refused) {
        if (const auto server = consecutive_.find(address); server != consecutive_.end()) {
            server->second = refused ? std::min(server->second + 1, kRefusalsBeforeGivingUp) : 0;
        }
        const auto keeps_refusing = [](const auto& server) { return server.second == kRefusalsBeforeGivingUp; };
        return refused && std::ranges::all_of(consecutive_, keeps_refusing);
    }

 private:
    std::map<std::string, int> consecutive_;
};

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
    // With TLS flags a command keeps trying until its --timeout: a port forwarder drops handshakes while a node starts.
    if (has_tls || transport->security == nullptr) transport->give_up_after_dial = RefusalCounter(options.servers);
    if (!has_tls && options.credentials.access_key.empty()) return {};
    return load_security(options, transport);
}

}  // namespace sandstore
