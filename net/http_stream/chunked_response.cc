// HttpExchange: response bodies whose length is not known in advance (RFC 9112, section 7.1).
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "net/http_stream/http_door.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr int kKeepAliveIdleS = 30;
constexpr int kKeepAliveIntervalS = 10;
constexpr int kKeepAliveProbes = 3;

}  // namespace

// Such a response may be silent for days, and a client whose machine is gone must not keep its connection.
void HttpExchange::detect_dead_client() const {
    const int on = 1;
    setsockopt(socket_, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
    setsockopt(socket_, IPPROTO_TCP, TCP_KEEPIDLE, &kKeepAliveIdleS, sizeof(kKeepAliveIdleS));
    setsockopt(socket_, IPPROTO_TCP, TCP_KEEPINTVL, &kKeepAliveIntervalS, sizeof(kKeepAliveIntervalS));
    setsockopt(socket_, IPPROTO_TCP, TCP_KEEPCNT, &kKeepAliveProbes, sizeof(kKeepAliveProbes));
}

Task<> HttpExchange::send_chunk(std::string bytes) {
    if (bytes.empty()) unsent_ = 0;
    return write(Payload(str_cat(str_format("%zx\r\n", bytes.size()), bytes, "\r\n")));
}

}  // namespace sandstore
