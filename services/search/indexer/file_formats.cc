#include "services/search/indexer/file_formats.h"

#include <algorithm>
#include <cctype>

#include "search/analysis/components.h"

namespace sandstore::search {

bool is_office_document(std::string_view extension, std::string_view content_type, std::string_view bytes) {
    if (bytes.empty()) return false;
    if (bytes.starts_with("%PDF-") || bytes.starts_with("{\\rtf")) return true;
    for (const char* type :
         {"application/vnd.openxmlformats-", "application/vnd.oasis.opendocument.", "application/msword"}) {
        if (content_type.starts_with(type)) return true;
    }
    return std::ranges::count(kDocumentExtensions, extension) != 0;
}

bool is_html(std::string_view extension, std::string_view content_type, std::string_view text) {
    constexpr std::string_view kDoctype = "<!doctype html";
    if (extension == "html" || extension == "htm" || extension == "xhtml" || content_type.starts_with("text/html"))
        return true;
    std::string start(text.substr(std::min(text.find_first_not_of(" \t\r\n"), text.size()), kDoctype.size()));
    for (char& letter : start) letter = static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
    return extension.empty() && (start == kDoctype || start.starts_with("<html"));
}

std::string html_to_text(std::string_view html) {
    AnalysisWork work;
    EditedText edited(html, &work);
    const Json settings = Json::object();
    const AnalysisLimits limits;
    make_html_strip_filter(ComponentSettings("html_strip", settings, limits))->edit(&edited);
    edited.finish();
    return edited.text();
}

}  // namespace sandstore::search
