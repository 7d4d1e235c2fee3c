// HttpConnection: response bodies whose length is not known in advance (RFC 9112, section 7.1).
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "net/http_stream/http_door.h"
#include "runtime/request_trace.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr int kKeepAliveIdleS = 30;
constexpr int kKeepAliveIntervalS = 10;
constexpr int kKeepAliveProbes = 3;

}  // namespace

// Such a response may be silent for days, and a client whose machine is gone must not keep its connection.
void HttpConnection::detect_dead_client() const {
    const int on = 1;
    setsockopt(socket_, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
    setsockopt(socket_, IPPROTO_TCP, TCP_KEEPIDLE, &kKeepAliveIdleS, sizeof(kKeepAliveIdleS));
    setsockopt(socket_, IPPROTO_TCP, TCP_KEEPINTVL, &kKeepAliveIntervalS, sizeof(kKeepAliveIntervalS));
    setsockopt(socket_, IPPROTO_TCP, TCP_KEEPCNT, &kKeepAliveProbes, sizeof(kKeepAliveProbes));
}

Task<> HttpConnection::begin_stream(std::string_view headers) {
    constexpr int kStreamCode = 200;
    unsent_ = 1;
    const char* framing = head().accepts_chunks ? "Transfer-Encoding: chunked\r\n\r\n" : "\r\n";
    return write(Payload(begin_head(kStreamCode, headers) + framing));
}

Task<> HttpConnection::send_streamed(std::string_view text, bool is_last) {
    if (is_last) unsent_ = 0;
    if (trace_ != nullptr) trace_->record.sent_bytes += text.size();
    if (!head().accepts_chunks) return write(Payload::copy_of(text));
    if (text.empty()) return write(Payload::copy_of("0\r\n\r\n"));
    return write(Payload(str_cat(str_format("%zx\r\n", text.size()), text, is_last ? "\r\n0\r\n\r\n" : "\r\n")));
}

}  // namespace sandstore
