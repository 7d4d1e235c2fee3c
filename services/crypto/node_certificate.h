// The certificate of a node that has its CA's key, and so needs no other node to renew it. No I/O and no clock.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "services/crypto/certificates.h"

namespace sandstore {

// A cluster's CA is valid from this long before its creation, so that it survives the correction of a clock that was
// ahead. Nodes reissue their own certificates, but clients have copies of the CA.
inline constexpr int64_t kClusterCaBackdatedS = int64_t{365} * 86'400;

struct NodeCertificateWanted {
    std::string node_id;
    std::vector<std::string> hosts;  // DNS names and IP addresses.
    int64_t lifetime_s = 0;  // Each certificate gets up to an eighth less, so that they expire on different days.
};

// Returns `current` if it needs no change at `now_s` (Unix time), or else its successor with the same key. An empty
// `current` gets a new key. On failure, also for a revoked certificate, returns nothing and sets `*error`.
//
// A certificate is renewed once half of the lifetime is left, if it lacks one of the hosts, or if the CA's key has
// changed. One that Sandstore has not issued is never changed. A successor also covers the time since its predecessor
// was issued and until that expires, so a renewal under a wrong clock does no harm.
std::optional<Certificate> renewed_node_certificate(const Certificate& authority, const Certificate& current,
                                                    const NodeCertificateWanted& wanted, int64_t now_s,
                                                    std::string* error);

// Returns the certificates in `pem`, without any key or other text.
std::string certificates_only(std::string_view pem);

// Returns the 32 bytes of the SHA-256 over all certificates in `pem`. For one certificate, that is its fingerprint.
std::string ca_fingerprint(std::string_view pem);

}  // namespace sandstore
