// A bucket's WebsiteConfiguration, and an object's redirect. The functions throw Error.
#pragma once

#include <string>
#include <string_view>

#include "services/s3/protocol/xml.h"

namespace sandstore::s3 {

inline constexpr const char* kRedirectHeader = "x-amz-website-redirect-location";

struct WebsiteSettings {
    static WebsiteSettings read(const Element& document);

    std::string index;      // The name that is appended to a path that ends with a slash.
    std::string error_key;  // Empty: there is no error document.
};

void check_redirect_location(std::string_view location);

}  // namespace sandstore::s3
