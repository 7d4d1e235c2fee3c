#include "apps/backup/lineage_guard.h"

#include "actors/log/record.h"
#include "apps/backup/backup_tools.h"
#include "runtime/check.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

// Returns the index of the last log entry that survived the cluster's latest `cluster recover`, or 0 if it is unknown.
uint64_t index_at_last_recovery(const pb::ClusterStatus& cluster) {
    for (const pb::NodeStatus& node : cluster.nodes()) {
        const auto& indexes = node.raft().configuration().recovered_indexes();
        if (node.id() == cluster.leader_id() && !indexes.empty()) return *indexes.rbegin();
    }
    return 0;
}

}  // namespace

std::string LineageGuard::admit(ClusterOrigin origin, const pb::BackupHeader& header,
                                const pb::ClusterStatus& cluster) {
    const std::vector<std::string> ids = directory_.backup_ids();
    origin_ = origin;
    if (ids.empty()) return {};
    const std::vector<std::string> own_ids = lineages_.backups_of(origin);
    // Both permissions name the newest backup and so work once: a flag that is left in a timer admits no later cluster.
    if (confirmed_id_ == ids.back() ||
        (own_ids.empty() && directory_.lineage_notes().was_restored(ids.back(), origin))) {
        ended_id_ = ids.back();
        return {};
    }
    const std::string problem = own_ids.empty() ? describe_stranger() : check_progress(own_ids, header, cluster);
    if (problem.empty()) return {};
    origin_ = 0;
    return str_cat("cannot back up to ", directory_.path(), ": ", problem,
                   ". To back up this cluster as it is, use another destination, or run this command once with "
                   "--continue-after=",
                   ids.back(), "; `backup prune` then keeps the earlier backups");
}

std::string LineageGuard::describe_stranger() const {
    if (lineages_.origins().empty()) {
        return "none of its manifests can be read, so its backups may be those of another cluster with the same ID. "
               "`sandstore backup verify` names the damage";
    }
    const auto& [id, origin] = *lineages_.origins().rbegin();
    return str_cat("backup ", id, " is of another cluster with the same ID. That one was ", origin_in_words(origin),
                   ", and this one was ", origin_in_words(origin_),
                   ". If the cluster has lost its data, run `sandstore backup restore` first");
}

std::string LineageGuard::check_progress(const std::vector<std::string>& own_ids, const pb::BackupHeader& header,
                                         const pb::ClusterStatus& cluster) {
    std::string error;
    std::unique_ptr<ManifestReader> manifest;
    std::string previous_id;
    for (auto id = own_ids.begin(); id != own_ids.end() && manifest == nullptr; ++id)
        manifest = directory_.read_manifest(previous_id = *id, &error);
    if (manifest == nullptr) return {};  // The cluster is the right one, and after such damage it needs a new backup.
    const pb::BackupHeader& previous = manifest->header();
    // Each `cluster recover` raises the term by a multiple of kTermsOfALife, which elections do not reach.
    const uint64_t life = header.term() / kTermsOfALife;
    const uint64_t previous_life = previous.term() / kTermsOfALife;
    if (life < previous_life) {
        return str_cat("backup ", previous_id,
                       " was made after a `cluster recover` in which these nodes took no part. ",
                       "Point --servers at the recovered cluster");
    }
    if (life > previous_life) {
        if (index_at_last_recovery(cluster) < previous.applied_index()) ended_id_ = previous_id;
        return {};
    }
    if (header.applied_index() >= previous.applied_index()) return {};
    // The cluster's log grows, and one day passes this check without ever having regained what it has lost.
    directory_.lineage_notes().end_lineage_at(previous_id);
    return str_cat("backup ", previous_id, " is newer than the cluster (log index ", previous.applied_index(),
                   " against ", header.applied_index(),
                   "). If the cluster was started from old copies of its disks, restore that backup into a new one");
}

void LineageGuard::record(const std::string& backup_id) {
    SANDSTORE_CHECK(origin_ != 0, "backup ", backup_id, " was not admitted to ", directory_.path());
    LineageNotes& notes = directory_.lineage_notes();
    if (!ended_id_.empty()) {
        notes.end_lineage_at(ended_id_);
        backup_says(str_cat("notice: this backup begins a new lineage, because the cluster may lack data that backup ",
                            ended_id_, " has. `backup prune` keeps the earlier lineage; `backup delete` removes it"));
    }
    LineageNotes::Origins origins = lineages_.origins();
    origins[backup_id] = origin_;
    notes.write_origins(origins);
}

}  // namespace sandstore
