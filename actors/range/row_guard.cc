#include "actors/range/row_guard.h"

#include "actors/table/restore_mark.h"
#include "messages/buckets.pb.h"
#include "messages/objects.pb.h"

namespace sandstore {

namespace {

constexpr std::string_view kRowsRefusal =
    "the table belongs to S3 or the etcd gateway, and changing it can destroy their data; `sandstore kv` of release "
    "0.4 or later does it anyway with --force";

bool is_conditional(const pb::ChangeRows& request, const pb::TableRow& row) {
    return request.conditions_size() == 1 && request.conditions(0).key() == row.key();
}

// A restored or reattached bucket gets its record with a compare-and-swap.
bool publishes_bucket(const pb::ChangeRows& request) {
    if (request.changes_size() != 1 || !request.changes(0).has_put()) return false;
    const pb::TableRow& row = request.changes(0).put();
    pb::Bucket bucket;
    return is_conditional(request, row) && row.lease_id() == 0 && bucket.ParseFromString(row.value()) &&
           bucket.name() == row.key() && !bucket.id().empty() && !bucket.deleted();
}

bool only_marks(const pb::ChangeRows& request, const RowTable& rows) {
    if (request.changes_size() != 1) return false;
    const pb::ChangeRows::Change& change = request.changes(0);
    if (change.has_put()) return change.put().key() == kRestoreMark && rows.rows().empty();
    const pb::KeyRange& range = change.remove();
    return range.from() == kRestoreMark && range.to() == range.from() + '\0';
}

// The key of any row but an object's current version has a NUL byte (actors/objects/object_keys.h).
bool is_row_of_bucket(const pb::TableRow& row) {
    pb::ObjectVersion object;
    return row.key().find('\0') != std::string::npos || (object.ParseFromString(row.value()) && object.sequence() != 0);
}

// A resumed restore writes the same row again, or asks that the key is absent.
bool only_adds(const pb::ChangeRows& request, const RowTable& rows) {
    const auto& conditions = request.conditions();
    for (int i = 0; i < request.changes_size(); ++i) {
        if (!request.changes(i).has_put() || request.changes(i).put().lease_id() != 0) return false;
        const pb::TableRow& row = request.changes(i).put();
        if (!is_row_of_bucket(row)) return false;
        const bool needs_absence = i < conditions.size() && conditions[i].key() == row.key() &&
                                   conditions[i].has_version() && conditions[i].version() == 0;
        const PackedRow* existing = rows.rows().find(std::string_view(row.key()));
        if (!needs_absence && existing != nullptr && existing->unpack().value != row.value()) return false;
    }
    return true;
}

}  // namespace

Outcome check_guarded_rows(const pb::Mutation& mutation, const RowTable& rows) {
    if (!mutation.has_change_rows()) return {pb::STATUS_EPERM, kRowsRefusal};
    const pb::ChangeRows& request = mutation.change_rows();
    if (rows.rows().find(kRestoreMark) != nullptr || only_marks(request, rows) || publishes_bucket(request)) return {};
    // Only the first range has the mark. The others, which are split off as the table fills, cannot tell.
    if (!rows.from().empty() && only_adds(request, rows)) return {};
    return {pb::STATUS_EPERM, kRowsRefusal};
}

}  // namespace sandstore
