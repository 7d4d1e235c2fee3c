// ChunkTable: keeps its census (chunk_census.h) in step with the chunks.
#include <utility>

#include "actors/state/chunk_table.h"

namespace sandstore {

void ChunkTable::drop_census() {
    census_ = chunks_.empty() ? ChunkCensus() : ChunkCensus::unbuilt();
}

void ChunkTable::build_census(size_t chunks_max) {
    if (!census_.is_building()) return;
    auto at = chunks_.upper_bound(census_.counted_until());
    for (size_t counted = 0; at.valid() && counted < chunks_max; at.next(), ++counted) {
        census_.advance(at.key());
        count_on_nodes(at.key(), at.value(), 1);
        const Stripes::Cursor stripe = stripe_of(at.key());
        if (!stripe.valid() || stripe.key() == at.key()) count_in_row(at.key(), 1);
    }
    if (!at.valid() && census_.is_building()) census_.advance(kLastChunkKey);
}

bool ChunkTable::is_census_right() const {
    if (!census_.is_complete()) return true;
    ChunkTable walked = *this;
    walked.drop_census();
    walked.store_census();
    walked.build_census(SIZE_MAX);
    return census_.agrees_with(walked.census_);
}

void ChunkTable::fill_census(const pb::Census::Row& after, pb::Census* page) const {
    page->set_building(census_.is_building());
    page->set_chunks(chunks_.size());
    if (census_.is_complete()) census_.fill(after, page);
}

void ChunkTable::count_on_nodes(const ChunkKey& key, const Chunk& chunk, int sign) {
    if (census_.covers(key)) census_.count_on_nodes(key, replicas_of(chunk), chunk.length, sign);
}

void ChunkTable::count_in_row(const ChunkKey& key, int sign) {
    if (census_.counted_until() == ChunkKey{}) return;
    const Stripes::Cursor stripe = stripe_of(key);
    const ChunkKey first = stripe.valid() ? stripe.key() : key;
    if (!census_.covers(first)) return;
    ChunkCensus::Shape shape{stripe.valid() ? stripe.value().data : 0, {}};
    for (uint32_t i = 0; i < (stripe.valid() ? stripe.value().parts : 1); ++i) {
        const ChunkKey piece{first.term, first.number + i};
        const uint32_t* own = own_copies_.find(piece);
        const uint32_t usual = stripe.valid() ? 1 : 0;
        shape.pieces.push_back({replicas_of(*find(piece)), own == nullptr ? usual : *own});
    }
    census_.count_in_row(std::move(shape), first, find(first)->length, sign);
}

}  // namespace sandstore
