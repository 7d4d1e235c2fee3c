// What somebody else wrote, for a message of one line.
#pragma once

#include <string>
#include <string_view>

namespace sandstore {

// Control characters and those that change the direction of text are shown as in C (\r, \x1b, \u202e).
std::string one_line(std::string_view text);

}  // namespace sandstore
