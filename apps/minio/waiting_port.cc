#include "apps/minio/waiting_port.h"

#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <string_view>
#include <utility>

#include "apps/gateways/drive_membership.h"
#include "net/http/http_words.h"
#include "runtime/text.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/words.h"
#include "services/s3/protocol/xml.h"

namespace sandstore {
namespace {

constexpr size_t kWaitingCallersMax = 256;
constexpr size_t kWaitingRequestBytesMax = 16 << 10;
constexpr uint64_t kWaitingCallerUs = 3'000'000;
constexpr char kTlsHandshakeByte = 0x16;
constexpr std::string_view kEndOfHead = "\r\n\r\n";

// Returns nothing while the request is incomplete. Only a greeting's body is awaited.
std::optional<std::string> waiting_response(std::string_view request, const std::string& reason,
                                            const WaitingPort::AnswerGreeting& answer) {
    const size_t end = request.find(kEndOfHead);
    if (end == std::string_view::npos) return std::nullopt;
    int code = 503;
    std::string body = s3::XmlWriter("Error").add("Code", "ServiceUnavailable").add("Message", reason).finish();
    // A liveness probe that fails would have this host restarted while it waits for the others.
    std::string_view line = request;
    const std::string_view method = s3::take_until(&line, " "), path = line.substr(0, line.find_first_of(" ?"));
    if ((method == "GET" || method == "HEAD") && (path == "/minio/health/live" || path == "/livez")) {
        code = 200;
        body.clear();
    }
    if (answer && request.starts_with(str_cat("POST ", kHostGreetingPath, " "))) {
        constexpr std::string_view kLength = "\r\ncontent-length:";
        const std::string head = lower_case(request.substr(0, end));
        const size_t at = head.find(kLength);
        const size_t length = at == std::string::npos ? 0 : std::strtoul(&head[at + kLength.size()], nullptr, 10);
        const std::string_view sent = request.substr(end + kEndOfHead.size());
        if (sent.size() < length && length <= kGreetingBytesMax) return std::nullopt;
        std::optional<std::string> greeting = answer(sent);
        code = greeting ? 200 : kGreetingRefused;
        body = std::move(greeting).value_or("");
    }
    return str_cat("HTTP/1.1 ", code, " ", http_reason(code), "\r\nServer: Sandstore\r\nRetry-After: 1\r\n",
                   "Connection: close\r\nContent-Length: ", body.size(), kEndOfHead,
                   request.starts_with("HEAD ") ? "" : body);
}

}  // namespace

void WaitingPort::add(FileDescriptor connection, uint64_t now_us) {
    if (callers_.size() == kWaitingCallersMax) callers_.pop_front();
    callers_.push_back({std::move(connection), now_us + kWaitingCallerUs});
}

void WaitingPort::watch(std::vector<pollfd>* watched) const {
    for (const Caller& caller : callers_) watched->push_back({caller.socket.number(), POLLIN, 0});
}

void WaitingPort::serve(const std::string& reason, const AnswerGreeting& answer, uint64_t now_us) {
    for (Caller& caller : callers_) {
        if (now_us > caller.until_us || !serve_caller(&caller, reason, answer)) caller.socket = FileDescriptor();
    }
    std::erase_if(callers_, [](const Caller& caller) { return !caller.socket.open(); });
}

// Returns whether the connection stays open. Closing it with unread bytes would destroy the response.
bool WaitingPort::serve_caller(Caller* caller, const std::string& reason, const AnswerGreeting& answer) {
    std::array<char, kWaitingRequestBytesMax> buffer;
    const ssize_t bytes = ::recv(caller->socket.number(), buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (bytes <= 0) return bytes < 0 && errno == EAGAIN;
    if (caller->is_answered) return true;
    caller->received.append(buffer.data(), static_cast<size_t>(bytes));
    const std::optional<std::string> response = waiting_response(caller->received, reason, answer);
    if (!response) return caller->received[0] != kTlsHandshakeByte && caller->received.size() < kWaitingRequestBytesMax;
    ::send(caller->socket.number(), response->data(), response->size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    ::shutdown(caller->socket.number(), SHUT_WR);
    caller->is_answered = true;
    return true;
}

}  // namespace sandstore
