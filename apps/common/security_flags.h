// --tls, --tls-ca, --tls-cert, --tls-key: after parse_flags(). program_security() (net/channel.h) comes from them.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "net/channel.h"

namespace sandstore {

std::vector<std::string_view> tls_flags();
// Those and a client's keys (key_flags.h). Programs without TLS have none (apps/modules/no_security_flags.cc).
std::vector<std::string_view> security_flags();

// Null without TLS, and, with a sentence in *error, when they make no sense or name files that cannot be used.
std::shared_ptr<Security> security_from_flags(std::string* error);
std::string certificate_file();

struct CertificateCheck {
    std::string problem;  // Why peers would reject the certificate. Empty: they accept it.
    int64_t until_s = 0;  // Its expiry, in Unix time.
};
// Verifies --tls-cert against --tls-ca for the node `node_id`, or for a client if that is empty. Returns nothing if
// this program uses no certificate.
std::optional<CertificateCheck> check_own_certificate(const std::string& node_id, int64_t now_s);

// Instead of the command line, before the first connection: DIRECTORY/ca.crt, and NAME.crt and NAME.key beside it.
void use_certificates(const std::string& directory, const std::string& name);

}  // namespace sandstore
