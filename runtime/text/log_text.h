// The one step that text passes before it enters the node's log, the audit log, a request's record or a span.
#pragma once

#include <string>
#include <string_view>

namespace sandstore {

inline constexpr std::string_view kRedacted = "REDACTED";

// Returns `text` with kRedacted in place of everything that has the form of a credential:
//   - the signature, token, secret or password among a URL's parameters, also if they are percent-encoded,
//   - the password in scheme://user:password@host, and the credentials after "Bearer" or "Basic",
//   - JSON Web Tokens, session tokens after their key ID, and the rest of a share link.
// Apply it before the text is shortened. A bare secret key has no such form, so never pass one.
std::string redact_secrets(std::string_view text);

// Returns the character at the start of `text` if it is one of Unicode's line breaks, or changes the direction of the
// text around it. Otherwise returns 0.
char32_t leading_layout_character(std::string_view text);

}  // namespace sandstore
