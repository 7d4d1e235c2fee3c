// JSON Web Tokens (RFC 7519) and the public keys that verify them. libcjose checks the signatures.
#pragma once

#include <json/value.h>

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore::oidc {

inline constexpr size_t kJwtBytesMax = 20'000;  // As in AWS STS.

// Nothing in it can be trusted before KeySet::verifies(). Keys and URLs in its header are never used.
struct Jwt {
    // Accepts only the algorithms RS, PS and ES. Otherwise returns nothing, and sets `*error`.
    static std::optional<Jwt> parse(const std::string& text, std::string* error);

    std::string text_claim(const char* name) const;  // Empty unless it is a string.
    uint64_t expires_us() const;                     // 0: it has no valid exp.
    bool has_audience(const Json::Value& audience) const;
    // Checks exp, nbf, sub and the kind of token. Returns an empty string, or what is wrong.
    std::string problem_with_claims(uint64_t wall_us) const;
    bool has_expired(uint64_t wall_us) const;
    // Whether the provider has declared that it left out this claim, or an object that contains it. The value is then
    // unknown, not empty. Dots in `path` descend into objects.
    bool omits(std::string_view path) const;
    // Adds the claims about the user that the token lacks or omits, from a UserInfo response for its subject.
    void add_user_info(Json::Value info);

    std::string text;
    std::string algorithm;
    std::string key_id;  // May be empty.
    Json::Value claims;  // An object.
    std::set<std::string>
        omitted;  // The names of the claims that are declared as omitted, even if `claims` has a part.
};

class KeySet {
 public:
    KeySet() = default;
    // Keeps the EC keys, and the RSA keys of at least 2048 bits, that a JSON Web Key Set offers for signatures.
    explicit KeySet(const Json::Value& set);

    bool is_empty() const { return keys_.empty(); }
    bool has_key(std::string_view id) const;
    bool verifies(const Jwt& token) const;

 private:
    struct Key {
        std::string id;
        std::string algorithms;        // Those that it may be used with.
        std::shared_ptr<void> handle;  // A cjose_jwk_t.
    };

    std::vector<Key> keys_;
};

}  // namespace sandstore::oidc
