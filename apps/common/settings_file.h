// Files of NAME=VALUE lines, as systemd and shells read them: a node's settings, login profiles, and the output of
// `sandstore key add`.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "runtime/flags.h"

namespace sandstore {

std::string variable_of_flag(std::string_view flag);  // SANDSTORE_DATA_DIR for "data_dir".

// Skips comments and lines without '='. The last assignment to a name counts.
Environment parse_settings(std::string_view text);

// "-" is standard input. On failure returns nothing, and sets `*error` to a sentence with the path.
std::optional<std::string> read_settings_text(const std::string& path, std::string* error);

// Returns "NAME=VALUE\n", quoted if necessary. Throws std::invalid_argument if `value` has a line break.
std::string settings_line(std::string_view name, std::string_view value);

// The file that sandstore.service reads: below this program's prefix if it is installed there, or else in /etc.
std::string default_settings_path();

// The directory of this user's profiles, which need not exist. Empty: the user has no home directory.
std::string profiles_directory(const Environment& environment);
inline constexpr std::string_view kCurrentProfileFile = "current";  // In that directory. It holds a profile's name.
inline constexpr std::string_view kNoProfile = "none";

}  // namespace sandstore
