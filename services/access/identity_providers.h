// What the front ends need from OpenID Connect providers. services/oidc implements it.
#pragma once

#include <functional>
#include <string>

#include "messages/common.pb.h"
#include "runtime/task.h"
#include "services/access/temporary_keys.h"

namespace sandstore {

// Whether a bearer credential is meant as a JSON Web Token, whose header starts with an encoded brace.
inline bool looks_like_jwt(std::string_view text) {
    return text.starts_with("ey") || text.starts_with("ew");
}

struct WebIdentity {
    // EPERM: the token is invalid. EACCES: no rule matches it. UNAVAILABLE: it cannot be checked now.
    pb::Status status;
    KeyGrant grant;            // It expires with the token. After EACCES, only `subject` is valid.
    uint64_t lifetime_us = 0;  // The provider's setting, by which keys can outlive the token. 0: it has none.
    std::string issuer;        // These three are the token's claims.
    std::string subject;
    std::string audience;
};

// One run of the authorization code flow with PKCE (RFC 7636).
struct LoginAttempt {
    std::string provider;
    std::string redirect_url;
    std::string state;
    std::string nonce;
    std::string verifier;
};

class IdentityProviders {
 public:
    virtual ~IdentityProviders() = default;

    // Checks a token's signature and claims, and applies its provider's rules. It may wait for the provider's keys.
    virtual Task<WebIdentity> verify(std::string token) = 0;
    // As verify(), but sets `*access_key` to a temporary key that expires with the token, and caches that.
    virtual Task<pb::Status> exchange(std::string token, std::string* access_key) = 0;
    // Completes `*attempt`, which has a provider and a default redirect URL, and sets `*url` to the login page.
    virtual Task<pb::Status> begin_login(LoginAttempt* attempt, std::string* url) = 0;
    // Redeems the authorization code at the provider, and verifies the ID token.
    virtual Task<WebIdentity> finish_login(LoginAttempt attempt, std::string code) = 0;
    // Fetches the discovery document and keys for the fields of a record, and calls `done` once, within seconds.
    // INVALID_ARGUMENT: the response contradicts the record. UNAVAILABLE: the provider could not be asked.
    // The message of an OK is a warning.
    virtual void check(Json::Value provider, std::function<void(pb::Status)> done) = 0;
    // The holder of this key may own files or a bucket from now on, so its user must not expire (people.h). The record
    // is changed in the background.
    virtual void keep_user(const KeyGrant& grant) = 0;
};

}  // namespace sandstore
