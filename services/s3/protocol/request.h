// An HTTP request as S3 reads it. Paths are never normalised: `a//b` and `..` are keys like others.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "net/http_stream/request_parser.h"

namespace sandstore::s3 {

struct ObjectName {
    std::string bucket;
    std::string key;
    std::string version;  // As the client wrote it. Empty: the current version.
};

struct Request {
    // `domain`: a host BUCKET.domain names the bucket. Empty: only paths do. Throws Error.
    static Request parse(std::string method, std::string_view target, Fields headers, std::string_view domain);

    std::string_view header(std::string_view name) const { return value_in(headers, name); }
    std::string_view parameter(std::string_view name) const { return value_in(query, name); }
    uint32_t count(std::string_view name, uint32_t otherwise, uint32_t most) const;  // A parameter; more is cut down.
    // Which part of the bucket or object is meant: "acl", "uploadId". Empty: itself. A read ignores unknown parameters;
    // in any other request, an unknown word without a value counts as a subresource.
    std::string_view subresource() const;
    bool is_read() const { return method == "GET" || method == "HEAD" || method == "OPTIONS"; }
    // Returns the object that x-amz-copy-source names, or nothing if the header is missing or malformed.
    std::optional<ObjectName> copy_source() const;

    std::string method;
    std::string path;  // As it was sent.
    bool is_virtual_host = false;
    std::string bucket;  // These three are decoded.
    std::string key;
    Fields query;  // The first value of each parameter.
    Fields headers;
    std::vector<std::pair<std::string, std::string>> repeated_parameters;  // The later values, for signatures only.
    std::string key_with_spaces;  // The key if each raw plus in the path is a space. Empty: the path has none.
};

bool is_subresource(std::string_view name);  // One that S3 has.
bool is_bucket_name(std::string_view name);
void check_key(std::string_view key);  // Throws Error.

}  // namespace sandstore::s3
