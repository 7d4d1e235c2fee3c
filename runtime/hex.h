// Bytes as hexadecimal digits, and numbers as bytes that sort as the numbers do.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace sandstore {

std::string to_hex(std::string_view bytes);  // In lower case.
std::optional<std::string> from_hex(std::string_view text);

std::string big_endian(uint64_t number, size_t bytes = sizeof(uint64_t));  // Its lowest so many.
uint64_t from_big_endian(std::string_view bytes);

}  // namespace sandstore
