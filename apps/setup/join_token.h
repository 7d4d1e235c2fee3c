// The text of a join token: "SST1-", the CA's fingerprint, the ID and the secret in base64url, "@", and the HTTP
// addresses of some nodes. The addresses are not signed, so a user can replace them.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace sandstore {

struct JoinToken {
    static constexpr std::string_view kPrefix = "SST1-";

    // Throws std::invalid_argument, whose message does not repeat the text.
    static JoinToken parse(std::string_view text);
    std::string text() const;

    std::string fingerprint;  // Bytes, from ca_fingerprint().
    std::string id;           // Both in hexadecimal, as in services/access/join_tokens.h.
    std::string secret;
    std::vector<std::string> addresses;
};

}  // namespace sandstore
