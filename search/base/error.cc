#include "search/base/error.h"

#include "search/base/bytes.h"

namespace sandstore::search {

Error::Error(int http_status, std::string error_type, std::string error_reason)
    : status(http_status), type(std::move(error_type)), reason(std::move(error_reason)) {}

Error& Error::with(std::string_view key, Json value) {
    details[key] = std::move(value);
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

void throw_error(int status, std::string_view type, std::string reason) {
    throw Error(status, std::string(type), std::move(reason));
}

void ByteReader::truncated() {
    corrupt("encoded data ends too early");
}

}  // namespace sandstore::search
