// Access keys as credentials for the handshake (net/gate.h). The secret signs a challenge and is never sent.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "net/gate.h"

namespace sandstore {

struct AccessKey {
    std::string id;
    std::string secret;
    // The secret as earlier releases read it from a file with a byte-order mark or blanks. A node accepts all of these;
    // a caller presents the first to a node of such a release.
    std::vector<std::string> legacy_secrets = {};

    // Returns `secret` followed by `legacy_secrets`.
    std::vector<std::string> accepted_secrets() const;
};

// True if `id` has at most 128 printable ASCII characters, none of them a space or a colon.
bool is_valid_access_key_id(std::string_view id);

// The secret must not be empty.
std::shared_ptr<const Credentials> credentials_of(AccessKey key);

}  // namespace sandstore
