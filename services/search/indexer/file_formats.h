// Recognizes the formats whose bytes are not the text that a person sees. Extensions are in lower case.
#pragma once

#include <string>
#include <string_view>

namespace sandstore::search {

inline constexpr std::string_view kDocumentExtensions[] = {"doc",  "docm", "docx", "epub", "msg",  "odg",
                                                           "odp",  "ods",  "odt",  "pdf",  "ppt",  "pptm",
                                                           "pptx", "rtf",  "xls",  "xlsb", "xlsm", "xlsx"};

// Whether a DocumentExtractor should read the file. `content_type` is that of an object, or empty.
bool is_office_document(std::string_view extension, std::string_view content_type, std::string_view bytes);
bool is_html(std::string_view extension, std::string_view content_type, std::string_view text);

// Removes tags, comments, scripts and styles, and decodes character references.
std::string html_to_text(std::string_view html);

}  // namespace sandstore::search
