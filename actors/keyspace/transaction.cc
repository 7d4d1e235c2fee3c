#include "actors/keyspace/transaction.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "actors/keyspace/keyspace_table.h"
#include "actors/keyspace/request_check.h"

namespace sandstore::keyspace {
namespace {

class Transaction {
 public:
    // `writer` is `view` itself, or null for a transaction that only reads.
    Transaction(const StoreView& view, Store* writer, Usage* usage, Result* result)
        : view_(view), writer_(writer), usage_(usage), result_(result), is_indexed_(view.meta().is_indexed) {}

    Refusal run(const Etcd::TxnRequest& request) {
        if (const Refusal refusal = check_request(request, is_indexed_ ? kValueBytesMax : kValueRowBytes))
            return refusal;
        plan(request, result_->mutable_txn());
        if (const Refusal refusal = usage_->refusal()) return refusal;
        for (const auto pass : {&Transaction::check_put_step, &Transaction::check_range_step, &Transaction::perform}) {
            for (const Step& step : steps_) {
                if (const Refusal refusal = (this->*pass)(step)) return refusal;
            }
        }
        for (Result::Deferred& deferred : *result_->mutable_deferred()) {
            deferred.set_revision(std::min(deferred.revision(), revision()));  // If nothing was written after all.
        }
        return Result::NONE;
    }

 private:
    struct Step {  // A range, put or delete of a chosen branch.
        const Etcd::RequestOp* request;
        Etcd::ResponseOp* response;

        bool writes() const { return !request->has_request_range(); }
        KeySpan span() const {
            if (request->has_request_put()) return {request->request_put().key(), ""};
            return writes() ? span_of(request->request_delete_range()) : span_of(request->request_range());
        }
    };

    int64_t revision() const { return writer_ == nullptr ? view_.meta().revision : writer_->pending_revision(); }

    // A revision that has the step's keys as the step finds them. 0: the transaction writes them before and after.
    int64_t revision_seen_by(const Step& step) const {
        if (step.request->request_range().revision() > 0) return step.request->request_range().revision();
        const auto interferes = [&step](const Step& other) {
            return other.writes() && other.span().overlaps(step.span());
        };
        if (std::none_of(steps_.data(), &step, interferes)) return view_.meta().revision;
        return std::none_of(&step, steps_.data() + steps_.size(), interferes) ? view_.meta().revision + 1 : 0;
    }

    // Runs `read`, which fills `response`, or defers it. Only one attempt can be wasted, which bounds the work.
    template <typename Read>
    Refusal read_or_defer(const Step& step, google::protobuf::MessageLite* response, const Read& read) {
        const Usage before = *usage_;
        if (result_->deferred().empty() || revision_seen_by(step) == 0) {
            read();
            const bool fits =
                usage_->refusal() == Result::NONE && usage_->response_bytes <= usage_->deferred_above_bytes;
            if (fits || !is_indexed_ || revision_seen_by(step) == 0) return usage_->refusal();
        }
        *usage_ = before;
        response->Clear();
        Result::Deferred* deferred = result_->add_deferred();
        deferred->set_step(static_cast<uint32_t>(&step - steps_.data()));
        deferred->set_revision(revision_seen_by(step));
        return Result::NONE;
    }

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
        if (step.request->has_request_put() && view_.exceeds_quota()) return Result::NO_SPACE;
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
            refusal = read_or_defer(step, response,
                                    [&] { read_range(view_, step.request->request_range(), usage_, response); });
            header = response->mutable_header();
        } else if (step.request->has_request_put()) {
            refusal = put(step, step.response->mutable_response_put());
            header = step.response->mutable_response_put()->mutable_header();
        } else {
            refusal = remove(step, step.response->mutable_response_delete_range());
            header = step.response->mutable_response_delete_range()->mutable_header();
        }
        header->set_revision(revision());
        return refusal != Result::NONE ? refusal : usage_->refusal();
    }

    Refusal put(const Step& step, Etcd::PutResponse* response) {
        const Etcd::PutRequest& request = step.request->request_put();
        const Entry before = view_.entry(request.key());
        if ((request.ignore_value() || request.ignore_lease()) && !before.exists()) return Result::KEY_NOT_FOUND;
        const int64_t lease = request.ignore_lease() ? before.lease : request.lease();
        if (!is_indexed_ && writer_->changes() >= kChangesMax) return Result::TOO_MANY_CHANGES;
        if (view_.rows().size() >= RowTable::kRowsMax) return Result::NO_SPACE;
        if (!is_indexed_ && lease != 0 && lease != before.lease && view_.keys_of_lease(lease).size() >= kChangesMax) {
            return Result::TOO_MANY_LEASE_KEYS;
        }
        if (request.prev_kv() && before.exists()) {
            const Refusal refusal = read_or_defer(step, response, [&] {
                view_.fill(request.key(), before, true, response->mutable_prev_kv());
                usage_->add_response(response->prev_kv());
            });
            if (refusal != Result::NONE) return refusal;
        }
        // A kept value is copied, so it counts like one that is returned.
        if (request.ignore_value()) usage_->response_bytes += before.value_bytes;
        const std::string kept = request.ignore_value() ? view_.value(before).joined() : "";
        writer_->put(request.key(), request.ignore_value() ? kept : request.value(), lease);
        return Result::NONE;
    }

    void read_previous(StoreView::Positions found, Etcd::DeleteRangeResponse* response) {
        for (auto row = view_.rows().nth(found.begin); found.size() > 0 && usage_->refusal() == Result::NONE;
             row.next(), ++found.begin) {
            Etcd::KeyValue* previous = response->add_prev_kvs();
            view_.fill(row.key().view().substr(1), decode_entry(row.value().unpack().value), true, previous);
            usage_->add_response(*previous);
            if (is_indexed_) usage_->reads += kValueLookupReads;
        }
    }

    Refusal remove(const Step& step, Etcd::DeleteRangeResponse* response) {
        const StoreView::Positions found = view_.keys_in(step.span());
        const uint64_t changes = writer_->changes() + found.size();
        const auto overlaps = [&step](const Step& other) { return other.span().overlaps(step.span()); };
        const bool is_postponed = is_indexed_ && changes > kRemovalsPerTurn &&
                                  std::none_of(&step + 1, std::as_const(steps_).data() + steps_.size(), overlaps);
        if (!is_postponed && changes > kChangesMax) return Result::TOO_MANY_CHANGES;
        if (found.size() == 0) return Result::NONE;
        if (step.request->request_delete_range().prev_kv()) {
            if (const Refusal refusal = read_or_defer(step, response, [&] { read_previous(found, response); }))
                return refusal;
        }
        response->set_deleted(static_cast<int64_t>(found.size()));
        if (is_postponed) {
            writer_->remove_later(row_key(RowKind::kKey, step.span().key), found.size());
            return Result::NONE;
        }
        std::vector<std::string> keys;
        for (auto row = view_.rows().nth(found.begin); keys.size() < found.size(); row.next()) {
            keys.emplace_back(row.key().view().substr(1));
        }
        for (size_t i = 0; i < keys.size(); ++i) {
            with_read_ahead([&] { writer_->remove(keys[i]); },
                            [&] { writer_->prefetch_removal(row_key(RowKind::kKey, keys[i]), 1, keys.size() - i); });
        }
        return Result::NONE;
    }

    const StoreView& view_;
    Store* writer_;
    Usage* usage_;
    Result* result_;
    const bool is_indexed_;
    std::vector<Step> steps_;
};

}  // namespace

Refusal run_transaction(Store* store, const Etcd::TxnRequest& request, Usage* usage, Result* result) {
    return Transaction(*store, store, usage, result).run(request);
}

Refusal read_transaction(const StoreView& store, const Etcd::TxnRequest& request, Usage* usage, Result* result) {
    if (contents_of(request).writes()) return Result::INVALID_REQUEST;
    return Transaction(store, nullptr, usage, result).run(request);
}

}  // namespace sandstore::keyspace
