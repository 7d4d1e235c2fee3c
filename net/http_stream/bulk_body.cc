// HttpConnection: large bodies, which I/O jobs move between the socket and their final buffers.
#include <sys/ioctl.h>

#include <algorithm>
#include <cerrno>
#include <vector>

#include "net/bulk_io.h"
#include "net/http_stream/http_door.h"
#include "runtime/io_pool.h"
#include "runtime/request_trace.h"

namespace sandstore {
namespace {

constexpr size_t kPiecesPerJob = 256;

// Estimates how many of `wanted` bytes a read would return.
size_t readable_bytes(int socket, const Channel& channel, size_t wanted) {
    constexpr size_t kBufferedBytes = 16 << 10;  // One TLS record.
    int in_socket = 0;
    if (wanted != 0) ioctl(socket, FIONREAD, &in_socket);
    return std::min(wanted, static_cast<size_t>(in_socket) + (channel.has_unread() ? kBufferedBytes : 0));
}

}  // namespace

Task<size_t> HttpConnection::read_into(std::span<char> buffer, const Processor& process) {
    if (std::exchange(expects_continue_, false)) co_await write(Payload::copy_of("HTTP/1.1 100 Continue\r\n\r\n"));
    if (head().content_length > kBulkBytes) current_work_class.is_bulk = true;
    while (true) {
        if (parse(nullptr) != RequestParser::Result::kGood) throw ConnectionLost("malformed chunked request body");
        if (parser_->is_done()) co_return 0;
        if (parser_->plain_body_bytes() > 0) break;
        const bool has_more = co_await receive();
        if (!has_more) throw ConnectionLost("the request body is truncated");
    }
    buffer = buffer.first(std::min<uint64_t>({buffer.size(), parser_->plain_body_bytes(), IoJob::bytes_max()}));
    size_t filled = input_.copy(buffer.data(), buffer.size());
    input_.erase(0, filled);
    BulkResult result;
    const std::function<void()> work = [&] {
        result = read_until_blocked(*channel_, buffer.subspan(filled));
        filled += result.bytes;
        if (filled > 0) process(buffer.first(filled));
    };
    // If the job fails or is cancelled, the parser has missed bytes, so the connection cannot serve another request.
    const bool keeps_alive = std::exchange(head().keep_alive, false);
    do {
        if (result.is_at_end || (result.error != 0 && result.error != EAGAIN))
            throw ConnectionLost("the request body is truncated");
        size_t expected = filled + readable_bytes(socket_, *channel_, buffer.size() - filled);
        if (expected == 0) {
            co_await wait(EV_READ);
            expected = readable_bytes(socket_, *channel_, buffer.size());
        }
        co_await yield_if_slice_is_over();
        co_await run_byte_work(expected, work);
    } while (filled == 0);
    parser_->skip_body({buffer.data(), filled});
    head().keep_alive = keeps_alive;
    note_moved(result.bytes);
    if (trace_ != nullptr) trace_->record.received_bytes += filled;
    if (pacer_) co_await pace(filled);
    co_return filled;
}

Task<> HttpConnection::write_bulk(Payload bytes) {
    current_work_class.is_bulk = true;
    std::vector<iovec> pieces;
    BulkResult result;
    const std::function<void()> work = [&] { result = write_until_blocked(*channel_, pieces); };
    while (!bytes.empty()) {
        pieces.clear();
        // The last job also takes a short rest, such as the length of the response's head.
        const size_t job_bytes = bytes.size() < IoJob::bytes_max() + kBulkBytes ? bytes.size() : IoJob::bytes_max();
        size_t left = job_bytes;
        for (const Payload::Piece& piece : bytes.pieces()) {
            if (left == 0 || pieces.size() == kPiecesPerJob) break;
            pieces.push_back({const_cast<char*>(piece.bytes.data()), std::min(left, piece.bytes.size())});
            left -= pieces.back().iov_len;
        }
        co_await run_byte_work(job_bytes, work);
        if (result.error != 0 && result.error != EAGAIN) throw ConnectionLost("the client disconnected");
        bytes = bytes.slice(result.bytes, bytes.size() - result.bytes);
        note_moved(result.bytes);
        if (result.error == EAGAIN) co_await wait(EV_WRITE);
    }
    slow_memory_.end_wait();
    if (trace_ != nullptr) trace_->is_complete = unsent_ == 0;
}

}  // namespace sandstore
