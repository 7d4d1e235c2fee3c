// The blocking HTTP client for services outside the cluster, on libcurl. It keeps connections, resolves the host for
// each new one, trusts the system's CAs, and obeys http_proxy, https_proxy, all_proxy and no_proxy, except for
// loopback. Every request has a User-Agent.
//
// It applies response_policy.h: it follows the redirects that are safe, and sends nothing to a URL before the time that
// its Retry-After has named. Until then send() returns that refusal again. It repeats no request (see retry_policy.h).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/thread_mutex.h"

namespace sandstore {

using ServiceHeaders = std::map<std::string, std::string, std::less<>>;  // Names are in lower case.

// A request body that is produced while it is sent.
struct StreamedBody {
    uint64_t bytes = 0;
    // Returns some of the bytes from `offset` on, which stay valid until the next call. Nothing cancels the request. A
    // repeated request starts at 0 again. It must not throw.
    std::function<std::string_view(uint64_t offset)> read = {};
};

struct ServiceRequest {
    std::string method = "GET";
    std::string url = {};  // http:// or https://. Its path is sent as it is.
    ServiceHeaders headers = {};
    std::string_view body = {};
    const StreamedBody* stream = nullptr;  // Replaces `body`.
    uint64_t response_bytes_max = uint64_t{1} << 20;
    uint64_t silence_ms = 60'000;  // The request fails after this long without a byte in either direction.
    uint64_t timeout_ms = 0;       // For the whole request. 0: none.
    bool is_direct = false;        // Use no proxy: the server is one of the cluster's own nodes, or link-local.
    std::function<bool()> is_cancelled = {};              // Polled ten times a second.
    std::string_view only_ca = {};                        // PEM. If it is set, no other CA is trusted.
    bool skips_verification = false;                      // For a response that the caller verifies. Send no secret.
    uint64_t sent_bytes_per_s = 0;                        // A limit for the body. 0: none.
    std::function<void(void* context)> prepare_tls = {};  // Gets the SSL_CTX of a new connection.
    bool skips_name_check = false;  // Any certificate from `only_ca` is accepted, whichever host it names.
    bool is_verbatim = false;       // The caller handles redirects and Retry-After, as it must if it signs the URL.
};

struct ServiceResponse {
    enum class Failure : uint8_t { kNone, kUnreachable, kUntrusted, kTooLong, kInvalidRequest, kCancelled };

    int code = 0;  // The HTTP status, or 0 after a failure.
    Failure failure = Failure::kNone;
    std::string error = {};  // The failure in words.
    ServiceHeaders headers = {};
    std::string body = {};
    bool has_proxy = false;  // A proxy is configured, and may have produced the response itself.
};

// Thread-safe.
class ServiceClient {
 public:
    // The CAs in `ca_file` are trusted beside the system's. Throws std::runtime_error if it holds no PEM certificate.
    explicit ServiceClient(const std::string& ca_file = "");
    ~ServiceClient();

    ServiceResponse send(const ServiceRequest& request);

 private:
    struct Session;
    class Pauses;

    ServiceResponse follow_redirects(ServiceRequest request);
    ServiceResponse send_once(const ServiceRequest& request);
    ServiceResponse attempt(const ServiceRequest& request, bool uses_bundle);

    std::string ca_text_;
    std::string proxy_ca_text_;  // The same, followed by the system's bundle.
    std::shared_ptr<Pauses> pauses_;

    ThreadMutex mutex_;
    // By origin, where the first choice of CAs was wrong.
    std::map<std::string, bool> uses_bundle_ GUARDED_BY(mutex_);
    // At most one for each thread that has sent concurrently.
    std::vector<std::unique_ptr<Session>> idle_ GUARDED_BY(mutex_);
};

}  // namespace sandstore
