#include "net/curl/service_client.h"

#include <curl/curl.h>

#include <algorithm>
#include <cctype>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <optional>
#include <stdexcept>
#include <utility>

#include "net/curl/response_policy.h"
#include "net/curl/trust_store.h"
#include "net/user_agent.h"
#include "runtime/input_text.h"
#include "runtime/text.h"
#include "runtime/thread_mutex.h"

namespace sandstore {
namespace {

using Failure = ServiceResponse::Failure;

constexpr long kServiceConnectMs = 10'000;
constexpr long kConnectionLifetimeS = 300;  // A busy connection would otherwise outlive any change in DNS.
constexpr long kServiceBufferBytes = 512 << 10;
constexpr int kCancelPollMs = 100;
constexpr size_t kResponseHeaderBytesMax = 256 << 10;
constexpr size_t kRememberedOriginsMax = 1024;
constexpr size_t kRememberedPausesMax = 1024;
constexpr size_t kRememberedRefusalBytesMax = 4096;

bool is_loopback_url(std::string_view url) {
    url.remove_prefix(std::min(url.size(), url.find("//") + 2));
    const std::string_view host = url.substr(0, url.find_first_of(":/"));
    return url.starts_with("[::1]") || host == "localhost" ||
           (host.starts_with("127.") && host.find_first_not_of("0123456789.") == std::string_view::npos);
}

// libcurl applies no_proxy itself, but would ignore HTTP_PROXY, which other S3 clients obey.
const char* proxy_for(const ServiceRequest& request) {
    if (request.is_direct || is_loopback_url(request.url)) return "";
    const bool is_secure = request.url.starts_with("https:");
    for (const char* name : {is_secure ? "https_proxy" : "http_proxy", is_secure ? "HTTPS_PROXY" : "HTTP_PROXY",
                             "all_proxy", "ALL_PROXY"}) {
        if (const char* proxy = std::getenv(name); proxy != nullptr && *proxy != '\0') return proxy;
    }
    return "";
}

// One request and its response, as libcurl's callbacks see them.
class ServiceExchange {
 public:
    ServiceExchange(const ServiceRequest& request, CURL* easy) : request_(request), easy_(easy) {}

    ServiceResponse run(CURLM* multi) {
        set_transport();
        narrow_trust();
        set_request();
        if (response_.failure != Failure::kNone) return std::move(response_);
        curl_multi_add_handle(multi, easy_);
        wait(multi);
        curl_multi_remove_handle(multi, easy_);
        return std::move(response_);
    }

 private:
    void fail(Failure failure, std::string error) {
        if (response_.failure != Failure::kNone) return;
        response_.failure = failure;
        response_.error = std::move(error);
    }

    void set_transport() {
        const char* proxy = proxy_for(request_);
        response_.has_proxy = *proxy != '\0';
        curl_easy_setopt(easy_, CURLOPT_PROXY, proxy);
        curl_easy_setopt(easy_, CURLOPT_PROTOCOLS_STR, "http,https");
        curl_easy_setopt(easy_, CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_1_1));
        curl_easy_setopt(easy_, CURLOPT_NOSIGNAL, 1L);
        curl_easy_setopt(easy_, CURLOPT_QUICK_EXIT, 1L);  // Cancelling does not wait for a name lookup.
        curl_easy_setopt(easy_, CURLOPT_DNS_CACHE_TIMEOUT, 0L);
        curl_easy_setopt(easy_, CURLOPT_MAXLIFETIME_CONN, kConnectionLifetimeS);
        curl_easy_setopt(easy_, CURLOPT_CONNECTTIMEOUT_MS, kServiceConnectMs);
        curl_easy_setopt(easy_, CURLOPT_TIMEOUT_MS, static_cast<long>(request_.timeout_ms));
        curl_easy_setopt(easy_, CURLOPT_BUFFERSIZE, kServiceBufferBytes);
        curl_easy_setopt(easy_, CURLOPT_UPLOAD_BUFFERSIZE, kServiceBufferBytes);
        curl_easy_setopt(easy_, CURLOPT_ERRORBUFFER, error_);
        curl_easy_setopt(easy_, CURLOPT_WRITEFUNCTION, &take_body);
        curl_easy_setopt(easy_, CURLOPT_WRITEDATA, this);
        curl_easy_setopt(easy_, CURLOPT_HEADERFUNCTION, &take_header);
        curl_easy_setopt(easy_, CURLOPT_HEADERDATA, this);
    }

    static CURLcode prepare_tls(CURL*, void* context, void* self) {
        static_cast<ServiceExchange*>(self)->request_.prepare_tls(context);
        return CURLE_OK;
    }

    void narrow_trust() {
        if (request_.prepare_tls) {
            curl_easy_setopt(easy_, CURLOPT_SSL_CTX_FUNCTION, &prepare_tls);
            curl_easy_setopt(easy_, CURLOPT_SSL_CTX_DATA, this);
        }
        if (request_.skips_verification) curl_easy_setopt(easy_, CURLOPT_SSL_VERIFYPEER, 0L);
        if (request_.skips_verification || (request_.skips_name_check && !request_.only_ca.empty()))
            curl_easy_setopt(easy_, CURLOPT_SSL_VERIFYHOST, 0L);
        if (request_.only_ca.empty()) return;
        for (const CURLoption option : {CURLOPT_CAINFO, CURLOPT_CAPATH}) curl_easy_setopt(easy_, option, nullptr);
        curl_blob blob{const_cast<char*>(request_.only_ca.data()), request_.only_ca.size(), CURL_BLOB_COPY};
        curl_easy_setopt(easy_, CURLOPT_CAINFO_BLOB, &blob);
    }

    void set_request() {
        curl_easy_setopt(easy_, CURLOPT_URL, request_.url.c_str());
        curl_easy_setopt(easy_, CURLOPT_PATH_AS_IS, 1L);
        curl_easy_setopt(easy_, CURLOPT_USERAGENT, user_agent().c_str());
        curl_easy_setopt(easy_, CURLOPT_MAX_SEND_SPEED_LARGE, static_cast<curl_off_t>(request_.sent_bytes_per_s));
        curl_easy_setopt(easy_, CURLOPT_CUSTOMREQUEST, request_.method.c_str());
        if (request_.method == "HEAD") curl_easy_setopt(easy_, CURLOPT_NOBODY, 1L);
        if (request_.stream != nullptr) {
            set_stream();
        } else if (request_.method == "PUT" || request_.method == "POST" || !request_.body.empty()) {
            curl_easy_setopt(easy_, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request_.body.size()));
            curl_easy_setopt(easy_, CURLOPT_POSTFIELDS, request_.body.empty() ? "" : request_.body.data());
        }
        // To libcurl, "name;" is an empty header, and "name:" suppresses one of its own.
        for (const auto& [name, value] : request_.headers) add_header(str_cat(name, value.empty() ? ";" : ": ", value));
        for (const char* name : {"accept", "content-type", "expect"}) {
            if (!request_.headers.contains(name)) add_header(str_cat(name, ":"));
        }
        curl_easy_setopt(easy_, CURLOPT_HTTPHEADER, headers_.get());
    }

    void set_stream() {
        curl_easy_setopt(easy_, CURLOPT_POST, 1L);
        curl_easy_setopt(easy_, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request_.stream->bytes));
        curl_easy_setopt(easy_, CURLOPT_READFUNCTION, &give_body);
        curl_easy_setopt(easy_, CURLOPT_READDATA, this);
        curl_easy_setopt(easy_, CURLOPT_SEEKFUNCTION, &seek_body);
        curl_easy_setopt(easy_, CURLOPT_SEEKDATA, this);
    }

    static size_t give_body(char* buffer, size_t /*size*/, size_t bytes, void* exchange) {
        auto& self = *static_cast<ServiceExchange*>(exchange);
        if (self.streamed_bytes_ >= self.request_.stream->bytes) return 0;
        const size_t copied = self.request_.stream->read(self.streamed_bytes_).copy(buffer, bytes);
        self.streamed_bytes_ += copied;
        if (copied == 0) self.fail(Failure::kCancelled, "the request's body could not be read");
        return copied == 0 ? CURL_READFUNC_ABORT : copied;
    }

    // libcurl sends the request again if a connection that it has reused turns out to be closed.
    static int seek_body(void* exchange, curl_off_t offset, int /*origin*/) {
        static_cast<ServiceExchange*>(exchange)->streamed_bytes_ = static_cast<uint64_t>(offset);
        return CURL_SEEKFUNC_OK;
    }

    void add_header(const std::string& line) {
        if (line.find_first_of("\r\n") != std::string::npos)
            fail(Failure::kInvalidRequest, "a header contains a line break");
        headers_.reset(curl_slist_append(headers_.release(), line.c_str()));
    }

    uint64_t moved_bytes() const {
        curl_off_t sent = 0;
        curl_easy_getinfo(easy_, CURLINFO_SIZE_UPLOAD_T, &sent);
        return static_cast<uint64_t>(sent) + header_bytes_ + response_.body.size();
    }

    void wait(CURLM* multi) {
        auto moved_at = std::chrono::steady_clock::now();
        uint64_t moved = 0;
        int count = 0;
        while (curl_multi_perform(multi, &count) == CURLM_OK && count > 0) {
            const auto now = std::chrono::steady_clock::now();
            if (moved != moved_bytes()) moved_at = now;
            moved = moved_bytes();
            if (request_.is_cancelled && request_.is_cancelled()) return fail(Failure::kCancelled, "interrupted");
            if (now - moved_at > std::chrono::milliseconds(request_.silence_ms))
                return fail(Failure::kUnreachable, "timed out waiting for a response");
            curl_multi_poll(multi, nullptr, 0, kCancelPollMs, nullptr);
        }
        const CURLMsg* ended = curl_multi_info_read(multi, &count);
        note_result(ended == nullptr ? CURLE_FAILED_INIT : ended->data.result);
    }

    void note_result(CURLcode result) {
        if (result == CURLE_OK) {
            long code = 0;
            curl_easy_getinfo(easy_, CURLINFO_RESPONSE_CODE, &code);
            response_.code = static_cast<int>(code);
            return;
        }
        Failure failure = Failure::kUnreachable;
        if (result == CURLE_PEER_FAILED_VERIFICATION || result == CURLE_SSL_CACERT_BADFILE)
            failure = Failure::kUntrusted;
        if (result == CURLE_URL_MALFORMAT) failure = Failure::kInvalidRequest;
        fail(failure, error_[0] == '\0' ? curl_easy_strerror(result) : error_);
    }

    static size_t take_body(char* data, size_t /*size*/, size_t bytes, void* exchange) {
        auto& self = *static_cast<ServiceExchange*>(exchange);
        std::string& body = self.response_.body;
        if (bytes > self.request_.response_bytes_max - body.size()) {
            self.fail(Failure::kTooLong, "the response is too long");
            return 0;
        }
        curl_off_t announced = 0;
        curl_easy_getinfo(self.easy_, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &announced);
        if (body.empty() && announced > 0)
            body.reserve(std::min(static_cast<uint64_t>(announced), self.request_.response_bytes_max));
        body.append(data, bytes);
        return bytes;
    }

    static size_t take_header(char* data, size_t /*size*/, size_t bytes, void* exchange) {
        auto& self = *static_cast<ServiceExchange*>(exchange);
        self.header_bytes_ += bytes;
        if (self.header_bytes_ > kResponseHeaderBytesMax) {
            self.fail(Failure::kTooLong, "the response's headers are too long");
            return 0;
        }
        const std::string_view line(data, bytes);
        if (line.starts_with("HTTP/")) {
            self.response_.headers.clear();  // Those of a proxy's tunnel, or of a 100 Continue.
            // After a server's failure, a new connection may reach another server of that name.
            if (line.substr(line.find(' ') + 1).starts_with('5'))
                curl_easy_setopt(self.easy_, CURLOPT_FORBID_REUSE, 1L);
        } else if (const size_t colon = line.find(':'); colon != std::string_view::npos) {
            std::string name(line.substr(0, colon));
            for (char& letter : name) letter = static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
            std::string_view value = line.substr(0, line.find_last_not_of(" \t\r\n") + 1).substr(colon + 1);
            value.remove_prefix(std::min(value.size(), value.find_first_not_of(" \t")));
            self.response_.headers[name] = value;
        }
        return bytes;
    }

    const ServiceRequest& request_;
    CURL* const easy_;
    std::unique_ptr<curl_slist, void (*)(curl_slist*)> headers_{nullptr, curl_slist_free_all};
    ServiceResponse response_;
    size_t header_bytes_ = 0;
    uint64_t streamed_bytes_ = 0;
    char error_[CURL_ERROR_SIZE] = "";
};

// Parsing the system's bundle takes up to 100 ms. libcurl keeps the result only if it has no other source of CAs.
// So a request trusts either the bundle, or `ca_text` and the directory, of which it reads only what it needs.
void set_trusted_cas(CURL* easy, bool uses_bundle, std::string* ca_text) {
    const std::string file = system_ca_file();
    const std::string directory = system_ca_directory();
    const auto set = [easy](CURLoption option, const std::string& path) {
        curl_easy_setopt(easy, option, path.empty() ? nullptr : path.c_str());
    };
    curl_easy_setopt(easy, CURLOPT_SSLVERSION, static_cast<long>(CURL_SSLVERSION_TLSv1_2));
    set(CURLOPT_CAINFO, uses_bundle ? file : "");
    set(CURLOPT_CAPATH, uses_bundle ? "" : directory);
    set(CURLOPT_PROXY_CAINFO, file);
    set(CURLOPT_PROXY_CAPATH, directory);
    curl_blob blob{ca_text->data(), ca_text->size(), CURL_BLOB_NOCOPY};
    if (!uses_bundle && !ca_text->empty()) curl_easy_setopt(easy, CURLOPT_CAINFO_BLOB, &blob);
}

}  // namespace

struct ServiceClient::Session {
    std::unique_ptr<CURLM, CURLMcode (*)(CURLM*)> multi{curl_multi_init(),
                                                        curl_multi_cleanup};  // Owns the connections.
    std::unique_ptr<CURL, void (*)(CURL*)> easy{curl_easy_init(), curl_easy_cleanup};
    std::filesystem::file_time_type bundle_time;  // Of the system's CAs, which `multi` caches.
};

// The refusals with a Retry-After that has not passed. Rate limits may be those of one URL, or of one credential.
class ServiceClient::Pauses {
 public:
    // Returns the refusal with the time that is left, or nothing if the request may be sent.
    std::optional<ServiceResponse> refusal_of(const ServiceRequest& request) {
        const MutexLock lock(mutex_);
        const auto found = pauses_.empty() ? pauses_.end() : pauses_.find(key_of(request));
        if (found == pauses_.end()) return std::nullopt;
        const std::chrono::duration<double> left = found->second.until - Clock::now();
        if (left.count() <= 0) {
            pauses_.erase(found);
            return std::nullopt;
        }
        ServiceResponse response = found->second.refusal;
        response.headers["retry-after"] = str_format("%.6f", left.count() + 1e-6);
        return response;
    }

    void note(const ServiceRequest& request, const ServiceResponse& response) {
        const uint64_t pause_us = classify_response(response).retry_after_us;
        if (pause_us == 0) return;
        const Clock::time_point now = Clock::now();
        const MutexLock lock(mutex_);
        std::erase_if(pauses_, [now](const auto& entry) { return entry.second.until <= now; });
        if (pauses_.size() == kRememberedPausesMax) return;
        Pause& pause = pauses_[key_of(request)];
        pause.until = std::max(pause.until, now + std::chrono::microseconds(pause_us));
        pause.refusal = {.code = response.code, .body = response.body.substr(0, kRememberedRefusalBytesMax)};
    }

 private:
    using Clock = std::chrono::steady_clock;
    using Key = std::pair<std::string, size_t>;  // The URL, and a hash of the credential.
    struct Pause {
        Clock::time_point until;
        ServiceResponse refusal;
    };

    static Key key_of(const ServiceRequest& request) {
        const auto credential = request.headers.find("authorization");
        return {request.url, credential == request.headers.end() ? 0 : std::hash<std::string>()(credential->second)};
    }

    ThreadMutex mutex_;
    std::map<Key, Pause> pauses_ GUARDED_BY(mutex_);
};

ServiceClient::ServiceClient(const std::string& ca_file) : pauses_(std::make_shared<Pauses>()) {
    curl_global_init(CURL_GLOBAL_DEFAULT);
    if (ca_file.empty()) return;
    std::string error;
    ca_text_ = read_pem_file(ca_file, &error).value_or("");
    if (ca_text_.find("CERTIFICATE-----") == std::string::npos)
        throw std::runtime_error(str_cat(
            ca_file, " is not a readable PEM certificate file: ", error.empty() ? "no certificate found" : error));
    proxy_ca_text_ = str_cat(ca_text_, "\n", read_pem_file(system_ca_file(), &error).value_or(""));
}

ServiceClient::~ServiceClient() = default;

ServiceResponse ServiceClient::send(const ServiceRequest& request) {
    if (request.is_verbatim) return send_once(request);
    if (std::optional<ServiceResponse> refusal = pauses_->refusal_of(request)) return std::move(*refusal);
    ServiceResponse response = follow_redirects(request);
    pauses_->note(request, response);
    return response;
}

ServiceResponse ServiceClient::follow_redirects(ServiceRequest request) {
    ServiceResponse redirect;
    for (int redirects = 0;; ++redirects) {
        ServiceResponse response = send_once(request);
        if (redirects > 0 && is_stray_page(request, response)) return redirect;
        std::optional<std::string> target = redirect_target(request, response);
        if (!target || redirects == kRedirectsMax) return response;
        request.url = std::move(*target);
        redirect = std::move(response);
    }
}

// Nothing is sent to a server that is not trusted, so the second attempt repeats no request.
ServiceResponse ServiceClient::send_once(const ServiceRequest& request) {
    if (!request.url.starts_with("https:") || !request.only_ca.empty() || system_ca_file().empty())
        return attempt(request, false);
    if (ca_text_.empty() && system_ca_directory().empty()) return attempt(request, true);
    const std::string origin = request.url.substr(0, request.url.find_first_of("/?", request.url.find("//") + 2));
    MutexLock lock(mutex_);
    const auto known = uses_bundle_.find(origin);
    const bool uses_bundle =
        known == uses_bundle_.end() ? ca_text_.empty() && std::getenv("SSL_CERT_FILE") != nullptr : known->second;
    lock.unlock();
    ServiceResponse first = attempt(request, uses_bundle);
    if (first.failure != Failure::kUntrusted) return first;
    ServiceResponse second = attempt(request, !uses_bundle);
    if (second.failure == Failure::kUntrusted) return first;
    lock.lock();
    if (uses_bundle_.size() == kRememberedOriginsMax) uses_bundle_.clear();
    uses_bundle_[origin] = !uses_bundle;
    return second;
}

ServiceResponse ServiceClient::attempt(const ServiceRequest& request, bool uses_bundle) {
    MutexLock lock(mutex_);
    if (idle_.empty()) idle_.push_back(std::make_unique<Session>());
    std::unique_ptr<Session> session = std::move(idle_.back());
    idle_.pop_back();
    lock.unlock();
    if (uses_bundle) {
        std::error_code ignored;
        const auto time = std::filesystem::last_write_time(system_ca_file(), ignored);
        if (std::exchange(session->bundle_time, time) != time) session->multi.reset(curl_multi_init());
    }
    if (!session->multi || !session->easy) return {0, Failure::kUnreachable, "cannot initialize libcurl"};
    set_trusted_cas(session->easy.get(), uses_bundle, &ca_text_);
    curl_blob proxy_cas{proxy_ca_text_.data(), proxy_ca_text_.size(), CURL_BLOB_NOCOPY};
    if (!proxy_ca_text_.empty()) curl_easy_setopt(session->easy.get(), CURLOPT_PROXY_CAINFO_BLOB, &proxy_cas);
    ServiceResponse response = ServiceExchange(request, session->easy.get()).run(session->multi.get());
    curl_easy_reset(session->easy.get());
    lock.lock();
    idle_.push_back(std::move(session));
    return response;
}

}  // namespace sandstore
