#include "search/query/parameters.h"

#include <algorithm>
#include <cfloat>
#include <cmath>

#include "search/base/error.h"

namespace sandstore::search::queries {

bool has_word(std::string_view words, std::string_view word) {
    for (size_t start = 0; start < words.size();) {
        const size_t end = std::min(words.find(' ', start), words.size());
        if (words.substr(start, end - start) == word) return true;
        start = end + 1;
    }
    return false;
}

Parameters::Parameters(std::string_view query, const Json& object, std::string_view known)
    : query_(query), value_(&object) {
    for (const Json::Member& member : object.members()) {
        if (member.key == "boost" || member.key == "_name" || has_word(known, member.key)) continue;
        if (has_word("bool ids match_all", query)) {
            fail(400, query == "bool" ? "x_content_parse_exception" : "parsing_exception", "[", query,
                 "] unknown field [", member.key, "]");
        }
        parsing_error("[", query, "] query does not support [", member.key, "]");
    }
}

Parameters Parameters::of_field(std::string_view query, const Json& object, std::string_view known) {
    const std::vector<Json::Member>& members = object.members();
    if (members.size() > 1) {
        parsing_error("[", query, "] query doesn't support multiple fields, found [", members[0].key, "] and [",
                      members[1].key, "]");
    }
    if (members.empty()) return {query, object, known};
    const Json& value = members[0].value;
    if (value.is_array()) parsing_error("[", query, "] query does not support array of values");
    if (members[0].key.empty() || value.is_null()) illegal_argument("field name is null or empty");
    Parameters parameters(query, value, known);
    parameters.field_ = members[0].key;
    if (!value.is_object()) parameters.only_name_ = known.substr(0, known.find(' '));
    return parameters;
}

const Json* Parameters::find(std::string_view name) const {
    const Json* value = name == only_name_ ? value_ : value_->find(name);
    return value == nullptr || value->is_null() ? nullptr : value;
}

const Json* Parameters::scalar(std::string_view name) const {
    const Json* value = find(name);
    if (value != nullptr && !value->is_scalar()) {
        parsing_error("[", query_, "] unknown token [", value->token_name(), "] after [", name, "]");
    }
    return value;
}

std::string Parameters::text(std::string_view name, std::string_view fallback) const {
    const Json* value = scalar(name);
    return value == nullptr ? std::string(fallback) : value->text();
}

std::string Parameters::lowercase(std::string_view name, std::string_view fallback) const {
    std::string value = text(name, fallback);
    for (char& letter : value) letter = letter >= 'A' && letter <= 'Z' ? static_cast<char>(letter + 32) : letter;
    return value;
}

bool Parameters::flag(std::string_view name, bool fallback) const {
    const Json* value = scalar(name);
    return value == nullptr ? fallback : value->as_bool(name);
}

float Parameters::number(std::string_view name, float fallback) const {
    const Json* value = scalar(name);
    if (value == nullptr) return fallback;
    const double number = value->as_double(name);
    if (std::abs(number) > FLT_MAX) illegal_argument("[", name, "] is out of range for a float: ", value->text());
    return static_cast<float>(number);
}

uint32_t Parameters::count(std::string_view name, uint32_t fallback) const {
    const Json* value = scalar(name);
    if (value == nullptr) return fallback;
    const int32_t number = value->as_int32(name);
    if (number < 0) illegal_argument("No negative ", name, " allowed.");
    return static_cast<uint32_t>(number);
}

}  // namespace sandstore::search::queries
