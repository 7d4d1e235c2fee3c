// The HTTP/1.1 server of every port, for bodies of any length. Nothing is read from a socket until a handler asks, and
// sending waits until the socket has taken all: so back pressure needs no code, and a connection holds one piece.
// Requests of one connection are served one after the other, however early they were sent.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "net/channel.h"
#include "net/http_stream/http_exchange.h"
#include "net/listener.h"
#include "net/sleep.h"
#include "runtime/node_memory.h"
#include "runtime/task.h"

namespace sandstore {

class HttpDoor;
struct TrustedProxies;

// A connection, and the request that it is at.
class HttpConnection final : public HttpExchange {
 public:
    HttpConnection(HttpDoor& door, int socket, std::string remote);
    ~HttpConnection() override;

    event_base* loop() const;
    void end_request();                   // Makes the connection idle again. Only a server of HTTP/2 has to call it.
    size_t unacknowledged_bytes() const;  // In the socket. A slow reader lowers it long before the socket is writable.

    RequestHead& head() override { return parser_->head(); }
    const std::string& remote() const override { return remote_; }
    std::string client_address(const RequestHead& request) const override;
    bool is_client_secure(const RequestHead& request) const override;
    std::string address_for_client(const std::string& address, const RequestHead& request) const override;
    bool is_secure() const override { return channel_->secure(); }
    const PeerIdentity& peer() const override { return channel_->peer(); }
    void welcome() override;
    void demand_client() const override;
    Task<std::string> read() override;
    Task<size_t> read_into(std::span<char> buffer, const Processor& process) override;
    Task<std::optional<std::string>> read_all(size_t bytes_max) override;
    Task<> answer(int code, std::string_view headers, uint64_t length, Payload first) override;
    Task<> send(Payload more) override;
    void detect_dead_client() const override;
    Task<> begin_stream(std::string_view headers) override;
    Task<> send_streamed(std::string_view text, bool is_last) override;
    Task<> sleep(uint64_t delay_us) override { return sleep_on(loop(), delay_us); }

 private:
    friend class HttpDoor;

    Task<> serve();
    Task<> read_proxy_header();
    Task<> greet();
    Task<bool> read_head();
    Task<bool> read_http2_preface();
    Task<> linger();
    std::string begin_head(int code, std::string_view headers);
    RequestParser::Result parse(std::string* body);
    Task<bool> receive();  // False: the other side has ended.
    Task<> write(Payload bytes);
    Task<> write_bulk(Payload bytes);
    Task<> write_body(Payload head, Payload body);
    Task<> write_paced(Payload head, Payload body, Slice first);
    Task<> wait(short events);
    void note_moved(size_t bytes);
    void wake(bool in_time);

    HttpDoor& door_;
    const int socket_;
    const std::string remote_;
    std::string proxied_remote_;       // From the PROXY protocol. Empty: none.
    std::optional<bool> proxied_tls_;  // Likewise: whether the client has connected to the proxy with TLS.
    const uint64_t accepted_us_;
    std::unique_ptr<Channel> channel_;
    EventPointer readable_;
    EventPointer writable_;
    LoopTimer timer_;
    short awaited_events_ = 0;
    uint64_t awaited_since_us_ = 0;
    std::function<void(bool)> on_wake_;
    std::optional<RequestParser> parser_;
    std::string input_;
    uint64_t patience_us_ = 0;  // Waiting for the client uses it up; bytes that move give it back.
    size_t bytes_in_turn_ = 0;
    uint64_t idle_since_us_ = 0;  // 0: a request is being served.
    bool is_serving_ = false;     // A handler runs.
    bool is_lingering_ = false;
    bool expects_continue_ = false;
    uint64_t unsent_ = 0;
    const MemoryReservation memory_{MemoryUse::kConnections, kHttpConnectionBytes / 2};  // It is idle at times.
    std::optional<Task<>> task_;
};

class HttpDoor {
 public:
    using Handler = std::function<Task<>(HttpExchange&)>;  // Answers, or throws ConnectionLost.
    struct Options {
        size_t connections_max = 4096;      // Beyond, the one that is idle for longest makes room.
        int accepted_below = INT_MAX;       // As in Listener.
        uint64_t patience_us = 60'000'000;  // For the next request, and for a body that stands still.
        uint64_t bytes_per_s_min = 1024;    // A slower body runs out of patience, too.
        std::shared_ptr<Security> security = {};
        // Replaces patience_us for a new connection, and from a request's first byte until it is welcome.
        uint64_t unwelcome_patience_us = patience_us;
        // Responds to a request that cannot be parsed. Null: the response has no body.
        std::function<Task<>(HttpExchange&, int code)> refuse_malformed = {};
        std::function<void(Channel&)> prepare_channel = {};  // Before the TLS handshake.
        // Takes over a connection that begins with the HTTP/2 preface. `input` has been read from it already.
        std::function<Task<>(HttpConnection&, int socket, Channel&, std::string input)> serve_http2 = {};
        std::function<void()> drain_http2 = {};  // Has those connections end after their calls in progress.
        LoopService service = LoopService::kHttp;
    };

    HttpDoor(event_base* base, PortHost& host, Options options, Handler handler);

    std::function<void(HttpExchange&)> on_request;  // Sees each head before the handler does. It may be null.
    std::shared_ptr<TrustedProxies> proxies;        // Null: no proxy is trusted.
    Listener& listener() { return listener_; }
    void add_connections(size_t count) { options_.connections_max += count; }
    // The steps of a graceful shutdown. After the first, every response closes its connection.
    void end_keep_alive() { is_draining_ = true; }
    void stop_accepting();
    bool is_busy() const;  // A request is in progress, or is likely to be on its way.
    // Stops accepting, and closes each connection once it has no request in progress.
    void drain();
    void close_connections();  // Destroys their handlers. Not from a handler.

 private:
    friend class HttpConnection;

    HttpConnection* next_to_evict();  // Null if there is room, or if all requests are welcome.
    uint64_t wait_for_room_us();
    void on_accept(int socket, std::string remote);
    void remove_ended();

    NetContext net_;
    Options options_;
    const Handler handler_;
    Listener listener_;
    std::string buffer_;  // That all connections read into: an idle one has none.
    bool is_draining_ = false;
    std::vector<int> ended_;
    LoopTimer remove_timer_;
    std::map<int, std::unique_ptr<HttpConnection>> connections_;  // By socket.
};

}  // namespace sandstore
