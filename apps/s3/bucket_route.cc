#include "apps/s3/bucket_route.h"

#include "apps/s3/retry.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

std::string region_named_by(const Reply& refusal, const Element& error) {
    std::string_view region = value_in(refusal.headers, "x-amz-bucket-region");
    if (region.empty()) region = error["Region"].text;
    if (std::string_view message = error["Message"].text; region.empty()) {
        take_until(&message, "expecting '");
        region = take_until(&message, "'");
    }
    return url_encode(region) == region ? std::string(region) : "";
}

}  // namespace

std::optional<BucketRoute> BucketRoute::after(const Reply& refusal, const std::string& bucket,
                                              const std::string& path) const {
    const bool is_redirect = refusal.code == 301 || refusal.code == 302 || refusal.code == 307 || refusal.code == 308;
    if (!is_redirect && refusal.code != 400 && refusal.code != 403) return std::nullopt;
    const Element error = error_in(refusal);
    BucketRoute next = *this;
    if (std::string named = region_named_by(refusal, error); !named.empty()) next.region = std::move(named);
    const char* scheme = server.is_secure ? "https://" : "http://";
    std::string url(is_redirect ? value_in(refusal.headers, "location") : "");
    const bool has_location = !url.empty();
    const bool is_aws = server.authority == "s3.amazonaws.com" ||
                        server.authority == str_cat("s3.", region, ".amazonaws.com") ||
                        (is_redirect && server.authority.ends_with(".amazonaws.com"));
    if (!has_location && is_aws && !region_named_by(refusal, error).empty() && (is_redirect || next.region != region)) {
        url = str_cat(scheme, "s3.", next.region, ".amazonaws.com");  // The response to a HEAD request names no host.
    } else if (const std::string& host = error["Endpoint"].text; !has_location && is_redirect && !host.empty()) {
        url = scheme + host;
    }
    if (!url.empty()) {
        std::string problem;
        const std::optional<HttpUrl> named = HttpUrl::parse(url.substr(0, url.find('?')), &problem);
        if (!named || (server.is_secure && !named->is_secure)) return std::nullopt;
        next.server = *named;
        if (!has_location || named->target != path)
            next.has_bucket_in_host = named->authority.starts_with(bucket + ".");
    }
    if (next.region == region && next.server.origin() == server.origin()) return std::nullopt;
    return next;
}

}  // namespace sandstore::s3
