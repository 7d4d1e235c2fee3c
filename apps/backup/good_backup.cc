#include "apps/backup/good_backup.h"

#include <algorithm>
#include <stdexcept>

#include "apps/backup/backup_lineages.h"
#include "apps/backup/backup_tools.h"
#include "apps/common/missing_cluster.h"
#include "apps/salvage/damaged_pages.h"
#include "client/calls.h"
#include "runtime/event_runtime.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "services/status/last_backup.h"

namespace sandstore {
namespace {

constexpr uint64_t kAgeOfNoBackupUs = UINT64_MAX;
constexpr uint64_t kLeaderClockAheadMaxS = 600;  // Against the clock that dates the backups.

bool has_lost_chunks(StoredChunks& stored, const BackupChunks& chunks) {
    for (size_t i = 0; i < chunks.size(); ++i) {
        const pb::BackupChunk chunk = chunks[i];
        if (!stored.is_in_doubt(chunk)) continue;
        if (Payload bytes; !stored.read(chunk, &bytes).empty() && bytes.empty()) return true;
    }
    return false;
}

ClientStatus record_backup_age(Client& client, uint64_t age_us) {
    pb::Mutation mutation;
    mutation.mutable_release_hold()->set_good_backup_age_us(age_us);
    return ClientStatus(status_of_reply(ask_cluster(client, message_of(std::move(mutation)))));
}

// Newest first. The cluster ID decides where an origin is not known, as for a user who may not read the root.
std::vector<std::string> backups_of_cluster(const BackupDirectory& directory, Client& client,
                                            const std::string& cluster_id) {
    const Result<pb::Attributes> root = client.stat("/");
    const ClusterOrigin own = root.ok() ? origin_of_root(root->birth_time_us()) : kUnrecordedOrigin;
    const BackupLineages lineages(directory);
    std::vector<std::string> ids = directory.backup_ids();
    std::erase_if(ids, [&](const std::string& id) {
        const std::optional<ClusterOrigin>& origin = lineages.lineage_of(id).origin;
        if (origin && own != kUnrecordedOrigin) return *origin != own;
        std::string error;
        const std::unique_ptr<ManifestReader> manifest = directory.read_manifest(id, &error);
        return cluster_id != (manifest ? manifest->header().cluster_id() : directory.cluster_id());
    });
    std::ranges::reverse(ids);
    std::ranges::stable_partition(ids, [&](const std::string& id) { return !directory.is_from_the_future(id); });
    return ids;
}

// Returns the age of the backup that takes the place of a lost one, or nothing if the cluster's record stands.
std::optional<uint64_t> corrected_backup_age(const BackupDirectory& directory, const std::vector<std::string>& ids,
                                             const std::vector<std::string>& deleted, uint64_t recorded_s) {
    const std::string earliest_id =
        directory.new_backup_id((recorded_s - std::min(recorded_s, kLeaderClockAheadMaxS)) * 1'000'000);
    std::optional<uint64_t> age_us;
    for (const std::string& id : ids) {
        if (!age_us && id < earliest_id) break;  // The recorded backup went to another destination.
        const BackupCondition condition = condition_of(directory, id);
        if (condition == BackupCondition::kOmitsData) continue;
        if (condition != BackupCondition::kGood || std::ranges::count(deleted, id) != 0) {
            age_us = kAgeOfNoBackupUs;
            continue;
        }
        // Without a note of the damage, only "none" keeps the next backup from reusing it.
        if (!age_us || directory.chunks().damage().has_unsaved() || directory.is_from_the_future(id)) break;
        std::string error;
        const std::unique_ptr<ManifestReader> manifest = directory.read_manifest(id, &error);
        const uint64_t now_us = SystemClock().wall_us();
        if (manifest) return now_us - std::min(now_us, manifest->header().created_at_us());
    }
    return age_us;
}

ClientStatus correct_last_backup(const BackupDirectory& directory, const std::vector<std::string>& deleted) {
    try {
        demand_cluster();
    } catch (const MissingCluster& missing) {
        return ClientStatus(pb::STATUS_UNAVAILABLE, missing.what());
    }
    Client client(client_options_from_flags());
    const Result<pb::ClusterStatus> cluster = client.cluster_status();
    if (!cluster.ok()) return cluster.status();
    std::optional<uint64_t> age_us;
    try {
        const std::vector<std::string> ids = backups_of_cluster(directory, client, cluster->cluster_id());
        const bool has_lost_all = directory.backup_ids().empty() && cluster->cluster_id() == directory.cluster_id();
        if (ids.empty() && !has_lost_all) return ClientStatus(pb::STATUS_EINVAL, "another cluster made these backups");
        age_us =
            has_lost_all ? kAgeOfNoBackupUs : corrected_backup_age(directory, ids, deleted, last_backup_s(*cluster));
    } catch (const std::runtime_error& outage) {
        // The losses are certain, and no backup can be shown to be free of them.
        if (cluster->cluster_id() != directory.cluster_id()) return ClientStatus(pb::STATUS_EIO, outage.what());
        age_us = kAgeOfNoBackupUs;
    }
    if (!age_us) return {};
    if (ClientStatus status = record_backup_age(client, *age_us); !status.ok()) return status;
    backup_says(*age_us == kAgeOfNoBackupUs ? "`sandstore status` now shows no good backup"
                                            : "`sandstore status` now shows an earlier backup as the last good one");
    return {};
}

}  // namespace

BackupCondition condition_of(const BackupDirectory& directory, const std::string& id) {
    std::string error;
    const std::unique_ptr<ManifestReader> manifest = directory.read_manifest(id, &error);
    if (manifest == nullptr) return BackupCondition::kLostManifest;
    if (!manifest->header().omitted().empty()) return BackupCondition::kOmitsData;
    BackupChunks chunks;
    if (!manifest->read_chunks(&chunks)) return BackupCondition::kLostManifest;
    for (pb::BackupEntry entry; manifest->next(&entry);) {
    }
    if (!manifest->problem().empty()) return BackupCondition::kLostManifest;
    return has_lost_chunks(directory.chunks(), chunks) ? BackupCondition::kLostChunks : BackupCondition::kGood;
}

// A cluster below the feature level has no such record, and refuses.
void announce_good_backup(Client& client, uint64_t age_us) {
    const ClientStatus status = record_backup_age(client, age_us);
    if (status.code == pb::STATUS_DEADLINE_EXCEEDED || status.code == pb::STATUS_UNAVAILABLE)
        backup_says(
            str_cat("notice: the backup is complete, but the cluster may not have recorded its time: ", status.text()));
}

void withdraw_lost_backups(const BackupDirectory& directory) {
    if (const ClientStatus status = correct_last_backup(directory, {}); !status.ok()) {
        backup_says(str_cat("warning: cannot report the losses to the cluster: ", status.text(),
                            ". Its status may call a damaged backup good; verify again with its --servers and keys"));
    }
}

void withdraw_deleted_backups(const BackupDirectory& directory, const std::vector<std::string>& deleted) {
    const auto loses_its_newest = [&](const auto& lineage) {
        if (std::ranges::find_first_of(lineage.ids, deleted) == lineage.ids.end()) return false;
        for (auto id = lineage.ids.rbegin(); std::ranges::count(deleted, *id) == 0; ++id) {
            if (!directory.is_from_the_future(*id) && condition_of(directory, *id) == BackupCondition::kGood)
                return false;
        }
        return true;
    };
    if (std::ranges::none_of(BackupLineages(directory).all(), loses_its_newest)) return;
    if (const ClientStatus status = correct_last_backup(directory, deleted); !status.ok()) {
        backup_says(str_cat("warning: cannot report the deletion to the cluster: ", status.text(),
                            ". Its status may call a deleted backup good until the next `backup create`"));
    }
}

bool has_unrecorded_losses(const pb::ClusterStatus& cluster, const BackupDirectory& directory) {
    return last_backup_s(cluster) == kNoGoodBackupS && directory.chunks().damage().empty();
}

}  // namespace sandstore
