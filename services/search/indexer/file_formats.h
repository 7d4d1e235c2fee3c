// The markup and escapes in text files. Extensions are in lower case.
#pragma once

#include <string>
#include <string_view>

namespace sandstore::search {

std::string extension_of(std::string_view name);  // Empty if it has none.

// Returns what a person sees of a text file: a browser's view of HTML, XML and Java properties with their escapes
// resolved, and any text without the Base64 of its `data:` URLs. `content_type` is that of an object, or empty.
std::string without_markup(std::string_view extension, std::string_view content_type, std::string text);

// Removes tags, comments, scripts and styles, and decodes character references.
std::string html_to_text(std::string_view html);

}  // namespace sandstore::search
