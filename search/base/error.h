// Failures of search requests, in OpenSearch's terms. The engine throws them. They are caught where a worker's job or
// an HTTP request ends, and never cross an actor boundary.
#pragma once

#include <cstdint>
#include <exception>
#include <string>
#include <string_view>
#include <utility>

#include "runtime/text.h"
#include "search/base/json.h"

namespace sandstore::search {

// Clients match `type` and the wording of `reason`, so both follow OpenSearch where it has the same failure.
struct Error : std::exception {
    // What the code that catches an error must tell apart, where OpenSearch's types do not. encode() leaves it out.
    enum class Kind : uint8_t {
        kOther,
        kUnsupported,   // From unsupported().
        kMappingLimit,  // A mapping has too many fields or levels.
        kWholeMapping,  // It wraps the failure to parse a part of a mapping.
        kForeignFile,   // A file has valid pages, but is not the one that a commit names.
    };

    Error(int http_status, std::string error_type, std::string error_reason);

    // Adds a member, such as "index" or "shard", after "type" and "reason".
    Error& with(std::string_view key, Json value);
    Error& caused_by(const Error& cause) { return with("caused_by", cause.to_json()); }

    const char* what() const noexcept override { return reason.c_str(); }
    Json to_json() const;  // {"type":..., "reason":..., details...}

    // For replies between nodes. decode() throws corrupt() if the bytes are not from encode().
    std::string encode() const;
    static Error decode(std::string_view bytes);

    int status;
    std::string type;
    std::string reason;
    Json details = Json::object();
    Kind kind = Kind::kOther;
};

inline constexpr std::string_view kCorruptIndex = "corrupt_index_exception";
inline constexpr std::string_view kIoFailure = "i_o_exception";

[[noreturn]] void throw_error(int status, std::string_view type, std::string reason,
                              Error::Kind kind = Error::Kind::kOther);

template <typename... Pieces>
[[noreturn]] void fail(int status, std::string_view type, const Pieces&... reason) {
    throw_error(status, type, str_cat(reason...));
}

template <typename... Pieces>
[[noreturn]] void illegal_argument(const Pieces&... reason) {
    fail(400, "illegal_argument_exception", reason...);
}

template <typename... Pieces>
[[noreturn]] void parsing_error(const Pieces&... reason) {
    fail(400, "parsing_exception", reason...);
}

// For a feature of OpenSearch that Sandstore lacks. `feature` is a noun phrase, such as "the [script] query".
template <typename... Pieces>
[[noreturn]] void unsupported(const Pieces&... feature) {
    throw_error(400, "illegal_argument_exception", str_cat("Sandstore does not support ", feature...),
                Error::Kind::kUnsupported);
}

template <typename... Pieces>
[[noreturn]] void exceeds_mapping_limit(const Pieces&... limit) {
    throw_error(400, "illegal_argument_exception", str_cat("Limit of ", limit...), Error::Kind::kMappingLimit);
}

// For stored or received bytes that fail a checksum or a bounds check. A replica that meets this in its own files is
// rebuilt from another one.
template <typename... Pieces>
[[noreturn]] void corrupt(const Pieces&... reason) {
    fail(500, kCorruptIndex, reason...);
}

}  // namespace sandstore::search
