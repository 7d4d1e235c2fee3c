#include "services/etcd/call.h"

#include <algorithm>

#include "runtime/text.h"
#include "services/etcd/call_memory.h"

namespace sandstore::etcd {
namespace {

constexpr size_t kBodyBytesMax = (size_t{2} << 20) + (size_t{256} << 10);  // 1.5 MiB in base64, and the JSON around it.
constexpr size_t kPublicBodyBytesMax = 4096;
constexpr size_t kCopiesOfBody = 4;  // The text, its JSON tree, the request and its copy for retries.
constexpr uint64_t kClientCheckAfterUs = 1'000'000;
constexpr std::string_view kJsonHeaders = "Content-Type: application/json\r\nX-Content-Type-Options: nosniff\r\n";

}  // namespace

Call::Call(Shared& gateway, HttpExchange& connection, uint64_t number)
    : shared(gateway),
      exchange(connection),
      number_(number),
      since_us_(gateway.dispatcher.now_us()),
      caller_(gateway.options.keeper.get(), connection, "etcd") {
    caller_.patience_us = KeyspaceClient::kTimeoutUs;
}

Call::~Call() {
    if (caller_.pass) caller_.pass->event.request = str_cat("etcd-", number_);
}

Task<> Call::read_body() {
    const size_t bytes_max = access_ == Access::kPublic ? kPublicBodyBytesMax : kBodyBytesMax;
    while (std::max<uint64_t>(body_.size(), exchange.head().content_length.value_or(0)) <= bytes_max) {
        const std::string piece = co_await exchange.read();
        if (piece.empty()) {
            // A connection that has proved nothing can still be closed to make room for another.
            if (access_ != Access::kPublic) exchange.welcome();
            co_return;
        }
        hold(kCopiesOfBody * piece.size());
        body_ += piece;
        caller_.uncharged_bytes += piece.size();
    }
    fail(Code::kInvalidArgument, kRequestTooLarge, str_cat("the request body may have at most ", bytes_max, " bytes"));
}

// A client that has given up may already have sent a newer write to another node, which a late retry would overwrite.
// The first attempts are exempt, because some clients close their sending side right after the request.
Task<> Call::guard_attempt() {
    co_await reauthorize();
    if (shared.dispatcher.now_us() > since_us_ + kClientCheckAfterUs) exchange.demand_client();
}

Task<pb::KeyspaceResult> Call::change(pb::ChangeKeyspace request) {
    const size_t result_bytes = result_bytes_of(request.txn());
    const MemoryReservation for_result = co_await reserve_for_read(result_bytes);
    caller_.outcome =
        make_status(pb::STATUS_UNAVAILABLE, "the connection was closed before the write was acknowledged");
    KeyspaceClient::Guard guard = std::bind_front(&Call::guard_attempt, this);
    pb::KeyspaceResult result = co_await shared.keyspace.change(std::move(request), std::move(guard));
    caller_.outcome.Clear();
    has_written_ = true;
    if (result_bytes != 0) co_await await_turn_for(result);
    co_return result;
}

Task<pb::KeyspaceResult> Call::read(pb::ReadKeyspace request, bool allow_stale) {
    const size_t result_bytes = result_bytes_of(request);
    const MemoryReservation for_result = co_await reserve_for_read(result_bytes);
    KeyspaceClient::Guard guard = std::bind_front(&Call::reauthorize, this);
    pb::KeyspaceResult result = co_await shared.keyspace.read(std::move(request), allow_stale, std::move(guard));
    co_await await_turn_for(result);
    co_await reauthorize();  // The read may have waited, and may show what was written after the key was removed.
    co_return result;
}

Task<> Call::await_turn_for(const pb::KeyspaceResult& result) {
    return shared.rendering.await_turn(shared.clock, result.ByteSizeLong());
}

Task<> Call::reply(std::string json, int status) {
    const size_t bytes = json.size();
    hold(bytes);
    http_status_ = status;
    caller_.uncharged_bytes += bytes;
    co_await exchange.answer(status, kJsonHeaders, bytes, Payload(std::move(json)));
}

Task<> Call::send(std::string json) {
    const size_t bytes = json.size();
    if (bytes == 0) co_return;
    hold(bytes);
    if (is_settled_) co_await charge_stream();
    caller_.uncharged_bytes += bytes;
    if (!exchange.is_answered()) co_await exchange.begin_stream(kJsonHeaders);
    co_await exchange.send_streamed(json, false);
    release(bytes);
}

Task<> Call::end_stream() {
    if (!exchange.is_answered()) return reply("");
    return exchange.send_streamed("", true);
}

Task<> Call::refuse(Error error) {
    caller_.outcome = error.outcome();
    if (!exchange.is_answered()) {
        http_status_ = error.http_status;
        std::string headers(kJsonHeaders);
        if (error.retry_after_ms != 0) str_append(&headers, "Retry-After: ", error.retry_after_ms / 1000 + 1, "\r\n");
        const std::string json = error.json();
        co_await exchange.answer(http_status_, headers, json.size(), Payload::copy_of(json));
    } else if (is_message_stream) {
        const std::string json = error.stream_json();
        co_await exchange.send_streamed(json, true);
    }
}

}  // namespace sandstore::etcd
