// Who makes a request, as resource policies name them: by ARN.
//
//   arn:aws:iam:::user/ada          a user; between the colons may be an account, of 12 digits
//   arn:aws:iam::123456789012:root  an account: it delegates. Deny means all who belong to it; Allow only its root, as
//                                   the others need a policy of their own. 123456789012 is the same
//   *                               everybody, also who does not say who they are
#pragma once

#include <string>
#include <string_view>

namespace sandstore {

// What a policy says, as names_principal() wants it; empty when it names nobody, or some with a wildcard.
std::string canonical_principal(std::string_view text);

// Whether `named` (canonical) is this principal, whose name is empty when it is nobody in particular.
bool names_principal(std::string_view named, std::string_view principal, bool with_account);

}  // namespace sandstore
