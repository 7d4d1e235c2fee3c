#include "apps/backup/lineage_notes.h"

#include <algorithm>
#include <sstream>
#include <utility>

#include "apps/backup/checksum_line.h"
#include "apps/backup/damage_notes.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr std::string_view kLineageNotesFolder = "backups/";
constexpr const char* kOriginsNote = "backups/origins";
constexpr uint64_t kOriginsNoteBytesMax = uint64_t{64} << 20;  // About a million backups.
constexpr std::string_view kEndNoteSuffix = ".end";
constexpr std::string_view kRestoreNoteInfix = ".restored-";

std::string end_note_name(const std::string& backup_id) {
    return str_cat(kLineageNotesFolder, backup_id, kEndNoteSuffix);
}

std::string restore_note_name(const std::string& backup_id, ClusterOrigin into) {
    return str_cat(kLineageNotesFolder, backup_id, kRestoreNoteInfix, into);
}

std::string backup_of_note(const std::string& name) {
    return name.substr(0, name.rfind('.')).substr(kLineageNotesFolder.size());
}

}  // namespace

void LineageNotes::load(const std::string& name) {
    if (name == kOriginsNote) {
        has_origins_ = true;
    } else if (name.ends_with(kEndNoteSuffix)) {
        ends_.insert(backup_of_note(name));
    } else if (name.find(kRestoreNoteInfix) != std::string::npos) {
        restores_.insert(name);
    }
}

LineageNotes::Origins LineageNotes::read_origins() const {
    BackupStorage::Range note;
    if (!has_origins_ || storage_.read(kOriginsNote, 0, kOriginsNoteBytesMax, &note) != 0) return {};
    std::istringstream lines(without_checksum_line(note.bytes).value_or(""));
    Origins origins;
    BackupSource source;
    std::string id;
    while (lines >> source.origin >> source.life >> source.applied_index && lines.ignore() && std::getline(lines, id))
        origins[id] = source;
    return origins;
}

void LineageNotes::write_origins(const Origins& origins) {
    std::string text;
    for (const auto& [id, source] : origins)
        str_append(&text, source.origin, " ", source.life, " ", source.applied_index, " ", id, "\n");
    require_success(storage_.write_note(kOriginsNote, with_checksum_line(text)), storage_, kOriginsNote);
    has_origins_ = true;
}

size_t LineageNotes::ends_before(const std::string& backup_id) const {
    return static_cast<size_t>(std::distance(ends_.begin(), ends_.lower_bound(backup_id)));
}

void LineageNotes::end_lineage_at(const std::string& backup_id) {
    if (ends_.contains(backup_id)) return;
    const std::string name = end_note_name(backup_id);
    require_success(storage_.write_note(name, "Later backups do not replace this one.\n"), storage_, name);
    ends_.insert(backup_id);
}

bool LineageNotes::was_restored(const std::string& backup_id, ClusterOrigin into) const {
    return restores_.contains(restore_note_name(backup_id, into));
}

void LineageNotes::record_restore(const std::string& backup_id, ClusterOrigin into) {
    const std::string name = restore_note_name(backup_id, into);
    require_success(storage_.write_note(name, "A cluster was restored from this backup.\n"), storage_, name);
    restores_.insert(name);
}

void LineageNotes::keep_only(const std::vector<std::string>& backup_ids) {
    std::set<std::string> needed_ends;
    for (const std::string& id : backup_ids) {
        if (const auto end = ends_.lower_bound(id); end != ends_.end()) needed_ends.insert(*end);
    }
    for (const std::string& id : std::exchange(ends_, needed_ends)) {
        if (!ends_.contains(id)) remove(end_note_name(id));
    }
    std::erase_if(restores_, [&](const std::string& name) {
        const bool is_orphan = !std::ranges::binary_search(backup_ids, backup_of_note(name));
        if (is_orphan) remove(name);
        return is_orphan;
    });
    if (backup_ids.empty() && std::exchange(has_origins_, false)) remove(kOriginsNote);
}

void LineageNotes::remove(const std::string& name) {
    require_success(storage_.remove(name), storage_, name);
}

}  // namespace sandstore
