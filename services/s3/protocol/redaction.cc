#include "services/s3/protocol/redaction.h"

#include "runtime/text.h"
#include "runtime/text/log_text.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

bool is_secret_s3_field(std::string_view name) {
    return name.starts_with("x-amz-") && (name.ends_with("-customer-key") || name.ends_with("-token"));
}

bool is_harmless_header(std::string_view name) {
    if (name.starts_with("x-amz-")) return !is_secret_s3_field(name);
    return name.starts_with("content-") || name.starts_with("if-") || name == "host" || name == "date" ||
           name == "range" || name == "expires" || name == "cache-control";
}

std::string redacted_query(std::string_view query) {
    std::string text;
    while (!query.empty()) {
        const std::string_view pair = take_until(&query, "&");
        const std::string_view name = pair.substr(0, pair.find('='));
        const bool is_secret = name.size() < pair.size() && is_secret_s3_field(lower_case(name));
        str_append(&text, is_secret ? str_cat(name, "=", kRedacted) : std::string(pair), query.empty() ? "" : "&");
    }
    return text;
}

}  // namespace

std::string without_credentials(std::string_view signed_text, const Request& request) {
    std::string text;
    while (!signed_text.empty()) {
        const std::string_view line = take_until(&signed_text, "\n");
        const std::string_view name = line.substr(0, line.find(':'));
        if (name.size() < line.size() && request.headers.contains(name)) {
            text += is_harmless_header(name) ? std::string(line) : str_cat(name, ":", kRedacted);
        } else {
            text += redacted_query(line);
        }
        if (!signed_text.empty()) text += '\n';
    }
    return text;
}

}  // namespace sandstore::s3
