#include "apps/backup/table_restore.h"

#include <algorithm>
#include <set>
#include <utility>

#include "actors/objects/object_keys.h"
#include "actors/table/field_scanner.h"
#include "actors/table/row_tag.h"
#include "apps/backup/bucket_restore.h"
#include "apps/backup/table_export.h"
#include "runtime/features/imports.h"
#include "runtime/features/objects.h"

namespace sandstore {

TableRestore::TableRestore(Client& client, const std::string& name, std::string mark)
    : unguarded_(is_bucket_table(name) ? std::make_unique<Client>(unguarded_options(client)) : nullptr),
      table_(unguarded_ ? *unguarded_ : client, name),
      mark_(std::move(mark)) {}

Result<TableRestore::State> TableRestore::state() {
    const Result<std::optional<pb::TableRow>> mark = table_.get(kRestoreMark);
    if (mark.code() == pb::STATUS_ENOENT) return State::kAbsent;
    if (!mark.ok()) return mark.status();
    if (mark->has_value()) {
        const std::string& found = (*mark)->value();
        if (found == mark_) return State::kBegun;
        foreign_backup_ = found.substr(0, found.find(' '));
        return State::kForeign;
    }
    const Result<pb::RowsRead> rows = table_.read(Table::all(), 1, true);
    if (!rows.ok()) return rows.status();
    return rows->rows().empty() ? State::kEmpty : State::kInUse;
}

ClientStatus TableRestore::begin(bool* is_new) {
    const ClientStatus made = table_.make();
    if (made.ok()) *is_new = true;
    if (!made.ok() && made.code != pb::STATUS_EEXIST) return made;
    const Result<State> found = state();
    if (!found.ok() || *found == State::kBegun) return found.status();
    if (*found == State::kEmpty) {
        pb::ChangeRows changes;
        changes.add_conditions()->set_key(std::string(kRestoreMark));
        changes.mutable_conditions(0)->set_version(0);
        pb::TableRow& mark = *changes.add_changes()->mutable_put();
        mark.set_key(std::string(kRestoreMark));
        mark.set_value(mark_);
        const Result<pb::RowsChanged> changed = table_.change(std::move(changes));
        if (!changed.ok() || !changed->refused()) return changed.status();
    }
    *is_new = false;  // Its rows are another client's.
    return ClientStatus(pb::STATUS_EEXIST, "another client wrote to it after the restore had started");
}

static bool is_imported_version(const pb::TableRow& row) {
    const RowKind kind = kind_of(row.key());
    return (kind == RowKind::kCurrent || kind == RowKind::kVersion) &&
           !FieldScanner(row.value()).bytes(pb::ObjectVersion::kImportedFieldNumber).empty();
}

ClientStatus TableRestore::add(std::string_view piece, uint64_t* rows) {
    pb::RowsRead all;
    if (!all.ParseFromArray(piece.data(), static_cast<int>(piece.size()))) {
        return ClientStatus(pb::STATUS_CORRUPTED, "the rows of a table cannot be read");
    }
    pb::RowsRead batch;
    size_t bytes = 0;
    for (pb::TableRow& row : *all.mutable_rows()) {
        if (unguarded_ && is_imported_version(row) && feature_level() < feature::kImportedVersions) {
            return ClientStatus(pb::STATUS_EINVAL,
                                str_cat("imported versions need feature level ", feature::kImportedVersions,
                                        "; upgrade all nodes, and run `sandstore cluster raise-features`"));
        }
        if (unguarded_ && !adapt_to_level(&row)) continue;
        const size_t more = 2 * row.key().size() + row.value().size();
        if (batch.rows_size() == kRowsAtOnce || (bytes > 0 && bytes + more > kBytesAtOnce)) {
            if (const ClientStatus status = insert(std::exchange(batch, {})); !status.ok()) return status;
            bytes = 0;
        }
        bytes += more;
        *batch.add_rows() = std::move(row);
    }
    *rows += static_cast<uint64_t>(all.rows_size());
    return insert(std::move(batch));
}

uint32_t TableRestore::feature_level() {
    if (level_) return *level_;
    level_ = 0;
    if (const Result<pb::ClusterStatus> status = unguarded_->cluster_status(); status.ok()) {
        for (const pb::NodeStatus& node : status->nodes())
            level_ = std::max(*level_, node.raft().configuration().feature_level());
    }
    return *level_;
}

// Tags and part indices only save work, so they are dropped unless the level is known to allow them.
bool TableRestore::adapt_to_level(pb::TableRow* row) {
    const bool is_index = kind_of(row->key()) == RowKind::kIndex;
    if (!is_index && !is_tagged(row->value())) return true;
    if (feature_level() >= feature::kTaggedRows) return true;
    row->set_value(without_tag(row->value()));
    return !is_index;
}

// A key exists if an earlier run restored it, or if a client has written it since. Each refusal shortens the batch.
ClientStatus TableRestore::insert(pb::RowsRead rows) {
    while (!rows.rows().empty()) {
        pb::ChangeRows changes;
        for (const pb::TableRow& row : rows.rows()) {
            pb::ChangeRows::Condition& is_absent = *changes.add_conditions();
            is_absent.set_key(row.key());
            is_absent.set_version(0);
            *changes.add_changes()->mutable_put() = row;
        }
        const Result<pb::RowsChanged> changed = table_.change(std::move(changes));
        // The table is split as it grows: rows of two ranges are inserted one half after the other.
        if (const int half = rows.rows_size() / 2; changed.code() == pb::STATUS_EXDEV && half > 0) {
            pb::RowsRead lower;
            lower.mutable_rows()->Add(rows.rows().begin(), rows.rows().begin() + half);
            rows.mutable_rows()->DeleteSubrange(0, half);
            if (const ClientStatus status = insert(std::move(lower)); !status.ok()) return status;
            continue;
        }
        if (!changed.ok() || !changed->refused()) return changed.status();
        if (const ClientStatus status = drop_existing(&rows); !status.ok()) return status;
    }
    return {};
}

ClientStatus TableRestore::drop_existing(pb::RowsRead* rows) {
    auto& wanted = *rows->mutable_rows();
    const auto [first, last] = std::minmax_element(
        wanted.begin(), wanted.end(), [](const auto& one, const auto& other) { return one.key() < other.key(); });
    pb::KeyRange range;
    range.set_from(first->key());
    range.set_to(last->key() + '\0');
    while (true) {
        const Result<pb::RowsRead> page = table_.read(range, 0, true);
        if (!page.ok()) return page.status();
        std::set<std::string_view> keys;
        for (const pb::TableRow& row : page->rows()) keys.insert(row.key());
        const auto exists = [&keys](const pb::TableRow& row) { return keys.contains(row.key()); };
        wanted.erase(std::remove_if(wanted.begin(), wanted.end(), exists), wanted.end());
        if (!page->more()) return {};
        if (!keys.empty()) range.set_from(std::string(*keys.rbegin()) + '\0');
    }
}

ClientStatus TableRestore::finish() {
    pb::ChangeRows changes;
    *changes.add_changes()->mutable_remove() = Table::only(kRestoreMark);
    return table_.change(std::move(changes)).status();
}

}  // namespace sandstore
