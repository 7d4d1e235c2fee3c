#include "services/etcd/json_call.h"

#include <algorithm>

#include "runtime/text.h"
#include "services/etcd/json_codec.h"

namespace sandstore::etcd {

constexpr size_t kBodyBytesMax = (size_t{2} << 20) + (size_t{256} << 10);  // 1.5 MiB in base64, and the JSON around it.
constexpr std::string_view kJsonHeaders = "Content-Type: application/json\r\nX-Content-Type-Options: nosniff\r\n";

Task<> JsonCall::read_request(bool is_stream) {
    const size_t bytes_max = is_public() ? kPublicRequestBytesMax : kBodyBytesMax;
    if (is_stream) exchange.detect_dead_client();
    while (std::max<uint64_t>(body_.size(), head.content_length.value_or(0)) <= bytes_max) {
        // A long body of unknown length counts as the longest: bodies that waited half read could block each other.
        if (head.content_length.value_or(body_.size()) > kUnreservedInputBytes)
            co_await hold_input(head.content_length.value_or(bytes_max));
        exchange.set_memory(MemoryUse::kEtcdRequests, request_memory_bytes());
        const std::string piece = co_await exchange.read();
        if (piece.empty()) {
            co_await hold_request(body_.size());
            // A connection that has proved nothing can still be closed to make room for another.
            if (!is_public()) welcome();
            co_return;
        }
        body_ += piece;
        note_received(piece.size());
    }
    fail(Code::kInvalidArgument, kRequestTooLarge, str_cat("the request body may have at most ", bytes_max, " bytes"));
}

bool JsonCall::next_request(Proto* request, size_t batch_max) {
    if (!body_.empty()) {
        objects_ = parse_objects(std::exchange(body_, {}), batch_max);
        std::ranges::reverse(objects_);
    }
    if (objects_.empty()) return false;
    read_message(objects_.back(), request);
    objects_.pop_back();
    return true;
}

Task<> JsonCall::write(Output kind, Payload bytes, uint64_t) {
    const MemoryReservation memory(MemoryUse::kEtcdRequests, bytes.size());
    exchange.set_memory(MemoryUse::kEtcdRequests, memory.bytes() + request_memory_bytes());
    if (kind == Output::kReply)
        co_return co_await exchange.answer(http_status(), kJsonHeaders, memory.bytes(), std::move(bytes));
    if (!is_answered()) co_await exchange.begin_stream(kJsonHeaders);
    if (kind == Output::kPart) {
        for (const Payload::Piece& piece : bytes.pieces()) co_await exchange.send_streamed(piece.bytes, false);
        co_return;
    }
    // As one HTTP chunk, which is how some clients find the end of a message.
    const Task<> sending =
        exchange.send_streamed(str_cat("{\"result\":", std::exchange(bytes, {}).flat().flat_view(), "}\n"), false);
    co_await sending;
}

Task<> JsonCall::end_stream() {
    return is_answered() ? exchange.send_streamed("", true) : reply(Payload());
}

Task<> JsonCall::write_error(Error error) {
    if (!is_answered()) {
        std::string headers(kJsonHeaders);
        if (error.retry_after_ms != 0) str_append(&headers, "Retry-After: ", error.retry_after_ms / 1000 + 1, "\r\n");
        const std::string json = error.json();
        co_await exchange.answer(http_status(), headers, json.size(), Payload::copy_of(json));
    } else if (is_message_stream) {
        const std::string json = error.stream_json();
        co_await exchange.send_streamed(json, true);
    }
}

}  // namespace sandstore::etcd
