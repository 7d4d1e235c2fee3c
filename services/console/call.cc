// Call: parameters, bodies and errors.
#include "services/console/call.h"

#include <algorithm>
#include <cstring>

#include "runtime/text/base64.h"
#include "runtime/text/utf8.h"
#include "services/policy/request_context.h"

namespace sandstore::console {
namespace {

constexpr size_t kRequestJsonBytesMax = 64 << 10;

// The rest of a share link is a credential.
size_t audited_bytes_of(std::string_view path) {
    constexpr std::string_view kShared = "/api/shared/";
    return path.starts_with(kShared) ? kShared.size() : RequestAccess::kAuditedPathBytesMax;
}

int http_status_of(const pb::Status& status) {
    switch (status.code()) {
        case pb::STATUS_EPERM:
        case pb::STATUS_EACCES:
        case pb::STATUS_EROFS:
            return 403;
        case pb::STATUS_ENOENT:
            return 404;
        case pb::STATUS_EEXIST:
        case pb::STATUS_ENOTEMPTY:
        case pb::STATUS_EISDIR:
        case pb::STATUS_ENOTDIR:
        case pb::STATUS_EXDEV:
        case pb::STATUS_EBUSY:
            return 409;
        case pb::STATUS_EFBIG:
        case pb::STATUS_E2BIG:
            return 413;
        case pb::STATUS_RESOURCE_EXHAUSTED:
            return 429;
        case pb::STATUS_ENOSPC:
        case pb::STATUS_EDQUOT:
            return 507;
        case pb::STATUS_EINVAL:
        case pb::STATUS_INVALID_ARGUMENT:
        case pb::STATUS_ENAMETOOLONG:
        case pb::STATUS_ELOOP:
        case pb::STATUS_EOPNOTSUPP:
            return 400;
        case pb::STATUS_EIO:
        case pb::STATUS_CORRUPTED:
        case pb::STATUS_INTERNAL:
            return 500;
        default:
            return 503;
    }
}

}  // namespace

Call::Call(ConsoleApi& of, HttpExchange& on)
    : api(of),
      exchange(on),
      router(of.gateway.store().router()),
      access(of.gateway.options().keeper.get(), on, "http", audited_bytes_of(on.head().target)),
      path(on.head().path()) {
    if (of.gateway.options().root) access.root_key = &*of.gateway.options().root;
    access.operation = method();
    guest.subject = path.substr(0, audited_bytes_of(path));
}

void Call::parse_query() {
    for (std::string_view pair : s3::list_in(exchange.head().query(), "&")) {
        const std::string key = s3::form_decode(s3::take_until(&pair, "="));
        if (!query.emplace(key, s3::form_decode(pair)).second)
            fail(cluster::kInvalidArgument, str_cat("the parameter ", displayed(key), " is given twice"));
    }
}

std::string Call::required(std::string_view key) const {
    std::string value = parameter(key);
    if (value.empty()) fail(cluster::kInvalidArgument, str_cat("the parameter ", key, " is required"));
    return value;
}

bool Call::flag(std::string_view key) const {
    if (!query.contains(key)) return false;
    const std::string value = parameter(key);
    if (!s3::is_among("1 true 0 false", value)) fail(cluster::kInvalidArgument, str_cat(key, " must be 1 or 0"));
    return value == "1" || value == "true";
}

uint64_t Call::number(std::string_view key, uint64_t otherwise, uint64_t least, uint64_t most) const {
    if (!query.contains(key)) return otherwise;
    const std::optional<uint64_t> value = s3::whole_number(parameter(key));
    if (value && *value >= least && *value <= most) return *value;
    fail(cluster::kInvalidArgument, str_cat(key, " must be a number from ", least, " to ", most));
}

Task<std::string> Call::read_body(size_t bytes_max) {
    std::optional<std::string> body = co_await exchange.read_all(bytes_max);
    if (body) co_return std::move(*body);
    fail({413, "EntityTooLarge"}, str_cat("the request body is too large (limit ", bytes_max, " bytes)"));
}

Task<Json::Value> Call::read_json(std::string_view fields) {
    const std::string body = co_await read_body(kRequestJsonBytesMax);
    std::string error;
    Json::Value json = parse_json(body, &error).value_or(Json::Value());
    if (!json.isObject()) fail(cluster::kInvalidArgument, "expected a JSON object. " + error);
    for (const std::string& field : json.getMemberNames()) {
        if (!s3::is_among(fields, field))
            fail(cluster::kInvalidArgument, str_cat("unknown field ", field, "; expected: ", fields));
    }
    co_return json;
}

Task<> Call::respond(std::string headers) {
    std::string text = json_line(result) + "\n";
    const size_t length = text.size();
    headers += "Content-Type: application/json\r\n";
    return exchange.answer(code, headers, length, Payload(std::move(text)));
}

void demand_ok(const pb::Status& status) {
    if (status.code() == pb::STATUS_OK) return;
    const std::string_view code = std::string_view(pb::StatusCode_Name(status.code())).substr(std::strlen("STATUS_"));
    const bool is_errno = status.code() < pb::STATUS_NOT_LEADER;
    const std::string_view fallback = is_errno ? std::strerror(status.code()) : code;
    const int http = http_status_of(status);
    fail({http, code}, status.message().empty() ? fallback : status.message(), "",
         http == 429 || http == 503 ? str_cat("Retry-After: ", status.retry_after_ms() / 1000 + 1, "\r\n") : "");
}

std::string displayed(std::string_view bytes) {
    return is_utf8(bytes) ? std::string(bytes) : s3::url_encode(bytes, true);
}

std::string text_field(const Json::Value& object, const char* field) {
    std::optional<std::string> text = json_string(object, field);
    if (!text) fail(cluster::kInvalidArgument, str_cat(field, " must be a string"));
    return std::move(*text);
}

std::string with_user_name(std::string pattern, std::string_view user) {
    constexpr std::string_view kVariable = "${aws:username}";
    for (size_t at = 0; (at = pattern.find(kVariable, at)) != std::string::npos; at += user.size())
        pattern.replace(at, kVariable.size(), user);
    return pattern;
}

std::string url_base64(std::string_view bytes) {
    return base64url_encode(bytes);
}

std::optional<std::string> from_url_base64(std::string_view text) {
    return base64url_decode(text);
}

// The stored content type is never used, because the uploader chooses it. None of these types can contain a script.
Presentation presentation_of(std::string_view path, bool is_inline) {
    constexpr std::string_view kImages[][2] = {{".png", "image/png"}, {".jpg", "image/jpeg"},  {".jpeg", "image/jpeg"},
                                               {".gif", "image/gif"}, {".webp", "image/webp"}, {".avif", "image/avif"},
                                               {".bmp", "image/bmp"}, {".ico", "image/x-icon"}};
    const std::string_view name = path.substr(path.rfind('/') + 1);
    Presentation presentation{
        is_inline ? "text/plain; charset=utf-8" : "application/octet-stream",
        str_cat(is_inline ? "inline" : "attachment", "; filename*=UTF-8''", s3::url_encode(displayed(name)))};
    for (const auto& [extension, type] : kImages) {
        if (is_inline && lower_case(name).ends_with(extension)) presentation.type = type;
    }
    return presentation;
}

}  // namespace sandstore::console
