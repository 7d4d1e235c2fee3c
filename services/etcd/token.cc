#include "services/etcd/token.h"

#include <charconv>

#include "net/tls/signer.h"
#include "runtime/hex.h"
#include "runtime/text.h"

namespace sandstore::etcd {
namespace {

// The prefix keeps a token from being valid as any other signature made with the same secret.
std::string token_signature(std::string_view access_key, uint64_t expiry_s, std::string_view secret) {
    return to_hex(Signer(str_cat("etcd token\n", secret)).sign(str_cat(access_key, ".", expiry_s)));
}

}  // namespace

std::string Token::issue(std::string_view access_key, std::string_view secret, uint64_t wall_us) {
    const uint64_t expiry_s = wall_us / 1'000'000 + kLifetimeS;
    return str_cat(access_key, ".", expiry_s, ".", token_signature(access_key, expiry_s, secret));
}

std::optional<Token> Token::parse(std::string_view text, uint64_t wall_us) {
    const size_t last_dot = text.rfind('.');
    if (last_dot == std::string_view::npos) return std::nullopt;
    const size_t dot = text.substr(0, last_dot).rfind('.');
    if (dot == std::string_view::npos || dot == 0) return std::nullopt;
    Token token{std::string(text.substr(0, dot)), 0, std::string(text.substr(last_dot + 1))};
    const char* const end = text.data() + last_dot;
    if (std::from_chars(text.data() + dot + 1, end, token.expiry_s).ptr != end) return std::nullopt;
    return token.expiry_s > wall_us / 1'000'000 ? std::optional(token) : std::nullopt;
}

bool Token::is_signed_with(std::string_view secret) const {
    return same_secret(signature, token_signature(access_key, expiry_s, secret));
}

}  // namespace sandstore::etcd
