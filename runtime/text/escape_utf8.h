// Makes bytes from users and disks fit for a protobuf `string` field. A receiver cannot parse a message in which such a
// field is not UTF-8, and closes the connection.
#pragma once

#include <string>
#include <string_view>

namespace sandstore {

// Returns `text` with each byte that is not part of a valid UTF-8 sequence written as in C (\xe9).
std::string escape_invalid_utf8(std::string_view text);

}  // namespace sandstore
