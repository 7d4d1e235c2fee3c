// The part of curl's command line that health checks use, with curl's exit statuses.
#include <algorithm>
#include <cstdio>
#include <optional>
#include <utility>

#include "apps/minio/minio_commands.h"
#include "apps/terminal/units.h"
#include "net/curl/service_client.h"
#include "net/http/http_words.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "services/s3/protocol/words.h"

namespace sandstore {
namespace {

constexpr int kCurlUsageError = 2, kCurlNoResponse = 7, kCurlHttpError = 22;
constexpr uint64_t kCurlResponseBytesMax = 64 << 20;

struct CurlOptions {
    // Returns false for an option that is not supported. `value` is the next argument, which it may use up.
    bool read(std::string_view option, std::optional<std::string_view>* value) {
        if (s3::is_among("-f --fail", option)) return fails_on_error = true;
        if (s3::is_among("-I --head", option)) return is_head = true;
        if (s3::is_among("-k --insecure", option)) return skips_verification = true;
        if (s3::is_among("-s --silent -S --show-error -L --location -q", option)) return true;
        const std::string_view text = std::exchange(*value, std::nullopt).value_or("");
        if (s3::is_among("-o --output", option)) return drops_body = text == "/dev/null";
        if (s3::is_among("-w --write-out", option)) return prints_code = text == "%{http_code}";
        if (s3::is_among("-X --request", option)) return text == "GET";
        if (!s3::is_among("-m --max-time --connect-timeout", option)) return false;
        timeout_ms = parse_duration_us(text).value_or(0) / 1000;
        return timeout_ms > 0;
    }

    std::string url;
    bool fails_on_error = false;
    bool skips_verification = false;
    bool is_head = false;
    bool drops_body = false;
    bool prints_code = false;
    uint64_t timeout_ms = 30'000;
};

std::optional<CurlOptions> parse_curl_options(int argc, char** argv) {
    CurlOptions options;
    for (int i = 1; i < argc; ++i) {
        const std::string_view word = argv[i];
        std::optional<std::string_view> value = i + 1 < argc ? argv[i + 1] : "";
        if (!word.starts_with('-')) {
            if (!options.url.empty()) return std::nullopt;
            options.url = str_cat(word.find("://") == std::string_view::npos ? "http://" : "", word);
        } else if (word.starts_with("--")) {
            if (!options.read(word, &value)) return std::nullopt;
        } else {
            for (const char letter : word.substr(1)) {
                if (!options.read(str_cat('-', letter), &value)) return std::nullopt;
            }
        }
        if (!value) ++i;
    }
    return options.url.empty() ? std::nullopt : std::optional(options);
}

}  // namespace

int curl_command(int argc, char** argv) {
    const std::optional<CurlOptions> options = parse_curl_options(argc, argv);
    if (!options) {
        std::fputs(
            "curl: not supported. Sandstore's curl is for health checks: one URL, and the options -f, -k, -s, -S, "
            "-I, -m SECONDS, -o /dev/null and -w '%{http_code}'\n",
            stderr);
        return kCurlUsageError;
    }
    const ServiceResponse response = ServiceClient().send({.method = options->is_head ? "HEAD" : "GET",
                                                           .url = options->url,
                                                           .response_bytes_max = kCurlResponseBytesMax,
                                                           .timeout_ms = options->timeout_ms,
                                                           .is_direct = true,
                                                           .skips_verification = options->skips_verification,
                                                           .is_verbatim = true});
    const bool is_error = options->fails_on_error && response.code >= 400;
    std::string text = response.body;
    if (options->is_head && response.code != 0) {
        text = str_cat("HTTP/1.1 ", response.code, " ", http_reason(response.code), "\r\n");
        for (const auto& [name, value] : response.headers) str_append(&text, name, ": ", value, "\r\n");
    }
    if (!is_error && !options->drops_body) std::fwrite(text.data(), 1, text.size(), stdout);
    if (options->prints_code) std::printf("%03d", response.code);
    if (response.code != 0 && !is_error) return 0;
    const std::string why = is_error ? str_cat("the server returned HTTP status ", response.code) : response.error;
    std::fprintf(stderr, "curl: %s\n", one_line(why).c_str());
    return is_error ? kCurlHttpError : kCurlNoResponse;
}

}  // namespace sandstore
