#include "net/grpc/connection.h"

#include <cerrno>

#include "runtime/check.h"

namespace sandstore::grpc {
namespace {

constexpr uint32_t kStreamsMax = 16'384;
constexpr uint32_t kStreamWindowBytes = 256 << 10;
constexpr int32_t kConnectionWindowBytes = 16 << 20;  // It is returned at once; the streams do the accounting.
constexpr size_t kWriteBytes = 32 << 10;
constexpr int kWritesPerTurn = 8;
constexpr uint64_t kSweepUs = 30'000'000;

Connection& connection_at(void* self) {
    return *static_cast<Connection*>(self);
}

std::string_view view_of(const uint8_t* bytes, size_t size) {
    return {reinterpret_cast<const char*>(bytes), size};
}

bool opens_stream(const nghttp2_frame& frame) {
    return frame.hd.type == NGHTTP2_HEADERS && frame.headers.cat == NGHTTP2_HCAT_REQUEST;
}

}  // namespace

Connection::Connection(Server& server, HttpConnection& exchange, int socket, Channel& channel,
                       std::function<void(bool)> on_end)
    : server_(server),
      exchange_(exchange),
      channel_(channel),
      on_end_(std::move(on_end)),
      next_turn_(exchange.loop(), [this] { queue_turn(false); }),
      sweep_timer_(exchange.loop(), [this] { sweep(); }),
      stall_timer_(exchange.loop(), [this] { end_stalled_calls(); }) {
    const auto on_event = [](int, short events, void* self) {
        connection_at(self).queue_turn((events & EV_READ) != 0);
    };
    readable_.reset(event_new(exchange.loop(), socket, EV_READ | EV_PERSIST, on_event, this));
    writable_.reset(event_new(exchange.loop(), socket, EV_WRITE, on_event, this));
    open_session();
    sweep_timer_.start_us(kSweepUs);
    server_.connections_.insert(this);
}

Connection::~Connection() {
    server_.connections_.erase(this);
    go_away();
    flush();
}

void Connection::open_session() {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_option* options = nullptr;
    nghttp2_session* opened = nullptr;
    if (nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&options) == 0) {
        set_callbacks(callbacks);
        nghttp2_option_set_no_auto_window_update(options, 1);
        nghttp2_option_set_no_closed_streams(options, 1);
        // Older Go clients send a URL or a list as :authority, which HTTP forbids. Stream checks the headers instead.
        nghttp2_option_set_no_http_messaging(options, 1);
        // Each cancelled call is a reset, and a client may cancel all its calls at once.
        nghttp2_option_set_stream_reset_rate_limit(options, uint64_t{2} * kStreamsMax, kStreamsMax);
        if (nghttp2_session_server_new2(&opened, callbacks, this, options) == 0) session_.reset(opened);
    }
    nghttp2_option_del(options);
    nghttp2_session_callbacks_del(callbacks);
    SANDSTORE_CHECK(session_ != nullptr, "no memory for an HTTP/2 session");
    const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, kStreamsMax},
                                               {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kStreamWindowBytes},
                                               {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, RequestParser::kHeadBytesMax}};
    nghttp2_submit_settings(session(), NGHTTP2_FLAG_NONE, settings, std::size(settings));
    nghttp2_session_set_local_window_size(session(), NGHTTP2_FLAG_NONE, 0, kConnectionWindowBytes);
}

void Connection::set_callbacks(nghttp2_session_callbacks* callbacks) {
    using Session = nghttp2_session;
    const auto on_begin = [](Session*, const nghttp2_frame* frame, void* self) {
        const int32_t id = frame->hd.stream_id;
        if (opens_stream(*frame)) connection_at(self).streams_.try_emplace(id, connection_at(self), id);
        return 0;
    };
    const auto on_header = [](Session*, const nghttp2_frame* frame, const uint8_t* name, size_t name_bytes,
                              const uint8_t* value, size_t value_bytes, uint8_t, void* self) {
        Stream* stream = opens_stream(*frame) ? connection_at(self).find(frame->hd.stream_id) : nullptr;
        const std::string_view problem =
            stream == nullptr ? "a request cannot have trailers"
                              : stream->add_header(view_of(name, name_bytes), view_of(value, value_bytes));
        if (problem.empty()) return 0;
        connection_at(self).log_refusal(frame->hd.stream_id, problem);
        return int{NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE};
    };
    const auto on_invalid = [](Session*, const nghttp2_frame* frame, int error, void* self) {
        // grpc-go ends every connection with a GOAWAY whose stream ID is invalid.
        connection_at(self).is_client_leaving_ |= frame->hd.type == NGHTTP2_GOAWAY;
        connection_at(self).log_refusal(frame->hd.stream_id, nghttp2_strerror(error));
        return 0;
    };
    const auto on_data = [](Session* session, uint8_t, int32_t id, const uint8_t* bytes, size_t size, void* self) {
        if (Stream* stream = connection_at(self).find(id)) stream->add_input(view_of(bytes, size));
        return nghttp2_session_consume_connection(session, size);
    };
    const auto on_received = [](Session*, const nghttp2_frame* frame, void* self) {
        connection_at(self).on_frame(*frame);
        return 0;
    };
    // A call that has its status is over, even if the client is still sending (RFC 9113, section 8.1).
    const auto on_sent = [](Session* session, const nghttp2_frame* frame, void* self) {
        if (frame->hd.type == NGHTTP2_GOAWAY && frame->goaway.error_code != NGHTTP2_NO_ERROR)
            connection_at(self).log_refusal(0, nghttp2_http2_strerror(frame->goaway.error_code));
        const bool is_last = frame->hd.type == NGHTTP2_HEADERS && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
        if (!is_last || nghttp2_session_get_stream_remote_close(session, frame->hd.stream_id) != 0) return 0;
        return nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_NO_ERROR);
    };
    const auto on_close = [](Session*, int32_t id, uint32_t, void* self) {
        if (Stream* stream = connection_at(self).find(id)) stream->is_closed_ = true;
        connection_at(self).ready_.push_back(id);
        return 0;
    };
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(callbacks, on_invalid);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_received);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_sent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
}

Stream* Connection::find(int32_t id) {
    const auto found = streams_.find(id);
    return found == streams_.end() ? nullptr : &found->second;
}

void Connection::log_refusal(int32_t id, std::string_view reason) {
    if (is_client_leaving_) return;
    const Stream* stream = find(id);
    server_.refusals_.write(exchange_.remote(), stream == nullptr ? "" : stream->head().target, reason);
}

void Connection::on_frame(const nghttp2_frame& frame) {
    Stream* stream = find(frame.hd.stream_id);
    if (stream == nullptr || (frame.hd.type != NGHTTP2_HEADERS && frame.hd.type != NGHTTP2_DATA)) return;
    if (opens_stream(frame) && !stream->charge_memory()) {
        stream->lacks_memory_ = true;
        stream->head_ = {};  // Header compression lets a few bytes stand for large heads.
    }
    stream->has_input_ended_ = (frame.hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    if (ready_.empty() || ready_.back() != stream->id_) ready_.push_back(stream->id_);
}

void Connection::receive(std::string_view bytes) {
    const ssize_t result =
        nghttp2_session_mem_recv(session(), reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
    if (result < 0) log_refusal(0, nghttp2_strerror(static_cast<int>(result)));
    is_broken_ |= result < 0;
    schedule_turn();
}

void Connection::go_away() {
    nghttp2_submit_goaway(session(), NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(session()),
                          NGHTTP2_NO_ERROR, nullptr, 0);
    schedule_turn();
}

// The turn comes after the callbacks that are already due, so the responses of one batch share a write.
void Connection::schedule_turn() {
    if (!is_in_turn_ && output_.empty()) event_active(writable_.get(), EV_WRITE, 0);
}

void Connection::queue_turn(bool is_readable) {
    if (is_readable && std::exchange(is_readable_, true)) event_del(readable_.get());  // Until the turn.
    if (!queued_turn_.is_queued()) queued_turn_.post(work_class_, [this] { turn(std::exchange(is_readable_, false)); });
}

void Connection::turn(bool is_readable) {
    const auto remove_if_closed = [this](int32_t id) {
        const Stream* stream = find(id);
        return stream == nullptr || (stream->is_closed_ && streams_.erase(id) != 0);
    };
    is_in_turn_ = true;
    if (output_.empty() && (is_readable || channel_.has_unread())) read();
    for (const int32_t id : std::exchange(ready_, {})) {
        const WorkClassScope scope(work_class_);
        if (!remove_if_closed(id) && !is_broken_) find(id)->advance();
    }
    if (server_.is_draining_) {
        for (auto& [id, stream] : streams_) {
            if (std::exchange(stream.is_open_ended_, false)) stream.abort(Code::kUnavailable, "the node is stopping");
        }
    }
    flush();
    std::erase_if(ready_, remove_if_closed);
    is_in_turn_ = false;
    const bool wants_write = !output_.empty() || nghttp2_session_want_write(session()) != 0;
    if (is_broken_ || (!wants_write && nghttp2_session_want_read(session()) == 0))
        return std::exchange(on_end_, nullptr)(true);
    // A client that does not read must not be able to queue more responses.
    output_.empty() ? event_add(readable_.get(), nullptr) : event_del(readable_.get());
    if (wants_write) event_add(writable_.get(), nullptr);
    if (!ready_.empty() || (output_.empty() && channel_.has_unread())) next_turn_.start_us(0);
}

void Connection::read() {
    const iovec area{server_.buffer_.data(), server_.buffer_.size()};
    const ssize_t bytes = channel_.read({&area, 1});
    if (bytes > 0) return receive({server_.buffer_.data(), static_cast<size_t>(bytes)});
    is_broken_ |= bytes == 0 || (errno != EAGAIN && errno != EINTR);
}

void Connection::flush() {
    for (int writes = 0; writes < kWritesPerTurn && !is_broken_; ++writes) {
        for (const uint8_t* frame = nullptr; output_.size() < kWriteBytes;) {
            const ssize_t bytes = nghttp2_session_mem_send(session(), &frame);
            is_broken_ |= bytes < 0;
            if (bytes <= 0) break;
            output_ += view_of(frame, static_cast<size_t>(bytes));
        }
        if (output_.empty()) return;
        const iovec piece{output_.data(), output_.size()};
        const ssize_t written = channel_.write({&piece, 1});
        is_broken_ |= written < 0 && errno != EAGAIN && errno != EINTR;
        if (written < 0) return;
        output_.erase(0, static_cast<size_t>(written));
        has_written_ = true;
    }
}

// Frees the memory of stalled calls. A client resumes a watch after this reset.
void Connection::sweep() {
    const bool is_blocked = !std::exchange(has_written_, output_.empty());
    is_broken_ |= is_blocked;
    for (auto& [id, stream] : streams_) {
        if (stream.note_sweep()) stream.reset("the client has stalled");
    }
    sweep_timer_.start_us(kSweepUs);
    turn(false);
}

void Connection::watch_for_stalls() {
    if (!stall_timer_.running()) stall_timer_.start_us(SlowClientMemory::kCheckUs);
}

// A call that only waits for its turn on a slow connection is not stalled.
void Connection::end_stalled_calls() {
    const size_t socket_bytes = exchange_.unacknowledged_bytes();
    const bool has_drained = std::exchange(socket_bytes_, socket_bytes) != socket_bytes && !output_.empty();
    const bool is_reading = std::exchange(has_sent_data_, false) || has_drained;
    const bool is_sending = std::exchange(has_received_data_, false);
    for (auto& [id, stream] : streams_) {
        if (!stream.waits_for_client()) continue;
        watch_for_stalls();
        const bool has_window = nghttp2_session_get_stream_remote_window_size(session(), id) > 0;
        const bool has_turn_coming = stream.is_input_reserved_ ? is_sending : is_reading && has_window;
        const bool has_moved = std::exchange(stream.has_sent_, false) || has_turn_coming;
        if (stream.slow_memory_.may_wait(server_.memory_use_, stream.output_bytes_, has_moved)) continue;
        is_broken_ |= !output_.empty() && !is_reading;  // The reset could not be sent.
        stream.reset("the client is too slow, and other calls need its memory");
    }
    turn(false);
}

}  // namespace sandstore::grpc
