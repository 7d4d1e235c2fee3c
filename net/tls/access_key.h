// Access keys as credentials for the handshake (net/gate.h). The secret signs a challenge and is never sent.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "net/gate.h"

namespace sandstore {

struct AccessKey {
    std::string id;
    std::string secret;
};

// True if `id` has at most 128 printable ASCII characters, none of them a space or a colon.
bool is_valid_access_key_id(std::string_view id);

// The secret must not be empty.
std::shared_ptr<const Credentials> credentials_of(AccessKey key);

}  // namespace sandstore
