#include "net/grpc/stream.h"

#include <algorithm>
#include <cstring>

#include "net/grpc/connection.h"
#include "runtime/text.h"
#include "runtime/text/percent.h"

namespace sandstore::grpc {
namespace {

constexpr size_t kStreamOverheadBytes = 4 << 10;  // Our state, libnghttp2's, and the handler's frames.
constexpr size_t kHeaderOverheadBytes = 32;       // As in RFC 9113, section 6.5.2.
constexpr size_t kSmallStreamBytes = 16 << 10;
constexpr size_t kQueuedBytesMax = 8 << 10;    // send() waits while there are more.
constexpr size_t kStalledBytesMax = 64 << 10;  // A call that buffers more must move as much between two sweeps.
constexpr uint64_t kOverdraftShare = 8;
constexpr size_t kTrailerBytesMax = 1024;

nghttp2_nv header_of(std::string_view name, std::string_view value) {
    const auto bytes = [](std::string_view text) { return reinterpret_cast<uint8_t*>(const_cast<char*>(text.data())); };
    return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

std::vector<nghttp2_nv> headers_of(const Fields& fields, std::vector<nghttp2_nv> first = {}) {
    for (const auto& [name, value] : fields) first.push_back(header_of(name, value));
    return first;
}

}  // namespace

Stream::Stream(Connection& connection, int32_t id)
    : connection_(connection), id_(id), memory_(connection.server_.memory_use_) {}

Stream::~Stream() {
    task_.reset();
    connection_.server_.unreserved_bytes_ -= unreserved_input_.bytes();
    if (is_welcome_ && --connection_.welcome_streams_ == 0) exchange().end_request();
}

HttpConnection& Stream::exchange() const {
    return connection_.exchange_;
}

void Stream::welcome() {
    if (!std::exchange(is_welcome_, true) && connection_.welcome_streams_++ == 0) exchange().welcome();
}

// A client sends its first window unasked, so a large message cannot wait for the share. It counts as a buffer of the
// connection until its handler has a reservation. Small calls may overdraw the share a little, so that keepalives pass
// when large calls use all of it.
bool Stream::charge_memory() {
    Server& server = connection_.server_;
    const NodeMemory& memory = node_memory();
    const uint64_t share = memory.share(server.memory_use_);
    const size_t input_bytes = is_input_reserved_ ? 0 : reader_.memory_bytes();
    const size_t large_bytes = input_bytes > kSmallStreamBytes ? input_bytes : 0;
    server.unreserved_bytes_ += large_bytes - unreserved_input_.bytes();
    const bool input_fits = large_bytes <= unreserved_input_.bytes() ||
                            server.unreserved_bytes_ <= (memory.is_exhausted() ? share / kOverdraftShare : share);
    unreserved_input_.resize(large_bytes);
    const size_t bytes = kStreamOverheadBytes + 4 * head_bytes_ + input_bytes - large_bytes + output_bytes_;
    const bool shrinks = bytes <= memory_.bytes();
    memory_.resize(bytes);
    return input_fits && (shrinks || memory.used(server.memory_use_) <= share + share / kOverdraftShare);
}

void Stream::note_input_reserved() {
    is_input_reserved_ = true;
    connection_.watch_for_stalls();
}

bool Stream::waits_for_client() const {
    return output_bytes_ > kSmallStreamBytes || (is_input_reserved_ && !has_message());
}

bool Stream::note_sweep() {
    const bool is_slow = std::exchange(moved_bytes_, 0) < kStalledBytesMax;
    const bool is_stalled = is_slow && (!is_welcome_ || reader_.buffered_bytes() + output_bytes_ > kStalledBytesMax);
    return std::exchange(was_stalled_, is_stalled) && is_stalled;
}

// --- The handler

void Stream::advance() {
    if (!trailers_.empty()) return;
    if (lacks_memory_)
        return refuse(Code::kResourceExhausted, "the node's request buffers are full (--memory-limit); try again");
    if (!task_) return start();
    if (on_input) on_input();
    if (resume_) std::exchange(resume_, nullptr)(true);
}

void Stream::start() {
    if (head_.method != "POST" || !head_.header("content-type").starts_with("application/grpc")) {
        trailers_ = {{"grpc-status", str_cat(static_cast<int>(Code::kInvalidArgument))},
                     {"grpc-message", "only gRPC is served over HTTP/2"}};
        log_refusal(trailers_["grpc-message"]);
        return submit_head("415");
    }
    if (head_.header("grpc-encoding") == "gzip") reader_.accept_gzip();
    if (const std::string_view text = head_.header("grpc-timeout"); !text.empty()) {
        const std::optional<uint64_t> timeout_us = parse_timeout_us(text);
        if (!timeout_us) return refuse(Code::kInternal, "malformed grpc-timeout");
        deadline_.emplace(exchange().loop(), [this] { abort(Code::kDeadlineExceeded, "context deadline exceeded"); });
        deadline_->start_us(*timeout_us);
    }
    task_.emplace(run());
}

Task<> Stream::run() {
    try {
        co_await connection_.server_.handler_(*this);
        finish(Code::kOk);
    } catch (const std::exception& fault) {
        finish(Code::kInternal, fault.what());
    }
}

Task<> Stream::wait() {
    const Awaited<bool> resumed;
    resume_ = resumed.callback();
    co_await resumed;
}

void Stream::abort(Code code, std::string_view message) {
    task_.reset();
    finish(code, message);
}

void Stream::log_refusal(std::string_view reason) const {
    connection_.log_refusal(id_, reason);
}

void Stream::refuse(Code code, std::string_view message) {
    log_refusal(message);
    abort(code, message);
}

void Stream::reset(std::string_view reason) {
    log_refusal(reason);
    nghttp2_submit_rst_stream(connection_.session(), NGHTTP2_FLAG_NONE, id_, NGHTTP2_INTERNAL_ERROR);
}

// --- The request

std::string_view Stream::add_header(std::string_view name, std::string_view value) {
    head_bytes_ += name.size() + value.size() + kHeaderOverheadBytes;
    if (head_bytes_ > RequestParser::kHeadBytesMax) return "the headers are too large";
    const nghttp2_nv header = header_of(name, value);
    if (nghttp2_check_header_name(header.name, header.namelen) == 0 ||
        nghttp2_check_header_value(header.value, header.valuelen) == 0)
        return "a header has an invalid character";
    if (name == ":method") head_.method = value;
    if (name == ":path") head_.target = value;
    if (name == ":authority") head_.headers.emplace("host", value);
    if (name.starts_with(':')) return "";
    // A proxy may add its own X-Forwarded- header after the client's, which must not hide it.
    const auto [field, is_new] = head_.headers.emplace(name, value);
    if (!is_new && name.starts_with("x-forwarded-")) field->second.append(",").append(value);
    return "";
}

void Stream::add_input(std::string_view bytes) {
    if (lacks_memory_ || !trailers_.empty()) return;
    reader_.append(bytes);
    unacknowledged_bytes_ += bytes.size();
    moved_bytes_ += bytes.size();
    connection_.has_received_data_ = true;
    lacks_memory_ = !charge_memory();
}

MessageReader::Result Stream::next_message(size_t bytes_max, std::string* message) {
    const MessageReader::Result result = reader_.next(bytes_max, message);
    if (result != MessageReader::Result::kIncomplete) is_input_reserved_ = false;
    charge_memory();
    if (result == MessageReader::Result::kIncomplete && unacknowledged_bytes_ != 0) {
        nghttp2_session_consume_stream(connection_.session(), id_, std::exchange(unacknowledged_bytes_, 0));
        connection_.schedule_turn();
    }
    return result;
}

Task<bool> Stream::await_input() {
    while (unacknowledged_bytes_ == 0 && !has_input_ended_) co_await wait();
    co_return unacknowledged_bytes_ != 0;
}

// --- The response

void Stream::submit_head(std::string_view http_status) {
    is_answered_ = true;
    const auto headers =
        headers_of(trailers_, {header_of(":status", http_status), header_of("content-type", "application/grpc")});
    nghttp2_data_provider body{};
    body.source.ptr = this;
    body.read_callback = [](nghttp2_session*, int32_t, uint8_t* to, size_t bytes_max, uint32_t* flags,
                            nghttp2_data_source* source,
                            void*) { return static_cast<Stream*>(source->ptr)->take_output(to, bytes_max, flags); };
    nghttp2_submit_response(connection_.session(), id_, headers.data(), headers.size(),
                            trailers_.empty() ? &body : nullptr);
}

Task<> Stream::send(Payload bytes) {
    output_.insert(output_.end(), bytes.pieces().begin(), bytes.pieces().end());
    output_bytes_ += std::exchange(bytes, Payload()).size();
    charge_memory();
    if (!is_answered_) submit_head("200");
    nghttp2_session_resume_data(connection_.session(), id_);
    connection_.schedule_turn();
    if (waits_for_client()) connection_.watch_for_stalls();
    while (output_bytes_ > kQueuedBytesMax) co_await wait();
}

void Stream::finish(Code code, std::string_view message, std::string_view reason) {
    if (!trailers_.empty()) return;
    trailers_["grpc-status"] = str_cat(static_cast<int>(code));
    if (!message.empty()) trailers_["grpc-message"] = percent_encode(message.substr(0, kTrailerBytesMax), ":/,");
    if (!reason.empty()) trailers_["sandstore-reason"] = percent_encode(reason.substr(0, kTrailerBytesMax), ":/,");
    if (!is_answered_) submit_head("200");
    nghttp2_session_resume_data(connection_.session(), id_);
    connection_.schedule_turn();
}

ssize_t Stream::take_output(uint8_t* to, size_t bytes_max, uint32_t* flags) {
    const bool was_full = output_bytes_ > kQueuedBytesMax;
    size_t taken = 0;
    while (taken < bytes_max && !output_.empty()) {
        const std::string_view part = output_.front().bytes.substr(front_sent_bytes_, bytes_max - taken);
        std::memcpy(to + taken, part.data(), part.size());
        taken += part.size();
        front_sent_bytes_ += part.size();
        if (front_sent_bytes_ < output_.front().bytes.size()) break;
        output_bytes_ -= std::exchange(front_sent_bytes_, 0);
        output_.pop_front();
    }
    moved_bytes_ += taken;
    has_sent_ = true;
    if (!waits_for_client()) slow_memory_.end_wait();
    connection_.has_sent_data_ = true;
    charge_memory();
    if (was_full && output_bytes_ <= kQueuedBytesMax) connection_.ready_.push_back(id_);
    if (output_.empty() && !trailers_.empty()) {
        *flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
        const auto trailers = headers_of(trailers_);
        nghttp2_submit_trailer(connection_.session(), id_, trailers.data(), trailers.size());
    } else if (taken == 0) {
        return NGHTTP2_ERR_DEFERRED;
    }
    return static_cast<ssize_t>(taken);
}

}  // namespace sandstore::grpc
