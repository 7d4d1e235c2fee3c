// Range, Put, DeleteRange, Txn and Compact. A put or delete is sent to the keyspace as a transaction of one operation.
#include "actors/keyspace/request_check.h"
#include "runtime/text.h"
#include "services/etcd/call.h"
#include "services/etcd/operations.h"

namespace sandstore::etcd {
namespace {

constexpr size_t kTxnBytesMax = size_t{1536} << 10;  // etcd's default for --max-request-bytes.
constexpr int kAuditedWritesMax = 4;

// Lists the first writes for the audit log, and counts all of them. With `response`, only those that were applied.
void describe_writes(const Etcd::TxnRequest& request, const Etcd::TxnResponse* response, std::string* text,
                     int* writes) {
    for (const bool succeeded : {true, false}) {
        if (response != nullptr && response->succeeded() != succeeded) continue;
        const auto& branch = succeeded ? request.success() : request.failure();
        for (int i = 0; i < branch.size(); ++i) {
            const Etcd::RequestOp& operation = branch[i];
            if (operation.has_request_txn()) {
                const Etcd::TxnResponse* nested =
                    response == nullptr ? nullptr : &response->responses(i).response_txn();
                describe_writes(operation.request_txn(), nested, text, writes);
            }
            const bool is_write = operation.has_request_put() || operation.has_request_delete_range();
            if (!is_write || ++*writes > kAuditedWritesMax) continue;
            const Etcd::DeleteRangeRequest& removal = operation.request_delete_range();
            str_append(text, *writes == 1 ? "" : ", ",
                       operation.has_request_put() ? str_cat("put ", operation.request_put().key())
                       : removal.range_end().empty()
                           ? str_cat("delete ", removal.key())
                           : str_cat("delete [", removal.key(), ", ", removal.range_end(), ")"));
        }
    }
}

std::string writes_of(const Etcd::TxnRequest& request, const Etcd::TxnResponse* response) {
    std::string text;
    int writes = 0;
    describe_writes(request, response, &text, &writes);
    if (writes > kAuditedWritesMax) str_append(&text, " and ", writes - kAuditedWritesMax, " more");
    return writes == 0 ? "no write in the chosen branch" : text;
}

Task<pb::KeyspaceResult> run_txn(Call& call, Etcd::TxnRequest request) {
    demand(keyspace::check_request(request));
    if (request.ByteSizeLong() > kTxnBytesMax) fail(Code::kInvalidArgument, kRequestTooLarge);
    const keyspace::TxnContents contents = keyspace::contents_of(request);
    pb::KeyspaceResult result;
    if (contents.writes()) {
        // A comparison reveals a value as a read does.
        const bool reveals = contents.compares || contents.ranges || contents.returns_previous;
        call.require(reveals ? Access::kReadAndWrite : Access::kWrite);
        call.audit_as_change(writes_of(request, nullptr));
        pb::ChangeKeyspace change;
        *change.mutable_txn() = request;
        result = co_await call.change(std::move(change));
        if (result.has_txn()) call.audit_as_change(writes_of(request, &result.txn()));
    } else {
        call.require(Access::kRead);
        const bool allow_stale = contents.ranges && contents.is_serializable;
        pb::ReadKeyspace read;
        *read.mutable_txn() = std::move(request);
        result = co_await call.read(std::move(read), allow_stale);
    }
    co_return result;
}

// Throws if the transaction was refused.
Etcd::TxnResponse& response_in(const Call& call, pb::KeyspaceResult* result) {
    demand(result->refusal());
    *result->mutable_txn()->mutable_header() = call.shared.keyspace.header(result->revision());
    return *result->mutable_txn();
}

// All pages are read at the revision of the first one, so the response is a consistent snapshot of any size.
Task<> stream_range(Call& call, pb::ReadKeyspace read, pb::KeyspaceResult result) {
    Etcd::RangeRequest& request = *read.mutable_page();
    const uint32_t group = call.shared.keyspace.group();
    if (request.revision() <= 0) request.set_revision(result.revision());
    Etcd::RangeResponse summary;
    *summary.mutable_header() = call.shared.keyspace.header(result.revision());
    summary.set_count(result.page().count());
    std::string text = "{";
    bool has_pairs = false;
    while (true) {
        for (const Etcd::KeyValue& pair : result.page().kvs()) {
            str_append(&text, std::exchange(has_pairs, true) ? ",{" : "\"kvs\":[{");
            append_members(pair, &text);
            text += '}';
        }
        if (result.next_key().empty()) break;
        if (request.limit() > 0) request.set_limit(request.limit() - result.page().kvs_size());
        request.set_key(result.next_key());
        result.Clear();
        co_await call.send(std::exchange(text, std::string()));
        result = co_await call.read(read, true);
        demand(result.refusal());
        if (group != call.shared.keyspace.group()) fail(Code::kUnavailable, "the keyspace was dropped");
    }
    summary.set_more(result.page().more());
    if (has_pairs) text += "],";
    append_members(summary, &text);
    text += '}';
    co_await call.send(std::move(text));
    co_await call.end_stream();
}

}  // namespace

Task<> range(Call& call) {
    pb::ReadKeyspace read;
    *read.mutable_page() = call.parse<Etcd::RangeRequest>();
    demand(keyspace::check_request(read.page()));
    pb::KeyspaceResult result = co_await call.read(read, read.page().serializable());
    demand(result.refusal());
    if (!result.next_key().empty()) co_return co_await stream_range(call, std::move(read), std::move(result));
    *result.mutable_page()->mutable_header() = call.shared.keyspace.header(result.revision());
    co_await call.reply(to_json(result.page()));
}

Task<> put(Call& call) {
    Etcd::TxnRequest request;
    *request.add_success()->mutable_request_put() = call.parse<Etcd::PutRequest>();
    const int64_t lease = request.success(0).request_put().lease();
    pb::KeyspaceResult result = co_await run_txn(call, std::move(request));
    // If both are missing, etcd reports the lease for a plain put, and the key for one in a transaction.
    if (result.refusal() == pb::KeyspaceResult::KEY_NOT_FOUND && lease != 0) {
        pb::ReadKeyspace read;
        read.mutable_time_to_live()->set_id(lease);
        const pb::KeyspaceResult found = co_await call.read(std::move(read));
        demand(found.refusal());
    }
    Etcd::TxnResponse& all = response_in(call, &result);
    Etcd::PutResponse& response = *all.mutable_responses(0)->mutable_response_put();
    *response.mutable_header() = all.header();
    co_await call.reply(to_json(response));
}

Task<> delete_range(Call& call) {
    Etcd::TxnRequest request;
    *request.add_success()->mutable_request_delete_range() = call.parse<Etcd::DeleteRangeRequest>();
    pb::KeyspaceResult result = co_await run_txn(call, std::move(request));
    Etcd::TxnResponse& all = response_in(call, &result);
    Etcd::DeleteRangeResponse& response = *all.mutable_responses(0)->mutable_response_delete_range();
    *response.mutable_header() = all.header();
    co_await call.reply(to_json(response));
}

Task<> txn(Call& call) {
    pb::KeyspaceResult result = co_await run_txn(call, call.parse<Etcd::TxnRequest>());
    co_await call.reply(to_json(response_in(call, &result)));
}

Task<> compact(Call& call) {
    pb::ChangeKeyspace change;
    *change.mutable_compact() = call.parse<Etcd::CompactionRequest>();
    call.audit_as_change(str_cat("revision ", change.compact().revision()));
    const pb::KeyspaceResult result = co_await call.change(std::move(change));
    demand(result.refusal());
    co_await call.reply(str_cat("{\"header\":", to_json(call.shared.keyspace.header(result.revision())), "}"));
}

}  // namespace sandstore::etcd
