// Mover: keeps chunks and stripes spread over failure domains (failure_domains.h), and counts those that are not.
#include <algorithm>
#include <utility>

#include "actors/placement/mover.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

// The Balancer needs the labels that nodes report, but none of the figures that come with them every second.
void Mover::note_labels(const pb::ChunkStats& before, const pb::ChunkStats& stats, Context& context) {
    if (before.zone() != stats.zone() || before.rack() != stats.rack()) {
        pb::ChunkStats labels;
        labels.set_node_id(stats.node_id());
        labels.set_zone(stats.zone());
        labels.set_rack(stats.rack());
        context.send(pb::ACTOR_BALANCER, message_of(std::move(labels)));
    }
    recount_if_relabeled(context);
}

void Mover::recount_if_relabeled(Context& context) {
    const uint64_t version = nodes_.labels_version();
    if (std::exchange(labels_version_, version) != version) begin_anew(kEarlyRoundUs, context);
}

SpreadRule Mover::spread_rule(const Chunk& chunk) const {
    if (chunk.is_single_fragment()) return nodes_.domains().rule_for_stripe(chunk.data, chunk.parts - chunk.data);
    return nodes_.domains().rule_for_replicas(round_->nodes.copies_of(chunk.copies));
}

// A node that is down for a short time counts. One that is leaving, or was down for long, does not.
Locations Mover::neighbors_of(const ChunkKey& key, const Chunk& chunk, const std::vector<std::string>& places,
                              std::string_view without) const {
    Locations neighbors;
    const auto add = [&](const std::vector<std::string>& nodes, std::string_view but) {
        for (const std::string& node : nodes) {
            if (node != but && round_->nodes.stays(node)) neighbors.push_back(nodes_.location_of(node));
        }
    };
    if (!chunk.is_single_fragment()) {
        add(places, without);
        return neighbors;
    }
    for (uint32_t i = 0; i < chunk.parts; ++i) {
        const auto part = round_->page.find({chunk.stripe.term, chunk.stripe.number + i});
        if (part == round_->page.end() || part->first == key || !part->second.is_single_fragment()) continue;
        const auto moving = round_->moving.find(part->first);
        const auto& now = moving == round_->moving.end() ? part->second.copies.places : moving->second;
        add(now, now.size() > 1 ? std::string_view(part->second.giver) : std::string_view());
    }
    return neighbors;
}

std::vector<std::string> Mover::most_crowded(const ChunkKey& key, const Chunk& chunk,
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

bool Mover::keeps_spread(const ChunkKey& key, const Chunk& chunk, const std::string& from,
                         const std::string& to) const {
    const SpreadRule rule = spread_rule(chunk);
    const Locations neighbors = neighbors_of(key, chunk, chunk.copies.places, from);
    return rule.crowding(nodes_.location_of(to), neighbors) <= rule.crowding(nodes_.location_of(from), neighbors);
}

// As in rebalancing, the chunk gets one more place, and the giver loses its own when the new replica is on disk.
void Mover::spread(const ChunkKey& key, Chunk& chunk, std::vector<std::string>* places, Context& context) {
    const SpreadRule rule = spread_rule(chunk);
    if (!chunk.is_single_fragment() && !rule.by_zone && !rule.by_rack) return;
    if (!chunk.giver.empty() || places->empty() || !is_whole(chunk.copies, round_->nodes)) return;
    // Either all replicas are crowded or none is, so any of them can be the one to move.
    const std::string giver = (*places)[key.number % places->size()];
    Locations neighbors = neighbors_of(key, chunk, *places, giver);
    // Until each other fragment has one place, it is not known where the stripe will be.
    if (chunk.is_single_fragment() && neighbors.size() + 1 != single_fragments(chunk).size()) return;
    const Crowding now = rule.crowding(nodes_.location_of(giver), neighbors);
    if (now == Crowding{}) return;
    const Placement::Vacancy vacancy{key, chunk.bytes, *places, round_->nodes.gone, rule, std::move(neighbors)};
    const std::optional<Crowding> least = placement_.least_crowding(vacancy);
    if (!least || *least >= now) return;
    if (round_->intact_max != SIZE_MAX) {  // Missing replicas come first; the last round is for everything else.
        if (round_->least_left == 0) round_->least_left = SIZE_MAX;
        return;
    }
    const std::optional<std::string> another =
        placement_.choose_another(vacancy, [&context] { return context.random(); });
    if (!another) return;
    chunk.giver = giver;
    places->push_back(*another);
}

void Mover::count_exposure(const ChunkKey& key, const Chunk& chunk) {
    const SpreadRule rule = spread_rule(chunk);
    const bool is_stripe = chunk.is_single_fragment();
    const std::vector<ChunkKey> fragments = is_stripe ? single_fragments(chunk) : std::vector<ChunkKey>();
    if (is_stripe ? key != fragments.front() : !rule.by_zone && !rule.by_rack) return;
    Locations pieces;
    if (!is_stripe) pieces = neighbors_of(key, chunk, chunk.copies.places, "");
    for (const ChunkKey& fragment : fragments) {
        // A fragment that is being moved counts where its data is.
        const ChunkCopies& copies = round_->page.at(fragment).copies;
        if (copies.places.empty()) continue;
        const auto held =
            std::ranges::find_if(copies.places, [&](const auto& n) { return copies.holders.contains(n); });
        pieces.push_back(nodes_.location_of(held == copies.places.end() ? copies.places.front() : *held));
    }
    size_t count = 0;
    const std::string where = rule.overloaded_domain(pieces, &count);
    if (where.empty() || (!is_stripe && count < pieces.size())) return;
    pb::CopiesReport& report = round_->report;
    if (is_stripe) {
        report.set_exposed_stripes(report.exposed_stripes() + 1);
    } else {
        report.set_exposed_chunks(report.exposed_chunks() + 1);
    }
    // The first stripe is the better example, because it may need the operator.
    if (is_stripe ? report.exposed_stripes() > 1 : !report.exposure().empty()) return;
    constexpr std::string_view kWaits = "it moves automatically once a node elsewhere is up and has free space";
    if (!is_stripe) {
        return report.set_exposure(
            str_cat("chunk ", to_string(key), " has all its ", count, " replicas ", where, "; ", kWaits));
    }
    const uint32_t parity = chunk.parts - chunk.data;
    const std::string obstacle = placement_.stripe_obstacle(chunk.data, parity, Placement::Among::kMembers);
    const std::string remedy =
        obstacle.empty()
            ? std::string(kWaits)
            : str_cat(obstacle, ": add nodes, or choose another scheme with `fs setcoding` and rewrite the files");
    report.set_exposure(str_cat("stripe ", to_string(chunk.stripe), " (erasure coding ", chunk.data, "+", parity,
                                ") has ", count, " of its ", chunk.parts, " fragments ", where, "; ", remedy));
}

}  // namespace sandstore
