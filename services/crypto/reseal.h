// Encrypts a secret that replaces a stored one.
#pragma once

#include <string>
#include <string_view>

#include "services/crypto/cluster_key.h"

namespace sandstore {

// Like ClusterKey::seal_secret(), but a secret that equals the one in `stored` stays under the key that encrypted it.
// A retired host's disk still reveals that secret, and `cluster rotate-keys --list-exposed` recognizes it by its key.
inline std::string reseal_secret(const ClusterKey& key, const AccessKey& secret, std::string_view user,
                                 std::string_view stored) {
    for (const ClusterKey& each : key.accepted(0)) {
        if (each.open_secret(secret.id, user, stored) == secret.secret) return each.seal_secret(secret, user);
    }
    return key.seal_secret(secret, user);
}

}  // namespace sandstore
