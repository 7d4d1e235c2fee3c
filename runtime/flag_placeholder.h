// The word that stands for a flag's value in --help and --help-all.
#pragma once

#include <string>
#include <string_view>

namespace sandstore {

// Returns a word such as "TIME" or "FILE", or a fixed set of choices such as "text|json". `name` is the flag's name
// with hyphens, and `expected` describes its values as in ValueRule.
std::string flag_placeholder(std::string_view name, std::string_view expected);

}  // namespace sandstore
