// An etcd key consists of several rows (actors/keyspace/layout.h), and is kept only if all of them are intact.
#include <algorithm>

#include "actors/keyspace/keyspace_table.h"
#include "actors/keyspace/layout.h"
#include "apps/salvage/table_salvage.h"
#include "runtime/check.h"
#include "runtime/event_runtime.h"
#include "runtime/hex.h"

namespace sandstore {

std::optional<std::string> TableSalvage::value_of(const std::string& row) const {
    if (const auto found = rescued_.find(row); found != rescued_.end()) return found->second;
    std::optional<std::string> value;
    if (const auto packed = DamagedMaps::find(table().rows(), row))
        prefetch_by([&] { value = packed->unpack().value; });
    return value;
}

bool TableSalvage::has_lease(uint64_t id) const {
    const std::optional<std::string> lease = value_of(row_key(keyspace::RowKind::kLease, id));
    return lease &&
           value_of(row_key(keyspace::RowKind::kExpiry, keyspace::decode_lease(*lease).deadline_us, big_endian(id)));
}

bool TableSalvage::is_complete_key(std::string_view row, std::string_view value) const {
    using enum keyspace::RowKind;
    const keyspace::Entry entry = keyspace::decode_entry(value);
    const auto lease = static_cast<uint64_t>(entry.lease);
    return entry.exists() &&
           (entry.value_bytes == 0 || value_of(event_row_key(kValue, entry.mod_revision, entry.event))) &&
           (entry.value_bytes <= keyspace::kValueRowBytes ||
            value_of(event_row_key(kValueTail, entry.mod_revision, entry.event))) &&
           (lease == 0 || (has_lease(lease) && value_of(row_key(kAttachment, lease, row.substr(1)))));
}

void TableSalvage::for_each_keyspace_row(const OnRow& visit) {
    using enum keyspace::RowKind;
    constexpr int64_t kAboveLostRevisions = int64_t{1} << 32;
    uint64_t intact = 0;
    keyspace::Meta meta;
    const auto count = [&](std::string_view key, const RowView& row) {
        ++intact;
        if (!DamagedMaps::find(table().rows(), key)) rescued_.emplace(key, row.value);
        if (is_kind(key, kKey))
            meta.revision =
                std::max(meta.revision, keyspace::decode_entry(row.value).mod_revision + kAboveLostRevisions);
    };
    walk(count, true);
    if (intact == table().rows().size()) return walk(visit, false);

    SANDSTORE_CHECK(has_lost_rows_ || intact > table().rows().size(), "the history is dropped without a reported loss");
    meta.is_indexed = true;
    meta.retention_us = keyspace::kDefaultRetentionUs;
    meta.quota_bytes = keyspace::kDefaultQuotaBytes;
    if (const std::optional<std::string> stored = value_of(row_key(kMeta))) meta = keyspace::decode_meta(*stored);
    meta.compacted = meta.revision;
    meta.history_events = meta.history_bytes = meta.released_events = 0;
    std::vector<std::string> values;  // The row keys of the kept keys' values, without their kind.
    bool has_meta = false;
    const auto end_keys = [&] {
        if (std::exchange(has_meta, true)) return;
        std::ranges::sort(values);
        visit(row_key(kMeta), {encode(meta), table().version(), table().version()});
        visit(row_key(kSalvaged), {big_endian(SystemClock().wall_us()), table().version(), table().version()});
    };
    const auto is_kept = [&](std::string_view key, std::string_view value) {
        if (key >= row_key(kMeta)) end_keys();
        if (is_kind(key, kValue) || is_kind(key, kValueTail))
            return std::ranges::binary_search(values, key.substr(1), std::less<std::string_view>());
        if (is_kind(key, kLease)) return has_lease(keyspace::number_in_row_key(key, 0));
        if (is_kind(key, kAttachment)) {
            const std::string attached = row_key(kKey, key.substr(std::min(key.size(), 1 + sizeof(uint64_t))));
            return is_complete_key(attached, value_of(attached).value_or(""));
        }
        if (!is_kind(key, kKey)) return is_kind(key, kExpiry);
        if (!is_complete_key(key, value)) {
            lose_row(key);
            return false;
        }
        const keyspace::Entry entry = keyspace::decode_entry(value);
        values.push_back(event_row_key(kValue, entry.mod_revision, entry.event).substr(1));
        return true;
    };
    walk(
        [&](std::string_view key, const RowView& row) {
            if (is_kept(key, row.value)) visit(key, row);
        },
        false);
    end_keys();
}

}  // namespace sandstore
