#include "actors/keyspace/request_check.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <vector>

#include "actors/keyspace/keyspace_table.h"
#include "actors/keyspace/store.h"

namespace sandstore::keyspace {
namespace {

using Branch = google::protobuf::RepeatedPtrField<Etcd::RequestOp>;

Refusal check_txn_level(const Etcd::TxnRequest& request, int operations_max, int depth, size_t value_bytes_max);

Refusal check_put(const Etcd::PutRequest& put, size_t value_bytes_max) {
    if (put.key().empty()) return Result::EMPTY_KEY;
    if (put.ignore_value() && !put.value().empty()) return Result::VALUE_PROVIDED;
    if (put.ignore_lease() && put.lease() != 0) return Result::LEASE_PROVIDED;
    if (put.key().size() > kKeyBytesMax) return Result::KEY_TOO_LARGE;
    return put.value().size() > value_bytes_max ? Result::VALUE_TOO_LARGE : Result::NONE;
}

Refusal check_operation(const Etcd::RequestOp& operation, int operations_max, int depth, size_t value_bytes_max) {
    switch (operation.request_case()) {
        case Etcd::RequestOp::kRequestRange:
            return check_request(operation.request_range());
        case Etcd::RequestOp::kRequestPut:
            return check_put(operation.request_put(), value_bytes_max);
        case Etcd::RequestOp::kRequestDeleteRange:
            return operation.request_delete_range().key().empty() ? Result::EMPTY_KEY : Result::NONE;
        case Etcd::RequestOp::kRequestTxn:
            return check_txn_level(operation.request_txn(), operations_max, depth + 1, value_bytes_max);
        case Etcd::RequestOp::REQUEST_NOT_SET:
            break;
    }
    return Result::KEY_NOT_FOUND;  // As in etcd.
}

Refusal check_txn_level(const Etcd::TxnRequest& request, int operations_max, int depth, size_t value_bytes_max) {
    const int operations = std::max({request.compare_size(), request.success_size(), request.failure_size()});
    if (operations > operations_max) return Result::TOO_MANY_OPERATIONS;
    if (depth > kTxnDepthMax) return Result::NESTED_TOO_DEEPLY;
    for (const Etcd::Compare& compare : request.compare()) {
        if (compare.key().empty()) return Result::EMPTY_KEY;
        if (!Etcd::Compare::Result_IsValid(compare.result()) || !Etcd::Compare::Target_IsValid(compare.target())) {
            return Result::INVALID_REQUEST;
        }
    }
    for (const Branch* branch : {&request.success(), &request.failure()}) {
        for (const Etcd::RequestOp& operation : *branch) {
            if (const Refusal refusal = check_operation(operation, operations_max - operations, depth, value_bytes_max))
                return refusal;
        }
    }
    return Result::NONE;
}

// The keys that a branch may write. etcd refuses a branch that puts a key twice, or puts a key and deletes it.
class WriteSet {
 public:
    // Returns false if writes overlap. The order of the three passes is etcd's, and decides which overlaps it detects.
    bool collect(const Branch& branch) {
        for (const Etcd::RequestOp& operation : branch) {
            if (operation.has_request_delete_range()) deletes_.push_back(span_of(operation.request_delete_range()));
        }
        for (const Etcd::RequestOp& operation : branch) {
            if (operation.has_request_txn() && !collect_nested(operation.request_txn())) return false;
        }
        return std::ranges::all_of(branch, [this](const Etcd::RequestOp& operation) {
            return !operation.has_request_put() || add_put(operation.request_put().key());
        });
    }

 private:
    bool collect_nested(const Etcd::TxnRequest& request) {
        WriteSet success;
        WriteSet failure;
        if (!success.collect(request.success()) || !failure.collect(request.failure())) return false;
        success.puts_.merge(failure.puts_);  // Only one of the two runs.
        if (!std::ranges::all_of(success.puts_, [this](std::string_view key) { return add_put(key); })) return false;
        deletes_.insert(deletes_.end(), success.deletes_.begin(), success.deletes_.end());
        deletes_.insert(deletes_.end(), failure.deletes_.begin(), failure.deletes_.end());
        return true;
    }

    // etcd sees no overlap with a delete that has no end.
    bool add_put(std::string_view key) {
        const auto removes_it = [key](const KeySpan& span) { return !span.is_unbounded() && span.contains(key); };
        return puts_.insert(key).second && std::ranges::none_of(deletes_, removes_it);
    }

    std::set<std::string_view> puts_;
    std::vector<KeySpan> deletes_;
};

void add_contents(const Etcd::TxnRequest& request, TxnContents* contents) {
    contents->operations += request.compare_size() + request.success_size() + request.failure_size();
    contents->compares |= !request.compare().empty();
    for (const Branch* branch : {&request.success(), &request.failure()}) {
        for (const Etcd::RequestOp& operation : *branch) {
            contents->ranges |= operation.has_request_range();
            contents->puts |= operation.has_request_put();
            contents->deletes |= operation.has_request_delete_range();
            const Etcd::DeleteRangeRequest& removal = operation.request_delete_range();
            if (operation.has_request_range() || operation.request_put().prev_kv() || removal.prev_kv()) {
                ++contents->reads;
                contents->reads_spans |= !returns_one_key(operation.request_range()) || !removal.range_end().empty();
            }
            if (operation.has_request_range()) contents->is_serializable &= operation.request_range().serializable();
            if (operation.has_request_txn()) add_contents(operation.request_txn(), contents);
        }
    }
}

}  // namespace

Refusal check_request(const Etcd::RangeRequest& request) {
    if (request.key().empty()) return Result::EMPTY_KEY;
    const bool is_known = Etcd::RangeRequest::SortOrder_IsValid(request.sort_order()) &&
                          Etcd::RangeRequest::SortTarget_IsValid(request.sort_target());
    return is_known ? Result::NONE : Result::INVALID_REQUEST;
}

Refusal check_request(const Etcd::TxnRequest& request, size_t value_bytes_max) {
    if (const Refusal refusal = check_txn_level(request, kBranchOperationsMax, 1, value_bytes_max)) return refusal;
    if (contents_of(request).operations > kTxnOperationsMax) return Result::TOO_MANY_OPERATIONS;
    const bool is_disjoint = WriteSet().collect(request.success()) && WriteSet().collect(request.failure());
    return is_disjoint ? Result::NONE : Result::DUPLICATE_KEY;
}

TxnContents contents_of(const Etcd::TxnRequest& request) {
    TxnContents contents;
    add_contents(request, &contents);
    return contents;
}

}  // namespace sandstore::keyspace
