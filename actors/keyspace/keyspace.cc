#include "actors/keyspace/keyspace.h"

#include <algorithm>
#include <utility>

#include "actors/keyspace/keyspace_table.h"
#include "actors/keyspace/request_check.h"
#include "actors/keyspace/transaction.h"
#include "actors/state/state_hasher.h"
#include "actors/table/restore_mark.h"

namespace sandstore::keyspace {
namespace {

// The table's epoch marks it as open ("etcdkeys" in ASCII). Unlike a row, the epoch cannot be written by ChangeRows,
// and a backup does not contain it, so a restored table is recognized.
constexpr uint64_t kOpenEpoch = 0x657463646b657973;
constexpr int64_t kLostRevisionsMax = int64_t{1} << 32;
constexpr uint64_t kBackgroundWorkMax = 1000;  // Leases, keys or events, for each command.
constexpr size_t kEventReadsMax = 10 * kPageItemsMax;
constexpr uint64_t kUsPerSecond = 1'000'000;

// Why a table that is not open cannot be read. An empty one reads as an empty keyspace, and stays fit for a restore.
Refusal check_unopened(const RowTable& table) {
    const bool is_whole = table.from().empty() && table.to().empty() && !table.is_closed();
    const StoreView store(table);
    if (store.row(kRestoreMark)) return Result::RESTORING;
    if (!is_whole || !table.leases().empty() || table.merging().epoch != 0) return Result::FOREIGN_TABLE;
    if (table.rows().empty()) return Result::NONE;
    return is_meta(store.row(row_key(RowKind::kMeta)).value_or("")) ? Result::NOT_OPEN : Result::FOREIGN_TABLE;
}

Refusal open_table(RowTable* table, const Occasion& when) {
    const Refusal state = check_unopened(*table);
    if (state != Result::NONE && state != Result::NOT_OPEN) return state;
    table->raise_epoch(kOpenEpoch);
    if (state == Result::NONE) return Result::NONE;
    skip_lost_revisions(table, when.index);  // The backup may be older than what clients have seen.
    Store store(table, when.index);
    store.edit_meta().renewed_us = when.clock_us;
    store.save();
    return Result::NONE;
}

void fill_counters(const Meta& meta, Result* result) {
    result->set_revision(meta.revision);
    result->set_compact_revision(std::max<int64_t>(meta.compacted, 0));
    result->set_term(meta.term);
}

// --- Commands --------------------------------------------------------------------------------------------------------

Refusal compact(Store* store, int64_t revision) {
    if (revision <= store->meta().compacted) return Result::COMPACTED;
    if (revision > store->meta().revision) return Result::FUTURE_REVISION;
    store->set_compacted(revision);
    return Result::NONE;
}

// The ids depend on the time, so that a client of a dropped keyspace does not renew another client's lease.
int64_t unused_lease_id(const Store& store, const Occasion& when) {
    uint64_t id = StateHasher(StateHasher::Kind::kRowLease).add(when.clock_us).add(when.index).value();
    while ((id & INT64_MAX) == 0 || store.lease(static_cast<int64_t>(id & INT64_MAX))) ++id;
    return static_cast<int64_t>(id & INT64_MAX);
}

void start_lease(Store* store, int64_t id, int64_t ttl_s, uint64_t clock_us, Etcd::LeaseResponse* response) {
    store->set_lease(id, {ttl_s, clock_us + static_cast<uint64_t>(ttl_s) * kUsPerSecond});
    response->set_id(id);
    response->set_ttl(ttl_s);
}

Refusal grant(Store* store, const Etcd::LeaseRequest& request, const Occasion& when, Etcd::LeaseResponse* response) {
    if (request.ttl() > kLeaseTtlMaxS) return Result::LEASE_TTL_TOO_LARGE;
    if (store->lease(request.id())) return Result::LEASE_EXISTS;
    if (store->all_of(RowKind::kLease).size() >= kLeasesMax) return Result::TOO_MANY_LEASES;
    const int64_t id = request.id() != 0 ? request.id() : unused_lease_id(*store, when);
    start_lease(store, id, std::max(request.ttl(), kLeaseTtlMinS), when.clock_us, response);
    return Result::NONE;
}

Refusal perform_change(const pb::ChangeKeyspace& request, const Occasion& when, Store* store, Usage* usage,
                       Result* result) {
    switch (request.operation_case()) {
        case pb::ChangeKeyspace::kOpen:
            return Result::NONE;
        case pb::ChangeKeyspace::kTxn:
            return run_transaction(store, request.txn(), usage, result->mutable_txn());
        case pb::ChangeKeyspace::kCompact:
            return compact(store, request.compact().revision());
        case pb::ChangeKeyspace::kGrant:
            return grant(store, request.grant(), when, result->mutable_lease());
        case pb::ChangeKeyspace::kRevoke:
            if (!store->lease(request.revoke().id())) return Result::LEASE_NOT_FOUND;
            store->revoke(request.revoke().id());
            return Result::NONE;
        case pb::ChangeKeyspace::kKeepAlive:  // etcd reports a missing lease as a TTL of 0.
            result->mutable_lease()->set_id(request.keep_alive().id());
            if (const std::optional<Lease> lease = store->lease(request.keep_alive().id())) {
                start_lease(store, request.keep_alive().id(), lease->ttl_s, when.clock_us, result->mutable_lease());
            }
            return Result::NONE;
        case pb::ChangeKeyspace::kRenewals:
        case pb::ChangeKeyspace::OPERATION_NOT_SET:
            break;
    }
    return Result::INVALID_REQUEST;
}

// --- Queries ---------------------------------------------------------------------------------------------------------

Refusal read_page(const StoreView& store, const Etcd::RangeRequest& request, Usage* usage, Result* result) {
    if (const Refusal refusal = check_request(request)) return refusal;
    if (const Refusal refusal = check_revision(store, request)) return refusal;
    return read_range(store, request, usage, result->mutable_page(), result->mutable_next_key());
}

Refusal read_events(const StoreView& store, const pb::ReadKeyspace::Events& request, Usage* usage, Result* result) {
    const Meta& meta = store.meta();
    if (request.from_revision() < meta.compacted) return Result::COMPACTED;
    result->set_next_revision(std::max(request.from_revision(), meta.revision + 1));
    auto at = store.rows().lower_bound(
        event_row_key(RowKind::kHistory, std::max<int64_t>(request.from_revision(), 0), request.from_event()));
    for (; at.valid() && is_kind(at.key(), RowKind::kHistory); at.next(), ++usage->reads) {
        const Event event = decode_event(at.value().unpack().value);
        if (usage->reads >= kEventReadsMax || usage->response_bytes >= kPageBytesMax ||
            static_cast<size_t>(result->events_size()) >= kPageItemsMax) {
            result->set_next_revision(event.after.mod_revision);
            result->set_next_event(event.after.event);
            result->set_more(true);
            break;
        }
        if (!span_of(request).contains(event.key)) continue;
        Etcd::Event* added = result->add_events();
        added->set_type(event.after.exists() ? Etcd::Event::PUT : Etcd::Event::DELETE);
        store.fill(event.key, event.after, true, added->mutable_kv());
        usage->add_response(added->kv());
        if (request.prev_kv() && event.before.exists() && event.after.mod_revision > meta.compacted) {
            store.fill(event.key, event.before, true, added->mutable_prev_kv());
            usage->add_response(added->prev_kv());
        }
    }
    return Result::NONE;
}

Refusal read_lease(const StoreView& store, const Etcd::LeaseRequest& request, uint64_t clock_us, Usage* usage,
                   Result* result) {
    const std::optional<Lease> lease = store.lease(request.id());
    if (!lease) return Result::LEASE_NOT_FOUND;
    const uint64_t ttl_us = static_cast<uint64_t>(lease->ttl_s) * kUsPerSecond;
    const uint64_t expiry_us = store.expiry_us(*lease);
    result->set_lease_left_us(std::min(ttl_us, expiry_us - std::min(expiry_us, clock_us)));
    Etcd::LeaseResponse* response = result->mutable_lease();
    response->set_id(request.id());
    response->set_grantedttl(lease->ttl_s);
    const StoreView::Positions keys = store.keys_of_lease(request.id());
    if (!request.keys() || keys.size() == 0) return Result::NONE;
    for (auto row = store.rows().nth(keys.begin); usage->reads < keys.size(); row.next(), ++usage->reads) {
        const std::string_view attachment = row.key();
        response->add_keys(std::string(attachment.substr(std::min(attachment.size(), 1 + sizeof(uint64_t)))));
        usage->response_bytes += attachment.size();
        if (const Refusal refusal = usage->refusal()) return refusal;
    }
    return Result::NONE;
}

void list_leases(const StoreView& store, int64_t from, Usage* usage, Result* result) {
    auto at = store.rows().lower_bound(row_key(RowKind::kLease, static_cast<uint64_t>(from)));
    for (; at.valid() && is_kind(at.key(), RowKind::kLease); at.next(), ++usage->reads) {
        if (usage->reads >= kPageItemsMax) return result->set_more(true);
        result->add_leases(static_cast<int64_t>(number_in_row_key(at.key(), 0)));
    }
}

Refusal perform_read(const pb::ReadKeyspace& request, const StoreView& store, uint64_t clock_us, Usage* usage,
                     Result* result) {
    switch (request.operation_case()) {
        case pb::ReadKeyspace::kTxn:
            return read_transaction(store, request.txn(), usage, result->mutable_txn());
        case pb::ReadKeyspace::kPage:
            return read_page(store, request.page(), usage, result);
        case pb::ReadKeyspace::kEvents:
            return read_events(store, request.events(), usage, result);
        case pb::ReadKeyspace::kTimeToLive:
            return read_lease(store, request.time_to_live(), clock_us, usage, result);
        case pb::ReadKeyspace::kLeasesFrom:
            list_leases(store, request.leases_from().id(), usage, result);
            break;
        case pb::ReadKeyspace::OPERATION_NOT_SET:
            result->set_size_bytes(store.rows().payload_bytes());
            break;
    }
    return Result::NONE;
}

uint64_t work_of(const Usage& usage) {
    constexpr size_t kBytesPerWork = 1024;
    return usage.reads + usage.response_bytes / kBytesPerWork;
}

}  // namespace

bool is_open(const RowTable& table) {
    return table.merging().epoch == kOpenEpoch;
}

uint64_t change(const pb::ChangeKeyspace& request, const Occasion& when, RowTable* table, Result* result) {
    if (!is_open(*table)) result->set_refusal(open_table(table, when));
    if (result->refusal() != Result::NONE) return 0;
    const RowTable before = *table;  // Shares all its nodes with the table.
    Store store(table, when.index);
    Usage usage;
    if (const Refusal refusal = perform_change(request, when, &store, &usage, result)) {
        *table = before;
        result->Clear();
        result->set_refusal(refusal);
        fill_counters(StoreView(*table).meta(), result);
        return work_of(usage) + store.changes();
    }
    store.end_revision();
    store.edit_meta().term = std::max<uint64_t>(when.term, 1);
    store.edit_meta().history_bytes_max = when.history_bytes_max;
    const uint64_t added = store.meta().history_events - StoreView(before).meta().history_events;
    store.trim_history(kBackgroundWorkMax + added, false);
    store.save();
    fill_counters(store.meta(), result);
    return work_of(usage);
}

uint64_t read(const pb::ReadKeyspace& request, const RowTable& table, uint64_t clock_us, Result* result) {
    Refusal refusal = is_open(table) ? Result::NONE : check_unopened(table);
    const StoreView store(table);
    Usage usage;
    if (refusal == Result::NONE) refusal = perform_read(request, store, clock_us, &usage, result);
    if (refusal != Result::NONE) result->Clear();
    result->set_refusal(refusal);
    fill_counters(store.meta(), result);
    return work_of(usage);
}

bool can_answer(const pb::ReadKeyspace& request, const RowTable& table) {
    if (!request.has_events() || (!is_open(table) && check_unopened(table) != Result::NONE)) return true;
    return request.events().from_revision() <= StoreView(table).meta().revision;
}

void expire_leases(RowTable* table, uint64_t index, uint64_t clock_us) {
    Store store(table, index);
    if (std::exchange(store.edit_meta().renewal_due, false)) store.edit_meta().renewed_us = clock_us;
    store.expire_leases(clock_us, kBackgroundWorkMax);
    store.save();
}

void compact_history(RowTable* table, uint64_t index) {
    Store store(table, index);
    store.trim_history(2 * kBackgroundWorkMax, true);
    store.save();
}

void note_election(RowTable* table, uint64_t index) {
    Store store(table, index);
    store.edit_meta().renewal_due = store.all_of(RowKind::kLease).size() > 0;
    store.save();
}

void skip_lost_revisions(RowTable* table, uint64_t index) {
    Store store(table, index);
    store.edit_meta().revision += kLostRevisionsMax;
    store.set_compacted(store.meta().revision);
    store.save();
}

uint64_t work_due_us(const RowTable& table) {
    constexpr uint64_t kNow = 1;
    const StoreView store(table);
    const Meta& meta = store.meta();
    if (meta.renewal_due) return kNow;
    const auto oldest = store.rows().lower_bound(row_key(RowKind::kHistory));
    if (oldest.valid() && is_kind(oldest.key(), RowKind::kHistory)) {
        const auto unreleased = static_cast<uint32_t>(meta.released_events);
        if (static_cast<int64_t>(number_in_row_key(oldest.key(), 0)) < meta.compacted ||
            (store.exceeds_history_limits() && meta.compacted < meta.revision) ||
            store.row(event_row_key(RowKind::kHistory, meta.compacted, unreleased))) {
            return kNow;
        }
    }
    const auto next = store.rows().lower_bound(row_key(RowKind::kExpiry));
    return next.valid() && is_kind(next.key(), RowKind::kExpiry) ? std::max(kNow, number_in_row_key(next.key(), 0)) : 0;
}

}  // namespace sandstore::keyspace
