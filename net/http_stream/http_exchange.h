// One HTTP request and its response, as a handler sees them. HttpConnection (http_door.h) implements this on a socket,
// and the simulator in memory.
#pragma once

#include <functional>
#include <stdexcept>

#include "net/channel.h"
#include "net/http_stream/request_parser.h"
#include "runtime/node_memory.h"
#include "runtime/payload.h"
#include "runtime/task.h"

namespace sandstore {

class RequestTrace;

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

// The caller of a request that the web console's API has authenticated and passes on to another front end.
struct ConsoleCaller {
    std::string access_key;     // Empty: the request needs none.
    std::string route;          // For the audit log.
    uint64_t shared_at_us = 0;  // When its share link was created, by the wall clock. 0: it has none.
    uint64_t session = 0;       // Guest::session
};

// Whatever waits may throw ConnectionLost.
class HttpExchange {
 public:
    virtual ~HttpExchange() = default;

    virtual RequestHead& head() = 0;
    virtual const std::string& remote() const = 0;
    // The address (host:port) of the client that sent `request`. It is remote() unless that is a trusted proxy.
    virtual std::string client_address(const RequestHead& request) const = 0;
    // Whether that client uses TLS. It is is_secure() unless a trusted proxy reports otherwise.
    virtual bool is_client_secure(const RequestHead&) const { return is_secure(); }
    // A node's `address` (host:port) for this client. If only this machine could use it, and the client is elsewhere,
    // it gets the host that the client has connected to. A client of a forwarded port counts as local by its Host.
    virtual std::string address_for_client(const std::string& address, const RequestHead& request) const = 0;
    virtual bool is_secure() const = 0;
    virtual const PeerIdentity& peer() const = 0;  // Empty unless the port asks for certificates.
    virtual Task<> sleep(uint64_t delay_us) = 0;
    // Null unless set_console_caller() was called for this request.
    const ConsoleCaller* console_caller() const { return console_caller_ ? &*console_caller_ : nullptr; }
    void set_console_caller(ConsoleCaller caller) { console_caller_ = std::move(caller); }

    // Until this is said of a request, it may be ended to make room for another connection, as if that were idle.
    virtual void welcome() = 0;
    // The response lasts until the client leaves, and the client resumes it elsewhere. A shutdown does not wait for it.
    void set_open_ended() { is_open_ended_ = true; }
    // For this request: the quota that welcome() charges, and header lines for its response. Both must outlive it.
    void set_quota(RequestQuota* quota) { quota_ = quota; }
    void set_headers(std::string_view lines) { headers_ = lines; }
    // Declares the memory that this request holds, which must not keep others waiting while its client stalls
    // (SlowClientMemory). An upload declares none, because it could not be resumed.
    void set_memory(MemoryUse use, uint64_t bytes) { held_memory_ = {use, bytes}; }
    SlowClientMemory& slow_memory() { return slow_memory_; }
    virtual void demand_client() const = 0;  // For long work that neither reads nor sends: it still waits.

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
    virtual Task<std::string> read() = 0;
    // As read(), but into `buffer`, which must not be empty, and without a copy. Returns the number of bytes. They are
    // first passed to `process`, which may run on an I/O thread, and whose exception is thrown here.
    using Processor = std::function<void(std::span<char>)>;
    virtual Task<size_t> read_into(std::span<char> buffer, const Processor& process) = 0;
    // The whole body, or nothing if it exceeds `bytes_max`. An announced length is refused before anything is read.
    virtual Task<std::optional<std::string>> read_all(size_t bytes_max) = 0;
    // `headers`: lines, each with its end. The body has `length` bytes, which begin with `first`; it is left out where
    // HTTP has none. One that stays shorter ends the connection, so that the client knows.
    virtual Task<> answer(int code, std::string_view headers, uint64_t length, Payload first) = 0;
    virtual Task<> send(Payload more) = 0;
    // Turns on TCP keepalive, so that demand_client() notices a vanished client.
    virtual void detect_dead_client() const = 0;
    // Begins a 200 response whose length is not known yet. An HTTP/1.0 client finds its end by the connection closing.
    virtual Task<> begin_stream(std::string_view headers) = 0;
    // Sends more of that response, which may be empty only if it is the last. Without `is_last` on one piece, the
    // connection is closed.
    virtual Task<> send_streamed(std::string_view text, bool is_last) = 0;
    bool is_answered() const { return is_answered_; }
    // Of the request in progress (runtime/request_trace.h). Null without a request log, and for HTTP/2.
    RequestTrace* trace() const { return trace_; }

 protected:
    RequestTrace* trace_ = nullptr;
    Pacer pacer_;
    std::optional<ConsoleCaller> console_caller_;
    RequestQuota* quota_ = nullptr;
    std::pair<MemoryUse, uint64_t> held_memory_ = {};
    SlowClientMemory slow_memory_;
    std::string_view headers_;
    bool is_open_ended_ = false;
    bool is_answered_ = false;
};

}  // namespace sandstore
