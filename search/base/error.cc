#include "search/base/error.h"

#include "search/base/bytes.h"

namespace sandstore::search {

namespace {

constexpr size_t kErrorTextBytesMax = 4096;

// Errors quote their input, and responses and logged replies repeat them. The end often has the limit that was passed.
std::string shortened_error_text(std::string text) {
    if (text.size() <= kErrorTextBytesMax) return text;
    constexpr size_t kKeptBytes = kErrorTextBytesMax / 2 - 2;
    return str_cat(std::string_view(text).substr(0, kKeptBytes), "...",
                   std::string_view(text).substr(text.size() - kKeptBytes));
}

}  // namespace

Error::Error(int http_status, std::string error_type, std::string error_reason)
    : status(http_status), type(std::move(error_type)), reason(shortened_error_text(std::move(error_reason))) {}

Error& Error::with(std::string_view key, Json value) {
    details[key] = value.is_string() ? Json(shortened_error_text(value.text())) : std::move(value);
    return *this;
}

Json Error::to_json() const {
    Json json = Json::object({{"type", type}, {"reason", reason}});
    for (const Json::Member& member : details.members()) json.add(member.key, member.value);
    return json;
}

std::string Error::encode() const {
    std::string bytes;
    ByteWriter out(&bytes);
    out.varint(status);
    out.string(type);
    out.string(reason);
    out.string(details.dump());
    return bytes;
}

Error Error::decode(std::string_view bytes) {
    ByteReader in(bytes);
    const auto status = static_cast<int>(in.varint());
    std::string type(in.string());
    Error error(status, std::move(type), std::string(in.string()));
    error.details = Json::parse(in.string());
    return error;
}

void throw_error(int status, std::string_view type, std::string reason, Error::Kind kind) {
    Error error(status, std::string(type), std::move(reason));
    error.kind = kind;
    throw Error(std::move(error));
}

void ByteReader::truncated() {
    corrupt("encoded data ends too early");
}

}  // namespace sandstore::search
