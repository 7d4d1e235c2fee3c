#include "search/base/json_text.h"

namespace sandstore::search {

bool has_json_comments(std::string_view text) {
    if (text.find("/*") == std::string_view::npos && text.find("//") == std::string_view::npos) return false;
    bool is_in_string = false;
    for (size_t at = 0; at < text.size(); ++at) {
        if (text[at] == '"') is_in_string = !is_in_string;
        if (text[at] == '/' && !is_in_string) return true;
        if (text[at] == '\\') ++at;
    }
    return false;
}

size_t count_json_values(std::string_view text) {
    size_t values = 1;
    bool is_in_string = false;
    for (size_t at = 0; at < text.size(); ++at) {
        const char letter = text[at];
        if (letter == '"') is_in_string = !is_in_string;
        if (!is_in_string && (letter == ',' || letter == '[' || letter == '{')) ++values;
        if (letter == '\\') ++at;
    }
    return values;
}

}  // namespace sandstore::search
