// An HTTP request as S3 reads it. Paths are never normalised: `a//b` and `..` are keys like others.
#pragma once

#include <string>
#include <string_view>

#include "net/http_stream/request_parser.h"

namespace sandstore::s3 {

struct Request {
    // `domain`: a host BUCKET.domain names the bucket. Empty: only paths do. Throws Error.
    static Request parse(std::string method, std::string_view target, Fields headers, std::string_view domain);

    std::string_view header(std::string_view name) const { return value_in(headers, name); }
    std::string_view parameter(std::string_view name) const { return value_in(query, name); }
    uint32_t count(std::string_view name, uint32_t otherwise, uint32_t most) const;  // A parameter; more is cut down.
    // Which part of the bucket or object is meant: "acl", "uploadId". Empty: itself. Also one that nobody knows.
    std::string_view subresource() const;

    std::string method;
    std::string path;  // As it was sent.
    bool is_virtual_host = false;
    std::string bucket;  // These three are decoded.
    std::string key;
    Fields query;
    Fields headers;
};

bool is_subresource(std::string_view name);  // One that S3 has.
bool is_bucket_name(std::string_view name);
void check_key(std::string_view key);  // Throws Error.

}  // namespace sandstore::s3
