// Each release of RE2 has the Unicode tables of its time, so \p{L} would give different terms on different systems.
#pragma once

#include <string>
#include <string_view>

namespace sandstore::search {

// Rewrites the Unicode classes of a pattern that RE2 accepts, so that they match as in Unicode 15.0.
// Throws a syntax error for a script that is newer.
std::string pin_unicode_classes(std::string_view pattern);

}  // namespace sandstore::search
