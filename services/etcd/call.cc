#include "services/etcd/call.h"

#include <algorithm>

#include "runtime/loop_scheduler.h"
#include "runtime/text.h"
#include "services/etcd/call_memory.h"
#include "services/http/route_table.h"
#include "services/http/traced_caller.h"

namespace sandstore::etcd {
namespace {

constexpr uint64_t kClientCheckAfterUs = 1'000'000;

std::string_view name_of(Code code) {
    constexpr std::string_view kNames[] = {
        "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
        "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
        "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
        "DataLoss", "Unauthenticated"};
    return kNames[static_cast<size_t>(code)];
}

}  // namespace

Call::Call(Shared& gateway, HttpExchange& connection, const RequestHead& request_head, Encoding wire_encoding)
    : shared(gateway),
      exchange(connection),
      head(request_head),
      encoding(wire_encoding),
      number_(++gateway.calls),
      since_us_(gateway.dispatcher.now_us()),
      caller_(gateway.options.keeper.get(), connection, "etcd") {
    caller_.patience_us = KeyspaceClient::kTimeoutUs;
    if (!is_grpc()) return;
    if (RequestSink::current() != nullptr) caller_.trace = &grpc_trace_.emplace("etcd", head.header("traceparent"));
    if (caller_.keeper == nullptr) return;
    caller_.guest =
        Guest(connection.client_address(head), connection.is_client_secure(head));  // Each stream has its own headers.
    caller_.guest.route = str_cat("etcd POST ", head.path().substr(0, RequestAccess::kAuditedPathBytesMax));
}

Call::~Call() {
    if (caller_.pass) caller_.pass->event.request = str_cat("etcd-", number_);
    if (caller_.trace == nullptr || !caller_.trace->is_wanted()) return;
    RequestRecord& record = caller_.trace->record;
    record.operation = operation;
    record.is_open_ended =
        lists_word("Watch HealthWatch Lock Campaign Observe", operation) || (is_grpc() && is_message_stream);
    if (!is_grpc()) return;
    record.address = exchange.client_address(head);
    if (!record.traceparent.empty()) record.tracestate = head.header("tracestate");
    if (operation == kUnknownOperation) record.path = head.path();
}

void Call::note_end() {
    if (grpc_trace_) grpc_trace_->is_complete = true;
}

void Call::trace_key(std::string_view key) {
    constexpr size_t kTracedKeyBytesMax = 2048;
    if (caller_.trace == nullptr || key.empty()) return;
    std::string& path = caller_.trace->record.path;
    const bool is_last =
        path.ends_with(key) && (path.size() == key.size() || path[path.size() - key.size() - 1] == ' ');
    if (path.size() < kTracedKeyBytesMax && !is_last)
        str_append(&path, path.empty() ? "" : ", ", key.substr(0, kTracedKeyBytesMax));
}

void Call::trace_keys(const Etcd::TxnRequest& request) {
    for (const auto& compare : request.compare()) trace_key(compare.key());
    for (const auto* branch : {&request.success(), &request.failure()}) {
        for (const Etcd::RequestOp& step : *branch) {
            trace_key(step.request_range().key());
            trace_key(step.request_put().key());
            trace_key(step.request_delete_range().key());
            if (step.has_request_txn()) trace_keys(step.request_txn());
        }
    }
}

// A stream can last for days, so this does not wait for the record of the whole call.
void Call::record_refusal(std::string_view key, std::string_view error, std::string_view message) const {
    if (caller_.trace == nullptr || RequestSink::current() == nullptr) return;
    RequestRecord record;
    record.api = "etcd";
    record.id = caller_.trace->id().data();
    record.traceparent = caller_.trace->record.traceparent;
    record.operation = operation;
    record.path = key;
    record.error = error;
    record.message = message;
    describe_caller(caller_.keeper, caller_.guest, &record);
    RequestSink::current()->add(std::move(record));
}

// A client that has given up may already have sent a newer write to another node, which a late retry would overwrite.
// The first attempts are exempt, because some clients close their sending side right after the request.
Task<> Call::guard_attempt() {
    co_await reauthorize();
    if (shared.dispatcher.now_us() > since_us_ + kClientCheckAfterUs) demand_client();
}

Task<pb::KeyspaceResult> Call::change(pb::ChangeKeyspace request) {
    const size_t likely_bytes = shared.keyspace.bounds_results() ? likely_result_bytes_of(request.txn()) : 0;
    const size_t result_bytes = likely_bytes != 0 ? likely_bytes : result_bytes_of(request.txn());
    request.set_result_bytes_max(likely_bytes);
    MemoryReservation for_result(MemoryUse::kEtcdRequests);
    if (result_bytes != 0) for_result = co_await reserve_for_read(result_bytes, likely_bytes != 0);
    caller_.outcome =
        make_status(pb::STATUS_UNAVAILABLE, "the connection was closed before the write was acknowledged");
    KeyspaceClient::Guard guard = std::bind_front(&Call::guard_attempt, this);
    pb::KeyspaceResult result = co_await shared.keyspace.change(std::move(request), std::move(guard));
    caller_.outcome.Clear();
    owes_value_ = likely_bytes != 0 && result.deferred_size() == 1;
    if (result_bytes != 0) co_await await_turn_for(result);
    co_return result;
}

Task<pb::KeyspaceResult> Call::read(pb::ReadKeyspace request, bool allow_stale) {
    const KeyspaceClient::Guard guard = std::bind_front(&Call::reauthorize, this);
    MemoryReservation for_result(MemoryUse::kEtcdRequests);
    pb::KeyspaceResult result;
    for (size_t likely_bytes = likely_result_bytes_of(request);; likely_bytes = 0) {
        request.set_result_bytes_max(likely_bytes);
        for_result.resize(0);
        for_result = co_await reserve_for_read(likely_bytes != 0 ? likely_bytes : result_bytes_of(request),
                                               likely_bytes != 0 || request.continues());
        result = co_await shared.keyspace.read(request, allow_stale, guard);
        if (likely_bytes == 0 || result.refusal() != pb::KeyspaceResult::RESPONSE_TOO_LARGE) break;
    }
    co_await await_turn_for(result);
    co_await reauthorize();  // The read may have waited, and may show what was written after the key was removed.
    co_return result;
}

Task<> Call::await_turn_for(const pb::KeyspaceResult& result) {
    return await_turn_for_bytes(result.ByteSizeLong());
}

Task<> Call::reply(Payload response, int status) {
    const size_t bytes = response.size();
    request_permit_.reset();
    http_status_ = status;
    caller_.uncharged_bytes += bytes;
    if (grpc_trace_) grpc_trace_->record.sent_bytes += bytes;
    return write(Output::kReply, std::move(response), bytes);
}

Task<> Call::send(Payload message) {
    const size_t bytes = message.size();
    request_permit_.reset();
    if (is_settled_) {
        const MemoryReservation waiting(MemoryUse::kEtcdRequests, bytes);
        co_await charge_stream();
    }
    caller_.uncharged_bytes += bytes;
    if (grpc_trace_) grpc_trace_->record.sent_bytes += bytes;
    co_await write(Output::kMessage, std::move(message), bytes);
}

Task<> Call::send_part(Payload part, uint64_t whole_bytes) {
    caller_.uncharged_bytes += part.size();
    if (grpc_trace_) grpc_trace_->record.sent_bytes += part.size();
    return write(Output::kPart, std::move(part), whole_bytes);
}

Task<> Call::refuse(Error error) {
    caller_.outcome = error.outcome();
    if (caller_.trace != nullptr) {
        caller_.trace->record.error = name_of(error.code);
        caller_.trace->record.message = caller_.outcome.message();
    }
    if (!is_answered()) http_status_ = error.http_status;
    return write_error(std::move(error));
}

}  // namespace sandstore::etcd
