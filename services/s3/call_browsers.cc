// The same-origin policy of the S3 port (docs/reference/browsers.md). A page of another origin can use a bucket only as
// far as the bucket's CORS rules allow, even if the page knows an access key. The only exception is the web console.
#include "net/http/browsers.h"
#include "services/s3/call.h"
#include "services/s3/protocol/browser_headers.h"
#include "services/s3/protocol/settings.h"

namespace sandstore::s3 {
namespace {

constexpr ErrorCode kCorsForbidden{403, "AccessForbidden"};

// Scripts cannot remove Accept-Language, which no SDK sends, but the fetch() of Node.js sends "*".
bool has_browser_headers(const Request& request) {
    const std::string_view language = request.header("accept-language");
    return request.headers.contains("origin") || request.headers.contains("sec-fetch-site") ||
           is_browser_agent(request.header("user-agent")) || (!language.empty() && language != "*");
}

// Browsers send Sec-Fetch-Site only to HTTPS and loopback URLs, so with a public host name it reveals a TLS proxy.
bool came_through_tls_proxy(const Request& request) {
    const std::string_view site = request.header("sec-fetch-site");
    if (site != "same-origin") return !site.empty();
    return request.header("origin").starts_with("https://") || request.header("referer").starts_with("https://");
}

bool is_same_origin(const Request& request) {
    const std::string_view origin = request.header("origin");
    if (origin.empty()) return !is_cross_origin_fetch(request.header("sec-fetch-site"));
    const std::string_view host = request.header("host");
    return origin == str_cat("http://", host) || origin == str_cat("https://", host);
}

bool cors_allows(const Gateway& gateway, const Bucket* bucket, std::string_view origin, std::string_view method) {
    return !origin.empty() && !cors_headers(gateway.cors_of(bucket), origin, method, "").empty();
}

}  // namespace

std::string console_token(const GatewayOptions& options, std::string_view origin) {
    return to_hex(Signer(options.console_key()).sign(str_cat("console origin ", origin)));
}

bool Call::admit_console() {
    if (exchange.console_caller() != nullptr) return is_from_console_ = true;
    if (!request.query.contains(kFromPage)) return false;
    // Signature Version 2 does not cover the parameter.
    if (request.method != "OPTIONS" && (!claim_ || claim_->scope.empty())) deny();
    const std::string_view origin = request.header("origin");
    const std::string_view host = request.header("host");
    const bool is_on_console_port =
        options.console_port != 0 && is_own_host(host, options.hosts) &&
        origin == str_cat(exchange.is_secure() ? "https://" : "http://", host_name_in(host), ":", options.console_port);
    if (!is_on_console_port && !same_secret(request.parameter(kFromPage), console_token(options, origin))) return false;
    str_append(&common_headers_, "Access-Control-Allow-Origin: ", origin,
               "\r\nAccess-Control-Allow-Methods: GET, PUT, DELETE\r\nAccess-Control-Allow-Headers: content-type\r\n"
               "Vary: Origin\r\n");
    return is_from_console_ = true;
}

bool Call::is_from_foreign_page() const {
    return !is_from_console_ && has_browser_headers(request);
}

void Call::allow_origin() {
    if (std::exchange(has_cors_headers_, true) || exchange.console_caller() != nullptr) return;
    if (gateway_.cors_of(bucket.get()).cors().empty() || is_from_console_) return;
    common_headers_ += "Vary: Origin, Access-Control-Request-Headers, Access-Control-Request-Method\r\n";
    if (request.headers.contains("origin"))
        common_headers_ += cors_headers(gateway_.cors_of(bucket.get()), request.header("origin"), request.method, "");
}

Task<> Call::check_origin() {
    if (request.method == "OPTIONS") co_return;  // A preflight goes by the CORS rules alone.
    const std::string_view origin = request.header("origin");
    if (!cors_allows(gateway_, bucket.get(), origin, request.method)) {
        if (!gateway_.serves_any_host(bucket.get()) && !exchange.is_secure() &&
            !is_own_host(request.header("host"), options.hosts) && !came_through_tls_proxy(request)) {
            fail(kCorsForbidden,
                 "Browsers cannot use this host name over HTTP, as a protection against DNS rebinding. Add the name to "
                 "--http-hosts, or use HTTPS.");
        }
        // The browser hides the response to a read from the page. But it sends forms and other simple POST requests
        // without a preflight, so they must be stopped here.
        if (request.method == "GET" || request.method == "HEAD" || is_same_origin(request)) co_return;
        fail(kCorsForbidden, str_cat("CORSResponse: No CORS rule of the bucket allows ", request.method,
                                     " requests from this origin."));
    }
    // Otherwise the page could copy any object into a bucket that it can read.
    std::string_view source = request.header("x-amz-copy-source");
    if (source.empty()) co_return;
    const std::string path = url_decode(take_until(&source, "?versionId="));
    std::string_view rest = std::string_view(path).substr(path.starts_with('/') ? 1 : 0);
    const std::string name(take_until(&rest, "/"));
    if (name.empty() || name == request.bucket) co_return;
    const BucketPointer other = co_await store.buckets().find(name);
    if (!cors_allows(gateway_, other.get(), origin, "GET"))
        fail(kCorsForbidden, "CORSResponse: No CORS rule of the source bucket allows GET requests from this origin.");
}

void Call::isolate_content() {
    if (!is_sandboxed) return;
    if (exchange.console_caller() != nullptr) return;  // Its port adds stricter headers to every response.
    const bool is_embeddable = !claim_ || is_from_console_ || gateway_.serves_any_host(bucket.get()) ||
                               (bucket && !bucket->settings.cors().empty());
    common_headers_ += isolation_headers(headers_, is_embeddable);
}

}  // namespace sandstore::s3
