#include "actors/placement/copy_plan.h"

#include <algorithm>
#include <span>

#include "actors/chunk/chunk_file.h"
#include "runtime/planted.h"

namespace sandstore {

size_t CopyHomes::answering_homes() const {
    return static_cast<size_t>(std::ranges::count_if(answering, [&](const auto& node) { return stays(node); }));
}

size_t CopyHomes::copies_of(const ChunkCopies& chunk) const {
    if (chunk.own_number == 0 || planted("own-copies-ignored")) return copies;
    return std::min<size_t>(chunk.own_number, homes.size());
}

std::vector<std::string> copies_to_make(const ChunkCopies& chunk, const CopyHomes& nodes) {
    std::vector<std::string> lacking;
    if (!chunk.can_be_copied()) return lacking;
    for (const std::string& node : chunk.places) {
        if (nodes.stays(node) && nodes.answers(node) && !chunk.holders.contains(node)) lacking.push_back(node);
    }
    return lacking;
}

bool needs_standby_copy(const ChunkCopies& chunk, const CopyHomes& nodes) {
    return nodes.answers(nodes.standby) && chunk.can_be_copied() && !chunk.holders.contains(nodes.standby);
}

bool is_lost_on_standby(const ChunkCopies& chunk, const CopyHomes& nodes) {
    return nodes.answers(nodes.standby) && !chunk.holders.contains(nodes.standby) &&
           std::ranges::count(chunk.places, nodes.standby) > 0;
}

namespace {

// Which of the places may go: those that are there to stay have intact copies, as many as promised. Where that cannot
// be, because nodes are away, those who leave may still go when every node that could have a copy has one, and they are
// at least as many as acknowledge a write. The place of a member that is away is kept until it has been filled.
// A draining node keeps its replica while its substitute is down, because the substitute may not have one yet.
std::vector<std::string> places_left(const ChunkCopies& chunk, const CopyHomes& nodes) {
    const auto stays = [&](const std::string& node) { return nodes.stays(node); };
    const auto intact = [&](const std::string& node) { return stays(node) && chunk.holders.contains(node); };
    const auto verified = static_cast<size_t>(std::ranges::count_if(chunk.places, intact));
    const size_t wanted = nodes.copies_of(chunk);
    const size_t possible = std::min(wanted, nodes.answering_homes());
    const bool all = verified >= wanted;
    const bool leavers = verified >= wanted / 2 + 1 && verified >= possible;
    const auto first_places = std::span(chunk.places).first(std::min(wanted, chunk.places.size()));
    const auto is_away = [&](const std::string& node) { return stays(node) && !nodes.answers(node); };
    const auto away = static_cast<size_t>(std::ranges::count_if(first_places, is_away));
    const bool lacks_substitute =
        verified + away < std::min(wanted, static_cast<size_t>(std::ranges::count_if(nodes.homes, stays)));
    const bool has_room = chunk.places.size() <= std::min(2 * wanted, kChunkReplicasMax - 2);  // For two more repairs.
    std::vector<std::string> left;
    for (const std::string& node : chunk.places) {
        const bool is_awaited = has_room && nodes.may_return.contains(node) && nodes.homes.contains(node) &&
                                !planted("silent-host-loses-its-places");
        const bool may_leave =
            leavers && !nodes.homes.contains(node) && !(lacks_substitute && chunk.holders.contains(node));
        const bool may_go = !stays(node) && !is_awaited && (all || may_leave);
        if (!may_go) left.push_back(node);
    }
    return left;
}

}  // namespace

std::vector<std::string> surplus_places(const ChunkCopies& chunk, const CopyHomes& nodes) {
    const size_t wanted = nodes.copies_of(chunk);
    std::vector<std::string> intact;
    std::vector<std::string> empty;
    for (const std::string& node : chunk.places) {
        if (!nodes.stays(node)) continue;
        // A node that has returned with its host answers only once it has started. Its substitute is the last place.
        if (nodes.has_hosts && !nodes.answers(node) && node != chunk.places.back()) return {};
        const bool is_intact = chunk.holders.contains(node) || planted("surplus-goes-unseen");
        (is_intact ? intact : empty).push_back(node);
    }
    if (intact.size() < wanted || intact.size() + empty.size() <= wanted) return {};
    return empty.empty() ? intact : empty;
}

static std::vector<std::string> next_homes(const ChunkCopies& chunk, const CopyHomes& nodes,
                                           const ChooseAnother& choose, const ChooseSurplus& choose_surplus) {
    // A leaving node is released only against verified replicas. One on a node that is down cannot be verified, so it
    // gets a substitute now rather than after the repair delay.
    const bool has_leaver =
        std::ranges::any_of(chunk.places, [&](const std::string& node) { return !nodes.homes.contains(node); });
    const auto counts = [&](const std::string& node) {
        if (chunk.unable.contains(node) && chunk.places.size() + chunk.unable.size() <= kChunkReplicasMax) return false;
        return nodes.stays(node) && (!has_leaver || nodes.answers(node));
    };
    const auto staying = static_cast<size_t>(std::ranges::count_if(chunk.places, counts));
    const size_t wanted = nodes.copies_of(chunk);
    if (!chunk.can_be_copied() || wanted == 0) return chunk.places;
    std::vector<std::string> places = chunk.places;
    for (size_t i = staying; i < wanted; ++i) {
        std::optional<std::string> another;
        for (const std::string& holder : chunk.holders) {
            if (nodes.stays(holder) && std::ranges::count(places, holder) == 0) another = holder;
        }
        if (!another) another = choose(places);
        if (!another) break;
        places.push_back(*another);
    }
    if (places.size() > chunk.places.size()) return places;
    places = places_left(chunk, nodes);
    if (places.size() < chunk.places.size()) return places;
    if (const std::vector<std::string> surplus = surplus_places(chunk, nodes); !surplus.empty()) {
        if (const std::optional<std::string> one = choose_surplus(surplus)) std::erase(places, *one);
    }
    return places;
}

std::vector<std::string> next_places(const ChunkCopies& chunk, const CopyHomes& nodes, const ChooseAnother& choose,
                                     const ChooseSurplus& choose_surplus) {
    if (nodes.standby.empty()) return next_homes(chunk, nodes, choose, choose_surplus);
    ChunkCopies at_homes = chunk;
    const bool has_place = std::erase(at_homes.places, nodes.standby) > 0;
    std::vector<std::string> places = next_homes(at_homes, nodes, choose, choose_surplus);
    if (has_place || chunk.holders.contains(nodes.standby)) places.push_back(nodes.standby);
    return places;
}

bool is_whole(const ChunkCopies& chunk, const CopyHomes& nodes) {
    const auto is_intact = [&](const std::string& node) { return nodes.stays(node) && chunk.holders.contains(node); };
    return chunk.places.size() == nodes.copies_of(chunk) && std::ranges::all_of(chunk.places, is_intact);
}

bool is_readable_without(const ChunkCopies& chunk, std::string_view but, const std::set<std::string>& ignored) {
    return std::ranges::any_of(chunk.places, [&](const std::string& node) {
        return node != but && chunk.holders.contains(node) && !ignored.contains(node);
    });
}

bool has_too_few_copies(const ChunkCopies& chunk, const CopyHomes& nodes) {
    const auto counts = [&](const std::string& node) {
        if (nodes.gone.contains(node) || node == nodes.standby) return false;
        return chunk.holders.contains(node) || (nodes.stays(node) && !nodes.answers(node));
    };
    return static_cast<size_t>(std::ranges::count_if(chunk.places, counts)) < nodes.copies_of(chunk);
}

}  // namespace sandstore
