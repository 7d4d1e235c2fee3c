// The HTTP/1.1 server of every port, for bodies of any length. Nothing is read from a socket until a handler asks, and
// sending waits until the socket has taken all: so back pressure needs no code, and a connection holds one piece.
// Requests of one connection are served one after the other, however early they were sent.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <stdexcept>

#include "net/channel.h"
#include "net/http_stream/request_parser.h"
#include "net/listener.h"
#include "net/sleep.h"
#include "runtime/node_memory.h"
#include "runtime/task.h"

namespace sandstore {

// The other side has gone, is too slow, or speaks no HTTP: there is nobody to answer.
struct ConnectionLost : std::runtime_error {
    using std::runtime_error::runtime_error;
};

// Bounds the welcome requests of one kind, so that they cannot take the connections that other kinds need.
struct RequestQuota {
    size_t max = 0;
    size_t used = 0;
};

// Thrown by HttpExchange::welcome(). The handler that set the quota sends the response.
struct QuotaExhausted : ConnectionLost {
    QuotaExhausted() : ConnectionLost("too many concurrent requests") {}
};

class HttpDoor;
struct TrustedProxies;

// The caller of a request that the web console's API has authenticated and passes on to another front end.
struct ConsoleCaller {
    std::string access_key;     // Empty: the request needs none.
    std::string route;          // For the audit log.
    uint64_t shared_at_us = 0;  // When its share link was created, by the wall clock. 0: it has none.
    uint64_t session = 0;       // Guest::session
};

// A connection, and the request that it is at. Whatever waits may throw ConnectionLost.
class HttpExchange {
 public:
    HttpExchange(HttpDoor& door, int socket, std::string remote);
    ~HttpExchange();

    RequestHead& head() { return parser_->head(); }
    const std::string& remote() const { return remote_; }
    // The address (host:port) of the client that sent `request`. It is remote() unless that is a trusted proxy.
    std::string client_address(const RequestHead& request) const;
    // A node's `address` (host:port) for this client. If only this machine could use it, and the client is elsewhere,
    // it gets the host that the client has connected to. A client of a forwarded port counts as local by its Host.
    std::string address_for_client(const std::string& address, const RequestHead& request) const;
    bool is_secure() const { return channel_->secure(); }
    const PeerIdentity& peer() const { return channel_->peer(); }  // Empty unless the port asks for certificates.
    event_base* loop() const;
    // Null unless set_console_caller() was called for this request.
    const ConsoleCaller* console_caller() const { return console_caller_ ? &*console_caller_ : nullptr; }
    void set_console_caller(ConsoleCaller caller) { console_caller_ = std::move(caller); }

    // Until this is said of a request, it may be ended to make room for another connection, as if that were idle.
    void welcome();
    // The response lasts until the client leaves, and the client resumes it elsewhere. A shutdown does not wait for it.
    void set_open_ended() { is_open_ended_ = true; }
    void end_request();  // Makes the connection idle again. Only a server of HTTP/2 has to call it.
    // For this request: the quota that welcome() charges, and header lines for its response. Both must outlive it.
    void set_quota(RequestQuota* quota) { quota_ = quota; }
    void set_headers(std::string_view lines) { headers_ = lines; }
    // Declares the memory that this request holds, which must not keep others waiting while its client stalls
    // (SlowClientMemory). An upload declares none, because it could not be resumed.
    void set_memory(MemoryUse use, uint64_t bytes) { held_memory_ = {use, bytes}; }
    SlowClientMemory& slow_memory() { return slow_memory_; }
    size_t unacknowledged_bytes() const;  // In the socket. A slow reader lowers it long before the socket is writable.
    void demand_client() const;           // For long work that neither reads nor sends: it still waits.

    // Limits the rate of this request's body and of its response's body. The pacer is offered a number of bytes, and
    // returns how many of them (at least one) may move after what delay. It is dropped when the handler ends.
    struct Slice {
        uint64_t bytes = 0;
        uint64_t delay_us = 0;
    };
    using Pacer = std::function<Slice(uint64_t bytes)>;
    void set_pacer(Pacer pacer) { pacer_ = std::move(pacer); }
    Task<> pace(uint64_t bytes);  // Waits as if `bytes` moved: for work on the client's behalf, such as a copy.

    // The next bytes of the body; none: it is complete. A client that waits for "100 Continue" gets it now.
    Task<std::string> read();
    // As read(), but into `buffer`, which must not be empty, and without a copy. Returns the number of bytes. They are
    // first passed to `process`, which may run on an I/O thread, and whose exception is thrown here.
    using Processor = std::function<void(std::span<char>)>;
    Task<size_t> read_into(std::span<char> buffer, const Processor& process);
    // The whole body, or nothing if it exceeds `bytes_max`. An announced length is refused before anything is read.
    Task<std::optional<std::string>> read_all(size_t bytes_max);
    // `headers`: lines, each with its end. The body has `length` bytes, which begin with `first`; it is left out where
    // HTTP has none. One that stays shorter ends the connection, so that the client knows.
    Task<> answer(int code, std::string_view headers, uint64_t length, Payload first);
    Task<> send(Payload more);
    void detect_dead_client() const;  // Turns on TCP keepalive, so that demand_client() notices a vanished client.
    // Begins a 200 response whose length is not known yet. An HTTP/1.0 client finds its end by the connection closing.
    Task<> begin_stream(std::string_view headers);
    // Sends more of that response, which may be empty only if it is the last. Without `is_last` on one piece, the
    // connection is closed.
    Task<> send_streamed(std::string_view text, bool is_last);
    bool is_answered() const { return is_answered_; }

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
    std::string proxied_remote_;  // From the PROXY protocol. Empty: none.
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
    Pacer pacer_;
    std::optional<ConsoleCaller> console_caller_;
    RequestQuota* quota_ = nullptr;
    std::pair<MemoryUse, uint64_t> held_memory_ = {};
    SlowClientMemory slow_memory_;
    std::string_view headers_;
    uint64_t patience_us_ = 0;  // Waiting for the client uses it up; bytes that move give it back.
    size_t bytes_in_turn_ = 0;
    uint64_t idle_since_us_ = 0;  // 0: a request is being served.
    bool is_serving_ = false;     // A handler runs.
    bool is_open_ended_ = false;
    bool is_lingering_ = false;
    bool expects_continue_ = false;
    bool is_answered_ = false;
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
        std::function<Task<>(HttpExchange&, int socket, Channel&, std::string input)> serve_http2 = {};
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
    friend class HttpExchange;

    HttpExchange* next_to_evict();  // Null if there is room, or if all requests are welcome.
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
    std::map<int, std::unique_ptr<HttpExchange>> connections_;  // By socket.
};

}  // namespace sandstore
