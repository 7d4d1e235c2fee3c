#include "actors/keyspace/transaction.h"

#include <algorithm>
#include <vector>

#include "actors/keyspace/keyspace_table.h"
#include "actors/keyspace/request_check.h"

namespace sandstore::keyspace {
namespace {

class Transaction {
 public:
    // `writer` is `view` itself, or null for a transaction that only reads.
    Transaction(const StoreView& view, Store* writer, Usage* usage) : view_(view), writer_(writer), usage_(usage) {}

    Refusal run(const Etcd::TxnRequest& request, Etcd::TxnResponse* response) {
        if (const Refusal refusal = check_request(request)) return refusal;
        plan(request, response);
        if (const Refusal refusal = usage_->refusal()) return refusal;
        for (const auto pass : {&Transaction::check_put_step, &Transaction::check_range_step, &Transaction::perform}) {
            for (const Step& step : steps_) {
                if (const Refusal refusal = (this->*pass)(step)) return refusal;
            }
        }
        return Result::NONE;
    }

 private:
    struct Step {  // A range, put or delete of a chosen branch.
        const Etcd::RequestOp* request;
        Etcd::ResponseOp* response;
    };

    void plan(const Etcd::TxnRequest& request, Etcd::TxnResponse* response) {
        response->mutable_header();
        response->set_succeeded(std::ranges::all_of(
            request.compare(), [this](const Etcd::Compare& compare) { return holds(view_, compare, usage_); }));
        for (const Etcd::RequestOp& operation : response->succeeded() ? request.success() : request.failure()) {
            Etcd::ResponseOp* result = response->add_responses();
            if (operation.has_request_txn()) {
                plan(operation.request_txn(), result->mutable_response_txn());
            } else {
                steps_.push_back({&operation, result});
            }
        }
    }

    Refusal check_put_step(const Step& step) {
        const Etcd::PutRequest& put = step.request->request_put();
        if ((put.ignore_value() || put.ignore_lease()) && !view_.entry(put.key()).exists()) {
            return Result::KEY_NOT_FOUND;
        }
        return put.lease() != 0 && !view_.lease(put.lease()) ? Result::LEASE_NOT_FOUND : Result::NONE;
    }

    Refusal check_range_step(const Step& step) { return check_revision(view_, step.request->request_range()); }

    Refusal perform(const Step& step) {
        Refusal refusal = Result::NONE;
        Etcd::Header* header = nullptr;
        if (step.request->has_request_range()) {
            Etcd::RangeResponse* response = step.response->mutable_response_range();
            refusal = read_range(view_, step.request->request_range(), usage_, response);
            header = response->mutable_header();
        } else if (step.request->has_request_put()) {
            refusal = put(step.request->request_put(), step.response->mutable_response_put());
            header = step.response->mutable_response_put()->mutable_header();
        } else {
            refusal = remove(step.request->request_delete_range(), step.response->mutable_response_delete_range());
            header = step.response->mutable_response_delete_range()->mutable_header();
        }
        header->set_revision(writer_ == nullptr ? view_.meta().revision : writer_->pending_revision());
        return refusal != Result::NONE ? refusal : usage_->refusal();
    }

    Refusal put(const Etcd::PutRequest& request, Etcd::PutResponse* response) {
        const Entry before = view_.entry(request.key());
        if ((request.ignore_value() || request.ignore_lease()) && !before.exists()) return Result::KEY_NOT_FOUND;
        const int64_t lease = request.ignore_lease() ? before.lease : request.lease();
        if (writer_->changes() >= kChangesMax) return Result::TOO_MANY_CHANGES;
        if (view_.rows().size() >= RowTable::kRowsMax) return Result::NO_SPACE;
        if (lease != 0 && lease != before.lease && view_.keys_of_lease(lease).size() >= kChangesMax) {
            return Result::TOO_MANY_LEASE_KEYS;
        }
        if (request.prev_kv() && before.exists()) {
            view_.fill(request.key(), before, true, response->mutable_prev_kv());
            usage_->add_response(response->prev_kv());
        }
        // A kept value is copied, so it counts like one that is returned.
        if (request.ignore_value()) usage_->response_bytes += before.value_bytes;
        writer_->put(request.key(), request.ignore_value() ? view_.value(before) : request.value(), lease);
        return Result::NONE;
    }

    Refusal remove(const Etcd::DeleteRangeRequest& request, Etcd::DeleteRangeResponse* response) {
        const StoreView::Positions found = view_.keys_in(span_of(request));
        if (writer_->changes() + found.size() > kChangesMax) return Result::TOO_MANY_CHANGES;
        if (found.size() == 0) return Result::NONE;
        std::vector<std::string> keys;
        for (auto row = view_.rows().nth(found.begin); keys.size() < found.size(); row.next()) {
            keys.emplace_back(row.key().view().substr(1));
            if (!request.prev_kv()) continue;
            Etcd::KeyValue* previous = response->add_prev_kvs();
            view_.fill(keys.back(), decode_entry(row.value().unpack().value), true, previous);
            usage_->add_response(*previous);
            if (const Refusal refusal = usage_->refusal()) return refusal;
        }
        for (const std::string& key : keys) writer_->remove(key);
        response->set_deleted(static_cast<int64_t>(keys.size()));
        return Result::NONE;
    }

    const StoreView& view_;
    Store* writer_;
    Usage* usage_;
    std::vector<Step> steps_;
};

}  // namespace

Refusal run_transaction(Store* store, const Etcd::TxnRequest& request, Usage* usage, Etcd::TxnResponse* response) {
    return Transaction(*store, store, usage).run(request, response);
}

Refusal read_transaction(const StoreView& store, const Etcd::TxnRequest& request, Usage* usage,
                         Etcd::TxnResponse* response) {
    if (contents_of(request).writes()) return Result::INVALID_REQUEST;
    return Transaction(store, nullptr, usage).run(request, response);
}

}  // namespace sandstore::keyspace
