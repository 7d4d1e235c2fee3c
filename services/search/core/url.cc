#include "services/search/core/url.h"

#include <algorithm>
#include <charconv>

#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

constexpr size_t kUrlParametersMax = 256;

bool is_valid_url_text(std::string_view text) {
    constexpr uint32_t kLowest[] = {0, 0x80, 0x800, 0x10000};  // By the number of continuation bytes.
    for (size_t at = 0; at < text.size();) {
        uint32_t code = static_cast<uint8_t>(text[at++]);
        if (code < 0x80) continue;
        const size_t more = code >= 0xF0 ? 3 : code >= 0xE0 ? 2 : 1;
        if (code < 0xC0 || code >= 0xF8 || text.size() - at < more) return false;
        code &= 0x3FU >> more;
        for (const char byte : text.substr(at, more)) {
            if ((byte & 0xC0) != 0x80) return false;
            code = code << 6 | (byte & 0x3F);
        }
        if (code < kLowest[more] || code > 0x10FFFF || (code >= 0xD800 && code <= 0xDFFF)) return false;
        at += more;
    }
    return true;
}

std::string percent_decode(std::string_view text, bool plus_is_space) {
    std::string decoded;
    for (size_t at = 0; at < text.size(); ++at) {
        if (text[at] != '%') {
            decoded += plus_is_space && text[at] == '+' ? ' ' : text[at];
            continue;
        }
        if (text.size() - at < 3) illegal_argument("partial escape sequence at end of string: ", text);
        uint8_t byte = 0;
        const char* digits = text.data() + at + 1;
        if (std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2)
            illegal_argument("invalid escape sequence `", text.substr(at, 3), "' at index ", at, " of: ", text);
        decoded += static_cast<char>(byte);
        at += 2;
    }
    if (!is_valid_url_text(decoded)) illegal_argument("[", text, "] in the URL is not valid UTF-8");
    return decoded;
}

}  // namespace

std::vector<std::string> parse_path(std::string_view path) {
    while (path.ends_with('/')) path.remove_suffix(1);
    while (path.starts_with('/')) path.remove_prefix(1);
    std::vector<std::string> segments;
    while (!path.empty()) {
        const std::string_view segment = path.substr(0, path.find('/'));
        segments.push_back(percent_decode(segment, false));
        path.remove_prefix(std::min(segment.size() + 1, path.size()));
    }
    return segments;
}

std::vector<std::pair<std::string, std::string>> parse_query_string(std::string_view query) {
    const std::vector<std::string> parts = split_list(query, '&');
    if (parts.size() > kUrlParametersMax) illegal_argument("the URL has more than ", kUrlParametersMax, " parameters");
    std::vector<std::pair<std::string, std::string>> parameters;
    for (const std::string_view part : parts) {
        const size_t equals = std::min(part.find('='), part.size());
        std::string name = percent_decode(part.substr(0, equals), true);
        std::erase_if(parameters, [&name](const auto& earlier) { return earlier.first == name; });
        parameters.emplace_back(std::move(name), percent_decode(part.substr(std::min(equals + 1, part.size())), true));
    }
    return parameters;
}

std::string percent_encode(std::string_view text) {
    std::string encoded;
    for (const char letter : text) {
        const bool is_plain = (letter >= 'a' && letter <= 'z') || (letter >= 'A' && letter <= 'Z') ||
                              (letter >= '0' && letter <= '9') || std::string_view("-_.*").find(letter) != text.npos;
        encoded += is_plain ? std::string(1, letter) : str_format("%%%02X", static_cast<uint8_t>(letter));
    }
    return encoded;
}

}  // namespace sandstore::search
