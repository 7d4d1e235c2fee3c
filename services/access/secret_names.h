// A call under /access/ that names a key or a join token may have the secret in place of the ID, typed by mistake.
// Such a secret has no form by which redact_secrets() could know it, so the logs drop the name of a call that fails.
#pragma once

#include <string>
#include <string_view>

namespace sandstore {

// If `path`, relative to /access/, names a key or a token, returns it with the name redacted. Otherwise returns "".
std::string with_secret_name_redacted(std::string_view path);

}  // namespace sandstore
