#include "services/s3/protocol/bucket_route.h"

#include "net/curl/response_policy.h"
#include "runtime/text.h"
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
    // A 303 names the result of the request, not another place for it.
    const bool is_redirect =
        classify_response(refusal.code, {}, 0).kind == ResponseClass::kRedirect && refusal.code != 303;
    if (!is_redirect && refusal.code != 400 && refusal.code != 403) return std::nullopt;
    const Element error = error_in(refusal);
    BucketRoute next = *this;
    if (std::string named = region_named_by(refusal, error); !named.empty()) next.region = std::move(named);
    const char* scheme = origin.starts_with("https:") ? "https://" : "http://";
    std::string url(is_redirect ? value_in(refusal.headers, "location") : "");
    const bool has_location = !url.empty();
    const bool is_aws = host() == "s3.amazonaws.com" || host() == str_cat("s3.", region, ".amazonaws.com") ||
                        (is_redirect && host().ends_with(".amazonaws.com"));
    if (!has_location && is_aws && !region_named_by(refusal, error).empty() && (is_redirect || next.region != region)) {
        url = str_cat(scheme, "s3.", next.region, ".amazonaws.com");  // The response to a HEAD request names no host.
    } else if (const std::string& named = error["Endpoint"].text; !has_location && is_redirect && !named.empty()) {
        url = scheme + named;
    }
    if (!url.empty()) {
        url = url.substr(0, url.find('?'));
        if (!url.starts_with(scheme) && !url.starts_with("https://")) return std::nullopt;
        next.origin = url.substr(0, url.find('/', url.find("//") + 2));
        if (next.host().empty() || next.host().find_first_of("@# ") != std::string::npos) return std::nullopt;
        if (url == next.origin) url += "/";
        if (!has_location || url != next.origin + path) next.has_bucket_in_host = next.host().starts_with(bucket + ".");
    }
    if (next.region == region && next.origin == origin) return std::nullopt;
    return next;
}

std::string BucketRoute::path_of(const std::string& bucket, const std::string& key) const {
    return (has_bucket_in_host ? "/" : str_cat("/", url_encode(bucket), key.empty() ? "" : "/")) +
           url_encode(key, true);
}

}  // namespace sandstore::s3
