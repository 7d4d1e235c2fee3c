// Bucket names, and how to recognize them in the names of tables.
#pragma once

#include <algorithm>
#include <string_view>

#include "actors/objects/object_keys.h"

namespace sandstore {

// Whether S3's naming rules for general purpose buckets allow `name`.
inline bool is_valid_bucket_name(std::string_view name) {
    const auto has = [name](std::string_view part) { return name.find(part) != std::string_view::npos; };
    const auto is_of = [name](std::string_view letters) {
        return name.find_first_not_of(letters) == std::string_view::npos;
    };
    const auto is_separator = [](char letter) { return letter == '.' || letter == '-'; };
    const bool is_address = is_of("0123456789.") && std::ranges::count(name, '.') == 3;
    return name.size() >= 3 && name.size() <= 63 && is_of("abcdefghijklmnopqrstuvwxyz0123456789.-") &&
           !is_separator(name.front()) && !is_separator(name.back()) && !has("..") && !has(".-") && !has("-.") &&
           !is_address && !name.starts_with("xn--") && !name.ends_with("-s3alias");
}

// The bucket's name in a result of bucket_table(), as a view into `table`. Empty for any other table.
inline std::string_view bucket_of_table(std::string_view table) {
    if (!is_object_table(table)) return {};
    table.remove_prefix(kObjectTables.size());
    const size_t dot = table.rfind('.');
    return dot == std::string_view::npos ? std::string_view() : table.substr(0, dot);
}

}  // namespace sandstore
