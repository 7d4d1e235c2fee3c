#include "services/search/core/url.h"

#include <algorithm>

#include "runtime/text/percent.h"
#include "runtime/text/utf8.h"
#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

constexpr size_t kUrlParametersMax = 256;

std::string decode_url_part(std::string_view text, bool plus_is_space) {
    size_t at = 0;
    std::optional<std::string> decoded = percent_decode(text, plus_is_space, &at);
    if (!decoded && text.size() - at < 3) illegal_argument("partial escape sequence at end of string: ", text);
    if (!decoded) illegal_argument("invalid escape sequence `", text.substr(at, 3), "' at index ", at, " of: ", text);
    if (!is_utf8(*decoded)) illegal_argument("[", text, "] in the URL is not valid UTF-8");
    return std::move(*decoded);
}

}  // namespace

std::vector<std::string> parse_path(std::string_view path) {
    while (path.ends_with('/')) path.remove_suffix(1);
    while (path.starts_with('/')) path.remove_prefix(1);
    std::vector<std::string> segments;
    while (!path.empty()) {
        const std::string_view segment = path.substr(0, path.find('/'));
        segments.push_back(decode_url_part(segment, false));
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
        std::string name = decode_url_part(part.substr(0, equals), true);
        std::erase_if(parameters, [&name](const auto& earlier) { return earlier.first == name; });
        parameters.emplace_back(std::move(name), decode_url_part(part.substr(std::min(equals + 1, part.size())), true));
    }
    return parameters;
}

std::string percent_encode(std::string_view text) {
    return sandstore::percent_encode(text, "-_.*");
}

}  // namespace sandstore::search
