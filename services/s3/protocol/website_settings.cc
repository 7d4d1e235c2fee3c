#include "services/s3/protocol/website_settings.h"

#include "actors/objects/object_headers.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/request.h"

namespace sandstore::s3 {

WebsiteSettings WebsiteSettings::read(const Element& document) {
    WebsiteSettings site{document["IndexDocument"]["Suffix"].text, document["ErrorDocument"]["Key"].text};
    if (site.index.empty() || site.index.find('/') != std::string::npos)
        fail(kInvalidArgument, "The IndexDocument needs a Suffix without a slash, such as index.html.");
    check_key(site.index);
    if (document["ErrorDocument"]) check_key(site.error_key);
    return site;
}

void check_redirect_location(std::string_view location) {
    constexpr size_t kLocationBytesMax = 2 << 10;
    const bool is_url =
        location.starts_with('/') || location.starts_with("http://") || location.starts_with("https://");
    if (is_url && location.size() <= kLocationBytesMax && is_header_value(location)) return;
    fail({400, "InvalidRedirectLocation"},
         "The website redirect location must begin with /, http:// or https://, and have at most 2 KiB.");
}

}  // namespace sandstore::s3
