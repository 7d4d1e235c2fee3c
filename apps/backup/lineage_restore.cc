#include "apps/backup/lineage_restore.h"

#include <stdexcept>

#include "apps/backup/backup_lineages.h"
#include "apps/backup/backup_tables.h"
#include "apps/backup/backup_tools.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

bool is_backup_without_data(const BackupDirectory& directory, const std::string& id) {
    std::string error;
    const std::unique_ptr<ManifestReader> manifest = directory.read_manifest(id, &error);
    if (manifest == nullptr) return false;
    const TableCounts counts = count_tables(manifest->tables());
    return manifest->header().files() == 0 && counts.rows == 0 && counts.documents == 0;
}

}  // namespace

std::string check_newest_backup(const BackupDirectory& directory) {
    const BackupLineages lineages(directory);
    const std::string id = directory.backup_ids().back();
    const std::string& furthest = lineages.lineage_of(id).furthest_id;
    // A manifest that has lost its header has no log index to compare.
    if (furthest != id && lineages.origins().contains(id) && lineages.origins().at(id).applied_index != 0) {
        return str_cat(directory.path(), ": backup ", furthest, " has newer data than ", id,
                       ", which is dated after it; check the clock, and select a backup with --backup");
    }
    if (lineages.all().size() == 1) return {};
    if (lineages.is_newest_ambiguous() || is_backup_without_data(directory, id)) {
        return str_cat(
            directory.path(), ": the newest backup, ", id,
            ", may be of a cluster that had lost its data; select a backup with --backup:", lineages.in_words());
    }
    backup_says(str_cat("notice: restoring ", id,
                        ". Other lineages may have data that it lacks; --backup selects one:", lineages.in_words()));
    return {};
}

void hand_over_directory(BackupDirectory& directory, const std::string& backup_id, const pb::BackupEntry& backup_root,
                         bool has_losses, Client& client) {
    const Result<pb::Attributes> root = client.stat("/");
    // The cluster that made the backup needs no permission.
    if (root.ok() && origin_of_root(root->birth_time_us()) == origin_of_root(backup_root.birth_time_us())) return;
    const std::string newest_id = directory.backup_ids().back();
    std::string reason = "the restored backup is not the newest";
    if (!root.ok()) {
        reason = "cannot identify the cluster: " + root.text();
    } else if (has_losses) {
        reason = "the restored backup is damaged";
    } else if (backup_id == newest_id) {
        try {
            return directory.lineage_notes().record_restore(backup_id, origin_of_root(root->birth_time_us()));
        } catch (const std::runtime_error& why) {
            reason = str_cat("cannot record the restore: ", why.what());
        }
    }
    backup_says(str_cat("notice: ", reason, "; to back up this cluster to ", directory.path(),
                        ", run `sandstore backup create` once with --continue-after=", newest_id));
}

}  // namespace sandstore
