#include "services/requests/logged_request.h"

#include <json/writer.h>
#include <strings.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "runtime/json/strict_json.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"
#include "services/access/audit_chain.h"
#include "services/http/route_table.h"

namespace sandstore::requests {
namespace {

constexpr size_t kLoggedTextBytesMax = 1200;  // A bucket and its longest key fit.
constexpr size_t kLoggedNameBytesMax = 128;

// Queries are not recorded, but a client that escapes the question mark makes a presigned URL part of the path, and
// error messages repeat the path. The rest of a share link is a credential too.
void redact(std::string* text) {
    constexpr std::string_view kLeads[] = {"signature=", "signature%3d", "-token=", "-token%3d", "api/shared/"};
    constexpr size_t kShareLinkBytesMin = 40;
    for (size_t at = 0; at < text->size(); ++at) {
        const char last = (*text)[at];
        if (last != '=' && last != '/' && last != 'd' && last != 'D') continue;
        const auto ends_here = [&](std::string_view lead) {
            return at + 1 >= lead.size() && (last | ' ') == lead.back() &&
                   ((*text)[at - 1] | ' ') == lead[lead.size() - 2] &&
                   strncasecmp(text->data() + at + 1 - lead.size(), lead.data(), lead.size()) == 0;
        };
        if (std::ranges::none_of(kLeads, ends_here)) continue;
        // Keys such as api/shared/util.js stay readable.
        const std::string_view value = std::string_view(*text).substr(at + 1, text->find_first_of(" &", at) - at - 1);
        const bool is_secret = last != '/' || std::min(value.find('/'), value.size()) >= kShareLinkBytesMin;
        if (is_secret) text->replace(at + 1, value.size(), "REDACTED");
    }
}

// A key or token that is not found may be a secret in the place of its ID.
void redact_unknown_name(RequestRecord* record) {
    std::string_view path = record->path;
    const std::string_view lead = record->api == "native" ? " " : "/access/";
    const size_t start = path.find(lead);
    if (start == path.npos || (record->api == "native" ? record->operation != "access_call" : start != 0)) return;
    path.remove_prefix(start + lead.size());
    if (!lists_word("keys own-keys tokens", take_item(&path, '/')) || path.empty()) return;
    record->path.replace(record->path.size() - path.size(), path.size(), "REDACTED");
    record->resource.clear();
    record->message.clear();
}

void cut(std::string* text, size_t bytes_max) {
    if (text->size() > bytes_max) *text = str_cat(std::string_view(*text).substr(0, bytes_max), "...");
}

// Every front end's denial says "ACTION on RESOURCE" or "ACTION for user NAME", as check_permissions() does.
void find_missing_permission(RequestRecord* record) {
    for (std::string_view rest = record->message; !rest.empty();) {
        const std::string_view word = take_item(&rest, ' ');
        const size_t colon = word.find(':');
        if (colon == word.npos || !lists_word("cluster fs iam kv s3 search sts", word.substr(0, colon))) continue;
        if (rest.starts_with("on arn:")) record->resource = rest.substr(3, rest.rfind(" for user ") - 3);
        if (rest.starts_with("on ") || rest.starts_with("for user ")) record->missing_permission = word;
        return;
    }
}

// W3C Trace Context, section 3.2. Later versions may append fields.
void read_traceparent(std::string_view header, LoggedRequest* request) {
    const auto is_hex = [](std::string_view text, size_t digits) {
        return text.size() == digits && text.find_first_not_of("0123456789abcdef") == text.npos;
    };
    const auto is_zero = [](std::string_view text) { return text.find_first_not_of('0') == text.npos; };
    constexpr size_t kHeaderBytes = 55;
    if (header.size() < kHeaderBytes || (header.starts_with("00") && header.size() > kHeaderBytes)) return;
    const std::string_view version = take_item(&header, '-'), trace = take_item(&header, '-'),
                           parent = take_item(&header, '-'), flags = take_item(&header, '-');
    if (!is_hex(version, 2) || version == "ff" || !is_hex(trace, 32) || !is_hex(parent, 16) || !is_hex(flags, 2) ||
        is_zero(trace) || is_zero(parent))
        return;
    request->trace_id = trace;
    request->parent_span_id = parent;
    request->is_sampled = std::string_view("13579bdf").find(flags[1]) != flags.npos;
}

std::string in_milliseconds(uint64_t microseconds) {
    return str_cat(microseconds / 1000, ".", microseconds / 100 % 10, microseconds / 10 % 10, microseconds % 10);
}

}  // namespace

LoggedRequest::LoggedRequest(RequestRecord record, uint64_t ended_wall_us)
    : RequestRecord(std::move(record)), wall_us(ended_wall_us) {
    if (operation.empty()) operation = method;
    if (message.starts_with(R"({"error":)")) {  // The body of an error of the REST API.
        std::string ignored;
        if (const std::optional<Json::Value> body = parse_json(message, &ignored))
            message = json_string(*body, "error").value_or("");
    }
    if ((status == 403 || error == "EACCES" || error == "PermissionDenied") && missing_permission.empty())
        find_missing_permission(this);
    if (has_failed() && api != "s3") redact_unknown_name(this);
    for (std::string* text : {&path, &message, &resource}) {
        redact(text);
        cut(text, kLoggedTextBytesMax);
    }
    for (std::string* name : {&operation, &method, &bucket, &user, &access_key, &error, &missing_permission})
        cut(name, kLoggedNameBytesMax);
    if (!traceparent.empty()) read_traceparent(std::exchange(traceparent, {}), this);
}

bool LoggedRequest::is_miss() const {
    return status == 404 || status == 409 || status == 412 ||
           (!error.empty() && lists_word("ENOENT EEXIST ENOTEMPTY EAGAIN ECANCELED NotFound", error));
}

size_t LoggedRequest::memory_bytes() const {
    return sizeof(*this) + path.capacity() + message.capacity() + resource.capacity() + kLoggedNameBytesMax;
}

void append_quoted(std::string* json, std::string_view text) {
    const auto is_plain = [](char letter) { return letter >= ' ' && letter <= '~' && letter != '"' && letter != '\\'; };
    if (std::ranges::all_of(text, is_plain)) return str_append(json, '"', text, '"');
    std::string line = one_line(escape_invalid_utf8(text));
    // Unicode's line breaks and changes of direction: U+2028 to U+202E, and U+2066 to U+2069.
    for (size_t at = line.find('\xe2'); at != line.npos; at = line.find('\xe2', at + 1)) {
        const unsigned code = 0x2000U | (line[at + 1] & 0x3fU) << 6 | (line[at + 2] & 0x3fU);
        if ((code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069))
            line.replace(at, 3, str_format("\\u%04x", code));
    }
    *json += Json::valueToQuotedString(line.c_str());
}

std::string LoggedRequest::json(std::string_view node) const {
    std::string line = str_cat(R"({"time":")", iso_time(wall_us), '"');
    const std::pair<std::string_view, std::string_view> texts[] = {{"node", node},
                                                                   {"id", id},
                                                                   {"api", api},
                                                                   {"operation", operation},
                                                                   {"address", address},
                                                                   {"user", user},
                                                                   {"access_key", access_key},
                                                                   {"method", method},
                                                                   {"path", path},
                                                                   {"bucket", bucket},
                                                                   {"error", error},
                                                                   {"message", message},
                                                                   {"missing_permission", missing_permission},
                                                                   {"resource", resource},
                                                                   {"trace_id", trace_id}};
    for (const auto& [name, text] : texts) {
        if (text.empty()) continue;
        str_append(&line, ",\"", name, "\":");
        append_quoted(&line, text);
    }
    if (status != 0) str_append(&line, ",\"status\":", status);
    str_append(&line, ",\"failed\":", has_failed(), ",\"slow\":", is_slow(), ",\"received_bytes\":", received_bytes,
               ",\"sent_bytes\":", sent_bytes, ",\"duration_ms\":", in_milliseconds(duration_us), ",\"time_ms\":{");
    for (size_t use = 0; use < kTimeUses; ++use) {
        if (time_us[use] == 0) continue;
        str_append(&line, line.ends_with('{') ? "\"" : ",\"", kTimeUseNames[use], "\":", in_milliseconds(time_us[use]));
    }
    return line + "}}";
}

}  // namespace sandstore::requests
