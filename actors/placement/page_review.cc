#include "actors/placement/page_review.h"

#include <algorithm>
#include <map>
#include <utility>

#include "actors/chunk/chunk_file.h"
#include "runtime/failure_margin.h"
#include "runtime/text.h"

namespace sandstore {

SpreadRule PageReview::spread_rule(const PageChunk& chunk) const {
    if (chunk.is_single_fragment()) return nodes_.domains().rule_for_stripe(chunk.data, chunk.parts - chunk.data);
    return nodes_.domains().rule_for_replicas(homes_.copies_of(chunk.copies));
}

// A node that is down for a short time counts. One that is leaving, or was down for long, does not.
Locations PageReview::neighbors_of(const ChunkKey& key, const PageChunk& chunk, const std::vector<std::string>& places,
                                   std::string_view without) const {
    Locations neighbors;
    const auto add = [&](const std::vector<std::string>& nodes, std::string_view but) {
        for (const std::string& node : nodes) {
            if (node != but && homes_.stays(node)) neighbors.push_back(nodes_.location_of(node));
        }
    };
    if (!chunk.is_single_fragment()) {
        add(places, without);
        return neighbors;
    }
    for (const ChunkKey& other : page_.single_fragments(chunk)) {
        if (other == key) continue;
        const std::vector<std::string>& next = page_.next_places_of(other);
        add(next, next.size() > 1 ? std::string_view(page_.chunks.at(other).giver) : std::string_view());
    }
    return neighbors;
}

Placement::Vacancy PageReview::vacancy(const ChunkKey& key, const PageChunk& chunk,
                                       const std::vector<std::string>& taken) const {
    return {key, chunk.bytes, taken, homes_.gone, spread_rule(chunk), neighbors_of(key, chunk, taken, "")};
}

PageReview::Needs PageReview::needs(const ChunkKey& key, const PageChunk& chunk) const {
    Needs needs;
    if (is_whole(chunk.copies, homes_)) {
        // A whole chunk has no place on the standby, which may hold it all the same, as after an undone drain.
        needs.has_work = chunk.copies.holders.contains(homes_.standby) || crowded_place(key, chunk).has_value();
        return needs;
    }
    const auto choose = [&](const std::vector<std::string>& taken) -> std::optional<std::string> {
        std::optional<std::string> another = placement_.any_fit(taken);
        if (another) ++needs.homeless;
        needs.lacks_node = !another;
        return another;
    };
    const auto choose_surplus = [](const std::vector<std::string>& surplus) { return std::optional(surplus.front()); };
    const std::vector<std::string> next = next_places(chunk.copies, homes_, choose, choose_surplus);
    // next_places() puts the standby last, which alone changes nothing.
    needs.has_work =
        !std::ranges::is_permutation(next, chunk.copies.places) || !copies_to_make(chunk.copies, homes_).empty();
    return needs;
}

bool PageReview::has_substitute(const ChunkKey& key, const PageChunk& chunk, const std::string& node) const {
    // Beyond this bound, next_places() adds no place for a node that is unable.
    if (chunk.copies.places.size() + chunk.copies.unable.size() >= kChunkReplicasMax) return false;
    Placement::Vacancy instead = vacancy(key, chunk, chunk.copies.places);
    instead.neighbors = neighbors_of(key, chunk, chunk.copies.places, node);
    const std::optional<Crowding> least = placement_.least_crowding(instead);
    return least && *least <= instead.rule.crowding(nodes_.location_of(node), instead.neighbors);
}

std::vector<std::string> PageReview::most_crowded(const ChunkKey& key, const PageChunk& chunk,
                                                  const std::vector<std::string>& candidates) const {
    const SpreadRule rule = spread_rule(chunk);
    std::vector<std::string> found;
    Crowding most{};
    for (const std::string& node : candidates) {
        const Crowding crowding =
            rule.crowding(nodes_.location_of(node), neighbors_of(key, chunk, chunk.copies.places, node));
        if (crowding > most) found.clear();
        if (crowding >= most) found.push_back(node);
        most = std::max(most, crowding);
    }
    return found;
}

bool PageReview::keeps_spread(const ChunkKey& key, const PageChunk& chunk, const std::string& from,
                              const std::string& to) const {
    const SpreadRule rule = spread_rule(chunk);
    const Locations neighbors = neighbors_of(key, chunk, chunk.copies.places, from);
    return rule.crowding(nodes_.location_of(to), neighbors) <= rule.crowding(nodes_.location_of(from), neighbors);
}

std::optional<PageReview::Crowded> PageReview::crowded_place(const ChunkKey& key, const PageChunk& chunk) const {
    const std::vector<std::string>& places = chunk.copies.places;
    SpreadRule rule = spread_rule(chunk);
    if (!chunk.is_single_fragment() && !rule.has_domains()) return std::nullopt;
    // With too few hosts for the scheme, no move lets the stripe survive the loss of each of them.
    if (chunk.is_single_fragment() && !rule.hosts_suffice) rule.by_host = false;
    if (!chunk.giver.empty() || places.empty() || !is_whole(chunk.copies, homes_)) return std::nullopt;
    // Without hosts, either all replicas are crowded or none is.
    const std::vector<std::string> givers = rule.by_host ? most_crowded(key, chunk, places) : places;
    const std::string& giver = givers[key.number % givers.size()];
    Locations neighbors = neighbors_of(key, chunk, places, giver);
    // Until each other fragment has one place, it is not known where the stripe will be.
    if (chunk.is_single_fragment() && neighbors.size() + 1 != page_.single_fragments(chunk).size()) return std::nullopt;
    const Crowding now = rule.crowding(nodes_.location_of(giver), neighbors);
    if (now == Crowding{}) return std::nullopt;
    Crowded crowded{giver, {key, chunk.bytes, places, homes_.gone, rule, std::move(neighbors)}};
    const std::optional<Crowding> least = placement_.least_crowding(crowded.vacancy);
    if (!least || *least >= now || is_host_booting()) return std::nullopt;
    return crowded;
}

// The first node that is up would get pieces which the other nodes of its host are about to bring back.
bool PageReview::is_host_booting() const {
    return std::ranges::any_of(homes_.may_return, [this](const std::string& awaited) {
        const std::string_view host = nodes_.location_of(awaited).host;
        return std::ranges::any_of(homes_.answering,
                                   [&](const auto& up) { return nodes_.location_of(up).host == host; });
    });
}

std::string PageReview::exposure(const ChunkKey& key, const PageChunk& chunk) const {
    const SpreadRule rule = spread_rule(chunk);
    const bool is_stripe = chunk.is_single_fragment();
    const std::vector<ChunkKey> fragments = is_stripe ? page_.single_fragments(chunk) : std::vector<ChunkKey>();
    if (is_stripe ? key != fragments.front() : !rule.has_domains()) return "";
    Locations pieces;
    if (!is_stripe) pieces = neighbors_of(key, chunk, chunk.copies.places, "");
    for (const ChunkKey& fragment : fragments) {
        // A fragment that is being moved counts where its data is.
        const ChunkCopies& copies = page_.chunks.at(fragment).copies;
        if (copies.places.empty()) continue;
        const auto held =
            std::ranges::find_if(copies.places, [&](const auto& node) { return copies.holders.contains(node); });
        pieces.push_back(nodes_.location_of(held == copies.places.end() ? copies.places.front() : *held));
    }
    size_t count = 0;
    const std::string where = rule.overloaded_domain(pieces, &count);
    if (where.empty() || (!is_stripe && count < pieces.size())) return "";
    constexpr std::string_view kWaits = "it moves automatically once a node elsewhere is up and has free space";
    if (!is_stripe) return str_cat("has all its ", count, " replicas ", where, "; ", kWaits);
    const uint32_t parity = chunk.parts - chunk.data;
    const std::string obstacle = placement_.stripe_obstacle(chunk.data, parity, Placement::Among::kMembers);
    const std::string remedy =
        obstacle.empty()
            ? std::string(kWaits)
            : str_cat(obstacle, ": add nodes, or choose another scheme with `fs setcoding` and rewrite the files",
                      rule.by_host ? " with `sandstore cluster recode start`" : "");
    return str_cat("(erasure coding ", chunk.data, "+", parity, ") has ", count, " of its ", chunk.parts, " fragments ",
                   where, "; ", remedy);
}

PageReview::Margin PageReview::margin(const PageChunk& chunk, const std::set<std::string>& ignored) const {
    std::vector<Locations> pieces;  // Where each one can be read.
    const auto add = [&](const ChunkCopies& copies) {
        Locations readable;
        for (const std::string& node : copies.places) {
            if (copies.holders.contains(node) && !ignored.contains(node)) readable.push_back(nodes_.location_of(node));
        }
        if (readable.empty()) return;
        if (chunk.parts > 0) return pieces.push_back(std::move(readable));
        for (const Location& replica : readable) pieces.push_back({replica});
    };
    if (chunk.parts == 0) add(chunk.copies);
    for (uint32_t i = 0; i < chunk.parts; ++i) {
        const auto part = page_.chunks.find({chunk.stripe.term, chunk.stripe.number + i});
        if (part != page_.chunks.end()) add(part->second.copies);
    }
    // A fragment with several replicas counts at its first one, which can only understate the margin.
    std::vector<std::string_view> drives;
    std::vector<std::string_view> hosts;
    std::map<std::string_view, size_t> only_on;  // The pieces that each labeled host alone has.
    for (const Locations& piece : pieces) {
        const Location& first = piece.front();
        drives.push_back(first.node);
        hosts.push_back(host_or_node(first.host, first.node));
        const bool is_on_one_host = std::ranges::all_of(piece, [&](const auto& at) { return at.host == first.host; });
        if (!first.host.empty() && is_on_one_host) ++only_on[first.host];
    }
    const size_t needed = chunk.parts > 0 ? chunk.data : 1;
    Margin margin{spare_domains(std::move(drives), needed), spare_domains(std::move(hosts), needed), {}};
    for (const auto& [host, count] : only_on) {
        if (pieces.size() - count < needed) margin.needed_hosts.emplace_back(host);
    }
    return margin;
}

std::string PageReview::why_no_node(const PageChunk& chunk) const {
    constexpr size_t kNamedMax = 5;
    std::string causes;
    size_t found = 0;
    for (const auto& [id, node] : nodes_.all()) {
        if (!node.is_member || chunk.copies.holders.contains(id)) continue;
        std::string_view cause;
        if (node.nearly_full()) cause = " is full or nearly full";
        if (!node.takes_writes) cause = " cannot write to its disk";
        if (!homes_.answers(id)) cause = " is down";
        if (!cause.empty() && ++found <= kNamedMax) str_append(&causes, causes.empty() ? "" : ", ", id, cause);
    }
    if (found > kNamedMax) str_append(&causes, ", and ", found - kNamedMax, " more");
    return causes.empty() ? causes : str_cat("too few nodes can take a replica: ", causes);
}

}  // namespace sandstore
