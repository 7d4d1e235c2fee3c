#include "actors/placement/placement_strategy.h"

#include <algorithm>
#include <tuple>

#include "runtime/check.h"
#include "runtime/random.h"

namespace sandstore {

namespace {

// The free one with the least rank.
template <typename RankOf>
size_t least(const std::vector<Home>& homes, RankOf rank_of) {
    size_t best = homes.size();
    decltype(rank_of(homes.front())) best_rank;
    for (size_t i = 0; i < homes.size(); ++i) {
        if (homes[i].state != Home::State::kFree) continue;
        const auto rank = rank_of(homes[i]);
        if (best < homes.size() && best_rank <= rank) continue;
        best = i;
        best_rank = rank;
    }
    SANDSTORE_CHECK(best < homes.size(), "none of ", homes.size(), " nodes is free");
    return best;
}

// Those that have a copy: few, however many nodes there are.
std::vector<const Home*> taken_of(const std::vector<Home>& homes) {
    std::vector<const Home*> taken;
    for (const Home& home : homes) {
        if (home.state == Home::State::kTaken) taken.push_back(&home);
    }
    return taken;
}

}  // namespace

size_t LoadPlacement::choose(const ChunkKey&, const std::vector<Home>& homes) const {
    const std::vector<const Home*> taken = taken_of(homes);
    return least(homes, [&](const Home& home) {
        const auto same_zone = [&](const Home* other) { return !home.zone.empty() && other->zone == home.zone; };
        return std::tuple(home.nearly_full, std::ranges::count_if(taken, same_zone), home.draw, home.load_bytes,
                          home.lot);
    });
}

const RingPlacement::Places& RingPlacement::places_of(std::string_view node) const {
    const auto known = places_.find(node);
    if (known != places_.end()) return known->second;
    if (places_.size() >= kNodesRemembered) places_.clear();
    uint64_t place = 0;
    for (const char letter : node) place = mix64(place ^ static_cast<unsigned char>(letter));
    Places& places = places_[std::string(node)];
    for (uint64_t& each : places) each = place = mix64(place);
    std::ranges::sort(places);
    return places;
}

size_t RingPlacement::choose(const ChunkKey& chunk, const std::vector<Home>& homes) const {
    const uint64_t start = mix64(mix64(chunk.term) ^ chunk.number);
    return least(homes, [&](const Home& home) {
        const Places& places = places_of(home.id);
        const auto next = std::ranges::lower_bound(places, start);
        const uint64_t place = next == places.end() ? places.front() : *next;
        return std::tuple(home.nearly_full, place - start);  // Once around is 2^64.
    });
}

size_t ModuloPlacement::choose(const ChunkKey& chunk, const std::vector<Home>& homes) const {
    const size_t start = (chunk.term + chunk.number) % homes.size();
    return least(homes, [&](const Home& home) {
        const auto place = static_cast<size_t>(&home - homes.data());
        return std::tuple(home.nearly_full, (place + homes.size() - start) % homes.size());
    });
}

size_t ZonePlacement::choose(const ChunkKey&, const std::vector<Home>& homes) const {
    const std::vector<const Home*> taken = taken_of(homes);
    return least(homes, [&](const Home& home) {
        const auto same_zone = [&](const Home* other) { return other->zone == home.zone; };
        const auto same_rack = [&](const Home* other) { return same_zone(other) && other->rack == home.rack; };
        return std::tuple(std::ranges::count_if(taken, same_zone), std::ranges::count_if(taken, same_rack),
                          home.nearly_full, home.draw, home.load_bytes, home.lot);
    });
}

std::unique_ptr<PlacementStrategy> make_placement_strategy(pb::PlacementStrategy which) {
    switch (which) {
        case pb::PLACEMENT_RING:
            return std::make_unique<RingPlacement>();
        case pb::PLACEMENT_MODULO:
            return std::make_unique<ModuloPlacement>();
        case pb::PLACEMENT_ZONE:
            return std::make_unique<ZonePlacement>();
        default:
            return std::make_unique<LoadPlacement>();
    }
}

std::optional<pb::PlacementStrategy> placement_strategy_of(std::string_view name) {
    if (name == "load") return pb::PLACEMENT_LOAD;
    if (name == "ring") return pb::PLACEMENT_RING;
    if (name == "modulo") return pb::PLACEMENT_MODULO;
    if (name == "zone") return pb::PLACEMENT_ZONE;
    return std::nullopt;
}

}  // namespace sandstore
