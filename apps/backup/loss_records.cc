#include "apps/backup/loss_records.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "apps/backup/backup_tools.h"
#include "apps/backup/large_losses.h"
#include "apps/backup/retention.h"
#include "runtime/payload.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kSlowDeletionBackupsMax = 12;
constexpr int kLossNoticesMax = 3;

std::optional<pb::BackupHeader> readable_header(const BackupDirectory& directory, const std::string& id) {
    std::string error;
    const std::unique_ptr<ManifestReader> manifest = directory.read_manifest(id, &error);
    return manifest == nullptr ? std::nullopt : std::optional(manifest->header());
}

// Gives `sampler` what can be read of a stored backup. Returns its header, or nothing if its manifest is damaged.
std::optional<pb::BackupHeader> sample_stored_backup(const BackupDirectory& directory, const std::string& id,
                                                     ContentSampler* sampler) {
    std::string error;
    const std::unique_ptr<ManifestReader> manifest = directory.read_manifest(id, &error);
    BackupChunks chunks;
    if (manifest == nullptr || !manifest->read_chunks(&chunks)) return std::nullopt;
    for (const pb::BackupEntry& table : manifest->tables()) {
        for (const pb::BackupExtent& extent : table.extents()) {
            Payload piece;
            (void)directory.chunks().read(chunks[extent.chunk()], &piece);
            sampler->add_rows(table.name(), piece.to_string());
        }
    }
    for (pb::BackupEntry entry; manifest->next(&entry);) sampler->add_entry(entry, chunks);
    sampler->add_identities(manifest->header());
    return manifest->problem().empty() ? std::optional(manifest->header()) : std::nullopt;
}

// For a backup without samples, which no later `create` could compare itself with.
std::vector<pb::BackupLoss> losses_after_unsampled(const BackupDirectory& directory, const std::string& id,
                                                   const std::string& next_id) {
    ContentSampler own;
    std::optional<pb::BackupHeader> earlier = sample_stored_backup(directory, id, &own);
    if (!earlier) return {};
    *earlier->mutable_samples() = own.samples();
    ContentSampler later(earlier->samples());
    const std::optional<pb::BackupHeader> next = sample_stored_backup(directory, next_id, &later);
    if (!next) return {};
    BackupSamples samples = later.samples();
    std::vector<pb::BackupLoss> losses = find_large_losses(*earlier, later, &samples);
    for (pb::BackupLoss& loss : losses) loss.set_noticed_at_us(next->created_at_us());
    return losses;
}

}  // namespace

LossRecorder::LossRecorder(const BackupDirectory& directory, std::vector<std::string> earlier_ids)
    : directory_(directory),
      earlier_ids_(std::move(earlier_ids)),
      previous_(take_next_header()),
      sampler_(previous_.samples()) {}

pb::BackupHeader LossRecorder::take_next_header() {
    while (headers_taken_ < earlier_ids_.size()) {
        if (std::optional<pb::BackupHeader> header = readable_header(directory_, earlier_ids_[headers_taken_++]))
            return std::move(*header);
    }
    return {};
}

void LossRecorder::add_slow_deletions(pb::BackupHeader* header) {
    // A collection needs no second backup from before a loss that has one already.
    std::set<std::string> covered;
    for (const pb::BackupLoss& loss : header->losses()) covered.insert(loss.collection());
    for (size_t count = 0; count < kSlowDeletionBackupsMax; ++count) {
        const pb::BackupHeader earlier = take_next_header();
        if (earlier.samples().empty() || earlier.created_at_us() + kAllBackupsKeptUs < header->created_at_us()) return;
        for (const pb::BackupLoss& loss : previous_.losses()) {
            if (loss.noticed_at_us() > earlier.created_at_us()) covered.insert(loss.collection());
        }
        for (pb::BackupLoss& loss : find_large_decreases(earlier, header->samples())) {
            if (covered.insert(loss.collection()).second) *header->add_losses() = std::move(loss);
        }
    }
}

// The backup that has found a loss may be pruned long before the one that has the data.
void LossRecorder::add_earlier_losses(pb::BackupHeader* header) const {
    std::set<std::string> present(earlier_ids_.begin(), earlier_ids_.end());
    const auto is_present = [&present](const pb::BackupLoss& loss) { return present.contains(loss.backup_id()); };
    // A record names the ID in a header. A manifest whose file was renamed can still be restored, so it still counts.
    for (size_t i = 0; i < earlier_ids_.size() && !std::ranges::all_of(previous_.losses(), is_present); ++i)
        present.insert(readable_header(directory_, earlier_ids_[i]).value_or(pb::BackupHeader()).backup_id());
    for (const pb::BackupLoss& loss : previous_.losses()) {
        if (is_present(loss)) *header->add_losses() = loss;
    }
}

void LossRecorder::record(pb::BackupHeader* header) {
    sampler_.add_identities(*header);
    *header->mutable_samples() = sampler_.samples();
    for (pb::BackupLoss& loss : find_large_losses(previous_, sampler_, header->mutable_samples()))
        *header->add_losses() = std::move(loss);
    add_slow_deletions(header);
    int notices = 0;
    for (pb::BackupLoss& loss : *header->mutable_losses()) {
        loss.set_noticed_at_us(header->created_at_us());
        if (++notices > kLossNoticesMax) continue;
        backup_says(str_cat("notice: since backup ", loss.backup_id(), ", ", loss_in_words(loss),
                            " to deletes or overwrites. If that was an accident, restore them from that backup"));
    }
    add_earlier_losses(header);
}

std::map<std::string, pb::BackupLoss> backups_before_losses(const BackupDirectory& directory,
                                                            const std::vector<std::string>& ids,
                                                            const std::vector<std::string>& expired) {
    std::vector<pb::BackupLoss> losses;
    std::set<std::pair<std::string, std::string>> known;  // Backups and collections.
    std::map<std::string, std::string> ids_by_header;
    uint64_t newest_us = 0;
    for (auto id = ids.begin(); id != ids.end(); ++id) {
        const std::optional<pb::BackupHeader> header = readable_header(directory, *id);
        if (!header) continue;
        ids_by_header[header->backup_id()] = *id;
        newest_us = header->created_at_us();
        std::vector<pb::BackupLoss> found(header->losses().begin(), header->losses().end());
        if (header->samples().empty() && std::next(id) != ids.end() && std::ranges::binary_search(expired, *id))
            found = losses_after_unsampled(directory, *id, *std::next(id));
        for (pb::BackupLoss& loss : found) {
            if (known.emplace(loss.backup_id(), loss.collection()).second) losses.push_back(std::move(loss));
        }
    }
    // Only expired backups compete for the places.
    std::erase_if(losses, [&](const pb::BackupLoss& loss) {
        const auto id = ids_by_header.find(loss.backup_id());
        return id == ids_by_header.end() || !std::ranges::binary_search(expired, id->second);
    });
    std::map<std::string, pb::BackupLoss> kept;
    for (const pb::BackupLoss& loss : losses_to_keep(std::move(losses), newest_us))
        kept[ids_by_header.at(loss.backup_id())] = loss;
    return kept;
}

}  // namespace sandstore
