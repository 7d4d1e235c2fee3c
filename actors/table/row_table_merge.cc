// RowTable: a range that is merged into the one before it.
//
// First it is closed: what it has then is what goes over, in pieces in the order of the keys. The other table puts them
// behind its own range, where nobody reads, until the last one is there. Each piece names the key that it follows, so
// that it is taken once, however often it is sent and by whom.
#include <algorithm>
#include <utility>

#include "actors/state/state_hasher.h"
#include "actors/table/row_table.h"
#include "runtime/check.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

constexpr uint64_t kVersionsLostMax = uint64_t{1} << 32;
constexpr size_t kPieceBytesMax = size_t{256} << 10;  // Of keys and values; at least one row is given.

// What follows it is nothing.
std::string behind_all_keys() {
    return std::string(RowTable::kKeyBytesMax + 1, '\xff');
}

}  // namespace

// --- The range that goes ---------------------------------------------------------------------------------------------

void RowTable::close(uint32_t into, uint64_t index, uint64_t clock_us) {
    if (is_closed()) return;
    merging_.closed_into = into;
    merging_.closed_at_us = clock_us;
    version_ = version_at(index);  // Nobody was told of a later one.
}

void RowTable::fill_piece(std::string_view after, size_t rows_max, pb::TakeRows* piece) const {
    SANDSTORE_CHECK(is_closed(), "rows are transferred while the range still accepts writes");
    piece->mutable_range()->set_from(from_);
    piece->mutable_range()->set_to(to_);
    piece->set_version(version_);
    piece->set_epoch(merging_.epoch);
    piece->set_after(std::string(after));
    size_t bytes = 0;
    uint64_t last_lease = 0;
    auto row = rows_.upper_bound(after);
    for (; row.valid(); row.next()) {
        const RowView fields = row.value().unpack();
        bytes += row.key().view().size() + fields.value.size();
        const bool is_full = bytes > kPieceBytesMax || static_cast<size_t>(piece->rows_size()) >= rows_max;
        if (is_full && !piece->rows().empty()) break;
        // All replicas of the other range would keep a corrupt row permanently.
        SANDSTORE_CHECK(hash_of(row.key(), fields) == row.value().hash(),
                        "a row no longer matches its hash: memory is corrupt. A restart rebuilds the state from disk");
        fill(row.key(), fields, false, piece->add_rows());
        const uint64_t lease = fields.lease;
        if (lease == 0 || lease == last_lease) continue;
        last_lease = lease;
        pb::MovedLease* moved = piece->add_leases();
        moved->set_lease_id(lease);
        const uint64_t ends_us = leases_.find(lease)->ends_us;
        moved->set_lasts_us(ends_us - std::min(ends_us, merging_.closed_at_us));
    }
    piece->set_last(!row.valid());
}

// --- The range that grows --------------------------------------------------------------------------------------------

Outcome RowTable::take(const pb::TakeRows& request, uint64_t index, uint64_t clock_us, std::string* up_to,
                       RowTable* forgotten) {
    if (has_taken(request.from_group())) {
        *up_to = behind_all_keys();
        return {};
    }
    const bool is_next = !is_closed() && !to_.empty() && request.range().from() == to_;
    if (!is_next) return {pb::STATUS_ESTALE, "the keys are not adjacent to this group's range"};
    if (merging_.takes_from != request.from_group()) {
        merging_.takes_from = request.from_group();
        merging_.up_to.clear();
    }
    *up_to = merging_.up_to;
    const bool follows = request.after() == merging_.up_to || planted("pieces-taken-twice");
    if (!follows) return {};  // It is here, or others come before it.
    for (const pb::MovedLease& lease : request.leases()) take_lease(lease, clock_us);
    for (const pb::TableRow& row : request.rows()) take_row(row);
    *up_to = merging_.up_to;
    if (request.last()) end_taking(request, index, forgotten);
    return {};
}

// Of the table's leases this range hears before those behind it: one that is not known here has ended, and somebody may
// count on that, unless this range has lost what it heard. The later end of others is the one that their owners count
// on.
void RowTable::take_lease(const pb::MovedLease& moved, uint64_t clock_us) {
    const uint64_t ends_us = clock_us + moved.lasts_us();
    const Lease* known = leases_.find(moved.lease_id());
    if (known == nullptr && merging_.life != 0) {
        restore_lease(moved.lease_id(), ends_us);
    } else if (known != nullptr && known->ends_us < ends_us) {
        prolong(moved.lease_id(), ends_us);
    }
}

void RowTable::take_row(const pb::TableRow& row) {
    ++rows_touched_;
    const bool has_ended = row.lease_id() != 0 && leases_.find(row.lease_id()) == nullptr;
    const bool is_new =
        row.key() > merging_.up_to &&
        (has_ended || restore_row(row.key(), {row.value(), row.version(), row.created(), row.lease_id()}));
    SANDSTORE_CHECK(is_new, "a row of group ", merging_.takes_from, " came twice");
    merging_.up_to = row.key();
}

// What comes next has a higher version than all that anybody has read in either range, and whoever watched one of them
// is told to read anew.
void RowTable::end_taking(const pb::TakeRows& request, uint64_t index, RowTable* forgotten) {
    to_ = request.range().to();
    raise_epoch(request.epoch());
    const uint64_t lowest = std::max(request.version(), version_) + 1;
    if (version_at(index) < lowest && !planted("versions-not-raised")) merging_.offset = lowest - index;
    version_ = known_after_ = version_at(index);
    forgotten->changes_ = std::exchange(changes_, {});
    changes_hash_ = 0;
    taken_.insert(request.from_group(), {});
    merging_.takes_from = 0;
    merging_.up_to.clear();
}

void RowTable::begin_life(uint64_t life, uint64_t index) {
    if (life <= merging_.life) return;
    merging_.life = life;
    merging_.offset += kVersionsLostMax;
    forget_all(version_at(index) - 1);
}

bool RowTable::was_merged() const {
    return merging_.life != 0 || !taken_.empty() || merging_.offset != 0 || is_closed() || merging_.takes_from != 0;
}

// Without any merge it adds nothing: a state is the same as before there were any.
uint64_t RowTable::hash_of_merging() const {
    if (!was_merged() && merging_.epoch == 0) return 0;
    StateHasher hasher(StateHasher::Kind::kRowMerge);
    hasher.add(merging_.offset).add(merging_.closed_into).add(merging_.closed_at_us);
    hasher.add(merging_.takes_from).add(merging_.up_to).add(merging_.life);
    if (merging_.epoch != 0) hasher.add(merging_.epoch);
    for (auto group = taken_.begin(); group.valid(); group.next()) hasher.add(group.key());
    return hasher.value();
}

}  // namespace sandstore
