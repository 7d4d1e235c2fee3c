#include "actors/placement/census_plan.h"

#include <algorithm>

namespace sandstore {

void CensusPlan::add(const pb::Census::Row& row, const PageReview& example) {
    const CopyHomes& homes = example.homes();
    const IdRanges::Range ids{key_of(row.first()), key_of(row.last())};
    for (const auto& entry : example.page().chunks) {
        const ChunkKey& key = entry.first;
        const PageChunk& chunk = entry.second;
        const ChunkCopies& copies = chunk.copies;
        const auto depleted = static_cast<size_t>(
            std::ranges::count_if(copies.holders, [&](const std::string& node) { return depleted_.contains(node); }));
        const bool has_source = copies.holders.size() > 1 || chunk.parts > 0;
        if (depleted > 0 && has_source) note_intact(copies.holders.size() - depleted);

        const PageReview::Needs needs = example.needs(key, chunk);
        if (needs.has_work) note_intact(needs.homeless > 0 ? copies.holders.size() : SIZE_MAX);
        const auto vacated = std::ranges::find_if(
            copies.places, [&](const std::string& node) { return !homes.stays(node) && node != homes.standby; });
        // If all replicas seem lost, a node may still hold one for which it has no place any more.
        if (vacated != copies.places.end() && (needs.has_work || !copies.can_be_copied())) {
            IdRanges::Range& hull = to_vacate_.try_emplace(*vacated, ids).first->second;
            hull = {std::min(hull.first, ids.first), std::max(hull.last, ids.last)};
        } else if (needs.has_work) {
            to_list_.add(ids);
        }

        if (!shares_ || can_balance_ || !is_whole(copies, homes)) continue;
        const auto allows = [&](const std::string& from, const std::string& to) {
            return example.keeps_spread(key, chunk, from, to);
        };
        const std::vector<std::string> avoided = example.page().places_of_others(key, chunk);
        can_balance_ = shares_->move(copies.places, chunk.bytes, avoided, allows).has_value();
    }
}

void CensusPlan::note_intact(size_t intact) {
    intact = std::max<size_t>(intact, 1);
    least_intact_ = least_intact_ == 0 ? intact : std::min(least_intact_, intact);
}

}  // namespace sandstore
