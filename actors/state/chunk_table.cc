#include "actors/state/chunk_table.h"

#include <algorithm>

#include "actors/chunk/chunk_digests.h"
#include "actors/state/state_hasher.h"
#include "runtime/check.h"

namespace sandstore {

namespace {

ChunkKey part_of(const ChunkTable::Stripes::Cursor& stripe, uint32_t part) {
    return {stripe.key().term, stripe.key().number + part};
}

}  // namespace

ChunkFacts facts_of(const pb::Extent& extent) {
    ChunkFacts facts;
    facts.length = extent.chunk_length();
    facts.allocated_at_us = extent.chunk().allocated_at_us();
    facts.replicas.assign(extent.chunk().replicas().begin(), extent.chunk().replicas().end());
    facts.copies = extent.chunk().copies();
    return facts;
}

void fill_chunk_id(const ChunkKey& key, pb::ChunkId* id) {
    id->set_term(key.term);
    id->set_number(key.number);
}

const std::vector<std::string>& ChunkTable::replicas_of(const Chunk& chunk) const {
    const ReplicaList* list = replica_lists_.find(chunk.replica_list);
    SANDSTORE_CHECK(list != nullptr, "no list of replicas ", chunk.replica_list);
    return list->nodes;
}

bool ChunkTable::same_facts(const Chunk& chunk, const ChunkFacts& facts) {
    return chunk.length == facts.length && chunk.allocated_at_us == facts.allocated_at_us;
}

uint64_t ChunkTable::list_of(std::vector<std::string> replicas) {
    if (const uint64_t* known = list_ids_.find(replicas); known != nullptr) return *known;
    const uint64_t list = next_list_++;
    restore_list(list, std::move(replicas));
    return list;
}

void ChunkTable::insert(const ChunkKey& key, ChunkFacts facts) {
    const uint64_t list = list_of(std::move(facts.replicas));
    const bool inserted = restore(key, {0, facts.length, facts.allocated_at_us, list});
    SANDSTORE_CHECK(inserted, "chunk ", key.term, "-", key.number, " is known already");
    set_copies(key, facts.copies);
}

void ChunkTable::set_copies(const ChunkKey& key, uint32_t copies) {
    const uint32_t* before = own_copies_.find(key);
    if ((before == nullptr ? 0 : *before) == copies) return;
    SANDSTORE_CHECK(chunks_.find(key) != nullptr, "chunk ", key.term, "-", key.number, " is not known");
    count_in_row(key, -1);
    if (before != nullptr) {
        hash_ -= hash_of_copies(key, *before);
        own_copies_.erase(key);
    }
    if (copies != 0) {
        own_copies_.insert(key, copies);
        hash_ += hash_of_copies(key, copies);
    }
    count_in_row(key, 1);
}

uint32_t ChunkTable::factor_of(const ChunkKey& key) const {
    if (const uint32_t* own = own_copies_.find(key); own != nullptr) return *own;
    return stripe_of(key).valid() ? 1 : 0;
}

void ChunkTable::set_factor(const ChunkKey& key, uint32_t factor) {
    set_copies(key, factor == 1 && stripe_of(key).valid() ? 0 : factor);
}

uint64_t ChunkTable::extent_references(const ChunkKey& key) const {
    const uint64_t references = find(key)->references;
    return references > 0 && stripe_of(key).valid() ? references - 1 : references;
}

bool ChunkTable::restore_list(uint64_t id, std::vector<std::string> nodes) {
    if (!list_ids_.insert(nodes, id)) return false;
    return replica_lists_.insert(id, {std::move(nodes), 0});
}

bool ChunkTable::restore(const ChunkKey& key, const Chunk& chunk) {
    ReplicaList* list = replica_lists_.edit(chunk.replica_list);
    if (list == nullptr || !chunks_.insert(key, chunk)) return false;
    ++list->chunks;
    count_in_digests(key, list->nodes, 1);
    count_on_nodes(key, chunk, 1);
    count_in_row(key, 1);
    hash_ += hash_of(key, chunk);
    return true;
}

void ChunkTable::reference(const ChunkKey& key) {
    use(key);
    const Stripes::Cursor stripe = stripe_of(key);
    if (!stripe.valid() || find(part_of(stripe, stripe.value().data))->references > 0) return;
    for (uint32_t i = 0; i < stripe.value().parts; ++i) use(part_of(stripe, i));
}

void ChunkTable::use(const ChunkKey& key) {
    Chunk* chunk = chunks_.edit(key);
    SANDSTORE_CHECK(chunk != nullptr, "chunk ", key.term, "-", key.number, " is not known");
    hash_ -= hash_of(key, *chunk);
    if (chunk->unused_since != 0) unused_.erase(Unused{chunk->unused_since, key});
    chunk->unused_since = chunk->released_at_us = 0;
    ++chunk->references;
    hash_ += hash_of(key, *chunk);
}

void ChunkTable::release(const ChunkKey& key, uint64_t index, uint64_t clock_us) {
    cease_to_use(key, index, clock_us);
    const Stripes::Cursor stripe = stripe_of(key);
    if (!stripe.valid()) return;
    for (uint32_t i = 0; i < stripe.value().data; ++i) {
        if (find(part_of(stripe, i))->references > 1) return;
    }
    for (uint32_t i = 0; i < stripe.value().parts; ++i) cease_to_use(part_of(stripe, i), index, clock_us);
}

void ChunkTable::cease_to_use(const ChunkKey& key, uint64_t index, uint64_t clock_us) {
    Chunk* chunk = chunks_.edit(key);
    SANDSTORE_CHECK(chunk != nullptr && chunk->references > 0, "chunk ", key.term, "-", key.number);
    hash_ -= hash_of(key, *chunk);
    if (--chunk->references == 0) {
        chunk->unused_since = std::max<uint64_t>(index, 1);
        chunk->released_at_us = clock_us;
        unused_.insert({chunk->unused_since, key}, {});
    }
    hash_ += hash_of(key, *chunk);
}

size_t ChunkTable::collect_unused(uint64_t index, uint64_t clock_us, size_t chunks_max,
                                  std::vector<ChunkKey>* collected) {
    size_t taken = 0;
    uint32_t parts_left = 0;  // Of the stripe at hand: one entry released them, so they are neighbours.
    uint64_t prefetched_since = 0;
    for (; !unused_.empty() && unused_.begin().key().since <= index; ++taken) {
        const Unused first = unused_.begin().key();
        if (taken >= chunks_max && parts_left == 0) break;
        const Chunk chunk = *chunks_.find(first.key);
        // The clock never goes back: those behind it were released later.
        if (chunk.released_at_us + kReleasedKeptUs > clock_us) break;
        if (prefetched_since != first.since) {  // The chunks that one entry released are due together.
            prefetched_since = first.since;
            auto at = unused_.begin();
            for (size_t i = taken; i < chunks_max && at.valid() && at.key().since == first.since; ++i, at.next()) {
                chunks_.prefetch(at.key().key);
            }
        }
        if (const Stripes::Cursor stripe = stripe_of(first.key); stripe.valid()) {
            parts_left = stripe.value().parts;
            erase_stripe(ChunkKey(stripe.key()));
        }
        if (parts_left > 0) --parts_left;
        unused_.erase(first);
        hash_ -= hash_of(first.key, chunk);
        erase(first.key);
        restore_collected(first.key, chunk.allocated_at_us);
        collected->push_back(first.key);
    }
    forget_surplus();
    return taken;
}

uint64_t ChunkTable::backdate_unused(uint64_t first, uint64_t end, const ChunkKey& needed, uint64_t since) {
    constexpr size_t kBackdatedMax = 1024;
    std::vector<Unused> found;
    for (auto at = unused_.lower_bound(Unused{first, {}}); at.valid() && at.key().since < end; at.next()) {
        const bool is_full = found.size() >= kBackdatedMax;
        // The next call repeats an index that this one leaves unfinished, so enough of its chunks must have moved.
        if (is_full && (at.key().since != found.back().since || !(found[found.size() - kBackdatedMax].key <= needed))) {
            end = at.key().since;
            break;
        }
        found.push_back(at.key());
        chunks_.prefetch(at.key().key);
        stripes_.prefetch(at.key().key);
    }
    for (const Unused& unused : found) {
        const Stripes::Cursor stripe = stripe_of(unused.key);
        if ((stripe.valid() ? stripe.key() : unused.key) <= needed) continue;
        unused_.erase(unused);
        const bool is_moved = restore_unused(unused.key, since, find(unused.key)->released_at_us);
        SANDSTORE_CHECK(is_moved, "chunk ", unused.key.term, "-", unused.key.number, " is in use");
    }
    return end;
}

void ChunkTable::release_at_level_0(const ChunkKey& key, uint64_t held_since) {
    cease_to_use(key, held_since, 0);
    if (held_since == 0 && find(key)->references == 0) drop(key);
}

void ChunkTable::drop_unused_at_level_0(uint64_t index, size_t chunks_max) {
    for (size_t i = 0; i < chunks_max && !unused_.empty() && unused_.begin().key().since <= index; ++i) {
        drop(ChunkKey(unused_.begin().key().key));
    }
}

// Removes an unused chunk.
void ChunkTable::drop(const ChunkKey& key) {
    const Chunk chunk = *find(key);
    unused_.erase(Unused{chunk.unused_since, key});
    hash_ -= hash_of(key, chunk);
    erase(key);
}

bool ChunkTable::abandon(const ChunkKey& key, uint64_t allocated_at_us) {
    if (was_collected(key, allocated_at_us)) return false;
    restore_collected(key, allocated_at_us);
    forget_surplus();
    return true;
}

void ChunkTable::forget_surplus() {
    while (collected_.size() > kCollectedMax) {
        const Collected first = collected_.begin().key();
        commit_floor_us_ = std::max(commit_floor_us_, first.allocated_at_us + 1);
        hash_ -= hash_of(first);
        collected_.erase(first);
    }
}

void ChunkTable::forget_collected(uint64_t allocated_before_us, size_t chunks_max) {
    for (size_t i = 0; i < chunks_max && !collected_.empty(); ++i) {
        const Collected first = collected_.begin().key();
        if (first.allocated_at_us >= allocated_before_us) return;
        hash_ -= hash_of(first);
        collected_.erase(first);
    }
}

bool ChunkTable::restore_collected(const ChunkKey& key, uint64_t allocated_at_us) {
    const Collected collected{allocated_at_us, key};
    if (!collected_.insert(collected, {})) return false;
    hash_ += hash_of(collected);
    return true;
}

bool ChunkTable::restore_unused(const ChunkKey& key, uint64_t since, uint64_t released_at_us) {
    Chunk* chunk = chunks_.edit(key);
    if (chunk == nullptr || chunk->references > 0 || since == 0) return false;
    if (!unused_.insert({since, key}, {})) return false;
    hash_ -= hash_of(key, *chunk);
    chunk->unused_since = since;
    chunk->released_at_us = released_at_us;
    hash_ += hash_of(key, *chunk);
    return true;
}

void ChunkTable::move(const ChunkKey& key, std::vector<std::string> replicas) {
    Chunk* chunk = chunks_.edit(key);
    SANDSTORE_CHECK(chunk != nullptr, "chunk ", key.term, "-", key.number, " is not known");
    hash_ -= hash_of(key, *chunk);
    const uint64_t before = chunk->replica_list;
    count_in_digests(key, replicas_of(*chunk), -1);
    count_in_digests(key, replicas, 1);
    count_on_nodes(key, *chunk, -1);
    count_in_row(key, -1);
    chunk->replica_list = list_of(std::move(replicas));
    count_on_nodes(key, *chunk, 1);
    count_in_row(key, 1);
    census_.count_move();
    ++replica_lists_.edit(chunk->replica_list)->chunks;
    hash_ += hash_of(key, *chunk);
    leave_list(before);
}

// Its hash is out already.
void ChunkTable::erase(const ChunkKey& key) {
    set_copies(key, 0);
    const uint64_t id = chunks_.find(key)->replica_list;
    count_in_digests(key, replica_lists_.find(id)->nodes, -1);
    count_on_nodes(key, *find(key), -1);
    count_in_row(key, -1);
    chunks_.erase(key);
    leave_list(id);
}

void ChunkTable::leave_list(uint64_t id) {
    ReplicaList* list = replica_lists_.edit(id);
    if (--list->chunks > 0) return;
    list_ids_.erase(list->nodes);
    replica_lists_.erase(id);
}

void ChunkTable::fill_place(const ChunkKey& key, const Chunk& chunk, pb::ChunkPlace* place) const {
    fill_chunk_id(key, place->mutable_id());
    place->set_allocated_at_us(chunk.allocated_at_us);
    for (const std::string& node : replicas_of(chunk)) place->add_replicas(node);
    if (const uint32_t* copies = own_copies_.find(key); copies != nullptr) place->set_copies(*copies);
    const Stripes::Cursor stripe = stripe_of(key);
    if (!stripe.valid()) return;
    if (place->copies() == 0) place->set_copies(1);
    fill_stripe(stripe, place->mutable_stripe());
}

void ChunkTable::count_in_digests(const ChunkKey& key, const std::vector<std::string>& nodes, int sign) {
    const uint64_t change = static_cast<uint64_t>(sign) * digest_of(key);
    for (const std::string& node : nodes) {
        const NodeBucket bucket{node, bucket_of(key)};
        uint64_t* digest = digests_.edit(bucket);
        if (digest == nullptr) {
            digests_.insert(bucket, change);
            continue;
        }
        *digest += change;
        if (*digest == 0) digests_.erase(bucket);
    }
}

void ChunkTable::fill_digests(const std::string& node, const ChunkKey& after, pb::ChunkDigests* page) const {
    auto at = digests_.lower_bound(NodeBucket{node, bucket_of(after)});
    while (at.valid() && at.key().node == node && add_digest(at.key().bucket, at.value(), page)) at.next();
}

// --- Stripes ---------------------------------------------------------------------------------------------------------

ChunkTable::Stripes::Cursor ChunkTable::stripe_of(const ChunkKey& key) const {
    if (stripes_.empty()) return {};
    Stripes::Cursor at = stripes_.upper_bound(key);
    at.previous();
    const bool within = at.valid() && at.key().term == key.term && key.number - at.key().number < at.value().parts;
    return within ? at : Stripes::Cursor();
}

bool ChunkTable::is_parity(const ChunkKey& key) const {
    const Stripes::Cursor stripe = stripe_of(key);
    return stripe.valid() && key.number - stripe.key().number >= stripe.value().data;
}

void ChunkTable::add_stripe(const ChunkKey& first, const Stripe& stripe) {
    for (uint32_t i = 0; i < stripe.parts; ++i) count_in_row({first.term, first.number + i}, -1);
    const bool inserted = stripes_.insert(first, stripe);
    SANDSTORE_CHECK(inserted && stripe.data > 0 && stripe.parts > stripe.data, "stripe ", first.term, "-",
                    first.number);
    count_in_row(first, 1);
    hash_ += hash_of_stripe(first, stripe);
    const uint64_t part_bytes = find(first)->length;
    coded_bytes_ += stripe.data * part_bytes;
    parity_bytes_ += (stripe.parts - stripe.data) * part_bytes;
}

// Its first part is still there.
void ChunkTable::erase_stripe(const ChunkKey& first) {
    const Stripe stripe = *stripes_.find(first);
    const uint64_t part_bytes = find(first)->length;
    coded_bytes_ -= stripe.data * part_bytes;
    parity_bytes_ -= (stripe.parts - stripe.data) * part_bytes;
    hash_ -= hash_of_stripe(first, stripe);
    count_in_row(first, -1);
    stripes_.erase(first);
    for (uint32_t i = 0; i < stripe.parts; ++i) count_in_row({first.term, first.number + i}, 1);
}

void ChunkTable::fill_stripe(const Stripes::Cursor& stripe, pb::Stripe* filled) const {
    fill_chunk_id(stripe.key(), filled->mutable_first());
    filled->set_data(stripe.value().data);
    for (uint32_t i = 0; i < stripe.value().parts; ++i) {
        pb::Stripe::Part* part = filled->add_parts();
        for (const std::string& node : replicas_of(*find(part_of(stripe, i)))) part->add_nodes(node);
    }
}

uint64_t ChunkTable::hash_of_stripe(const ChunkKey& first, const Stripe& stripe) {
    return StateHasher(StateHasher::Kind::kStripe)
        .add(first.term)
        .add(first.number)
        .add(stripe.data)
        .add(stripe.parts)
        .value();
}

uint64_t ChunkTable::hash_of(const ChunkKey& key, const Chunk& chunk) const {
    StateHasher hasher(StateHasher::Kind::kChunk);
    hasher.add(key.term).add(key.number).add(chunk.references).add(chunk.length).add(chunk.allocated_at_us);
    hasher.add(chunk.replica_list);
    if (chunk.unused_since != 0) hasher.add(chunk.unused_since);
    if (chunk.released_at_us != 0) hasher.add(chunk.released_at_us);  // 0: released at feature level 0.
    for (const std::string& node : replicas_of(chunk)) hasher.add(node);
    return hasher.value();
}

uint64_t ChunkTable::hash_of(const Collected& collected) {
    return StateHasher(StateHasher::Kind::kCollected)
        .add(collected.allocated_at_us)
        .add(collected.key.term)
        .add(collected.key.number)
        .value();
}

uint64_t ChunkTable::hash_of_copies(const ChunkKey& key, uint32_t copies) {
    return StateHasher(StateHasher::Kind::kOwnCopies).add(key.term).add(key.number).add(copies).value();
}

uint64_t ChunkTable::walk_hash() const {
    uint64_t sum = 0;
    for (auto at = own_copies_.begin(); at.valid(); at.next()) sum += hash_of_copies(at.key(), at.value());
    for (auto at = stripes_.begin(); at.valid(); at.next()) sum += hash_of_stripe(at.key(), at.value());
    for (auto at = collected_.begin(); at.valid(); at.next()) sum += hash_of(at.key());
    for (auto at = chunks_.begin(); at.valid(); at.next()) sum += hash_of(at.key(), at.value());
    return sum;
}

}  // namespace sandstore
