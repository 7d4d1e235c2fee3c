#include "actors/placement/placement.h"

#include <algorithm>
#include <climits>
#include <tuple>
#include <utility>

#include "actors/placement/coding_policy.h"
#include "actors/placement/space_draw.h"
#include "runtime/planted.h"
#include "runtime/random.h"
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

Location location_of_home(const Home& home) {
    return {home.id, home.zone, home.rack, home.host};
}

bool can_fill(const std::vector<std::string>& taken, std::string_view id, const ChunkNodes::Node& node) {
    return node.is_member && node.serves() && !node.nearly_full() && !is_among(taken, id);
}

uint64_t hash_of_name(std::string_view name) {
    uint64_t hash = 0;
    for (const char letter : name) hash = mix64(hash ^ static_cast<unsigned char>(letter));
    return hash;
}

NodeSpace space_of(const ChunkNodes::Node& node) {
    if (!node.has_stats) return {};
    const auto usable = [&](uint64_t bytes) { return bytes - std::min(bytes, node.disk_reserve_bytes); };
    const uint64_t free = usable(node.disk_free_bytes);
    return {usable(node.disk_total_bytes), free - std::min(free, node.promised_bytes)};
}

// Takes the free homes out of the choice that would crowd the pieces more than necessary. Whether a nearly full home is
// used for a better spread remains the strategy's decision.
void exclude_crowded(const SpreadRule& rule, const Locations& chosen, std::vector<Home>* homes) {
    if (!rule.has_domains()) return;
    std::optional<std::pair<bool, Crowding>> least;
    for (const Home& home : *homes) {
        if (home.state != Home::State::kFree) continue;
        const std::pair rank(home.nearly_full, rule.crowding(location_of_home(home), chosen));
        if (!least || rank < *least) least = rank;
    }
    if (!least) return;
    for (Home& home : *homes) {
        const bool is_free = home.state == Home::State::kFree;
        if (is_free && rule.crowding(location_of_home(home), chosen) > least->second) home.state = Home::State::kOut;
    }
}

bool are_on_one_host(const Locations& nodes) {
    return !nodes.empty() && !nodes.front().host.empty() &&
           std::ranges::all_of(nodes, [&nodes](const Location& node) { return node.host == nodes.front().host; });
}

// Even a nearly full node is better than all replicas on one host.
void exclude_host(std::string_view host, std::vector<Home>* homes) {
    const auto is_elsewhere = [host](const Home& home) {
        return home.state == Home::State::kFree && home.host != host;
    };
    if (std::ranges::none_of(*homes, is_elsewhere)) return;
    for (Home& home : *homes) {
        if (home.state == Home::State::kFree && home.host == host) home.state = Home::State::kOut;
    }
}

void exclude_avoided(const ChunkNodes& nodes, std::vector<Home>* homes) {
    const auto is_better = [&nodes](const Home& home) {
        return home.state == Home::State::kFree && !nodes.is_avoided(home.id);
    };
    if (std::ranges::none_of(*homes, is_better)) return;
    for (Home& home : *homes) {
        if (home.state == Home::State::kFree && !is_better(home)) home.state = Home::State::kOut;
    }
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
        homes.back().host = node.host;
    }
    return homes;
}

void Placement::draw(size_t pieces, uint64_t pattern, std::vector<Home>* homes) const {
    std::vector<Home*> drawn;
    std::vector<NodeSpace> spaces;
    for (Home& home : *homes) {
        if (home.state != Home::State::kFree) continue;
        drawn.push_back(&home);
        spaces.push_back(space_of(nodes_.all().find(home.id)->second));
    }
    const std::vector<double> chances = chances_by_space(spaces, pieces);
    const bool has_patterns = homes->size() > kMembersWithoutPatternsMax;
    for (size_t i = 0; i < chances.size(); ++i) {
        const uint64_t lot = has_patterns ? mix64(mix64(pattern) ^ hash_of_name(drawn[i]->id)) : mix64(drawn[i]->lot);
        drawn[i]->draw = draw_by_chance(chances[i], lot);
    }
}

std::optional<std::string> Placement::any_fit(const std::vector<std::string>& taken) const {
    for (const auto& [id, node] : nodes_.all()) {
        if (can_fill(taken, id, node)) return id;
    }
    return std::nullopt;
}

Placement::Choice Placement::choose(const Wish& wish, const Random& random, pb::ChunkPlace* place, std::string* why) {
    const bool waits_for_all = wish.waits_for_all_healthy && wish.acknowledge != pb::ACKNOWLEDGE_ONE;
    // A disk refuses a chunk that does not fit before it reports that it is full.
    const auto is_healthy = [&](std::string_view id) {
        const ChunkNodes::Node& node = nodes_.all().find(id)->second;
        return is_writable(id, node) && !(node.nearly_full() && is_among(wish.avoid, id));
    };
    std::vector<Home> homes = this->homes(random);
    size_t up = 0;
    size_t up_with_room = 0;
    bool has_full_index = false;
    std::string full;
    Locations serving;
    Locations roomy;
    std::vector<std::tuple<bool, bool, int>> shortcomings;  // Of each home: down, full, unwanted.
    for (const Home& home : homes) {
        const ChunkNodes::Node& node = nodes_.all().find(home.id)->second;
        // A stripe waits for all its nodes. Replicas that need only a majority keep their spread over zones.
        const bool is_unwanted = is_among(wish.avoid, home.id) || (wish.parity > 0 && nodes_.is_avoided(home.id));
        // A write does not wait for an unhealthy node, so one that has merely refused is better.
        const int unwanted = waits_for_all && !is_healthy(home.id) ? 2 : is_unwanted ? 1 : 0;
        shortcomings.emplace_back(!node.serves(), node.full(), unwanted);
        if (!node.serves()) continue;
        ++up;
        up_with_room += !node.full();
        serving.push_back(location_of_home(home));
        if (!node.full()) roomy.push_back(serving.back());
        if (node.full()) str_append(&full, full.empty() ? "" : ", ", home.id);
        has_full_index = has_full_index || (node.full() && node.has_full_index);
    }
    const size_t wanted = std::min<size_t>(wish.copies, homes.size());
    const uint32_t needed = acknowledgements(wish.acknowledge, wanted);
    if (wanted == 0 || up < needed) {
        *why = str_cat("a new chunk needs ", needed, " nodes, but only ", up, " of ", homes.size(), " are up");
        if (needed > wanted / 2 + 1) str_append(why, ": all replicas must acknowledge the write");
        if (homes.empty()) *why = "no node accepts file data; start a node with the data role";
        return Choice::kTooFewUp;
    }
    // A promise outranks the write. Only a failure may leave new data with fewer replicas, or on one host.
    const size_t promised = waits_for_all ? std::min({wanted, up, (homes.size() + 1) / 2}) : 0;
    const bool lacks_host = waits_for_all && wanted > 1 && are_on_one_host(roomy) && !are_on_one_host(serving);
    if (up_with_room < std::max<size_t>(needed, promised) || lacks_host) {
        *why = has_full_index ? str_cat("no more chunks fit on ", full,
                                        ": a chunk index is full; delete files or raise --chunk-index-memory")
                              : str_cat("the disks of ", full, " are full; delete files or add space");
        return Choice::kNoRoom;
    }
    const ChunkKey chunk = key_of(place->id());
    const SpreadRule rule = wish.parity > 0 ? nodes_.domains().rule_for_stripe(wish.copies - wish.parity, wish.parity)
                                            : nodes_.domains().rule_for_replicas(wanted);
    for (size_t at = 0; at < homes.size(); ++at) {
        if (std::get<0>(shortcomings[at]) || std::get<1>(shortcomings[at])) homes[at].state = Home::State::kOut;
    }
    draw(wanted, homes.front().lot % kPatterns, &homes);
    Locations locations;
    for (size_t i = 0; i < wanted; ++i) {
        std::tuple best(true, true, INT_MAX);
        for (size_t at = 0; at < homes.size(); ++at) {
            if (homes[at].state != Home::State::kTaken) best = std::min(best, shortcomings[at]);
        }
        for (size_t at = 0; at < homes.size(); ++at) {
            if (homes[at].state == Home::State::kTaken) continue;
            homes[at].state = shortcomings[at] == best ? Home::State::kFree : Home::State::kOut;
        }
        if (waits_for_all && i + 1 == wanted && are_on_one_host(locations)) exclude_host(locations[0].host, &homes);
        exclude_crowded(rule, locations, &homes);
        exclude_avoided(nodes_, &homes);
        Home& chosen = homes[strategy_->choose(chunk, homes)];
        chosen.state = Home::State::kTaken;
        locations.push_back(location_of_home(chosen));
        place->add_replicas(std::string(chosen.id));
        place->add_addresses(std::string(nodes_.address_of(chosen.id)));
        nodes_.promise(chosen.id, wish.chunk_bytes);
    }
    // Replicas are better than no write at all. A stripe replaces replicas, and can wait.
    size_t count = 0;
    if (const std::string where = wish.parity > 0 ? rule.overloaded_domain(locations, &count) : ""; !where.empty()) {
        *why = str_cat(count, " fragments would be ", where, ", because the nodes elsewhere are down or nearly full");
        return Choice::kNoRoom;
    }
    const auto healthy = std::ranges::count_if(place->replicas(), is_healthy);
    const bool is_raised = waits_for_all && !planted("small-chunk-acknowledged-by-majority");
    place->set_acknowledgements_needed(is_raised ? std::max(needed, static_cast<uint32_t>(healthy)) : needed);
    return Choice::kMade;
}

std::optional<std::string> Placement::choose_another(const Vacancy& vacancy, const Random& random) {
    std::vector<Home> homes = this->homes(random);
    const std::optional<Crowding> least = least_crowding(vacancy);
    if (!least) return std::nullopt;
    for (Home& home : homes) {
        const bool is_fit = can_fill(vacancy.taken, home.id, nodes_.all().find(home.id)->second);
        if (is_fit && vacancy.rule.crowding(location_of_home(home), vacancy.neighbors) == *least) continue;
        const bool has_piece =
            is_among(vacancy.taken, home.id) || std::ranges::count(vacancy.neighbors, home.id, &Location::node) > 0;
        home.state =
            has_piece && !vacancy.gone.contains(std::string(home.id)) ? Home::State::kTaken : Home::State::kOut;
    }
    exclude_avoided(nodes_, &homes);
    // Chunks that were on one set of nodes stay together, so a repair adds no rows to the census.
    uint64_t pattern = 0;
    for (const std::string& node : vacancy.taken) pattern += hash_of_name(node);
    for (const Location& neighbor : vacancy.neighbors) pattern += hash_of_name(neighbor.node);
    draw(1, pattern, &homes);
    const std::string chosen(homes[strategy_->choose(vacancy.chunk, homes)].id);
    nodes_.promise(chosen, vacancy.chunk_bytes);
    return chosen;
}

std::optional<Crowding> Placement::least_crowding(const Vacancy& vacancy) const {
    std::optional<Crowding> least;
    for (const auto& [id, node] : nodes_.all()) {
        if (!can_fill(vacancy.taken, id, node)) continue;
        const Crowding crowding = vacancy.rule.crowding({id, node.zone, node.rack, node.host}, vacancy.neighbors);
        if (!least || crowding < *least) least = crowding;
    }
    return least;
}

bool Placement::is_writable(std::string_view id, const ChunkNodes::Node& node) const {
    return node.is_member && node.serves() && !node.full() && !nodes_.is_avoided(id);
}

uint32_t Placement::writable_data_max(uint32_t parity, const std::vector<std::string>& avoid) const {
    Locations writable;
    for (const auto& [id, node] : nodes_.all()) {
        if (is_writable(id, node) && !is_among(avoid, id)) writable.push_back(nodes_.location_of(id));
    }
    return data_that_fits(nodes_.domains(), writable, parity);
}

std::string Placement::stripe_obstacle(uint32_t data, uint32_t parity, Among among) const {
    Locations members;
    Locations writable;
    for (const auto& [id, node] : nodes_.all()) {
        if (!node.is_member) continue;
        members.push_back({id, node.zone, node.rack, node.host});
        if (is_writable(id, node)) writable.push_back(members.back());
    }
    const size_t parts = data + parity;
    const SpreadRule rule = nodes_.domains().rule_for_stripe(data, parity);
    std::string need = str_cat("a stripe of ", parts, " fragments needs as many nodes");
    if (members.size() < parts) return str_cat(need, ", but the cluster has ", members.size());
    if (rule.by_zone || rule.by_rack) {
        const std::string_view domain = !rule.by_rack ? "zone" : rule.by_zone ? "zone or rack" : "rack";
        str_append(&need, ", at most ", parity, " in any one ", domain, rule.by_host ? " or host" : "");
    } else if (rule.by_host) {
        str_append(&need, ", at most ", parity, " on any one host");
    }
    if (const size_t fit = rule.capacity(members, parts); fit < parts) {
        return str_cat(need, ", but the cluster has only ", fit, " such nodes");
    }
    if (const size_t fit = rule.capacity(writable, parts); among == Among::kWritable && fit < parts) {
        return str_cat(need, ", but only ", fit, " such nodes are up and have free space");
    }
    return "";
}

std::vector<std::string> Placement::choose_kept(const ChunkKey& chunk, const std::vector<std::string>& holders,
                                                size_t count, const Random& random) const {
    std::vector<Home> homes = this->homes(random);
    for (Home& home : homes) home.state = is_among(holders, home.id) ? Home::State::kFree : Home::State::kOut;
    for (Home& home : homes) {  // The fullest node gives up its place.
        const NodeSpace space = space_of(nodes_.all().find(home.id)->second);
        if (space.total_bytes > 0)
            home.draw = 1 - static_cast<double>(space.free_bytes) / static_cast<double>(space.total_bytes);
    }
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
