// The tokens of /v3/auth/authenticate: "ACCESS_KEY.EXPIRY.SIGNATURE", signed with the key's secret. No node stores
// them, so a token works on every node and after restarts, and stops working with its key.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace sandstore::etcd {

struct Token {
    static constexpr uint64_t kLifetimeS = 24 * 3600;

    static std::string issue(std::string_view access_key, std::string_view secret, uint64_t wall_us);
    // Returns nothing if the text is malformed or the token has expired. Does not check the signature.
    static std::optional<Token> parse(std::string_view text, uint64_t wall_us);
    bool is_signed_with(std::string_view secret) const;

    std::string access_key;
    uint64_t expiry_s = 0;  // Unix time.
    std::string signature;
};

}  // namespace sandstore::etcd
