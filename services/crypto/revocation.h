// What the authority does not stand by any more. Its list is part of ca.crt, behind its certificate: whoever believes
// the authority knows the list with it, and takes a changed file without a restart.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace sandstore {

// The authority's file with `revoked` (PEM) on its list, besides those that were. The list is valid for as long as the
// authority: nobody has to renew it. Empty, and a sentence in *error, when that cannot be.
std::string with_revoked(std::string_view authority_file, std::string_view authority_key, std::string_view revoked,
                         int64_t now_s, std::string* error);

}  // namespace sandstore
