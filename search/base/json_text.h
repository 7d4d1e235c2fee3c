// Questions about JSON text that need no tree.
#pragma once

#include <string_view>

namespace sandstore::search {

// Whether `text`, which Json::parse() accepts, has a comment. Such text must not be copied into a response.
bool has_json_comments(std::string_view text);

// About the number of values in `text`. It is too low only if a comment contains a quote.
size_t count_json_values(std::string_view text);

}  // namespace sandstore::search
