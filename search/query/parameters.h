// Reads the JSON object that holds the parameters of one query.
#pragma once

#include <string>
#include <string_view>

#include "search/base/json.h"

namespace sandstore::search::queries {

// A parameter that is null counts as absent. The Json must outlive this object.
class Parameters {
 public:
    // For {"query": {parameters}}. `known` lists their names, separated by spaces; `boost` and `_name` are always
    // known. Throws parsing_exception for any other name.
    Parameters(std::string_view query, const Json& object, std::string_view known);
    // For {"query": {"field": {parameters}}}, and for {"query": {"field": value}}, where the value is that of the first
    // parameter in `known`.
    static Parameters of_field(std::string_view query, const Json& object, std::string_view known);

    std::string_view query() const { return query_; }
    const std::string& field() const { return field_; }

    const Json* find(std::string_view name) const;    // Null if absent.
    const Json* scalar(std::string_view name) const;  // Throws for an array or an object, as those below do.
    std::string text(std::string_view name, std::string_view fallback = {}) const;
    std::string lowercase(std::string_view name, std::string_view fallback) const;
    bool flag(std::string_view name, bool fallback) const;
    float number(std::string_view name, float fallback) const;
    uint32_t count(std::string_view name, uint32_t fallback) const;  // Throws if it is negative.

 private:
    std::string_view query_;
    std::string field_;
    const Json* value_ = nullptr;  // The object, or the only value.
    std::string_view only_name_;   // Of the only value.
};

// Whether `words`, separated by spaces, include `word`.
bool has_word(std::string_view words, std::string_view word);

}  // namespace sandstore::search::queries
