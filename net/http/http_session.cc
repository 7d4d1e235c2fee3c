#include "net/http/http_session.h"

#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>

#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kReadBytes = 4 << 10;
constexpr int kBadRequest = 400, kLengthRequired = 411, kTooLarge = 413, kHeadTooLarge = 431, kVersion = 505;

}  // namespace

HttpSession::HttpSession(event_base* base, const Limits& limits, uint64_t number, int socket, std::string remote,
                         std::unique_ptr<Channel> channel, uint64_t now_us, HttpSessionOwner& owner)
    : limits_(limits),
      number_(number),
      since_us_(now_us),
      remote_(std::move(remote)),
      owner_(owner),
      socket_(socket),
      channel_(std::move(channel)),
      read_event_(event_new(base, socket, EV_READ | EV_PERSIST, &HttpSession::on_readable, this)),
      write_event_(event_new(base, socket, EV_WRITE, &HttpSession::on_writable, this)),
      timer_(base, [this] { owner_.on_closed(*this); }) {
    event_add(read_event_.get(), nullptr);
    timer_.start_us(limits_.timeout_us);
}

HttpSession::~HttpSession() {
    read_event_.reset();
    write_event_.reset();
    if (!channel_) return;  // Released.
    channel_->say_goodbye();
    channel_.reset();
    ::close(socket_);
}

HttpConnection HttpSession::release() {
    read_event_.reset();
    write_event_.reset();
    return {socket_, remote_, std::move(channel_), first_bytes_};
}

// --- The request

void HttpSession::on_readable(int, short, void* self) {
    HttpSession& session = *static_cast<HttpSession*>(self);
    if (session.state_ == State::kGreeting) return session.greet();
    session.read_some();
}

void HttpSession::greet() {
    switch (channel_->greet()) {
        case Channel::Greeting::kReading:
            return;
        case Channel::Greeting::kWriting:
            event_add(write_event_.get(), nullptr);
            return;
        case Channel::Greeting::kFailed:
            return owner_.on_closed(*this);
        case Channel::Greeting::kDone:
            state_ = State::kReading;
            return read_some();
    }
}

void HttpSession::read_some() {
    do {
        char bytes[kReadBytes];
        const iovec area{bytes, sizeof(bytes)};
        const ssize_t n = channel_->read({&area, 1});
        if (n < 0 && (errno == EAGAIN || errno == EINTR)) return;
        if (n <= 0) return owner_.on_closed(*this);
        if (!take(std::string_view(bytes, static_cast<size_t>(n)))) return;
    } while (channel_->has_unread());
}

bool HttpSession::take(std::string_view bytes) {
    if (!has_target_) {
        first_bytes_ += bytes;
        const size_t space = first_bytes_.find(' ');
        const std::string_view target =
            space == std::string::npos ? "" : std::string_view(first_bytes_).substr(space + 1);
        has_target_ = target.size() >= kTargetPrefixBytes || first_bytes_.find('\n') != std::string::npos;
        if (has_target_ && owner_.on_target(*this, target)) return false;
    }
    if (!has_head_) {
        switch (parser_.feed(&bytes)) {
            case HttpHeadParser::Result::kMore:
                return true;
            case HttpHeadParser::Result::kTooLarge:
                return malformed(kHeadTooLarge, "the request headers are too large");
            case HttpHeadParser::Result::kBad:
                return malformed(kBadRequest, "malformed HTTP request");
            case HttpHeadParser::Result::kDone:
                break;
        }
        has_head_ = true;
        if (head().third != "HTTP/1.1" && head().third != "HTTP/1.0")
            return malformed(kVersion, "unsupported HTTP version; use HTTP/1.1");
        if (head().chunked) return malformed(kLengthRequired, "a request body requires a Content-Length header");
        if (head().content_length.value_or(0) > limits_.body_bytes_max)
            return malformed(kTooLarge,
                             str_cat("the request body is too large (limit ", limits_.body_bytes_max, " bytes)"));
    }
    body_ += bytes.substr(0, head().content_length.value_or(0) - body_.size());  // Nobody waits for a second request.
    if (body_.size() < head().content_length.value_or(0)) return true;
    state_ = State::kWaiting;
    event_del(read_event_.get());
    timer_.stop();
    owner_.on_request(*this);
    return false;
}

bool HttpSession::malformed(int code, std::string_view why) {
    state_ = State::kWaiting;
    event_del(read_event_.get());
    timer_.stop();
    owner_.on_malformed(*this, code, why);
    return false;
}

// --- The answer

void HttpSession::answer(std::string bytes) {
    state_ = State::kAnswering;
    output_ = std::move(bytes);
    write_some();
    // Also when all is written: the owner hears of the end from the loop, never from inside this call.
    event_add(write_event_.get(), nullptr);
    timer_.start_us(limits_.timeout_us);
}

void HttpSession::on_writable(int, short, void* self) {
    HttpSession& session = *static_cast<HttpSession*>(self);
    if (session.state_ == State::kGreeting) return session.greet();
    if (!session.write_some()) return session.owner_.on_closed(session);
    event_add(session.write_event_.get(), nullptr);
}

bool HttpSession::write_some() {
    while (written_ < output_.size()) {
        const iovec rest{output_.data() + written_, output_.size() - written_};
        const ssize_t n = channel_->write({&rest, 1});
        if (n < 0 && errno == EINTR) continue;
        if (n < 0) return errno == EAGAIN;
        written_ += static_cast<size_t>(n);
        timer_.start_us(limits_.timeout_us);
    }
    channel_->say_goodbye();
    ::shutdown(socket_, SHUT_WR);
    return false;
}

}  // namespace sandstore
