#include "actors/range/range_journal.h"

#include <map>

#include "actors/objects/object_rows.h"
#include "runtime/features/replication.h"
#include "runtime/hex.h"
#include "runtime/planted.h"

namespace sandstore::journal {
namespace {

constexpr int kSplitsKeptMax = 64;
constexpr size_t kEntriesPerPiece = 512;
constexpr size_t kJournalBytesPerPiece = 256 << 10;
constexpr size_t kPositionSuffixBytes = 1 + sizeof(uint64_t);

bool is_own(const pb::JournalRecord& record, const pb::Subscription& subscription, const RowTable& rows) {
    const std::string row = row_of(record.key());
    return row >= rows.from() && std::ranges::none_of(subscription.splits(), [&](const auto& split) {
               return record.position() <= split.position() && row >= split.row();
           });
}

Outcome fill_range(const RowTable& rows, pb::JournalPage* page) {
    if (rows.is_closed() || rows.merging().takes_from != 0) return {pb::STATUS_ESTALE, RowTable::kMoved};
    page->mutable_range()->set_from(rows.from());
    page->mutable_range()->set_to(rows.to());
    return {};
}

std::string behind_objects() {
    return std::string(kObjectKeyBytesMax + 1, '\xff');
}

std::string_view name_in_record_key(std::string_view key) {
    return key.substr(1, key.size() - 1 - kPositionSuffixBytes);
}

// A subscription that the other range lacked has missed that range's changes.
void join_subscriptions(JournalStore* store, const std::map<std::string, pb::Subscription>& others) {
    for (const std::string& name : keys_after(*store, kSubscriptionKeys)) {
        pb::Subscription own = find_subscription(*store, name).value();
        const auto other = others.find(name);
        if (other == others.end() || other->second.rewound()) own.set_rewound(true);
        if (other == others.end() || other->second.gaps() != other->second.acknowledged_gaps())
            own.set_gaps(own.gaps() + kUnrecordedGap);
        save_subscription(store, own);
    }
}

// Consumers order a key's events by their sequencers, so the record of an arrival describes what has become current.
// One that leaves the current version as it is causes no event.
void describe_arrival(const pb::ChangeObject& step, const pb::ObjectChanged& result, const RowTable& rows,
                      pb::JournalRecord* record) {
    const uint64_t version = step.has_amend() ? result.version() : kCurrentVersion;
    const std::optional<KeyRows::Found> found = KeyRows(rows, row_of(step.key())).find(version);
    *record->mutable_conflicts() = result.conflicts();
    record->clear_headers();
    if (result.keeps_current() || !found) return record->set_kind(pb::JournalRecord::METADATA_CHANGED);
    const pb::ObjectVersion& object = found->object;
    if (!step.has_amend()) record->set_kind(object.marker() ? pb::JournalRecord::MARKER_ADDED : pb::JournalRecord::PUT);
    describe(object, etag_of(object), record);
    record->set_version(version_of(object));
    record->set_imported_id(object.imported().id());
}

}  // namespace

void record_step(JournalStore* store, const pb::ChangeObject& step, const pb::ObjectChanged& result,
                 const RowTable& rows, const Occasion& when) {
    if (result.refusal() != pb::REFUSAL_NONE) return;
    for (int i = 0; i < result.steps_size(); ++i) {
        pb::ChangeObject inner = step.batch().steps(i);
        *inner.mutable_origin() = step.origin();
        record_step(store, inner, result.steps(i), rows, when);
    }
    pb::JournalRecord record;
    if (step.has_put()) {
        describe(step.put().object(), etag_of(step.put().object()), &record);
    } else if (step.has_remove()) {
        const bool adds_marker = result.marker() && step.remove().version() == kCurrentVersion;
        record.set_kind(adds_marker ? pb::JournalRecord::MARKER_ADDED : pb::JournalRecord::REMOVED);
    } else if (step.has_amend()) {
        record.set_kind(kind_of(step.amend()));
        if (const auto found = KeyRows(rows, row_of(step.key())).find(step.amend().version()))
            describe(found->object, etag_of(found->object), &record);
    } else {
        return;
    }
    record.set_key(step.key());
    record.set_sequencer(rows.version_at(when.index));
    record.set_time_us(when.time_us);
    record.set_version(result.version());
    record.set_imported_id(result.imported_id());
    *record.mutable_origin() = step.origin();
    if (step.has_pair() && when.level >= feature::kPairedBuckets) record.set_is_arrival(step.pair().has_arrival());
    if (record.is_arrival()) describe_arrival(step, result, rows, &record);
    for (const std::string& name : keys_after(*store, kSubscriptionKeys)) append(store, name, record, when.clock_us);
}

Outcome change_in_range(JournalStore* store, const pb::ChangeJournal& request, const RowTable& rows, uint64_t clock_us,
                        pb::JournalPage* page) {
    if (Outcome outcome = fill_range(rows, page); !outcome.ok()) return outcome;
    return change(store, request, clock_us, page);
}

Outcome read_in_range(const JournalStore& store, const pb::ReadJournal& query, const RowTable& rows,
                      pb::JournalPage* page) {
    if (Outcome outcome = fill_range(rows, page); !outcome.ok()) return outcome;
    read(store, query, page);
    auto& records = *page->mutable_records();
    const auto is_foreign = [&](const auto& record) { return !is_own(record, page->subscription(), rows); };
    records.erase(std::remove_if(records.begin(), records.end(), is_foreign), records.end());
    return {};
}

// The range's end alone would not hide the other half's records, because a merge can extend it again.
void note_split(JournalStore* store, const std::string& row) {
    for (const std::string& name : keys_after(*store, kSubscriptionKeys)) {
        pb::Subscription subscription = find_subscription(*store, name).value();
        if (subscription.last() == subscription.trimmed() || planted("split-leaves-records-behind")) continue;
        auto& splits = *subscription.mutable_splits();
        while (!splits.empty() && splits.rbegin()->row() >= row) splits.RemoveLast();
        if (splits.size() == kSplitsKeptMax) {
            subscription.set_gaps(subscription.gaps() + kUnrecordedGap);  // The last one now hides too much.
        } else {
            splits.Add()->set_row(row);
        }
        splits.rbegin()->set_position(subscription.last());
        save_subscription(store, subscription);
    }
}

// Only the last row of a piece needs a key in the order of rows, from which the next piece continues. The subscriptions
// sort last, and are all in the last piece.
void add_to_piece(const JournalStore& store, const RowTable& rows, pb::TakeRows* piece) {
    const std::string prefix = behind_objects();
    if (!piece->last()) return;
    auto at = store.entries.upper_bound(piece->after().starts_with(prefix) ? piece->after().substr(prefix.size()) : "");
    pb::Subscription subscription;
    for (size_t bytes = 0; at.valid(); at.next()) {
        const std::string& key = at.key().text;
        pb::JournalRecord record;
        const bool is_record = !key.starts_with(kSubscriptionKeys);
        if (is_record && (piece->journal_rows() == kEntriesPerPiece || bytes > kJournalBytesPerPiece)) break;
        if (is_record && record.ParseFromString(at.value().text)) {
            record.set_position(from_big_endian(key.substr(key.size() - sizeof(uint64_t))));
            if (subscription.name() != name_in_record_key(key))
                subscription = find_subscription(store, name_in_record_key(key)).value();
        }
        pb::TableRow& row = *piece->add_rows();
        row.set_key(key);
        if (!is_record || is_own(record, subscription, rows)) row.set_value(at.value().text);
        bytes += row.value().size();
        piece->set_journal_rows(piece->journal_rows() + 1);
    }
    if (piece->journal_rows() != 0) piece->mutable_rows()->rbegin()->mutable_key()->insert(0, prefix);
    piece->set_last(!at.valid());
}

Outcome take_piece(JournalStore* store, const pb::TakeRows& piece, const Occasion& when, RowTable* rows,
                   std::string* up_to, RowTable* forgotten) {
    if (store->empty() && piece.journal_rows() == 0)
        return rows->take(piece, when.index, when.clock_us, up_to, forgotten);
    const int first = piece.rows_size() - static_cast<int>(piece.journal_rows());
    SANDSTORE_CHECK(first >= 0, "a piece of ", piece.rows_size(), " rows has ", piece.journal_rows(), " of a journal");
    const bool has_begun = rows->merging().takes_from == piece.from_group();
    const bool is_next =
        !rows->has_taken(piece.from_group()) && piece.after() == (has_begun ? rows->merging().up_to : "");
    pb::TakeRows objects = piece;
    objects.mutable_rows()->DeleteSubrange(first, piece.rows_size() - first);
    const Outcome outcome = rows->take(objects, when.index, when.clock_us, up_to, forgotten);
    if (!outcome.ok() || !is_next) return outcome;
    if (piece.journal_rows() != 0) *up_to = piece.rows().rbegin()->key();
    if (!piece.last()) {
        RowTable::Merging merging = rows->merging();
        merging.up_to = *up_to;
        rows->restore_merging(std::move(merging));
    }
    despite_damage(store, when.index, [&] {
        std::map<std::string, pb::Subscription> others;
        for (int i = first; i < piece.rows_size(); ++i) {
            const pb::TableRow& row = piece.rows(i);
            const std::string key = row.key().substr(i + 1 == piece.rows_size() ? behind_objects().size() : 0);
            pb::JournalRecord record;
            if (key.starts_with(kSubscriptionKeys)) {
                others[key.substr(1)].ParseFromString(row.value());
            } else if (!row.value().empty() && record.ParseFromString(row.value()) && !planted("merge-drops-records")) {
                append(store, name_in_record_key(key), record, when.clock_us);
            }
        }
        if (piece.last()) join_subscriptions(store, others);
    });
    return outcome;
}

}  // namespace sandstore::journal
