#include "apps/backup/table_restore.h"

#include "apps/backup/table_export.h"
#include "apps/common/table_errors.h"
#include "runtime/check.h"
#include "runtime/text.h"

namespace sandstore {

// Marks go when all is there, in the order of the names: as long as the last one is left, what comes before the first
// is whole.
ClientStatus TableRestore::check(const std::vector<std::string>& names) {
    std::set<std::string> marked;
    std::set<std::string> there;
    for (const std::string& name : names) {
        if (Table(client_, name).get(kRestoreMark).code() != pb::STATUS_ENOENT) there.insert(name);
        const Result<bool> found = has_mark(name);
        if (!found.ok())
            return ClientStatus(found.code(), str_cat("table ", name, ": ", table_error_text(found.status())));
        if (*found) marked.insert(name);
    }
    for (const std::string& name : names) {
        const bool is_whole = marked.contains(names.back()) && name < *marked.begin() && there.contains(name);
        if (is_whole) whole_.insert(name);
        if (const ClientStatus status = is_whole ? ClientStatus() : check_place(name); !status.ok()) return status;
        checked_.insert(name);
    }
    return {};
}

Result<bool> TableRestore::has_mark(const std::string& name) {
    const Result<std::optional<pb::TableRow>> mark = Table(client_, name).get(kRestoreMark);
    if (mark.code() == pb::STATUS_ENOENT) return false;
    if (!mark.ok()) return mark.status();
    return mark->has_value() && (*mark)->value() == backup_id_;
}

ClientStatus TableRestore::check_place(const std::string& name) {
    const Result<bool> mark = has_mark(name);
    if (mark.ok() && *mark) return {};
    const Result<pb::RowsRead> rows = Table(client_, name).read(Table::all(), 1, true);
    if (rows.code() == pb::STATUS_ENOENT) return {};
    if (!rows.ok()) return ClientStatus(rows.code(), str_cat("table ", name, ": ", table_error_text(rows.status())));
    if (rows->rows().empty()) return {};
    return ClientStatus(
        pb::STATUS_EEXIST,
        str_cat("table ", name,
                " already exists and has rows: restore into a new cluster, or restore only the files with --into or "
                "--only=files. To discard the table's current rows, run `sandstore kv drop ",
                name, "` first"));
}

// A name of a damaged stream may be that of somebody's table.
ClientStatus TableRestore::begin(const std::string& name) {
    if (!checked_.contains(name) || !begun_.insert(name).second) {
        return ClientStatus(pb::STATUS_CORRUPTED, "this table appears twice or is not listed in the header");
    }
    passes_over_ = whole_.contains(name);
    if (passes_over_) return {};
    table_.emplace(client_, name);
    const ClientStatus made = table_->make();
    if (made.ok()) made_.insert(name);
    if (!made.ok() && made.code != pb::STATUS_EEXIST) return made;
    if (const ClientStatus status = check_place(name); !status.ok()) return status;
    return table_->put(kRestoreMark, backup_id_).status();
}

ClientStatus TableRestore::add(std::string_view piece) {
    if (passes_over_) return {};
    SANDSTORE_CHECK(table_, "rows of no table");
    pb::RowsRead rows;
    if (!rows.ParseFromArray(piece.data(), static_cast<int>(piece.size()))) {
        return ClientStatus(pb::STATUS_CORRUPTED, "the rows of a table cannot be read");
    }
    pb::ChangeRows changes;
    size_t bytes = 0;
    for (pb::TableRow& row : *rows.mutable_rows()) {
        const size_t more = row.key().size() + row.value().size();
        if (changes.changes_size() == kRowsAtOnce || (bytes > 0 && bytes + more > kBytesAtOnce)) {
            if (const ClientStatus status = put(changes); !status.ok()) return status;
            changes.Clear();
            bytes = 0;
        }
        bytes += more;
        *changes.add_changes()->mutable_put() = std::move(row);
    }
    rows_ += static_cast<uint64_t>(rows.rows_size());
    return changes.changes().empty() ? ClientStatus() : put(changes);
}

// The table is split as it grows: rows of two ranges are put one half after the other.
ClientStatus TableRestore::put(const pb::ChangeRows& changes) {
    const Result<pb::RowsChanged> changed = table_->change(changes);
    const int half = changes.changes_size() / 2;
    if (changed.code() != pb::STATUS_EXDEV || half == 0) return changed.status();
    pb::ChangeRows lower;
    pb::ChangeRows upper;
    for (int i = 0; i < changes.changes_size(); ++i) *(i < half ? lower : upper).add_changes() = changes.changes(i);
    const ClientStatus status = put(lower);
    return status.ok() ? put(upper) : status;
}

ClientStatus TableRestore::finish() {
    for (const std::string& name : begun_) {
        pb::ChangeRows changes;
        *changes.add_changes()->mutable_remove() = Table::only(kRestoreMark);
        if (const ClientStatus status = Table(client_, name).change(std::move(changes)).status(); !status.ok())
            return status;
    }
    return {};
}

void TableRestore::abandon() {
    for (const std::string& name : made_) (void)Table(client_, name).remove();
}

}  // namespace sandstore
