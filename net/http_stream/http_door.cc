#include "net/http_stream/http_door.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <strings.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <optional>

#include "net/address.h"
#include "net/http/http_words.h"
#include "runtime/io_pool.h"
#include "runtime/loop_scheduler.h"
#include "runtime/node_addresses.h"
#include "runtime/request_trace.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kReadBytes = 64 << 10;
constexpr size_t kTurnBytes = 256 << 10;    // Then the other connections have their turn, and the actors.
constexpr size_t kRequestBytes = 16 << 10;  // What a request counts for in that.
constexpr size_t kPiecesPerWrite = 64;
constexpr uint64_t kLingerUs = 5'000'000;
constexpr uint64_t kEvictAfterUs = 100'000;  // A new connection has this long to send its request.
// At a shutdown: how long an active client has for its next request, and a request for its authentication.
constexpr uint64_t kNextRequestUs = 250'000, kUnwelcomeAtStopUs = 2'000'000;
constexpr uint64_t kStalledAtStopUs = 5'000'000;  // A client that neither sends nor reads delays no shutdown longer.
constexpr int kNoContent = 204, kNotModified = 304, kBadRequest = 400, kHeadTooLarge = 431;

std::string_view api_of(LoopService service) {
    if (service == LoopService::kS3) return "s3";
    if (service == LoopService::kSearch) return "search";
    return service == LoopService::kEtcd ? "etcd" : "http";
}

// Adds to a request's record what its front end has left open.
class ExchangeTrace {
 public:
    ExchangeTrace(HttpExchange& exchange, LoopService service, RequestTrace** slot, const bool* is_open_ended)
        : exchange_(exchange),
          trace_(api_of(service), exchange.head().header("traceparent")),
          slot_(slot),
          is_open_ended_(is_open_ended) {
        *slot_ = &trace_;
        if (!trace_.record.traceparent.empty()) trace_.record.tracestate = exchange.head().header("tracestate");
    }
    ExchangeTrace(const ExchangeTrace&) = delete;
    ~ExchangeTrace() {
        *slot_ = nullptr;
        RequestRecord& record = trace_.record;
        record.is_open_ended |= *is_open_ended_;
        if (!trace_.is_wanted()) return;
        const RequestHead& head = exchange_.head();
        record.method = head.method;
        record.is_internal = head.header("user-agent").starts_with("Sandstore/");
        // A target that is no path may have a password, as in http://user:password@host/.
        if (record.path.empty() && head.target.starts_with('/')) record.path = head.path();
        if (record.address.empty()) record.address = exchange_.client_address(head);
    }

 private:
    HttpExchange& exchange_;
    RequestTrace trace_;
    RequestTrace** const slot_;
    const bool* const is_open_ended_;
};

}  // namespace

// --- Connections

HttpDoor::HttpDoor(event_base* base, PortHost& host, Options options, Handler handler)
    : net_(base, host),
      options_(std::move(options)),
      handler_(std::move(handler)),
      listener_(net_, std::bind_front(&HttpDoor::on_accept, this), options_.accepted_below),
      buffer_(kReadBytes, '\0'),
      remove_timer_(base, [this] { remove_ended(); }) {
    listener_.set_wait([this] { return wait_for_room_us(); });
}

HttpConnection* HttpDoor::next_to_evict() {
    remove_ended();
    if (connections_.size() < options_.connections_max) return nullptr;
    const auto idlest = std::ranges::min_element(connections_, {}, [](const auto& entry) {
        return entry.second->idle_since_us_ == 0 ? UINT64_MAX : entry.second->idle_since_us_;
    });
    return idlest->second->idle_since_us_ == 0 ? nullptr : idlest->second.get();
}

// Further connections wait in the system's queue, so that a flood of them cannot evict a probe before it is read.
uint64_t HttpDoor::wait_for_room_us() {
    const HttpConnection* idlest = next_to_evict();
    const uint64_t due_us = idlest == nullptr ? 0 : idlest->accepted_us_ + kEvictAfterUs;
    return due_us - std::min(due_us, net_.host.now_us());
}

void HttpDoor::on_accept(int socket, std::string remote) {
    if (const HttpConnection* idlest = next_to_evict()) {
        net_.count_refused("idle_http_connection");
        connections_.erase(connections_.find(idlest->socket_));
    } else if (connections_.size() >= options_.connections_max) {
        net_.count_refused("too_many_http_connections");
        ::close(socket);
        return;
    }
    connections_.emplace(socket, std::make_unique<HttpConnection>(*this, socket, std::move(remote)));
}

void HttpDoor::stop_accepting() {
    listener_.accept_waiting();
    listener_.close();
    is_draining_ = true;
    if (options_.drain_http2) options_.drain_http2();
}

bool HttpDoor::is_busy() const {
    return std::ranges::any_of(connections_, [now_us = net_.host.now_us()](const auto& entry) {
        const HttpConnection& exchange = *entry.second;
        if (exchange.task_->is_done() || exchange.is_open_ended_ || exchange.is_lingering_) return false;
        if (exchange.awaited_events_ != 0 && now_us > exchange.awaited_since_us_ + kStalledAtStopUs) return false;
        const uint64_t patience_us = exchange.is_serving_ ? kUnwelcomeAtStopUs : kNextRequestUs;
        return exchange.idle_since_us_ == 0 || now_us < exchange.idle_since_us_ + patience_us;
    });
}

void HttpDoor::drain() {
    listener_.close();
    is_draining_ = true;
    remove_ended();
    std::erase_if(connections_, [](const auto& entry) {
        const HttpConnection& exchange = *entry.second;
        return exchange.parser_ && !exchange.parser_->has_head() && exchange.input_.empty();
    });
}

void HttpDoor::close_connections() {
    ended_.clear();
    connections_.clear();
}

void HttpDoor::remove_ended() {
    for (const int socket : std::exchange(ended_, {})) connections_.erase(socket);
}

HttpConnection::HttpConnection(HttpDoor& door, int socket, std::string remote)
    : door_(door),
      socket_(socket),
      remote_(std::move(remote)),
      accepted_us_(door.net_.host.now_us()),
      timer_(door.net_.base, [this] { wake(false); }) {
    const int on = 1;
    setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    // The kernel would buffer megabytes for each slow reader, which cgroup v2 counts against the node's limit.
    constexpr uint64_t kConnectionsShareWithLargeBuffers = 64;
    const NodeMemory& memory = node_memory();
    if (memory.prefers_small_buffers() ||
        memory.used(MemoryUse::kConnections) >
            memory.share(MemoryUse::kConnections) / kConnectionsShareWithLargeBuffers) {
        const int unsent_bytes_max = kHttpConnectionBytes;
        setsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_bytes_max, sizeof(unsent_bytes_max));
    }
    Security* security = door.options_.security.get();
    channel_ = security ? security->open(socket, Security::Side::kAcceptedHttp) : std::make_unique<Channel>(socket);
    if (door.options_.prepare_channel) door.options_.prepare_channel(*channel_);
    const auto on_event = [](int, short events, void* self) {
        auto& exchange = *static_cast<HttpConnection*>(self);
        if ((events & exchange.awaited_events_) != 0) return exchange.wake(true);
        event_del(exchange.readable_.get());  // Only now: most clients are silent until they have their answer.
    };
    readable_.reset(event_new(door.net_.base, socket, EV_READ | EV_PERSIST, on_event, this));
    writable_.reset(event_new(door.net_.base, socket, EV_WRITE, on_event, this));
    const WorkClassScope scope({door.options_.service});
    task_.emplace(serve());
}

HttpConnection::~HttpConnection() {
    task_.reset();
    end_request();
    readable_.reset();
    writable_.reset();
    channel_.reset();
    ::close(socket_);
}

// --- Requests

Task<> HttpConnection::serve() {
    std::optional<ExchangeTrace> traced;
    const auto note_problem = [this](const char* problem) {
        if (trace_ != nullptr && trace_->record.message.empty()) trace_->record.message = problem;
    };
    try {
        idle_since_us_ = accepted_us_;
        patience_us_ = door_.options_.unwelcome_patience_us;
        if (door_.proxies) co_await read_proxy_header();
        co_await greet();
        const bool is_http2 = co_await read_http2_preface();
        is_serving_ = is_http2;
        if (is_http2) co_await door_.options_.serve_http2(*this, socket_, *channel_, std::move(input_));
        for (bool goes_on = !is_http2; goes_on;) {
            goes_on = co_await read_head();
            if (!goes_on) break;
            idle_since_us_ = door_.net_.host.now_us();
            patience_us_ = door_.options_.unwelcome_patience_us;
            is_serving_ = true;
            if (RequestSink::current() != nullptr)
                traced.emplace(*this, door_.options_.service, &trace_, &is_open_ended_);
            co_await await_loop_turn();
            if (door_.on_request) door_.on_request(*this);
            co_await door_.handler_(*this);
            traced.reset();
            current_work_class = {door_.options_.service};
            is_serving_ = is_open_ended_ = false;
            end_request();
            patience_us_ = door_.options_.patience_us;
            goes_on = is_answered_ && unsent_ == 0 && head().keep_alive;
        }
        co_await linger();
    } catch (const ConnectionLost& lost) {
        note_problem(lost.what());
        door_.net_.log(LogLevel::kDebug, "HTTP connection closed", {{"from", remote_}, {"error", lost.what()}});
    } catch (const std::exception& fault) {
        note_problem(fault.what());
        door_.net_.log(LogLevel::kError, "HTTP connection failed", {{"from", remote_}, {"error", fault.what()}});
    }
    door_.ended_.push_back(socket_);
    door_.remove_timer_.start_us(0);
}

event_base* HttpConnection::loop() const {
    return door_.net_.base;
}

std::string HttpConnection::address_for_client(const std::string& address, const RequestHead& request) const {
    constexpr std::string_view kMappedIpv4 = "[::ffff:";
    if (!is_machine_local(address) || is_machine_local(request.header("host"))) return address;
    SocketAddress own{.length = sizeof(sockaddr_storage)};
    if (getsockname(socket_, reinterpret_cast<sockaddr*>(&own.storage), &own.length) != 0) return address;
    std::string host = to_string(own);
    host.erase(host.rfind(':'));
    if (host.starts_with(kMappedIpv4)) host = host.substr(kMappedIpv4.size(), host.size() - kMappedIpv4.size() - 1);
    const std::string reached = host + address.substr(address.rfind(':'));
    return is_machine_local(reached) ? address : reached;
}

void HttpConnection::welcome() {
    if (idle_since_us_ == 0) return;
    if (quota_ != nullptr) {
        if (quota_->used >= quota_->max) throw QuotaExhausted();
        ++quota_->used;
    }
    idle_since_us_ = 0;
    patience_us_ = door_.options_.patience_us;
}

void HttpConnection::end_request() {
    if (quota_ != nullptr && idle_since_us_ == 0) --quota_->used;
    idle_since_us_ = door_.net_.host.now_us();
    quota_ = nullptr;
    held_memory_ = {};
    slow_memory_.end_wait();
    headers_ = {};
    pacer_ = nullptr;
    console_caller_.reset();
}

Task<> HttpConnection::greet() {
    if (!channel_->secure()) co_return;
    Channel::Greeting step = Channel::Greeting::kReading;
    const std::function<void()> handshake = [&] { step = channel_->greet(); };
    while (step != Channel::Greeting::kDone) {
        const short events = step == Channel::Greeting::kReading ? EV_READ : EV_WRITE;
        co_await wait(events);
        co_await run_io_job(handshake);
        if (step == Channel::Greeting::kFailed) throw ConnectionLost(channel_->problem());
    }
}

Task<bool> HttpConnection::read_http2_preface() {
    constexpr std::string_view kStart = "PRI * HTTP/2";
    if (!door_.options_.serve_http2) co_return false;
    parser_.emplace();
    for (bool has_more = true; has_more && kStart.starts_with(input_);) has_more = co_await receive();
    if (!input_.starts_with(kStart)) parser_.reset();
    co_return parser_.has_value();
}

Task<bool> HttpConnection::read_head() {
    bool has_deadline = !parser_;  // A head has one, however slowly it arrives.
    parser_.emplace();
    is_answered_ = false;
    bytes_in_turn_ += kRequestBytes;
    if (input_.empty() && input_.capacity() > kRequestBytes) input_.shrink_to_fit();
    RequestParser::Result result = parse(nullptr);
    while (result == RequestParser::Result::kGood && !parser_->has_head()) {
        if (!input_.empty() && !std::exchange(has_deadline, true)) patience_us_ = door_.options_.unwelcome_patience_us;
        const bool has_more = co_await receive();
        if (!has_more) co_return false;
        result = parse(nullptr);
    }
    if (result == RequestParser::Result::kGood) {
        expects_continue_ = strcasecmp(value_in(head().headers, "expect").data(), "100-continue") == 0;
        co_return true;
    }
    head().keep_alive = false;
    const int code = result == RequestParser::Result::kBad ? kBadRequest : kHeadTooLarge;
    std::optional<ExchangeTrace> traced;
    if (RequestSink::current() != nullptr) traced.emplace(*this, door_.options_.service, &trace_, &is_open_ended_);
    if (traced) trace_->record.message = code == kBadRequest ? "malformed HTTP request" : "the headers are too large";
    if (door_.options_.refuse_malformed) {
        co_await door_.options_.refuse_malformed(*this, code);
    } else {
        co_await answer(code, "", 0, Payload());
    }
    co_return false;
}

RequestParser::Result HttpConnection::parse(std::string* body) {
    std::string_view rest = input_;
    const RequestParser::Result result = parser_->feed(&rest, body);
    input_.erase(0, input_.size() - rest.size());
    return result;
}

Task<std::string> HttpConnection::read() {
    if (std::exchange(expects_continue_, false)) co_await write(Payload::copy_of("HTTP/1.1 100 Continue\r\n\r\n"));
    std::string body;
    while (true) {
        if (parse(&body) != RequestParser::Result::kGood) throw ConnectionLost("malformed chunked request body");
        if (trace_ != nullptr) trace_->record.received_bytes += body.size();
        if (pacer_ && !body.empty()) co_await pace(body.size());
        if (!body.empty() || parser_->is_done()) co_return body;
        const bool has_more = co_await receive();
        if (!has_more) throw ConnectionLost("the request body is truncated");
    }
}

Task<std::optional<std::string>> HttpConnection::read_all(size_t bytes_max) {
    std::string body;
    while (std::max<uint64_t>(body.size(), head().content_length.value_or(0)) <= bytes_max) {
        if (parser_->is_done()) co_return body;
        const std::string more = co_await read();
        body += more;
    }
    co_return std::nullopt;
}

std::string HttpConnection::begin_head(int code, std::string_view headers) {
    is_answered_ = true;
    if (door_.is_draining_) head().keep_alive = false;
    // A body that nobody wanted must not become the next request.
    if (std::string unwanted; head().keep_alive) {
        head().keep_alive =
            parse(&unwanted) == RequestParser::Result::kGood && parser_->is_done() && !expects_continue_;
    }
    if (trace_ != nullptr) trace_->record.status = code;
    const bool sends_id = trace_ != nullptr && !trace_->has_own_id;
    const RequestTrace::Id id = sends_id ? trace_->id() : RequestTrace::Id();
    return str_cat("HTTP/1.1 ", code, " ", http_reason(code), "\r\nDate: ", http_date(door_.net_.host.wall_us()),
                   sends_id ? "\r\nX-Request-Id: " : "", id.data(), "\r\n", headers_, headers,
                   head().keep_alive ? "" : "Connection: close\r\n");
}

Task<> HttpConnection::answer(int code, std::string_view headers, uint64_t length, Payload first) {
    std::string text = begin_head(code, headers);
    const bool has_length = code != kNoContent && code != kNotModified;
    if (has_length) str_append(&text, "Content-Length: ", length, "\r\n");
    Payload bytes(std::move(text += "\r\n"));
    if (!has_length || head().method == "HEAD") return write(std::move(bytes));
    unsent_ = length - first.size();
    return write_body(std::move(bytes), std::move(first));
}

Task<> HttpConnection::send(Payload more) {
    unsent_ -= more.size();
    return write_body(Payload(), std::move(more));
}

Task<> HttpExchange::pace(uint64_t bytes) {
    while (pacer_ && bytes > 0) {
        const Slice slice = pacer_(bytes);
        bytes -= slice.bytes;
        if (slice.delay_us == 0) continue;
        const RequestWait limited(TimeUse::kLimit);
        co_await sleep(slice.delay_us);
    }
}

Task<> HttpConnection::write_body(Payload head, Payload body) {
    if (trace_ != nullptr) trace_->record.sent_bytes += body.size();
    if (pacer_ && !body.empty()) {
        const Slice slice = pacer_(body.size());
        if (slice.bytes < body.size() || slice.delay_us != 0)
            return write_paced(std::move(head), std::move(body), slice);
    }
    head.append(std::move(body));
    return write(std::move(head));
}

Task<> HttpConnection::write_paced(Payload head, Payload body, Slice first) {
    co_await write(std::move(head));
    for (Slice slice = first;; slice = pacer_(body.size())) {
        if (slice.delay_us != 0) {
            const RequestWait limited(TimeUse::kLimit);
            co_await sleep_on(door_.net_.base, slice.delay_us);
        }
        co_await write(body.slice(0, slice.bytes));
        if (slice.bytes == body.size()) break;
        body = body.slice(slice.bytes, body.size() - slice.bytes);
    }
}

// A socket that is closed while more comes resets the connection, and the client loses the answer with it.
Task<> HttpConnection::linger() {
    const std::function<void()> end_sending = [this] {
        channel_->say_goodbye();
        ::shutdown(socket_, SHUT_WR);
        channel_ = std::make_unique<Channel>(socket_);  // What still arrives is dropped, and needs no TLS.
    };
    if (channel_->secure()) {
        co_await run_io_job(end_sending);
    } else {
        end_sending();
    }
    is_lingering_ = true;
    idle_since_us_ = door_.net_.host.now_us();
    for (bool has_more = true; has_more && door_.net_.host.now_us() < idle_since_us_ + kLingerUs;) {
        input_.clear();
        patience_us_ = kLingerUs;
        has_more = co_await receive();
    }
}

// --- The socket

void HttpConnection::demand_client() const {
    pollfd ended{socket_, POLLRDHUP, 0};
    if (poll(&ended, 1, 0) > 0) throw ConnectionLost("the client disconnected");
}

Task<bool> HttpConnection::receive() {
    const bool pauses = bytes_in_turn_ >= kTurnBytes || !parser_->has_head();
    if (parser_->has_head() && (pauses || head().content_length > kBulkBytes)) current_work_class.is_bulk = true;
    if (pauses && !channel_->has_unread()) co_await wait(EV_READ);
    while (true) {
        // Who has not said yet who they are gets little memory.
        const iovec area{door_.buffer_.data(),
                         parser_->has_head() && !node_memory().prefers_small_buffers() ? kReadBytes : kRequestBytes};
        const ssize_t n = channel_->read({&area, 1});
        if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR)) co_return false;
        if (n > 0) {
            input_.append(door_.buffer_, 0, static_cast<size_t>(n));
            note_moved(static_cast<size_t>(n));
            if (parser_->has_head()) co_await yield_if_slice_is_over();
            co_return true;
        }
        if (errno == EAGAIN) co_await wait(EV_READ);
    }
}

Task<> HttpConnection::write(Payload bytes) {
    if (trace_ != nullptr) trace_->is_complete = false;
    if (bytes.size() + unsent_ >= kBulkBytes) co_return co_await write_bulk(std::exchange(bytes, {}));
    std::vector<iovec> pieces;
    while (!bytes.empty()) {
        if (bytes_in_turn_ >= kTurnBytes) co_await wait(0);
        pieces.clear();
        for (const Payload::Piece& piece : bytes.pieces().first(std::min(bytes.pieces().size(), kPiecesPerWrite))) {
            pieces.push_back({const_cast<char*>(piece.bytes.data()), piece.bytes.size()});
        }
        const ssize_t n = channel_->write(pieces);
        if (n >= 0) {
            bytes = bytes.slice(static_cast<size_t>(n), bytes.size() - static_cast<size_t>(n));
            note_moved(static_cast<size_t>(n));
        } else if (errno == EAGAIN) {
            co_await wait(EV_WRITE);
        } else if (errno != EINTR) {
            throw ConnectionLost("the client disconnected");
        }
    }
    slow_memory_.end_wait();
    if (trace_ != nullptr) trace_->is_complete = is_answered_ && unsent_ == 0;
}

void HttpConnection::note_moved(size_t bytes) {
    const HttpDoor::Options& options = door_.options_;
    bytes_in_turn_ += bytes;
    if (!parser_->has_head()) return;
    const uint64_t limit_us = idle_since_us_ == 0 ? options.patience_us : options.unwelcome_patience_us;
    patience_us_ = std::min(limit_us, patience_us_ + bytes * 1'000'000 / options.bytes_per_s_min);
}

size_t HttpConnection::unacknowledged_bytes() const {
    int bytes = 0;
    ioctl(socket_, SIOCOUTQ, &bytes);
    return static_cast<size_t>(bytes);
}

// Without events: for the loop's next turn.
Task<> HttpConnection::wait(short events) {
    const auto [use, held_bytes] = held_memory_;
    bytes_in_turn_ = 0;
    awaited_since_us_ = door_.net_.host.now_us();
    std::optional<size_t> queued_bytes;
    while (true) {
        std::optional<RequestWait> for_client;
        if (trace_ != nullptr && events != 0) for_client.emplace(TimeUse::kClient);
        const Awaited<bool> woken;
        const uint64_t since_us = door_.net_.host.now_us();
        const uint64_t timeout_us = held_bytes != 0 ? std::min(patience_us_, SlowClientMemory::kCheckUs) : patience_us_;
        on_wake_ = woken.callback();
        awaited_events_ = events;
        if (events != 0) event_add((events == EV_READ ? readable_ : writable_).get(), nullptr);
        timer_.start_us(events == 0 ? 0 : timeout_us);
        const bool in_time = co_await woken;
        if (events == 0) break;
        if (!in_time && timeout_us == patience_us_) throw ConnectionLost("timeout: the client is too slow");
        patience_us_ -= std::min(patience_us_, door_.net_.host.now_us() - since_us);
        if (in_time) break;
        const size_t now_queued = unacknowledged_bytes();
        const bool has_moved = std::exchange(queued_bytes, now_queued) != now_queued;
        if (!slow_memory_.may_wait(use, events == EV_WRITE ? held_bytes : 0, has_moved)) {
            door_.net_.count_refused("stalled_client");
            throw ConnectionLost("the client has stalled, and other requests need its memory");
        }
    }
    // A small request is read before it is queued, or each poll would report its socket again.
    if (events != EV_READ || current_work_class.is_bulk) co_await await_loop_turn();
}

void HttpConnection::wake(bool in_time) {
    awaited_events_ = 0;
    timer_.stop();
    std::exchange(on_wake_, nullptr)(in_time);
}

}  // namespace sandstore
