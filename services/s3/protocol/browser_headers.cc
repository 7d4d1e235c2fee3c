#include "services/s3/protocol/browser_headers.h"

namespace sandstore::s3 {
namespace {

// Each response gets a prefix of these lines.
constexpr std::string_view kIsolationLines =
    "X-Content-Type-Options: nosniff\r\n"
    "Content-Security-Policy: sandbox allow-scripts allow-forms allow-popups allow-modals allow-downloads\r\n"
    "Cross-Origin-Resource-Policy: same-origin\r\n";

// Whatever this does not recognize, such as a type in upper case, counts as active.
bool has_passive_type(std::string_view headers) {
    constexpr std::string_view kName = "\ncontent-type: ";
    const size_t found = headers.find(kName);
    if (found == std::string_view::npos) return false;
    std::string_view type = headers.substr(found + kName.size());
    type = type.substr(0, type.find('\r'));
    // Browsers take the last of several types, and treat each one that ends in "+xml" as a document.
    if (type.find_first_of(",+") != std::string_view::npos) return false;
    return type.starts_with("image/") || type.starts_with("audio/") || type.starts_with("video/") ||
           type == "application/pdf";
}

}  // namespace

std::string_view isolation_headers(std::string_view headers, bool is_embeddable) {
    constexpr size_t kBeforeSandbox = kIsolationLines.find("Content-Security-Policy");
    constexpr size_t kBeforeResourcePolicy = kIsolationLines.find("Cross-Origin-Resource-Policy");
    if (has_passive_type(headers)) return kIsolationLines.substr(0, kBeforeSandbox);
    return is_embeddable ? kIsolationLines.substr(0, kBeforeResourcePolicy) : kIsolationLines;
}

}  // namespace sandstore::s3
