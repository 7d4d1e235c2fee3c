#include "apps/backup/pruning.h"

#include <algorithm>
#include <cstdio>
#include <cstring>
#include <memory>
#include <random>
#include <stdexcept>

#include "apps/backup/backup_tools.h"
#include "apps/backup/good_backup.h"
#include "apps/backup/large_losses.h"
#include "apps/backup/loss_records.h"
#include "apps/terminal/units.h"
#include "runtime/check.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kSpaceProbeBytes = size_t{16} << 20;
constexpr const char* kSpaceProbeName = "chunks/00/probe.chunk";  // If it stays behind, it is an unused chunk.

// The newest of `ids` that omits nothing and has no known losses. Later backups lack data that only this one may still
// have. If all have lost chunks, the newest that omits nothing; or empty.
std::string newest_complete_backup(const BackupDirectory& directory, const std::vector<std::string>& ids) {
    std::string newest_with_losses;
    for (auto id = ids.rbegin(); id != ids.rend(); ++id) {
        const BackupCondition condition = condition_of(directory, *id);
        if (condition == BackupCondition::kGood) return *id;
        if (condition == BackupCondition::kLostChunks && newest_with_losses.empty()) newest_with_losses = *id;
    }
    return newest_with_losses;
}

// Removes from `expired` the backups that have data which the cluster has lost since.
void keep_backups_before_losses(const BackupDirectory& directory, const std::vector<std::string>& ids,
                                std::vector<std::string>* expired) {
    for (const auto& [id, loss] : backups_before_losses(directory, ids, *expired)) {
        std::erase(*expired, id);
        backup_says(str_cat("keeping ", id, " as well: it is the last backup before a large loss of data, in which ",
                            loss_in_words(loss), ". If that was intended, remove it with `backup delete`"));
    }
}

void warn_of_losses(const BackupDirectory& directory, const std::string& newest_id,
                    const std::vector<std::string>& expired) {
    std::string error;
    const std::unique_ptr<ManifestReader> newest = directory.read_manifest(newest_id, &error);
    if (newest == nullptr) return;
    for (const pb::BackupLoss& loss : newest->header().losses()) {
        if (std::ranges::binary_search(expired, loss.backup_id()))
            backup_says(
                str_cat("warning: --keep=1 does not keep ", loss.backup_id(), ", after which ", loss_in_words(loss)));
    }
}

void keep_recent_backups(const BackupRetention& retention, std::vector<std::string>* expired) {
    const auto recent =
        retention.all_since.empty() ? expired->end() : std::ranges::lower_bound(*expired, retention.all_since);
    const auto count = expired->end() - recent;
    if (count == 0) return;
    backup_says(str_cat("keeping ", *recent, count == 1 ? "" : str_cat(" and ", count - 1, " more"),
                        " as well: every backup of the last two days is kept, unless --keep is the only rule"));
    expired->erase(recent, expired->end());
}

// Returns those of a lineage's backups that `prune` deletes, oldest first.
std::vector<std::string> expired_in_lineage(const BackupDirectory& directory, const BackupLineages::Lineage& lineage,
                                            const BackupRetention& retention) {
    std::vector<std::string> candidates = lineage.ids;
    for (; !candidates.empty() && directory.is_from_the_future(candidates.back()); candidates.pop_back()) {
        backup_says(str_cat("keeping ", candidates.back(),
                            " as well: it is dated in the future; check the clock, or remove it with `backup delete`"));
    }
    std::vector<std::string> ids = expired_backups(candidates, retention);
    const std::string complete = ids.empty() ? "" : newest_complete_backup(directory, candidates);
    if (std::erase(ids, complete) != 0) {
        backup_says(str_cat("keeping ", complete, " as well: all later backups are damaged or lack files or objects"));
    }
    if (std::erase(ids, lineage.furthest_id) != 0) {
        backup_says(str_cat("keeping ", lineage.furthest_id,
                            " as well: it has newer data than the backups that are dated after it; check the clock"));
    }
    if (ids.empty()) return ids;
    if (retention.is_minimal()) {
        warn_of_losses(directory, candidates.back(), ids);
        return ids;
    }
    keep_backups_before_losses(directory, lineage.ids, &ids);
    keep_recent_backups(retention, &ids);
    return ids;
}

}  // namespace

std::vector<std::string> backups_to_prune(const BackupDirectory& directory, const BackupLineages& lineages,
                                          const BackupRetention& retention) {
    std::vector<std::string> ids;
    for (const BackupLineages::Lineage& lineage : lineages.all()) {
        const std::vector<std::string> expired = expired_in_lineage(directory, lineage, retention);
        SANDSTORE_CHECK(!std::ranges::binary_search(expired, lineage.ids.back()), "pruning ", lineage.ids.back(),
                        ", the last backup of its lineage");
        ids.insert(ids.end(), expired.begin(), expired.end());
    }
    std::ranges::sort(ids);
    return ids;
}

int remove_backups(BackupDirectory& directory, const std::vector<std::string>& ids) {
    for (const std::string& id : ids) {
        if (const int error = directory.remove_manifest(id); error != 0) {
            return backup_failed(str_cat(directory.path(), ": cannot delete ", id, ": ", strerror(error)));
        }
    }
    // Chunks are deleted only after the deletion of their manifests is durable.
    if (const int error = directory.sync(); error != 0) {
        return backup_failed(str_cat(directory.path(), ": ", strerror(error)));
    }
    for (const std::string& id : ids) std::printf("%s\n", id.c_str());
    uint64_t removed = 0;
    uint64_t removed_bytes = 0;
    std::string error;
    if (!directory.collect_garbage(&removed, &removed_bytes, &error)) {
        return backup_failed(str_cat(error, "; no chunks are removed while a manifest is unreadable"));
    }
    std::fprintf(stderr, "%s: %zu backups and %llu chunks removed (%s)\n", directory.path().c_str(), ids.size(),
                 static_cast<unsigned long long>(removed), format_bytes(removed_bytes).c_str());
    return 0;
}

bool has_free_space(const BackupDirectory& directory) {
    BackupStorage& storage = directory.chunks().storage();
    std::string bytes(kSpaceProbeBytes, '\0');
    std::minstd_rand random(std::random_device{}());  // A file system may compress zeros.
    for (char& byte : bytes) byte = static_cast<char>(random());
    try {
        const std::unique_ptr<BackupStorage::Upload> probe = storage.upload(kSpaceProbeName);
        if (probe->append(bytes) != 0 || probe->commit() != 0) return false;
    } catch (const std::runtime_error&) {
        return false;  // Services differ in how they refuse. During an outage, deleting fails too.
    }
    require_success(storage.remove(kSpaceProbeName), storage, kSpaceProbeName);
    require_success(storage.sync(), storage, "");
    return true;
}

}  // namespace sandstore
