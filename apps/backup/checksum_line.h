// The small text files of a backup directory begin with a line that has the CRC32C of the rest, in hexadecimal.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "runtime/crc32c.h"
#include "runtime/text.h"

namespace sandstore {

inline std::string with_checksum_line(std::string_view text) {
    return str_cat(str_format("%08x\n", crc32c(text)), text);
}

// Returns nothing if the checksum is wrong.
inline std::optional<std::string> without_checksum_line(std::string_view file) {
    const std::string_view text = file.substr(file.find('\n') + 1);
    return file == with_checksum_line(text) ? std::optional<std::string>(text) : std::nullopt;
}

}  // namespace sandstore
