#include "net/curl/response_policy.h"

#include <curl/curl.h>
#include <strings.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <memory>

#include "runtime/one_line.h"
#include "runtime/text.h"
#include "runtime/text/log_text.h"

namespace sandstore {
namespace {

constexpr size_t kShownLocationBytesMax = 300;
constexpr double kMicrosecondsPerSecond = 1e6;

std::string response_header(const ServiceHeaders& headers, std::string_view name) {
    const auto found = headers.find(name);
    return found == headers.end() ? "" : found->second;
}

ResponseClass::Kind kind_of_status(int code) {
    if (code / 100 == 2) return ResponseClass::kSuccess;
    if (code == 301 || code == 302 || code == 303 || code == 307 || code == 308) return ResponseClass::kRedirect;
    if (code == 408 || code == 429 || code == 509) return ResponseClass::kThrottled;
    if (code == 500) return ResponseClass::kServerError;
    // Content delivery networks report an unreachable origin with statuses from 520 on.
    if (code == 0 || (code >= 502 && code <= 504) || code >= 520) return ResponseClass::kUnavailable;
    return ResponseClass::kRefused;
}

// A URL as libcurl understands it.
class ParsedUrl {
 public:
    // A relative `url` is resolved against the one before.
    bool set(const std::string& url) { return curl_url_set(url_.get(), CURLUPART_URL, url.c_str(), 0) == CURLUE_OK; }

    std::string part(CURLUPart which) const {  // Empty: it has none.
        char* text = nullptr;
        curl_url_get(url_.get(), which, &text, which == CURLUPART_PORT ? CURLU_DEFAULT_PORT : 0);
        const std::unique_ptr<char, void (*)(void*)> owned(text, curl_free);
        return text == nullptr ? "" : text;
    }

 private:
    std::unique_ptr<CURLU, void (*)(CURLU*)> url_{curl_url(), curl_url_cleanup};
};

}  // namespace

// A date is compared with the service's own clock, because ours may differ from it by more than the pause.
uint64_t retry_after_us_in(const ServiceHeaders& headers, uint64_t wall_us) {
    const std::string value = response_header(headers, "retry-after");
    double seconds = 0;
    if (value.find_first_not_of("0123456789.") == std::string::npos) {
        seconds = std::strtod(value.c_str(), nullptr);
    } else if (const time_t until_s = curl_getdate(value.c_str(), nullptr); until_s > 0) {
        const time_t sent_s = curl_getdate(response_header(headers, "date").c_str(), nullptr);
        const double now_s =
            sent_s > 0 ? static_cast<double>(sent_s) : static_cast<double>(wall_us) / kMicrosecondsPerSecond;
        seconds = static_cast<double>(until_s) - now_s;
    }
    return static_cast<uint64_t>(std::clamp<double>(seconds * kMicrosecondsPerSecond, 0, kRetryAfterMaxUs));
}

ResponseClass classify_response(int code, const ServiceHeaders& headers, uint64_t wall_us) {
    ResponseClass found{kind_of_status(code)};
    if (found.is_transient()) found.retry_after_us = retry_after_us_in(headers, wall_us);
    if (found.retry_after_us != 0) found.kind = ResponseClass::kThrottled;
    return found;
}

ResponseClass classify_response(const ServiceResponse& response, uint64_t wall_us) {
    if (response.failure == ServiceResponse::Failure::kTooLong) return {ResponseClass::kRefused};
    return classify_response(response.code, response.headers, wall_us);
}

ResponseClass classify_response(const ServiceResponse& response) {
    return classify_response(response,
                             std::chrono::system_clock::now().time_since_epoch() / std::chrono::microseconds(1));
}

std::optional<std::string> redirect_target(const ServiceRequest& request, const ServiceResponse& response) {
    const std::string location = response_header(response.headers, "location");
    if (kind_of_status(response.code) != ResponseClass::kRedirect || location.empty()) return std::nullopt;
    const bool only_reads = request.method == "GET" || request.method == "HEAD";
    if (!only_reads && response.code != 307 && response.code != 308) return std::nullopt;
    ParsedUrl from, to;
    if (!from.set(request.url) || !to.set(request.url) || !to.set(location)) return std::nullopt;
    const auto is_same = [&](CURLUPart part) {
        return strcasecmp(from.part(part).c_str(), to.part(part).c_str()) == 0;
    };
    const bool is_secure = to.part(CURLUPART_SCHEME) == "https";
    if (!is_secure && !(is_same(CURLUPART_SCHEME) && is_same(CURLUPART_HOST))) return std::nullopt;
    if (!to.part(CURLUPART_USER).empty() && !is_same(CURLUPART_USER)) return std::nullopt;
    const bool is_private = !only_reads || request.headers.contains("authorization") || request.prepare_tls;
    const bool stays = is_same(CURLUPART_HOST) && (!is_same(CURLUPART_SCHEME) || is_same(CURLUPART_PORT));
    if (is_private && !stays) return std::nullopt;
    return to.part(CURLUPART_URL);
}

bool is_stray_page(const ServiceRequest& request, const ServiceResponse& response) {
    if (request.method == "GET" || request.method == "HEAD" || response.code / 100 != 2) return false;
    // Some frameworks give any text that type, also a plain "ok".
    return response_header(response.headers, "content-type").starts_with("text/html") &&
           strcasestr(response.body.c_str(), "<html") != nullptr;
}

std::string describe_failure(const ServiceResponse& response) {
    if (response.code == 0) return response.error;
    std::string text = str_cat("HTTP status ", response.code);
    std::string location = redact_secrets(response_header(response.headers, "location"));
    location.resize(std::min({location.size(), location.find('?'), kShownLocationBytesMax}));
    if (response.code / 100 == 3 && !location.empty())
        str_append(&text, " (not following the redirect to ", one_line(location), ")");
    return text;
}

}  // namespace sandstore
