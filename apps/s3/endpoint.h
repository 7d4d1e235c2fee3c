// Any S3 service, for the commands: signed requests that are waited for, and repeated when that may help. For several
// threads at once. Bodies are in memory: long objects go in parts (transfer.h). Buckets are named by the path.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <stdexcept>

#include "apps/operator/http_request.h"
#include "services/s3/protocol/signature.h"
#include "services/s3/protocol/xml.h"

struct ssl_ctx_st;

namespace sandstore::s3 {

inline constexpr uint64_t kPartBytesMax = uint64_t{1} << 30;

struct Refused : std::runtime_error {
    Refused(int http, const std::string& why) : std::runtime_error(why), code(http) {}
    int code;
};

struct Ask {
    std::string method = "GET";
    Fields query = {};
    Fields headers = {};
    std::string_view body = {};
};

struct Reply {
    int code = 0;    // 0: there was none, and the body says why.
    Fields headers;  // Names in lower case.
    std::string body;

    Element xml(std::string_view root) const { return Element::parse(body, root); }
};

bool is_from_sandstore(const Fields& response_headers);

class Endpoint {
 public:
    struct Options {
        std::string url;  // http[s]://host[:port]
        Credential who;   // Without a key: anonymous.
        std::string session_token;
        std::string ca_file;  // Is trusted beside the system's authorities.
    };

    explicit Endpoint(Options options);  // All here throws std::runtime_error,
    ~Endpoint();

    const std::string& url() const { return options_.url; }
    Reply call(const std::string& bucket, const std::string& key, const Ask& ask);  // this Refused, but for 2xx.
    std::string presigned(const std::string& bucket, const std::string& key, const Ask& ask, uint64_t expires_s) const;

 private:
    struct Connection;

    Request request_of(const std::string& bucket, const std::string& key, const Ask& ask) const;
    Reply attempt(Request request, std::string_view body);

    Options options_;
    HttpUrl server_;
    std::vector<HostPort> addresses_;
    std::shared_ptr<ssl_ctx_st> tls_;
    std::atomic<uint64_t> successes_ = 0;
    std::mutex mutex_;
    size_t address_ = 0;  // That is tried next.
    std::vector<std::unique_ptr<Connection>> idle_;
};

}  // namespace sandstore::s3
