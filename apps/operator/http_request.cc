#include "apps/operator/http_request.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <event2/http.h>
#include <event2/keyvalq_struct.h>
#include <netdb.h>

#include <cctype>
#include <memory>

#include "net/channel.h"
#include "net/user_agent.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kResponseBytesMax = 8 << 20;
constexpr int kResponseHeadBytesMax = 64 << 10;
constexpr const char* kResponseTimedOut = "timed out waiting for a response";

timeval timeval_of_ms(uint64_t ms) {
    return {static_cast<time_t>(ms / 1000), static_cast<suseconds_t>(ms % 1000 * 1000)};
}

evhttp_cmd_type method_called(std::string_view name) {
    if (name == "GET") return EVHTTP_REQ_GET;
    if (name == "HEAD") return EVHTTP_REQ_HEAD;
    return name == "PUT" ? EVHTTP_REQ_PUT : name == "POST" ? EVHTTP_REQ_POST : EVHTTP_REQ_DELETE;
}

const char* request_error_text(evhttp_request_error error) {
    if (error == EVREQ_HTTP_TIMEOUT) return kResponseTimedOut;
    if (error == EVREQ_HTTP_EOF) return "the connection was closed before a response arrived";
    return error == EVREQ_HTTP_DATA_TOO_LONG ? "the response is too long" : "the response is not valid HTTP";
}

// A connection for one request.
class BlockingHttpConnection {
 public:
    BlockingHttpConnection(const HostPort& address, bool is_secure, uint64_t timeout_ms);

    HttpResponse exchange(std::string_view method, const std::string& target, const HttpHeaders& headers,
                          std::string_view body);

 private:
    void finish(evhttp_request* request);

    const timeval timeout_;
    bool is_finished_ = false;
    HttpResponse response_;
    std::unique_ptr<event_base, void (*)(event_base*)> loop_;
    std::unique_ptr<evhttp_connection, void (*)(evhttp_connection*)> http_;
};

}  // namespace

std::optional<HttpUrl> HttpUrl::parse(std::string_view url, std::string* error) {
    HttpUrl parsed;
    parsed.is_secure = url.starts_with("https://");
    *error = "only http:// and https:// are supported";
    if (!parsed.is_secure && !url.starts_with("http://")) return std::nullopt;
    url.remove_prefix(url.find("//") + 2);
    const std::string& authority = parsed.authority = url.substr(0, url.find('/'));
    parsed.target = url == authority ? "/" : url.substr(authority.size());
    *error = "a user name or password in the URL is not supported";
    if (authority.find('@') != std::string::npos) return std::nullopt;
    const bool has_port = authority.find(':') != std::string::npos && !authority.ends_with(']');
    const char* default_port = parsed.is_secure ? ":443" : ":80";
    const std::optional<HostPort> server = parse_address(has_port ? authority : authority + default_port, error);
    *error = "expected HOST or HOST:PORT after the scheme";
    if (!server || authority.find_first_of("?# ") != std::string::npos) return std::nullopt;
    parsed.server = *server;
    error->clear();
    return parsed;
}

std::vector<HostPort> HttpUrl::resolve(std::string* error) const {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    if (const int failure = getaddrinfo(server.host.c_str(), nullptr, &hints, &found)) {
        *error = str_cat(authority, ": ", gai_strerror(failure));
        return {};
    }
    const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owned(found, freeaddrinfo);
    std::vector<HostPort> addresses;
    for (char text[NI_MAXHOST] = ""; found != nullptr; found = found->ai_next) {
        getnameinfo(found->ai_addr, found->ai_addrlen, text, sizeof(text), nullptr, 0, NI_NUMERICHOST);
        addresses.push_back({text, server.port});
    }
    return addresses;
}

BlockingHttpConnection::BlockingHttpConnection(const HostPort& address, bool is_secure, uint64_t timeout_ms)
    : timeout_(timeval_of_ms(timeout_ms)),
      loop_(event_base_new(), event_base_free),
      http_(nullptr, evhttp_connection_free) {
    bufferevent* stream = is_secure ? program_security()->http_client(loop_.get()) : nullptr;
    http_.reset(
        evhttp_connection_base_bufferevent_new(loop_.get(), nullptr, stream, address.host.c_str(), address.port));
    evhttp_connection_set_timeout_tv(http_.get(), &timeout_);
    evhttp_connection_set_max_headers_size(http_.get(), kResponseHeadBytesMax);
    evhttp_connection_set_max_body_size(http_.get(), kResponseBytesMax);
    evhttp_connection_set_flags(http_.get(), EVHTTP_CON_READ_ON_WRITE_ERROR);
}

HttpResponse BlockingHttpConnection::exchange(std::string_view method, const std::string& target,
                                              const HttpHeaders& headers, std::string_view body) {
    response_ = {{0, "cannot connect", ""}};
    is_finished_ = false;
    evhttp_request* request = evhttp_request_new(
        [](evhttp_request* done, void* self) { static_cast<BlockingHttpConnection*>(self)->finish(done); }, this);
    evhttp_request_set_error_cb(request, [](evhttp_request_error error, void* self) {
        static_cast<BlockingHttpConnection*>(self)->response_.error = request_error_text(error);
    });
    for (const auto& [name, value] : headers)
        evhttp_add_header(evhttp_request_get_output_headers(request), name.c_str(), value.c_str());
    if (!body.empty())
        evbuffer_add_reference(evhttp_request_get_output_buffer(request), body.data(), body.size(), nullptr, nullptr);
    event_base_loopexit(loop_.get(), &timeout_);
    // From here on the connection owns the request, also when this fails.
    int stopped = evhttp_make_request(http_.get(), request, method_called(method), target.c_str());
    while (!is_finished_ && stopped == 0) {
        stopped = event_base_loop(loop_.get(), EVLOOP_ONCE);
        if (response_.code == 0 && event_base_got_exit(loop_.get()) != 0) return {{0, kResponseTimedOut, ""}};
    }
    return std::move(response_);
}

void BlockingHttpConnection::finish(evhttp_request* request) {
    is_finished_ = true;
    if (request == nullptr || evhttp_request_get_response_code(request) == 0) return;
    response_ = {{evhttp_request_get_response_code(request), "", ""}};
    for (const evkeyval* line = evhttp_request_get_input_headers(request)->tqh_first; line != nullptr;
         line = line->next.tqe_next) {
        std::string name = line->key;
        for (char& c : name) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
        response_.headers[name] = line->value;
    }
    response_.body.resize(evbuffer_get_length(evhttp_request_get_input_buffer(request)));
    evbuffer_remove(evhttp_request_get_input_buffer(request), response_.body.data(), response_.body.size());
}

HttpResponse http_request(const HttpRequestParts& parts, uint64_t timeout_ms) {
    HttpResponse response;
    const std::optional<HttpUrl> url = HttpUrl::parse(parts.url, &response.error);
    if (!url) return {{0, str_cat("bad URL: ", response.error), ""}};
    if (url->is_secure && !program_security()) return {{0, "bad URL: https:// needs --tls-ca", ""}};
    HttpHeaders headers = {{"Host", url->authority}, {"Connection", "close"}, {"User-Agent", user_agent()}};
    if (!parts.authorization.empty()) headers["Authorization"] = parts.authorization;
    if (!parts.json_body.empty()) headers["Content-Type"] = "application/json";
    for (const HostPort& address : url->resolve(&response.error)) {
        response = BlockingHttpConnection(address, url->is_secure, timeout_ms)
                       .exchange(parts.method, url->target, headers, parts.json_body);
        if (response.code != 0) break;
    }
    return response;
}

}  // namespace sandstore
