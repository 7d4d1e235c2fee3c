// The URL parameters of a search that stand for parts of its body.
#include <algorithm>

#include "search/base/error.h"
#include "search/base/values.h"
#include "search/phases/search_request.h"

namespace sandstore::search {
namespace {

std::optional<std::string_view> url_parameter(const UrlParameters& parameters, std::string_view name) {
    for (const auto& [key, value] : parameters) {
        if (key == name) return value;
    }
    return std::nullopt;
}

// A boolean parameter without a value is true.
Json url_flag(std::string_view value) {
    return value.empty() ? "true" : value;
}

// The query_string query of `q` and its options, or null.
Json query_of_parameters(const UrlParameters& parameters) {
    const auto text = url_parameter(parameters, "q");
    Json options = Json::object();
    for (const auto& [key, value] : parameters) {
        if (key == "df" || key == "analyzer" || key == "default_operator") {
            options[key == "df" ? "default_field" : key] = value;
        } else if (key == "analyze_wildcard" || key == "lenient") {
            options[key] = url_flag(value);
        } else {
            continue;
        }
        if (!text) illegal_argument("the parameter [", key, "] needs the parameter [q]");
    }
    if (!text) return {};
    options["query"] = *text;
    Json query;
    query["query_string"] = std::move(options);
    return query;
}

// `suggest_field` asks for a term suggestion of that name.
void add_suggest_parameters(const UrlParameters& parameters, Json* body) {
    const auto field = url_parameter(parameters, "suggest_field");
    Json suggestion;
    if (const auto query = url_parameter(parameters, "q")) suggestion["text"] = *query;
    for (const auto& [key, value] : parameters) {
        if (!key.starts_with("suggest_")) continue;
        if (!field) illegal_argument("the parameter [", key, "] needs the parameter [suggest_field]");
        if (key == "suggest_text") {
            suggestion["text"] = value;
        } else {
            suggestion["term"][key == "suggest_mode" ? key : key.substr(key.find('_') + 1)] = value;
        }
    }
    if (field) (*body)["suggest"] = Json::object({{std::string(*field), std::move(suggestion)}});
}

// "date:desc,name" continues the body's sort.
void append_sort_parameter(std::string_view list, Json* sort) {
    if (!sort->is_null() && !sort->is_array()) *sort = Json::array({*sort});
    for (const std::string& entry : split_list(list)) {
        const size_t colon = entry.rfind(':');
        if (colon == std::string::npos) {
            sort->push(entry);
        } else {
            sort->push(Json::object({{entry.substr(0, colon), entry.substr(colon + 1)}}));
        }
    }
}

}  // namespace

void apply_search_parameters(const UrlParameters& parameters, Json* body) {
    constexpr std::string_view kValues[] = {"from", "size", "timeout", "terminate_after", "min_score"};
    constexpr std::string_view kFlags[] = {"explain",      "version",          "seq_no_primary_term",
                                           "track_scores", "track_total_hits", "include_named_queries_score"};
    if (!body->is_null() && !body->is_object()) {
        parsing_error("Expected [START_OBJECT] but found [", body->token_name(), "]");
    }
    for (const auto& [key, value] : parameters) {
        if (std::ranges::count(kValues, key) > 0) {
            (*body)[key] = value;
        } else if (std::ranges::count(kFlags, key) > 0) {
            (*body)[key] = url_flag(value);
        } else if (key == "stored_fields" || key == "docvalue_fields") {
            Json& list = (*body)[key];
            if (key == "stored_fields" || !list.is_array()) list = Json::array();
            for (std::string& name : split_list(value)) list.push(std::move(name));
        } else if (key == "sort" && !value.empty()) {
            append_sort_parameter(value, &(*body)[key]);
        } else if (key == "search_pipeline") {
            if (body->get(key).is_object()) {
                illegal_argument(
                    "Both named and inline search pipeline were specified. Please only specify one or the other.");
            }
            (*body)[key] = value;
        }
    }
    if (Json query = query_of_parameters(parameters); !query.is_null()) (*body)["query"] = std::move(query);
    add_suggest_parameters(parameters, body);
    const auto source = SourceFilter::from_parameters(url_parameter(parameters, "_source"),
                                                      url_parameter(parameters, "_source_includes"),
                                                      url_parameter(parameters, "_source_excludes"));
    if (source) (*body)["_source"] = source->to_json();
}

Json query_of_request(const UrlParameters& parameters, Json body) {
    Json query = query_of_parameters(parameters);
    if (body.is_null()) return query;
    for (const Json::Member& member : body.as_object("body")) {
        if (member.key != "query") parsing_error("request does not support [", member.key, "]");
    }
    Json* given = body.find("query");
    if (given == nullptr) return query;
    if (!query.is_null()) illegal_argument("a request cannot have both the parameter [q] and a query in its body");
    given->as_object("query");
    return std::move(*given);
}

}  // namespace sandstore::search
