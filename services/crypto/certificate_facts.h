// What a certificate says, for people and programs that look at it. It proves nothing: whether to believe it depends on
// who signed it, which is not checked here.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore {

struct CertificateFacts {
    std::string name;                // Common name: a node's id, a client's name.
    std::string organization;        // kNodeOrganization, kClientOrganization; others have their own.
    bool is_authority = false;       // It may sign others.
    std::string issuer;              // Common name of who signed it.
    int64_t from_s = 0;              // Unix time.
    int64_t until_s = 0;             //
    std::vector<std::string> hosts;  // DNS names and IP addresses.
    std::string fingerprint;         // SHA-256 of the whole: "0A:1B:...".
};

// All that the PEM text holds, in its order. Empty: there is none.
std::vector<CertificateFacts> read_certificate_facts(std::string_view pem);

}  // namespace sandstore
