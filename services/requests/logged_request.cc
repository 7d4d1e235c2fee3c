#include "services/requests/logged_request.h"

#include <json/writer.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "runtime/json/strict_json.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"
#include "runtime/text/log_text.h"
#include "services/access/audit_chain.h"
#include "services/access/secret_names.h"
#include "services/http/route_table.h"

namespace sandstore::requests {
namespace {

constexpr size_t kLoggedTextBytesMax = 1200;  // A bucket and its longest key fit.
constexpr size_t kLoggedNameBytesMax = 128;
constexpr size_t kTracestateBytesMax = 512;  // W3C Trace Context, section 3.3.1.5.
constexpr size_t kItemsShownMax = 5;

void redact_unknown_name(RequestRecord* record) {
    const std::string_view lead = record->api == "native" ? " " : "/access/";
    const size_t start = record->path.find(lead);
    if (start == std::string::npos || (record->api == "native" ? record->operation != "access_call" : start != 0))
        return;
    const std::string redacted = with_secret_name_redacted(std::string_view(record->path).substr(start + lead.size()));
    if (redacted.empty()) return;
    record->path.replace(start + lead.size(), std::string::npos, redacted);
    record->resource.clear();
    record->message.clear();
}

void redact_and_cut(std::string* text, size_t bytes_max) {
    if (text->empty()) return;
    *text = redact_secrets(*text);
    if (text->size() > bytes_max) *text = str_cat(std::string_view(*text).substr(0, bytes_max), "...");
}

// Every front end's denial says "ACTION on RESOURCE" or "ACTION for user NAME", as check_permissions() does.
void find_missing_permission(RequestRecord* record) {
    for (std::string_view rest = record->message; !rest.empty();) {
        const std::string_view word = take_item(&rest, ' ');
        const size_t colon = word.find(':');
        if (colon == word.npos || !lists_word("cluster fs iam kv s3 search sts", word.substr(0, colon))) continue;
        if (rest.starts_with("on arn:"))
            record->resource = rest.substr(
                3, std::min({rest.rfind(" for user "), rest.rfind(" with this key"), rest.rfind(" (denied")}) - 3);
        if (rest.starts_with("on ") || rest.starts_with("for user ")) record->missing_permission = word;
        return;
    }
}

// Every front end's message ends with Decision::why(), which S3 puts into parentheses.
std::string denier_in(std::string_view message, std::string_view api) {
    constexpr std::string_view kLead = "denied by ";
    const size_t at = message.rfind(kLead);
    if (at == message.npos || message.find("denied: ", at) != message.npos) return "";
    if (api == "s3" && at > 0 && message[at - 1] == '(' && message.ends_with(')')) message.remove_suffix(1);
    return std::string(message.substr(at + kLead.size()));
}

// A shortened or redacted list could be malformed, so such a one is dropped.
bool is_harmless_tracestate(const std::string& header) {
    const auto is_printable = [](char letter) { return letter >= ' ' && letter <= '~'; };
    return header.size() <= kTracestateBytesMax && std::ranges::all_of(header, is_printable) &&
           redact_secrets(header) == header;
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
    if (status == 403 || error == "EACCES" || error == "PermissionDenied") {
        if (missing_permission.empty()) find_missing_permission(this);
        denied_by = denier_in(message, api);
        if (denied_by.starts_with("statement")) message.insert(0, "explicit Deny: ");
    }
    if (has_failed() && api != "s3") redact_unknown_name(this);
    for (std::string* text : {&path, &message, &resource, &denied_by}) redact_and_cut(text, kLoggedTextBytesMax);
    for (std::string* name : {&operation, &method, &bucket, &address, &user, &access_key, &error, &missing_permission})
        redact_and_cut(name, kLoggedNameBytesMax);
    if (!traceparent.empty()) read_traceparent(std::exchange(traceparent, {}), this);
    if (trace_id.empty() || !is_harmless_tracestate(tracestate)) tracestate = std::string();
}

bool LoggedRequest::is_miss() const {
    return status == 404 || status == 409 || status == 412 ||
           (!error.empty() && lists_word("ENOENT EEXIST ENOTEMPTY EAGAIN ECANCELED NotFound", error));
}

bool LoggedRequest::is_routine() const {
    if (is_internal || item_number > kItemsShownMax) return true;
    if (!is_miss() || is_slow()) return false;
    // Clients ask whether a bucket or an index exists. One that just uses it has a wrong name.
    if (lists_word("NoSuchBucket index_not_found_exception", error)) return method == "HEAD";
    if (status == 409) return lists_word("BucketAlreadyOwnedByYou version_conflict_engine_exception EEXIST", error);
    return !lists_word("ENOTEMPTY NoSuchUpload BucketDirectoryMissing", error);
}

size_t LoggedRequest::memory_bytes() const {
    return sizeof(*this) + path.capacity() + message.capacity() + resource.capacity() + denied_by.size() +
           tracestate.size() + kLoggedNameBytesMax;
}

void append_quoted(std::string* json, std::string_view text) {
    const auto is_plain = [](char letter) { return letter >= ' ' && letter <= '~' && letter != '"' && letter != '\\'; };
    if (std::ranges::all_of(text, is_plain)) return str_append(json, '"', text, '"');
    *json += Json::valueToQuotedString(one_line(escape_invalid_utf8(text)).c_str());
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
                                                                   {"denied_by", denied_by},
                                                                   {"resource", resource},
                                                                   {"trace_id", trace_id}};
    for (const auto& [name, text] : texts) {
        if (text.empty()) continue;
        str_append(&line, ",\"", name, "\":");
        append_quoted(&line, text);
    }
    if (status != 0) str_append(&line, ",\"status\":", status);
    if (item_number != 0) str_append(&line, ",\"item\":", item_number);
    if (item_count != 0) str_append(&line, ",\"refused_items\":", item_count);
    str_append(&line, ",\"failed\":", has_failed(), ",\"slow\":", is_slow(), ",\"received_bytes\":", received_bytes,
               ",\"sent_bytes\":", sent_bytes, ",\"duration_ms\":", in_milliseconds(duration_us), ",\"time_ms\":{");
    for (size_t use = 0; use < kTimeUses; ++use) {
        if (time_us[use] == 0) continue;
        str_append(&line, line.ends_with('{') ? "\"" : ",\"", kTimeUseNames[use], "\":", in_milliseconds(time_us[use]));
    }
    return line + "}}";
}

}  // namespace sandstore::requests
