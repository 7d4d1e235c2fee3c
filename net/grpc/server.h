// A gRPC server for the HTTP/2 connections of an HttpDoor, on libnghttp2 and the event loop. Each call is a coroutine,
// which is destroyed when its client cancels it or its deadline passes. Messages are bytes. Requests may use gzip.
#pragma once

#include <functional>
#include <set>

#include "net/grpc/refusal_log.h"
#include "net/grpc/stream.h"

namespace sandstore::grpc {

// It must outlive the HttpDoor.
class Server {
 public:
    using Handler = std::function<Task<>(Stream&)>;  // Returning without Stream::finish() gives the status OK.

    // The buffers of the calls are charged to `memory_use`.
    Server(Dispatcher& dispatcher, MemoryUse memory_use, Handler handler)
        : memory_use_(memory_use), handler_(std::move(handler)), refusals_(dispatcher) {}

    Task<> serve(HttpConnection& exchange, int socket, Channel& channel,
                 std::string input);  // For Options::serve_http2.
    void drain();  // Sends GOAWAY: calls in progress continue, and clients take new ones to another node.

 private:
    friend class Connection;
    friend class Stream;

    static constexpr size_t kReadBytes = 64 << 10;

    const MemoryUse memory_use_;
    const Handler handler_;
    RefusalLog refusals_;
    std::string buffer_ = std::string(kReadBytes, '\0');  // All connections read into it.
    size_t unreserved_bytes_ = 0;                         // Of large messages that wait for their handlers.
    std::set<Connection*> connections_;
    bool is_draining_ = false;
};

}  // namespace sandstore::grpc
