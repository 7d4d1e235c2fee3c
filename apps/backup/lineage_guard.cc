#include "apps/backup/lineage_guard.h"

#include <algorithm>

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
    const bool has_other_id = header.cluster_id() != directory_.cluster_id();
    const std::string other_id =
        str_cat("it holds backups of cluster ", directory_.cluster_id(), ", not of ", header.cluster_id());
    // Clusters without a recorded origin differ only by their IDs.
    if (has_other_id && (ids.empty() || origin == kUnrecordedOrigin))
        return str_cat("cannot back up to ", directory_.path(), ": ", other_id,
                       "; give each cluster its own directory");
    source_ = source_of(origin, header);
    if (ids.empty()) return {};
    const std::vector<std::string> own_ids = lineages_.backups_of(origin);
    // Both permissions name the newest backup and so work once: a flag that is left in a timer admits no later cluster.
    if (confirmed_id_ == ids.back() ||
        (own_ids.empty() && directory_.lineage_notes().was_restored(ids.back(), origin))) {
        ended_id_ = ids.back();
        return {};
    }
    const std::string problem = !own_ids.empty() ? check_progress(own_ids, cluster)
                                : has_other_id   ? other_id
                                                 : describe_stranger();
    if (problem.empty()) return {};
    source_ = {};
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
    const auto& [id, source] = *lineages_.origins().rbegin();
    return str_cat("backup ", id, " is of another cluster with the same ID. That one was ",
                   origin_in_words(source.origin), ", and this one was ", origin_in_words(source_.origin),
                   ". If the cluster has lost its data, run `sandstore backup restore` first");
}

std::string LineageGuard::check_progress(const std::vector<std::string>& own_ids, const pb::ClusterStatus& cluster) {
    const auto past =
        std::ranges::find_if(own_ids, [this](const std::string& id) { return !directory_.is_from_the_future(id); });
    const std::string& last_id = past == own_ids.end() ? own_ids.front() : *past;
    const std::string& previous_id = lineages_.lineage_of(last_id).furthest_id;
    const BackupSource& previous = lineages_.origins().at(previous_id);
    if (source_.life < previous.life) {
        return str_cat("backup ", previous_id,
                       " was made after a `cluster recover` in which these nodes took no part. ",
                       "Point --servers at the recovered cluster");
    }
    if (source_.life > previous.life) {
        if (index_at_last_recovery(cluster) < previous.applied_index) ended_id_ = last_id;
        return {};
    }
    if (source_.applied_index >= previous.applied_index) return {};
    // The cluster's log grows, and one day passes this check without ever having regained what it has lost.
    directory_.lineage_notes().end_lineage_at(last_id);
    return str_cat("backup ", previous_id, " is newer than the cluster (log index ", previous.applied_index,
                   " against ", source_.applied_index,
                   "). If the cluster was started from old copies of its disks, restore that backup into a new one");
}

std::vector<std::string> LineageGuard::earlier_backups() const {
    std::vector<std::string> ids = lineages_.backups_of(source_.origin);
    std::erase_if(ids, [this](const std::string& id) { return directory_.is_from_the_future(id); });
    return ids;
}

void LineageGuard::record(const std::string& backup_id) {
    SANDSTORE_CHECK(source_.origin != 0, "backup ", backup_id, " was not admitted to ", directory_.path());
    LineageNotes& notes = directory_.lineage_notes();
    if (!ended_id_.empty()) {
        notes.end_lineage_at(ended_id_);
        // If that backup is dated in the future, the new one would still join the lineage of its predecessor.
        const std::vector<std::string> ids = directory_.backup_ids();
        if (const auto next = std::ranges::lower_bound(ids, backup_id); backup_id < ended_id_ && next != ids.begin())
            notes.end_lineage_at(*std::prev(next));
        backup_says(str_cat("notice: this backup begins a new lineage, because the cluster may lack data that backup ",
                            ended_id_, " has. `backup prune` keeps the earlier lineage; `backup delete` removes it"));
    }
    LineageNotes::Origins origins = lineages_.origins();
    origins[backup_id] = source_;
    notes.write_origins(origins);
}

}  // namespace sandstore
