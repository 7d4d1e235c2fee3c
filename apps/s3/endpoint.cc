#include "apps/s3/endpoint.h"

#include <event2/buffer.h>
#include <event2/bufferevent_ssl.h>
#include <event2/event.h>
#include <event2/http.h>
#include <event2/keyvalq_struct.h>
#include <netdb.h>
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

constexpr int kSilenceS = 60;
constexpr int kHeadBytesMax = 64 << 10;

template <typename Object>
using Owned = std::unique_ptr<Object, void (*)(Object*)>;

uint64_t wall_us() {
    return static_cast<uint64_t>(std::chrono::system_clock::now().time_since_epoch() / std::chrono::microseconds(1));
}

evhttp_cmd_type method_called(std::string_view name) {
    if (name == "GET") return EVHTTP_REQ_GET;
    if (name == "HEAD") return EVHTTP_REQ_HEAD;
    return name == "PUT" ? EVHTTP_REQ_PUT : name == "POST" ? EVHTTP_REQ_POST : EVHTTP_REQ_DELETE;
}

std::vector<std::string> addresses_of(const std::string& host) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    if (const int error = getaddrinfo(host.c_str(), nullptr, &hints, &found))
        throw std::runtime_error(str_cat(host, ": ", gai_strerror(error)));
    const Owned<addrinfo> owned(found, freeaddrinfo);
    std::vector<std::string> addresses;
    for (char text[NI_MAXHOST] = ""; found != nullptr; found = found->ai_next) {
        getnameinfo(found->ai_addr, found->ai_addrlen, text, sizeof(text), nullptr, 0, NI_NUMERICHOST);
        addresses.push_back(text);
    }
    return addresses;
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

// It is never dialled twice: libevent cannot do that with TLS.
class Endpoint::Connection {
 public:
    Connection(const Endpoint& to, const std::string& address) : url_(to.url()) {
        bufferevent* stream = nullptr;
        if (to.tls_) {
            ssl_ = SSL_new(to.tls_.get());
            if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl_), to.host_.c_str()) != 1) {
                SSL_set1_host(ssl_, to.host_.c_str());
                SSL_set_tlsext_host_name(ssl_, to.host_.c_str());
            }
            stream = bufferevent_openssl_socket_new(loop_.get(), -1, ssl_, BUFFEREVENT_SSL_CONNECTING,
                                                    BEV_OPT_CLOSE_ON_FREE | BEV_OPT_DEFER_CALLBACKS);
        }
        http_.reset(evhttp_connection_base_bufferevent_new(loop_.get(), nullptr, stream, address.c_str(), to.port_));
        evhttp_connection_set_timeout(http_.get(), kSilenceS);
        // The time for the answer runs from the first byte of the request: it begins anew while that goes out.
        stream = evhttp_connection_get_bufferevent(http_.get());
        evbuffer_add_cb(bufferevent_get_output(stream), on_sent, stream);
        evhttp_connection_set_max_headers_size(http_.get(), kHeadBytesMax);
        evhttp_connection_set_max_body_size(http_.get(), kPartBytesMax);
        evhttp_connection_set_flags(http_.get(), EVHTTP_CON_READ_ON_WRITE_ERROR);
        evhttp_connection_set_closecb(
            http_.get(), [](evhttp_connection*, void* closed) { *static_cast<bool*>(closed) = true; }, &is_closed_);
    }

    bool is_closed() {
        event_base_loop(loop_.get(), EVLOOP_NONBLOCK);
        return is_closed_;
    }

    Reply exchange(const Request& request, const std::string& target, std::string_view body) {
        reply_.reset();
        evhttp_request* asked = evhttp_request_new(on_reply, this);
        for (const auto& [name, value] : request.headers)
            evhttp_add_header(evhttp_request_get_output_headers(asked), name.c_str(), value.c_str());
        if (!body.empty())
            evbuffer_add_reference(evhttp_request_get_output_buffer(asked), body.data(), body.size(), nullptr, nullptr);
        int stopped = evhttp_make_request(http_.get(), asked, method_called(request.method), target.c_str());
        while (!reply_ && stopped == 0) stopped = event_base_loop(loop_.get(), EVLOOP_ONCE);
        if (reply_ && reply_->code != 0) return std::move(*reply_);
        if (const long result = ssl_ == nullptr ? X509_V_OK : SSL_get_verify_result(ssl_); result != X509_V_OK) {
            throw std::runtime_error(str_cat(url_, ": ", X509_verify_cert_error_string(result), " (see --ca-bundle)"));
        }
        return {0, {}, url_ + " is not responding"};
    }

    bool has_sent_all() const {
        return evbuffer_get_length(bufferevent_get_output(evhttp_connection_get_bufferevent(http_.get()))) == 0;
    }

 private:
    static void on_sent(evbuffer* rest, const evbuffer_cb_info* change, void* stream) {
        const timeval silence{kSilenceS, 0};
        if (change->n_deleted != 0 && evbuffer_get_length(rest) != 0)
            bufferevent_set_timeouts(static_cast<bufferevent*>(stream), &silence, &silence);
    }

    static void on_reply(evhttp_request* asked, void* self) {
        Reply& reply = static_cast<Connection*>(self)->reply_.emplace();
        if (asked == nullptr) return;
        reply.code = evhttp_request_get_response_code(asked);
        for (const evkeyval* line = evhttp_request_get_input_headers(asked)->tqh_first; line != nullptr;
             line = line->next.tqe_next) {
            reply.headers[lower_case(line->key)] = line->value;
        }
        reply.body.resize(evbuffer_get_length(evhttp_request_get_input_buffer(asked)));
        evbuffer_remove(evhttp_request_get_input_buffer(asked), reply.body.data(), reply.body.size());
    }

    const std::string url_;
    bool is_closed_ = false;
    std::optional<Reply> reply_;
    SSL* ssl_ = nullptr;  // The connection's.
    Owned<event_base> loop_{event_base_new(), event_base_free};
    Owned<evhttp_connection> http_{nullptr, evhttp_connection_free};
};

Endpoint::Endpoint(Options options) : options_(std::move(options)) {
    if (options_.url.ends_with('/')) options_.url.pop_back();
    const bool is_secure = url().starts_with("https://");
    const Owned<evhttp_uri> uri(evhttp_uri_parse(url().c_str()), evhttp_uri_free);
    if (uri && (is_secure || url().starts_with("http://"))) authority_ = url().substr(url().find("//") + 2);
    if (authority_.empty() || authority_.find_first_of("/?#@") != std::string::npos) {
        throw std::invalid_argument("the endpoint must be http://HOST[:PORT] or https://HOST[:PORT]");
    }
    host_ = trimmed(evhttp_uri_get_host(uri.get()), "[]");
    const int port = evhttp_uri_get_port(uri.get());
    port_ = static_cast<uint16_t>(port >= 0 ? port : is_secure ? 443 : 80);
    if (!is_secure) return;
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
    request.headers["host"] = authority_;
    return request;
}

Reply Endpoint::attempt(Request request, std::string_view body) {
    const std::string target = sign(&request, body, options_.who, wall_us());
    if (options_.who.access_key.empty()) request.headers.erase("authorization");
    std::unique_lock lock(mutex_);
    if (addresses_.empty()) addresses_ = addresses_of(host_);
    const size_t address = address_;
    while (!idle_.empty() && idle_.back()->is_closed()) idle_.pop_back();
    if (idle_.empty()) idle_.push_back(std::make_unique<Connection>(*this, addresses_[address]));
    std::unique_ptr<Connection> connection = std::move(idle_.back());
    idle_.pop_back();
    lock.unlock();
    Reply reply = connection->exchange(request, target, body);
    lock.lock();
    if (reply.code == 0) address_ = (address + 1) % addresses_.size();
    if (reply.code != 0 && connection->has_sent_all()) idle_.push_back(std::move(connection));
    return reply;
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
