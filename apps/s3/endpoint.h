// Any S3 service, for the commands: signed requests that are waited for, and repeated when that may help. For several
// threads at once. Bodies are in memory: long objects go in parts (transfer.h). Buckets are named by the path.
// It follows redirects, signs for the region that the service names, and waits out an outage for --retry-for.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <utility>

#include "apps/s3/aws_credentials.h"
#include "net/curl/retry_policy.h"
#include "net/curl/service_client.h"
#include "services/s3/protocol/bucket_route.h"
#include "services/s3/protocol/signature.h"
#include "services/s3/protocol/xml.h"

namespace sandstore::s3 {

inline constexpr uint64_t kPartBytesMax = uint64_t{1} << 30;

struct Refused : std::runtime_error {
    Refused(int http, std::string s3_code, const std::string& why, Fields of_response = {})
        : std::runtime_error(why), code(http), name(std::move(s3_code)), headers(std::move(of_response)) {}
    int code;
    std::string name;  // S3's error code, such as "NoSuchKey". Empty: the response has none.
    Fields headers;    // Of the response.
};

struct Ask {
    std::string method = "GET";
    Fields query = {};
    Fields headers = {};
    std::string_view body = {};
    std::function<void()> before_attempt = {};  // May throw, to stop a request that has become unsafe or useless.
    // Replaces `body`. It needs UNSIGNED-PAYLOAD as x-amz-content-sha256, with which no Content-MD5 is added either.
    StreamedBody stream = {};
};

bool is_from_sandstore(const Fields& response_headers);

class Endpoint {
 public:
    struct Options {
        std::string url;  // http[s]://host[:port]
        Credential who;   // Without a key: anonymous.
        std::string session_token;
        std::string ca_file;                               // Is trusted beside the system's authorities.
        std::shared_ptr<AwsCredentials> credentials = {};  // If set, they replace the keys and the token above.
        bool is_direct = false;  // The cluster's own service, which is reached without a proxy.
        // Returns the URL of a working node of the same service, or "". It is called after a transient failure.
        std::function<std::string()> find_gateway = {};
    };

    static inline bool skips_verification = false;  // Of certificates. `mc --insecure` sets it before any request.

    explicit Endpoint(Options options);  // All here throws std::runtime_error,
    ~Endpoint();

    const std::string& url() const { return options_.url; }
    Reply call(const std::string& bucket, const std::string& key, const Ask& ask);  // this Refused, but for 2xx.
    std::string presigned(const std::string& bucket, const std::string& key, const Ask& ask, uint64_t expires_s) const;

    AwsKeys current_keys() const;
    const std::string& ca_file() const { return options_.ca_file; }

 private:
    BucketRoute route_of(const std::string& bucket) const;
    Reply attempt(Request request, const Ask& ask, const BucketRoute& route, AwsKeys* keys);
    bool wait_after(const Reply& failure, Retries* retries);
    std::string gateway_after(const Reply& failure, const std::string& origin);

    Options options_;
    ServiceClient client_;
    RetryPolicy policy_;
    std::atomic<bool> has_reported_outage_ = false;
    mutable std::mutex mutex_;
    std::string gateway_;                        // Where requests go: url(), until that node fails.
    std::map<std::string, BucketRoute> routes_;  // Of the buckets that are not where the options say.
};

}  // namespace sandstore::s3
