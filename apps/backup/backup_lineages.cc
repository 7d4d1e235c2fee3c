#include "apps/backup/backup_lineages.h"

#include <algorithm>
#include <tuple>

#include "actors/log/record.h"
#include "apps/terminal/units.h"
#include "runtime/check.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

std::optional<BackupSource> source_in(BackupContents* contents) {
    BackupChunks chunks;
    pb::BackupEntry root;
    if (contents == nullptr || !contents->read_chunks(&chunks) || !contents->next(&root)) return std::nullopt;
    return source_of(origin_of_root(root.birth_time_us()), contents->header());
}

std::optional<BackupSource> read_source(const BackupDirectory& directory, const std::string& id) {
    std::string error;
    if (const auto source = source_in(directory.read_manifest(id, &error).get())) return source;
    // The stand-in for a lost root has no times, and must not pass for the root of a cluster of release 0.1.
    const auto salvaged = source_in(directory.salvage_manifest(id).get());
    return salvaged && salvaged->origin != kUnrecordedOrigin ? salvaged : std::nullopt;
}

bool is_behind(const BackupSource& one, const BackupSource& other) {
    return std::tie(one.life, one.applied_index) < std::tie(other.life, other.applied_index);
}

}  // namespace

// The time is 0 at feature level 0, and becomes 1 with the upgrade.
ClusterOrigin origin_of_root(uint64_t birth_time_us) {
    return std::max(birth_time_us, kUnrecordedOrigin);
}

// Each `cluster recover` raises the term by a multiple of kTermsOfALife, which elections do not reach.
BackupSource source_of(ClusterOrigin origin, const pb::BackupHeader& header) {
    return {origin, header.term() / kTermsOfALife, header.applied_index()};
}

std::string origin_in_words(ClusterOrigin origin) {
    return origin == kUnrecordedOrigin ? "created at an unrecorded time" : "created " + format_time(origin);
}

BackupLineages::BackupLineages(const BackupDirectory& directory) {
    const LineageNotes& notes = directory.lineage_notes();
    const LineageNotes::Origins cached = notes.read_origins();
    std::optional<ClusterOrigin> origin;
    for (const std::string& id : directory.backup_ids()) {
        const std::optional<BackupSource> source = cached.contains(id) ? cached.at(id) : read_source(directory, id);
        if (source) {
            origins_[id] = *source;
            origin = source->origin;
        }
        const size_t ends_before = notes.ends_before(id);
        auto lineage = std::ranges::find_if(
            lineages_, [&](const Lineage& one) { return one.ends_before == ends_before && one.origin == origin; });
        if (lineage == lineages_.end()) lineage = lineages_.insert(lineage, {ends_before, origin, {}, id});
        lineage->ids.push_back(id);
        const auto furthest = origins_.find(lineage->furthest_id);
        if (furthest == origins_.end() || (source && !is_behind(*source, furthest->second))) lineage->furthest_id = id;
    }
}

size_t BackupLineages::number_of(const std::string& backup_id) const {
    const auto lineage = std::ranges::find_if(
        lineages_, [&](const Lineage& one) { return std::ranges::binary_search(one.ids, backup_id); });
    SANDSTORE_CHECK(lineage != lineages_.end(), "backup ", backup_id, " is in no lineage");
    return static_cast<size_t>(lineage - lineages_.begin()) + 1;
}

std::vector<std::string> BackupLineages::backups_of(ClusterOrigin origin) const {
    std::vector<std::string> ids;
    for (auto one = origins_.rbegin(); one != origins_.rend(); ++one) {
        if (one->second.origin == origin) ids.push_back(one->first);
    }
    return ids;
}

bool BackupLineages::is_newest_ambiguous() const {
    const auto is_current = [this](const Lineage& one) {
        return one.origin && one.ends_before == lineages_.back().ends_before;
    };
    return std::ranges::count_if(lineages_, is_current) > 1;
}

std::string BackupLineages::in_words() const {
    std::string text;
    size_t number = 0;
    for (const Lineage& lineage : lineages_) {
        str_append(&text, "\n  lineage ", ++number, ": ", lineage.ids.size(), " backups up to ", lineage.ids.back(),
                   lineage.origin ? ", of the cluster " + origin_in_words(*lineage.origin) : ", all unreadable");
    }
    return text;
}

}  // namespace sandstore
