#include "actors/placement/placement.h"

#include <algorithm>
#include <tuple>

#include "runtime/text.h"

namespace sandstore {

namespace {

uint32_t acknowledgements(pb::Acknowledge acknowledge, size_t copies) {
    if (acknowledge == pb::ACKNOWLEDGE_ONE) return 1;
    return static_cast<uint32_t>(acknowledge == pb::ACKNOWLEDGE_ALL ? copies : copies / 2 + 1);
}

bool is_among(const std::vector<std::string>& nodes, std::string_view id) {
    return std::ranges::count(nodes, id) > 0;
}

}  // namespace

// A node that has not said how much it holds counts as the fullest, so that it is not flooded before it does.
std::vector<Home> Placement::homes(const Random& random) const {
    uint64_t greatest_load = 0;
    for (const auto& [id, node] : nodes_.all()) {
        if (node.is_member && node.has_stats) greatest_load = std::max(greatest_load, node.chunk_bytes);
    }
    std::vector<Home> homes;
    for (const auto& [id, node] : nodes_.all()) {
        if (!node.is_member) continue;
        const uint64_t load = (node.has_stats ? node.chunk_bytes : greatest_load) + node.promised_bytes;
        homes.push_back({id, node.zone, node.rack, node.nearly_full(), load, random(), Home::State::kFree});
    }
    return homes;
}

Placement::Choice Placement::choose(const Wish& wish, const Random& random, pb::ChunkPlace* place, std::string* why) {
    std::vector<Home> homes = this->homes(random);
    size_t up = 0;
    size_t up_with_room = 0;
    std::string full;
    std::vector<std::tuple<bool, bool, bool>> shortcomings;  // Of each home: down, full, unwanted.
    for (const Home& home : homes) {
        const ChunkNodes::Node& node = nodes_.all().find(home.id)->second;
        shortcomings.emplace_back(!node.serves(), node.full(), is_among(wish.avoid, home.id));
        if (!node.serves()) continue;
        ++up;
        up_with_room += !node.full();
        if (node.full()) str_append(&full, full.empty() ? "" : ", ", home.id);
    }
    const size_t wanted = std::min<size_t>(wish.copies, homes.size());
    const uint32_t needed = acknowledgements(wish.acknowledge, wanted);
    if (wanted == 0 || up < needed) {
        *why = str_cat("a new chunk needs ", needed, " nodes, but only ", up, " of ", homes.size(), " are up");
        if (needed > wanted / 2 + 1) str_append(why, ": all replicas must acknowledge the write");
        return Choice::kTooFewUp;
    }
    if (up_with_room < needed) {
        *why = str_cat("the disks of ", full, " are full; delete files or add space");
        return Choice::kNoRoom;
    }
    const ChunkKey chunk = key_of(place->id());
    for (size_t i = 0; i < wanted; ++i) {
        std::tuple best(true, true, true);
        for (size_t at = 0; at < homes.size(); ++at) {
            if (homes[at].state != Home::State::kTaken) best = std::min(best, shortcomings[at]);
        }
        for (size_t at = 0; at < homes.size(); ++at) {
            if (homes[at].state == Home::State::kTaken) continue;
            homes[at].state = shortcomings[at] == best ? Home::State::kFree : Home::State::kOut;
        }
        Home& chosen = homes[strategy_->choose(chunk, homes)];
        chosen.state = Home::State::kTaken;
        place->add_replicas(std::string(chosen.id));
        place->add_addresses(std::string(nodes_.address_of(chosen.id)));
        nodes_.promise(chosen.id, wish.chunk_bytes);
    }
    place->set_acknowledgements_needed(needed);
    return Choice::kMade;
}

std::optional<std::string> Placement::choose_another(const Vacancy& vacancy, const Random& random) {
    std::vector<Home> homes = this->homes(random);
    bool is_any_free = false;
    for (Home& home : homes) {
        const ChunkNodes::Node& node = nodes_.all().find(home.id)->second;
        if (is_among(vacancy.taken, home.id)) {
            home.state = vacancy.gone.contains(std::string(home.id)) ? Home::State::kOut : Home::State::kTaken;
        } else if (!node.serves() || node.nearly_full()) {
            home.state = Home::State::kOut;
        }
        is_any_free = is_any_free || home.state == Home::State::kFree;
    }
    if (!is_any_free) return std::nullopt;
    const std::string chosen(homes[strategy_->choose(vacancy.chunk, homes)].id);
    nodes_.promise(chosen, vacancy.chunk_bytes);
    return chosen;
}

std::vector<std::string> Placement::choose_kept(const ChunkKey& chunk, const std::vector<std::string>& holders,
                                                size_t count, const Random& random) const {
    std::vector<Home> homes = this->homes(random);
    for (Home& home : homes) home.state = is_among(holders, home.id) ? Home::State::kFree : Home::State::kOut;
    const auto free = static_cast<size_t>(
        std::ranges::count_if(homes, [](const Home& home) { return home.state == Home::State::kFree; }));
    std::vector<std::string> chosen;
    while (chosen.size() < std::min(count, free)) {
        Home& next = homes[strategy_->choose(chunk, homes)];
        next.state = Home::State::kTaken;
        chosen.emplace_back(next.id);
    }
    std::vector<std::string> kept;
    std::ranges::copy_if(holders, std::back_inserter(kept), [&](const auto& node) { return is_among(chosen, node); });
    return kept;
}

}  // namespace sandstore
