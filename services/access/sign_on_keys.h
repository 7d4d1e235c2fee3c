// POST /access/temporary-keys: an S3 key for a caller who has signed on through an identity provider. It is the key of
// AssumeRoleWithWebIdentity, for a browser, which never sees the provider's token.
#pragma once

#include "services/access/access_api.h"
#include "services/access/temporary_keys.h"

namespace sandstore {

inline constexpr std::string_view kSignOnKeysPath = "temporary-keys";

// The new key expires with `access_key`, the caller's session or bearer token. The plan has no change.
AccessPlan plan_sign_on_key(const pb::AccessCall& call, const TemporaryKeys& keys, std::string_view access_key);

}  // namespace sandstore
