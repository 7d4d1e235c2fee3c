#include "runtime/text/escape_utf8.h"

#include <cstdint>

#include "runtime/text/utf8.h"

namespace sandstore {

std::string escape_invalid_utf8(std::string_view text) {
    constexpr std::string_view kDigits = "0123456789abcdef";
    std::string escaped;
    while (true) {
        const size_t valid = valid_utf8_prefix(text);
        escaped += text.substr(0, valid);
        if (valid == text.size()) return escaped;
        const auto byte = static_cast<uint8_t>(text[valid]);
        escaped += {'\\', 'x', kDigits[byte >> 4], kDigits[byte & 0xf]};
        text.remove_prefix(valid + 1);
    }
}

}  // namespace sandstore
