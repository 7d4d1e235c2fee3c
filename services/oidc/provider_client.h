// The HTTP requests to an OpenID Connect provider. Callers bound their number.
#pragma once

#include <json/value.h>

#include <stdexcept>
#include <string>

#include "net/curl/outside_client.h"
#include "runtime/task.h"
#include "services/access/identity_providers.h"
#include "services/oidc/jwt.h"

namespace sandstore::oidc {

// The provider gave no response, or one that a later attempt may not get.
struct ProviderUnavailable : std::runtime_error {
    using std::runtime_error::runtime_error;
};

struct ProviderMetadata {
    std::string issuer;
    std::string authorization_url;  // Empty: it has no login page, like Kubernetes.
    std::string token_url;
    std::string userinfo_url;      // May be empty.
    bool takes_basic = true;       // The client secret belongs in the Authorization header, not in the form.
    bool may_verify_email = true;  // False: its list of claims lacks email_verified.
    KeySet keys;
};

// `provider` has the fields of its record. All three throw std::runtime_error with the cause.
Task<ProviderMetadata> fetch_metadata(OutsideClient& outside, Json::Value provider);
// Returns the token response for an authorization code. `secret` is empty for a public client.
Task<Json::Value> redeem_code(OutsideClient& outside, Json::Value provider, ProviderMetadata metadata,
                              std::string secret, LoginAttempt attempt, std::string code);
Task<Json::Value> fetch_user_info(OutsideClient& outside, Json::Value provider, std::string url,
                                  std::string access_token);

// Returns the provider's login page for this attempt.
std::string login_url(const Json::Value& provider, const ProviderMetadata& metadata, const LoginAttempt& attempt);

}  // namespace sandstore::oidc
