#include "apps/backup/large_losses.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <set>
#include <tuple>
#include <utility>

#include "apps/terminal/units.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

// A loss is large if a collection of at least `items` items, or else `bytes` bytes, loses `percent` of them.
struct LossThreshold {
    uint64_t percent;
    uint64_t items;
    uint64_t bytes;
};
constexpr LossThreshold kLossThresholds[] = {{100, 3, 64 << 10}, {50, 10, 1 << 20}, {10, 100, 100 << 20}};
constexpr uint64_t kLargeItemDecrease = 10'000;  // Whatever share that is.
constexpr uint64_t kEmptiedPercent = 90;         // Of the bytes of a collection of any size.
constexpr uint64_t kShrunkPercent = 10;
constexpr uint32_t kLossesUntilUsual = 3;
constexpr size_t kLossesOfOneBackupMax = 16;
constexpr size_t kLargestLossesKept = 5;
constexpr size_t kLatestLossesKept = 10;
constexpr uint64_t kLatestLossAgeMaxUs = uint64_t{30} * 86'400 * 1'000'000;

uint64_t lost_percent_of(uint64_t part, uint64_t whole) {
    if (whole == 0) return 0;
    return part >= whole ? 100 : std::min<uint64_t>(99, static_cast<uint64_t>(100.0L * part / whole));
}

uint64_t decrease_between(uint64_t before, uint64_t after) {
    return before - std::min(before, after);
}

// Returns samples.size() if there is none.
int position_of_sample(const BackupSamples& samples, const std::string& name) {
    const auto found = std::ranges::lower_bound(samples, name, {}, &pb::BackupSample::name);
    return found != samples.end() && found->name() == name ? static_cast<int>(found - samples.begin()) : samples.size();
}

// The counts of a part prove nothing: it may have been renamed, or be too small for a sample now.
pb::BackupLoss loss_by_counts(const pb::BackupHeader& earlier, const pb::BackupSample& before,
                              const BackupSamples& samples) {
    const int position = position_of_sample(samples, before.name());
    const pb::BackupSample& after =
        position < samples.size() ? samples[position] : pb::BackupSample::default_instance();
    pb::BackupLoss loss;
    loss.set_backup_id(earlier.backup_id());
    loss.set_collection(before.name());
    loss.set_items(before.items());
    loss.set_bytes(before.bytes());
    if (before.is_part()) return loss;
    loss.set_lost_items(decrease_between(before.items(), after.items()));
    loss.set_lost_bytes(decrease_between(before.bytes(), after.bytes()));
    return loss;
}

void add_sampled_loss(const pb::BackupSample& before, const ContentSampler& later, pb::BackupLoss* loss) {
    const auto scaled = [](uint64_t total, long double missing, long double sampled) -> uint64_t {
        return sampled == 0 ? 0 : static_cast<uint64_t>(std::round(total * (missing / sampled)));
    };
    const auto missing_items =
        std::ranges::count_if(before.item_hashes(), [&](uint64_t hash) { return !later.has(hash); });
    long double missing_bytes = 0;
    long double sampled_bytes = 0;
    for (int i = 0; i < std::min(before.data_hashes_size(), before.data_bytes_size()); ++i) {
        sampled_bytes += before.data_bytes(i);
        if (!later.has(before.data_hashes(i))) missing_bytes += before.data_bytes(i);
    }
    loss->set_lost_items(
        std::max(loss->lost_items(), scaled(before.items(), missing_items, before.item_hashes_size())));
    loss->set_lost_bytes(std::max(loss->lost_bytes(), scaled(before.bytes(), missing_bytes, sampled_bytes)));
}

uint64_t lost_percent_of(const pb::BackupLoss& loss) {
    return std::max(lost_percent_of(loss.lost_items(), loss.items()), lost_percent_of(loss.lost_bytes(), loss.bytes()));
}

bool exceeds_loss_threshold(const pb::BackupLoss& loss) {
    return std::ranges::any_of(kLossThresholds, [&loss](const LossThreshold& least) {
        return (loss.items() >= least.items && lost_percent_of(loss.lost_items(), loss.items()) >= least.percent) ||
               (loss.bytes() >= least.bytes && lost_percent_of(loss.lost_bytes(), loss.bytes()) >= least.percent);
    });
}

bool is_large_decrease(const pb::BackupLoss& decrease) {
    return exceeds_loss_threshold(decrease) || decrease.lost_items() >= kLargeItemDecrease ||
           lost_percent_of(decrease) >= kEmptiedPercent;
}

bool is_larger_loss(const pb::BackupLoss& one, const pb::BackupLoss& other) {
    return std::tuple(one.lost_bytes(), one.lost_items(), one.noticed_at_us()) >
           std::tuple(other.lost_bytes(), other.lost_items(), other.noticed_at_us());
}

std::vector<pb::BackupLoss> largest_losses(std::vector<pb::BackupLoss> losses) {
    std::ranges::stable_sort(losses, is_larger_loss);
    losses.resize(std::min(losses.size(), kLossesOfOneBackupMax));
    return losses;
}

}  // namespace

std::vector<pb::BackupLoss> find_large_losses(const pb::BackupHeader& earlier, const ContentSampler& later,
                                              BackupSamples* samples) {
    std::vector<pb::BackupLoss> losses;
    for (const pb::BackupSample& before : earlier.samples()) {
        const pb::BackupLoss decrease = loss_by_counts(earlier, before, *samples);
        pb::BackupLoss loss = decrease;
        add_sampled_loss(before, later, &loss);
        if (!is_large_decrease(decrease) && !exceeds_loss_threshold(loss)) continue;
        bool is_usual = false;
        if (const int position = position_of_sample(*samples, before.name()); position < samples->size()) {
            pb::BackupSample& after = (*samples)[position];
            after.set_lost_percent(static_cast<uint32_t>(lost_percent_of(loss)));
            after.set_losses_in_a_row(before.losses_in_a_row() + 1);
            // Such as a queue, a cache, or a database dump that each night replaces.
            is_usual =
                before.losses_in_a_row() >= kLossesUntilUsual && after.lost_percent() <= 2 * before.lost_percent() &&
                lost_percent_of(decrease_between(before.items(), after.items()), before.items()) < kShrunkPercent &&
                lost_percent_of(decrease_between(before.bytes(), after.bytes()), before.bytes()) < kShrunkPercent;
        }
        if (!is_usual) losses.push_back(std::move(loss));
    }
    return largest_losses(std::move(losses));
}

std::vector<pb::BackupLoss> find_large_decreases(const pb::BackupHeader& earlier, const BackupSamples& samples) {
    std::vector<pb::BackupLoss> losses;
    for (const pb::BackupSample& before : earlier.samples()) {
        pb::BackupLoss decrease = loss_by_counts(earlier, before, samples);
        if (is_large_decrease(decrease)) losses.push_back(std::move(decrease));
    }
    return largest_losses(std::move(losses));
}

std::vector<pb::BackupLoss> losses_to_keep(std::vector<pb::BackupLoss> losses, uint64_t newest_us) {
    std::ranges::stable_sort(losses, is_larger_loss);
    std::set<std::string> backups;
    std::vector<pb::BackupLoss> kept;
    for (pb::BackupLoss& loss : losses) {
        if (backups.insert(loss.backup_id()).second) kept.push_back(std::move(loss));
    }
    if (kept.size() <= kLargestLossesKept) return kept;
    const auto rest = kept.begin() + kLargestLossesKept;
    std::ranges::stable_sort(rest, kept.end(), std::greater(), &pb::BackupLoss::noticed_at_us);
    const auto is_old = [&](const pb::BackupLoss& loss) {
        return loss.noticed_at_us() + kLatestLossAgeMaxUs < newest_us;
    };
    kept.erase(std::find_if(rest, kept.end(), is_old), kept.end());
    kept.resize(std::min(kept.size(), kLargestLossesKept + kLatestLossesKept));
    return kept;
}

std::string loss_in_words(const pb::BackupLoss& loss) {
    return str_cat(one_line(loss.collection()), " lost about ", loss.lost_items(), " of ", loss.items(), " items (",
                   format_bytes(loss.lost_bytes()), " of ", format_bytes(loss.bytes()), ")");
}

}  // namespace sandstore
