// Mover: chunks that are parts of a stripe. Each has one copy; what keeps them safe is that enough of them are there,
// on as many nodes. All parts of a stripe are on one page.
#include <algorithm>

#include "actors/placement/mover.h"

namespace sandstore {

uint32_t Mover::parts_there(const Chunk& chunk, std::string_view but) const {
    uint32_t there = 0;
    for (uint32_t i = 0; i < chunk.parts; ++i) {
        const auto part = round_->page.find({chunk.stripe.term, chunk.stripe.number + i});
        if (part == round_->page.end()) continue;  // Just removed.
        const ChunkCopies& copies = part->second.copies;
        there += std::ranges::any_of(copies.holders, [&](const std::string& node) {
            return but.empty() || (node != but && std::ranges::count(copies.places, node) > 0);
        });
    }
    return there;
}

// A part that nobody has is as long as the others.
uint64_t Mover::bytes_of_others(const Chunk& chunk) const {
    for (uint32_t i = 0; i < chunk.parts; ++i) {
        const auto part = round_->page.find({chunk.stripe.term, chunk.stripe.number + i});
        if (part != round_->page.end() && part->second.bytes > 0) return part->second.bytes;
    }
    return 0;
}

std::vector<ChunkKey> Mover::single_fragments(const Chunk& chunk) const {
    std::vector<ChunkKey> found;
    for (uint32_t i = 0; i < chunk.parts; ++i) {
        const auto part = round_->page.find({chunk.stripe.term, chunk.stripe.number + i});
        if (part != round_->page.end() && part->second.is_single_fragment()) found.push_back(part->first);
    }
    return found;
}

std::vector<std::string> Mover::places_of_others(const ChunkKey& key, const Chunk& chunk) const {
    std::vector<std::string> places;
    for (uint32_t i = 0; i < chunk.parts; ++i) {
        const auto part = round_->page.find({chunk.stripe.term, chunk.stripe.number + i});
        if (part == round_->page.end() || part->first == key) continue;
        const auto moving = round_->moving.find(part->first);
        const auto& now = moving == round_->moving.end() ? part->second.copies.places : moving->second;
        places.insert(places.end(), now.begin(), now.end());
    }
    return places;
}

void Mover::fill_stripe(const Chunk& chunk, pb::Stripe* stripe) const {
    *stripe->mutable_first() = id_of(chunk.stripe);
    stripe->set_data(chunk.data);
    for (uint32_t i = 0; i < chunk.parts; ++i) {
        pb::Stripe::Part& filled = *stripe->add_parts();
        const auto part = round_->page.find({chunk.stripe.term, chunk.stripe.number + i});
        if (part == round_->page.end()) continue;
        const ChunkCopies& copies = part->second.copies;
        for (const std::string& node : copies.holders) filled.add_nodes(node);
        if (copies.holders.empty() && !copies.places.empty()) filled.add_nodes(copies.places.front());
    }
}

}  // namespace sandstore
