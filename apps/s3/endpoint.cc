#include "apps/s3/endpoint.h"

#include <event2/bufferevent_ssl.h>
#include <openssl/ssl.h>

#include <chrono>
#include <thread>

#include "apps/s3/retry.h"
#include "net/http/http_words.h"
#include "net/tls/pem_files.h"
#include "runtime/text/base64.h"
#include "services/objects/errors.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kSilenceMs = 60'000;

uint64_t wall_us() {
    return static_cast<uint64_t>(std::chrono::system_clock::now().time_since_epoch() / std::chrono::microseconds(1));
}

std::string why_of(const Reply& reply) {
    if (reply.code == 0) return reply.body;
    try {
        const Element error = reply.xml("Error");
        return str_cat(error["Code"].text, ": ", error["Message"].text);
    } catch (const Error&) {
        return str_cat(reply.code, " ", http_reason(reply.code));
    }
}

}  // namespace

bool is_from_sandstore(const Fields& response_headers) {
    return value_in(response_headers, "server") == "Sandstore";
}

struct Endpoint::Connection {
    Connection(const Endpoint& to, const HostPort& address) : http(address, options_for(to)) {}

    BlockingHttpConnection::Options options_for(const Endpoint& to) {
        if (!to.tls_) return {kSilenceMs, false, kPartBytesMax};
        ssl = SSL_new(to.tls_.get());
        const char* host = to.server_.server.host.c_str();
        if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) != 1) {
            SSL_set1_host(ssl, host);
            SSL_set_tlsext_host_name(ssl, host);
        }
        return {kSilenceMs, false, kPartBytesMax, [this](event_base* loop) {
                    return bufferevent_openssl_socket_new(loop, -1, ssl, BUFFEREVENT_SSL_CONNECTING,
                                                          BEV_OPT_CLOSE_ON_FREE | BEV_OPT_DEFER_CALLBACKS);
                }};
    }

    SSL* ssl = nullptr;  // Owned by `http`.
    BlockingHttpConnection http;
};

Endpoint::Endpoint(Options options) : options_(std::move(options)) {
    if (options_.url.ends_with('/')) options_.url.pop_back();
    std::string error;
    const std::optional<HttpUrl> server = HttpUrl::parse(url(), &error);
    if (!server || server->target != "/" || url().ends_with('/')) {
        throw std::invalid_argument("the endpoint must be http://HOST[:PORT] or https://HOST[:PORT]");
    }
    server_ = *server;
    if (!server_.is_secure) return;
    tls_.reset(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
    SSL_CTX_set_min_proto_version(tls_.get(), TLS1_2_VERSION);
    SSL_CTX_set_verify(tls_.get(), SSL_VERIFY_PEER, nullptr);
    SSL_CTX_set_default_verify_paths(tls_.get());
    const std::string problem = options_.ca_file.empty() ? "" : load_ca_file(tls_.get(), options_.ca_file);
    if (!problem.empty())
        throw std::runtime_error(options_.ca_file + " is not a readable PEM certificate file: " + problem);
}

Endpoint::~Endpoint() = default;

Request Endpoint::request_of(const std::string& bucket, const std::string& key, const Ask& ask) const {
    Request request;
    request.method = ask.method;
    request.path = str_cat("/", url_encode(bucket), key.empty() ? "" : "/", url_encode(key, true));
    request.query = ask.query;
    request.headers = ask.headers;
    request.headers["host"] = server_.authority;
    return request;
}

Reply Endpoint::attempt(Request request, std::string_view body) {
    const std::string target = sign(&request, body, options_.who, wall_us());
    if (options_.who.access_key.empty()) request.headers.erase("authorization");
    std::unique_lock lock(mutex_);
    std::string error;
    if (addresses_.empty()) addresses_ = server_.resolve(&error);
    if (addresses_.empty()) throw std::runtime_error(error);
    const size_t address = address_;
    while (!idle_.empty() && idle_.back()->http.is_closed()) idle_.pop_back();
    if (idle_.empty()) idle_.push_back(std::make_unique<Connection>(*this, addresses_[address]));
    std::unique_ptr<Connection> connection = std::move(idle_.back());
    idle_.pop_back();
    lock.unlock();
    HttpResponse response = connection->http.exchange(request.method, target, request.headers, body);
    const long verified = connection->ssl == nullptr ? X509_V_OK : SSL_get_verify_result(connection->ssl);
    if (response.code == 0 && verified != X509_V_OK)
        throw std::runtime_error(str_cat(url(), ": ", X509_verify_cert_error_string(verified), " (see --ca-bundle)"));
    lock.lock();
    if (response.code == 0) {
        address_ = (address + 1) % addresses_.size();
        return {0, {}, url() + " is not responding"};
    }
    if (connection->http.has_sent_all()) idle_.push_back(std::move(connection));
    return {response.code, std::move(response.headers), std::move(response.body)};
}

Reply Endpoint::call(const std::string& bucket, const std::string& key, const Ask& ask) {
    Request request = request_of(bucket, key, ask);
    if (!options_.session_token.empty()) request.headers["x-amz-security-token"] = options_.session_token;
    if (!ask.body.empty()) request.headers["content-md5"] = base64_encode(Hash().add(ask.body).finish());
    // These operations may send their 200 before they know how they end.
    const bool answers_early = ask.method == "POST" || ask.headers.contains("x-amz-copy-source");
    Retries retries;
    for (uint64_t successes = successes_;;) {
        Reply reply = attempt(request, ask.body);
        if (answers_early && reply.code == 200) correct_early_status(&reply);
        if (reply.code / 100 == 2) {
            ++successes_;
            return reply;
        }
        const uint64_t before = std::exchange(successes, successes_.load());
        const std::optional<std::chrono::milliseconds> pause = retries.after(reply, successes != before);
        if (!pause) throw Refused(reply.code, why_of(reply));
        std::this_thread::sleep_for(*pause);
    }
}

std::string Endpoint::presigned(const std::string& bucket, const std::string& key, const Ask& ask,
                                uint64_t expires_s) const {
    Request request = request_of(bucket, key, ask);
    if (!options_.session_token.empty()) request.query["X-Amz-Security-Token"] = options_.session_token;
    return url() + presign(request, expires_s, options_.who, wall_us());
}

}  // namespace sandstore::s3
