#include "actors/keyspace/write_summary.h"

#include "actors/keyspace/store.h"
#include "runtime/text.h"

namespace sandstore::keyspace {
namespace {

constexpr int kAuditedWritesMax = 4;

// Lists the first writes for the audit log, and counts all of them.
void list_writes(const Etcd::TxnRequest& request, const Etcd::TxnResponse* response, std::string* text, int* writes) {
    for (const bool succeeded : {true, false}) {
        if (response != nullptr && response->succeeded() != succeeded) continue;
        const auto& branch = succeeded ? request.success() : request.failure();
        for (int i = 0; i < branch.size(); ++i) {
            const Etcd::RequestOp& operation = branch[i];
            if (operation.has_request_txn()) {
                const Etcd::TxnResponse* nested =
                    response == nullptr ? nullptr : &response->responses(i).response_txn();
                list_writes(operation.request_txn(), nested, text, writes);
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

}  // namespace

std::string describe_writes(const Etcd::TxnRequest& request, const Etcd::TxnResponse* response) {
    std::string text;
    int writes = 0;
    list_writes(request, response, &text, &writes);
    if (writes > kAuditedWritesMax) str_append(&text, " and ", writes - kAuditedWritesMax, " more");
    return writes == 0 ? "no write in the chosen branch" : text;
}

}  // namespace sandstore::keyspace
