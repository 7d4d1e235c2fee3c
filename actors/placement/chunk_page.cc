#include "actors/placement/chunk_page.h"

#include <algorithm>

namespace sandstore {

ChunkPage ChunkPage::example_of(const pb::Census::Row& row, const CopyHomes& nodes) {
    ChunkPage page;
    ChunkKey key = key_of(row.first());
    for (const pb::Census::Row::Piece& piece : row.pieces()) {
        PageChunk& chunk = page.chunks[key];
        ++key.number;
        chunk.copies.places.assign(piece.nodes().begin(), piece.nodes().end());
        chunk.copies.own_number = piece.copies();
        chunk.bytes = row.bytes() / std::max<uint64_t>(row.count(), 1);
        if (row.data() == 0) continue;
        chunk.stripe = key_of(row.first());
        chunk.data = row.data();
        chunk.parts = static_cast<uint32_t>(row.pieces_size());
    }
    page.assume_held(nodes);
    return page;
}

void ChunkPage::add(const pb::ChunkPlace& place) {
    PageChunk& chunk = chunks[key_of(place.id())];
    chunk.copies.places.assign(place.replicas().begin(), place.replicas().end());
    chunk.copies.own_number = place.copies();
    chunk.allocated_at_us = place.allocated_at_us();
    if (!place.has_stripe()) return;
    chunk.stripe = key_of(place.stripe().first());
    chunk.data = place.stripe().data();
    chunk.parts = static_cast<uint32_t>(place.stripe().parts_size());
}

ChunkPage ChunkPage::take_first() {
    ChunkPage taken;
    const PageChunk& first = taken.chunks.insert(chunks.extract(chunks.begin())).position->second;
    while (first.parts > 0 && !chunks.empty() && chunks.begin()->second.stripe == first.stripe) {
        taken.chunks.insert(chunks.extract(chunks.begin()));
    }
    return taken;
}

void ChunkPage::assume_held(const CopyHomes& nodes) {
    for (auto& [key, chunk] : chunks) {
        chunk.copies.holders.clear();
        for (const std::string& node : chunk.copies.places) {
            if (nodes.answers(node)) chunk.copies.holders.insert(node);
        }
    }
    derive_from_stripes();
}

void ChunkPage::derive_from_stripes() {
    for (auto& [key, chunk] : chunks) {
        chunk.copies.computable = chunk.parts > 0 && parts_intact(chunk) >= chunk.data;
        // A fragment that nobody has is as long as the others.
        for (uint32_t i = 0; i < chunk.parts && chunk.bytes == 0; ++i) {
            if (const PageChunk* part = find_part(chunk, i)) chunk.bytes = part->bytes;
        }
    }
}

const PageChunk* ChunkPage::find_part(const PageChunk& chunk, uint32_t part) const {
    const auto found = chunks.find({chunk.stripe.term, chunk.stripe.number + part});
    return found == chunks.end() ? nullptr : &found->second;
}

uint32_t ChunkPage::parts_intact(const PageChunk& chunk) const {
    uint32_t intact = 0;
    for (uint32_t i = 0; i < chunk.parts; ++i) {
        const PageChunk* part = find_part(chunk, i);
        if (part != nullptr && !part->copies.holders.empty()) ++intact;
    }
    return intact;
}

uint32_t ChunkPage::parts_readable(const PageChunk& chunk, std::string_view but,
                                   const std::set<std::string>& ignored) const {
    uint32_t readable = 0;
    for (uint32_t i = 0; i < chunk.parts; ++i) {
        const PageChunk* part = find_part(chunk, i);
        if (part != nullptr && is_readable_without(part->copies, but, ignored)) ++readable;
    }
    return readable;
}

std::vector<ChunkKey> ChunkPage::single_fragments(const PageChunk& chunk) const {
    std::vector<ChunkKey> found;
    for (uint32_t i = 0; i < chunk.parts; ++i) {
        const PageChunk* part = find_part(chunk, i);
        if (part != nullptr && part->is_single_fragment())
            found.push_back({chunk.stripe.term, chunk.stripe.number + i});
    }
    return found;
}

const std::vector<std::string>& ChunkPage::next_places_of(const ChunkKey& key) const {
    const auto found = moving.find(key);
    return found == moving.end() ? chunks.at(key).copies.places : found->second;
}

std::vector<std::string> ChunkPage::places_of_others(const ChunkKey& key, const PageChunk& chunk) const {
    std::vector<std::string> places;
    for (uint32_t i = 0; i < chunk.parts; ++i) {
        const ChunkKey other{chunk.stripe.term, chunk.stripe.number + i};
        if (other == key || !chunks.contains(other)) continue;
        const std::vector<std::string>& next = next_places_of(other);
        places.insert(places.end(), next.begin(), next.end());
    }
    return places;
}

void ChunkPage::fill_stripe(const PageChunk& chunk, pb::Stripe* stripe) const {
    *stripe->mutable_first() = id_of(chunk.stripe);
    stripe->set_data(chunk.data);
    for (uint32_t i = 0; i < chunk.parts; ++i) {
        pb::Stripe::Part& filled = *stripe->add_parts();
        const PageChunk* part = find_part(chunk, i);
        if (part == nullptr) continue;
        const ChunkCopies& copies = part->copies;
        for (const std::string& node : copies.holders) filled.add_nodes(node);
        if (copies.holders.empty() && !copies.places.empty()) filled.add_nodes(copies.places.front());
    }
}

}  // namespace sandstore
