#include "actors/keyspace/store.h"

#include <algorithm>

#include "actors/keyspace/keyspace_table.h"
#include "runtime/hex.h"

namespace sandstore::keyspace {
namespace {

constexpr uint64_t kEventOverheadBytes = 256;  // What an event counts for beside its key and the overwritten value.

std::string value_row(const Entry& entry) {
    return event_row_key(RowKind::kValue, entry.mod_revision, entry.event);
}

std::string attachment_row(int64_t lease, std::string_view key) {
    return row_key(RowKind::kAttachment, static_cast<uint64_t>(lease), key);
}

std::string lease_row(int64_t id) {
    return row_key(RowKind::kLease, static_cast<uint64_t>(id));
}

std::string expiry_row(int64_t id, const Lease& lease) {
    return row_key(RowKind::kExpiry, lease.deadline_us, big_endian(static_cast<uint64_t>(id)));
}

void reduce(uint64_t* counter, uint64_t by) {
    *counter -= std::min(*counter, by);
}

}  // namespace

// --- Reading ---------------------------------------------------------------------------------------------------------

StoreView::StoreView(const RowTable& table) : table_(table) {
    meta_ = decode_meta(row(row_key(RowKind::kMeta)).value_or(""));
}

std::optional<std::string_view> StoreView::row(std::string_view key) const {
    const PackedRow* found = rows().find(key);
    return found == nullptr ? std::nullopt : std::optional(found->unpack().value);
}

Entry StoreView::entry(std::string_view key) const {
    return decode_entry(row(row_key(RowKind::kKey, key)).value_or(""));
}

std::string_view StoreView::value(const Entry& entry) const {
    return entry.value_bytes == 0 ? "" : row(value_row(entry)).value_or("");
}

void StoreView::fill(std::string_view key, const Entry& entry, bool with_value, Etcd::KeyValue* out) const {
    out->set_key(key.data(), key.size());
    out->set_create_revision(entry.create_revision);
    out->set_mod_revision(entry.mod_revision);
    out->set_version(entry.version);
    out->set_lease(entry.lease);
    if (with_value) out->set_value(std::string(value(entry)));
}

StoreView::Positions StoreView::between(std::string_view from, std::string_view to) const {
    const uint64_t begin = rows().totals_before(SharedBytes(from)).entries;
    return {begin, std::max(begin, rows().totals_before(SharedBytes(to)).entries)};
}

StoreView::Positions StoreView::keys_in(KeySpan span) const {
    const std::string from = row_key(RowKind::kKey, span.key);
    if (span.range_end.empty()) return between(from, from + '\0');
    return between(from, span.is_unbounded() ? row_key_after(RowKind::kKey) : row_key(RowKind::kKey, span.range_end));
}

StoreView::Positions StoreView::keys_of_lease(int64_t id) const {
    const uint64_t next = static_cast<uint64_t>(id) + 1;
    return between(attachment_row(id, ""),
                   next == 0 ? row_key_after(RowKind::kAttachment) : row_key(RowKind::kAttachment, next));
}

StoreView::Positions StoreView::all_of(RowKind kind) const {
    return between(row_key(kind), row_key_after(kind));
}

std::optional<Lease> StoreView::lease(int64_t id) const {
    const std::optional<std::string_view> bytes = row(lease_row(id));
    return bytes ? std::optional(decode_lease(*bytes)) : std::nullopt;
}

uint64_t StoreView::expiry_us(const Lease& lease) const {
    if (meta_.renewed_us == 0) return lease.deadline_us;
    return std::max(lease.deadline_us, meta_.renewed_us + static_cast<uint64_t>(lease.ttl_s) * 1'000'000);
}

bool StoreView::exceeds_history_limits() const {
    const uint64_t bytes_max =
        meta_.history_bytes_max == 0 ? kHistoryBytesMax : std::min(meta_.history_bytes_max, kHistoryBytesMax);
    return meta_.history_events > kHistoryEventsMax || meta_.history_bytes > bytes_max;
}

// --- Keys ------------------------------------------------------------------------------------------------------------

Entry Store::put(const std::string& key, std::string_view value, int64_t lease) {
    const Entry before = entry(key);
    const int64_t revision = meta_.revision + 1;
    const Entry after{.create_revision = before.exists() ? before.create_revision : revision,
                      .mod_revision = revision,
                      .version = static_cast<int64_t>(static_cast<uint64_t>(before.version) + 1),
                      .lease = lease,
                      .event = changes_,
                      .value_bytes = static_cast<uint32_t>(value.size())};
    if (!value.empty()) set_row(value_row(after), value);
    set_row(row_key(RowKind::kKey, key), encode(after));
    record({after, before, key});
    return before;
}

void Store::remove(const std::string& key) {
    const Entry before = entry(key);
    erase_row(row_key(RowKind::kKey, key));
    if (!before.exists()) return;
    Entry after;
    after.mod_revision = meta_.revision + 1;
    after.event = changes_;
    record({after, before, key});
}

// The overwritten value stays in its row until the event is compacted.
void Store::record(const Event& event) {
    if (event.before.lease != event.after.lease) {
        if (event.before.lease != 0) erase_row(attachment_row(event.before.lease, event.key));
        if (event.after.lease != 0) set_row(attachment_row(event.after.lease, event.key), "");
    }
    set_row(event_row_key(RowKind::kHistory, event.after.mod_revision, changes_), encode(event));
    ++changes_;
    ++meta_.history_events;
    meta_.history_bytes += kEventOverheadBytes + event.key.size() + event.before.value_bytes;
}

void Store::end_revision() {
    meta_.revision = pending_revision();
    changes_ = 0;
}

void Store::save() {
    const std::string key = row_key(RowKind::kMeta);
    if (const std::string bytes = encode(meta_); row(key) != bytes) set_row(key, bytes);
}

// --- Leases ----------------------------------------------------------------------------------------------------------

void Store::set_lease(int64_t id, const Lease& wanted) {
    if (const std::optional<Lease> before = lease(id)) erase_row(expiry_row(id, *before));
    set_row(lease_row(id), encode(wanted));
    set_row(expiry_row(id, wanted), "");
}

uint32_t Store::revoke(int64_t id) {
    const std::string prefix = attachment_row(id, "");
    uint32_t keys = 0;
    for (; keys < kChangesMax; ++keys) {
        const Cursor first = rows().lower_bound(prefix);
        if (!first.valid() || !first.key().view().starts_with(prefix)) break;
        const std::string attachment(first.key().view());
        erase_row(attachment);
        remove(attachment.substr(prefix.size()));
    }
    end_revision();
    if (const std::optional<Lease> ended = lease(id)) erase_row(expiry_row(id, *ended));
    erase_row(lease_row(id));
    return keys;
}

void Store::expire_leases(uint64_t clock_us, uint64_t work_max) {
    for (uint64_t work = 0; work < work_max; ++work) {
        const Cursor first = rows().lower_bound(row_key(RowKind::kExpiry));
        if (!first.valid() || !is_kind(first.key(), RowKind::kExpiry)) return;
        const std::string expiry(first.key().view());
        if (number_in_row_key(expiry, 0) > clock_us) return;
        erase_row(expiry);
        const auto id = static_cast<int64_t>(number_in_row_key(expiry, 1));
        const Lease due = lease(id).value_or(Lease());
        if (expiry_us(due) > clock_us) {
            set_lease(id, {due.ttl_s, expiry_us(due)});
        } else {
            work += revoke(id);
        }
    }
}

// --- Compaction ------------------------------------------------------------------------------------------------------

void Store::set_compacted(int64_t revision) {
    if (revision <= meta_.compacted) return;
    meta_.compacted = revision;
    meta_.released_events = 0;
}

void Store::release_overwritten(const Entry& before) {
    if (before.value_bytes != 0) erase_row(value_row(before));
    reduce(&meta_.history_bytes, before.value_bytes);
}

void Store::trim_history(uint64_t events_max, bool newest_too) {
    for (; events_max > 0; --events_max) {
        const Cursor oldest = rows().lower_bound(row_key(RowKind::kHistory));
        if (!oldest.valid() || !is_kind(oldest.key(), RowKind::kHistory)) return;
        const auto revision = static_cast<int64_t>(number_in_row_key(oldest.key(), 0));
        if (exceeds_history_limits() && revision < meta_.revision) set_compacted(revision + 1);
        if (exceeds_history_limits() && newest_too && revision >= meta_.compacted) set_compacted(meta_.revision);
        if (revision >= meta_.compacted) break;
        const std::string key(oldest.key().view());
        const Event event = decode_event(oldest.value().unpack().value);
        reduce(&meta_.history_events, 1);
        reduce(&meta_.history_bytes, kEventOverheadBytes + event.key.size());
        release_overwritten(event.before);
        erase_row(key);
    }
    release_compacted_revision(events_max);
}

// The events of the compacted revision can still be watched, but nothing reads the values that they overwrote. Without
// this step, a large delete would free no memory until the next write, which a full node refuses.
void Store::release_compacted_revision(uint64_t events_max) {
    for (; events_max > 0; --events_max, ++meta_.released_events) {
        const std::string key =
            event_row_key(RowKind::kHistory, meta_.compacted, static_cast<uint32_t>(meta_.released_events));
        const std::optional<std::string_view> bytes = row(key);
        if (!bytes) return;
        Event event = decode_event(*bytes);
        const Entry before = event.before;
        if (!before.exists() || before.mod_revision == meta_.compacted) continue;  // An earlier event here shows it.
        event.before = {};
        set_row(key, encode(event));
        release_overwritten(before);
    }
}

}  // namespace sandstore::keyspace
