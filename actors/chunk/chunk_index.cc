#include "actors/chunk/chunk_index.h"

#include <algorithm>
#include <iterator>
#include <span>
#include <utility>

#include "actors/chunk/chunk_digests.h"
#include "runtime/check.h"

namespace sandstore {

namespace {

// Neighbours with no more entries than this are joined. The rest of a block keeps them from being split again soon.
constexpr size_t kJoinedEntriesMax = ChunkIndex::kBlockEntries * 3 / 4;

constexpr size_t kMapLinkBytes = 4 * sizeof(void*);  // Three pointers and a colour.
constexpr size_t kBlockNodeBytes = allocation_bytes(kMapLinkBytes + sizeof(ChunkKey) + sizeof(IndexBlock));
constexpr size_t kDigestNodeBytes = allocation_bytes(kMapLinkBytes + sizeof(ChunkKey) + sizeof(uint64_t));

// The block that has the key, or would get it. end() if the key is before all blocks.
template <typename Blocks>
auto block_of(Blocks& blocks, ChunkKey key) {
    if (blocks.empty()) return blocks.end();
    if (const auto last = std::prev(blocks.end()); last->first <= key) return last;  // As for most new ids.
    const auto after = blocks.upper_bound(key);
    return after == blocks.begin() ? blocks.end() : std::prev(after);
}

bool has_key_at(const IndexBlock& block, size_t position, ChunkKey key) {
    return position < block.size() && block.key_at(position) == key;
}

}  // namespace

// --- Reading

std::optional<ChunkIndex::Entry> ChunkIndex::find(ChunkKey key) const {
    const auto block = block_of(blocks_, key);
    if (block == blocks_.end()) return std::nullopt;
    const size_t position = block->second.lower_bound(key);
    if (!has_key_at(block->second, position, key)) return std::nullopt;
    return block->second.at(position);
}

ChunkIndex::Cursor ChunkIndex::cursor_after(ChunkKey key) const {
    const auto block = block_of(blocks_, key);
    if (block == blocks_.end()) return {blocks_.begin(), 0};
    size_t position = block->second.lower_bound(key);
    if (has_key_at(block->second, position, key)) position++;
    return position < block->second.size() ? Cursor{block, position} : Cursor{std::next(block), 0};
}

std::optional<ChunkIndex::Entry> ChunkIndex::first_after(ChunkKey key) const {
    const Cursor next = cursor_after(key);
    if (next.block == blocks_.end()) return std::nullopt;
    return next.block->second.at(next.position);
}

std::vector<ChunkIndex::Entry> ChunkIndex::some_after(ChunkKey key) const {
    std::vector<Entry> entries;
    const Cursor next = cursor_after(key);
    if (next.block != blocks_.end()) next.block->second.append_to(&entries, next.position);
    return entries;
}

std::vector<ChunkKey> ChunkIndex::keys_in_volume(uint32_t volume) const {
    std::vector<ChunkKey> keys;
    for (const auto& [first, block] : blocks_) {
        if (!block.may_have_volume(volume)) continue;
        for (size_t position = 0; position < block.size(); position++) {
            if (const Entry entry = block.at(position); entry.volume == volume) keys.push_back(entry.key);
        }
    }
    return keys;
}

// --- Changing

void ChunkIndex::count(const Entry& entry, int sign) {
    size_ += static_cast<size_t>(sign);
    ++version_;
    const uint64_t change = static_cast<uint64_t>(sign) * digest_of(entry.key, entry.damaged);
    const auto add = [change](ChunkKey bucket, std::map<ChunkKey, uint64_t>* digests) {
        const bool is_last = !digests->empty() && digests->rbegin()->first == bucket;
        const auto digest = is_last ? std::prev(digests->end()) : digests->try_emplace(digests->end(), bucket);
        digest->second += change;
        if (digest->second == 0) digests->erase(digest);
    };
    add(bucket_of(entry.key), &digests_);
    add(bucket_of(entry.key, DigestLevel::kCoarse), &coarse_digests_);
    if (entry.damaged) return;
    intact_ += static_cast<uint64_t>(sign);
    intact_bytes_ += static_cast<uint64_t>(sign) * entry.length;
}

void ChunkIndex::put(const Entry& entry) {
    if (const std::optional<Entry> replaced = store(entry)) count(*replaced, -1);
    count(entry, 1);
}

// Returns the entry that had the key before.
std::optional<ChunkIndex::Entry> ChunkIndex::store(const Entry& entry) {
    const auto found = block_of(blocks_, entry.key);
    if (found == blocks_.end()) {
        add_block(ChunkKey(), IndexBlock(std::span(&entry, 1)));
        return std::nullopt;
    }
    IndexBlock& block = found->second;
    const size_t position = block.lower_bound(entry.key);
    std::optional<Entry> replaced;
    if (has_key_at(block, position, entry.key)) replaced = block.at(position);
    if (!replaced && block.size() == kBlockEntries) {
        insert_into_full(found, position, entry);
        return std::nullopt;
    }
    heap_bytes_ -= block.heap_bytes();
    if (replaced) {
        block.replace(position, entry);
    } else {
        block.insert(position, entry);
    }
    heap_bytes_ += block.heap_bytes();
    return replaced;
}

// Ids that rise leave full blocks behind. Any other id halves the block, so that no order of ids leaves tiny ones.
void ChunkIndex::insert_into_full(Blocks::iterator block, size_t position, const Entry& entry) {
    if (position == kBlockEntries && std::next(block) == blocks_.end()) {
        // The ids in between belong to the new block, which has room for them.
        const ChunkKey last = block->second.key_at(position - 1);
        const ChunkKey first = last.term == entry.key.term ? ChunkKey{last.term, last.number + 1} : entry.key;
        return add_block(first, IndexBlock(std::span(&entry, 1)));
    }
    std::vector<Entry> entries;
    block->second.append_to(&entries);
    entries.insert(entries.begin() + static_cast<ptrdiff_t>(position), entry);
    const ChunkKey first = block->first;
    remove_block(block);
    constexpr size_t kHalf = kBlockEntries / 2;
    add_block(first, IndexBlock(std::span(entries).first(kHalf)));
    add_block(entries[kHalf].key, IndexBlock(std::span(entries).subspan(kHalf)));
}

void ChunkIndex::add_block(ChunkKey key, IndexBlock block) {
    heap_bytes_ += block.heap_bytes();
    const bool is_new = blocks_.emplace(key, std::move(block)).second;
    SANDSTORE_CHECK(is_new, "chunk=", to_string(key));
}

void ChunkIndex::remove_block(Blocks::iterator block) {
    heap_bytes_ -= block->second.heap_bytes();
    blocks_.erase(block);
}

void ChunkIndex::erase(ChunkKey key) {
    const auto found = block_of(blocks_, key);
    if (found == blocks_.end()) return;
    IndexBlock& block = found->second;
    const size_t position = block.lower_bound(key);
    if (!has_key_at(block, position, key)) return;
    count(block.at(position), -1);
    if (block.size() == 1) return remove_block(found);
    heap_bytes_ -= block.heap_bytes();
    block.erase(position);
    heap_bytes_ += block.heap_bytes();
    if (!join_with_next(found) && found != blocks_.begin()) join_with_next(std::prev(found));
}

// Joined rows may be wider. Deleting must never take memory, so such blocks stay apart.
bool ChunkIndex::join_with_next(Blocks::iterator block) {
    const auto next = std::next(block);
    if (next == blocks_.end() || block->second.size() + next->second.size() > kJoinedEntriesMax) return false;
    std::vector<Entry> entries;
    block->second.append_to(&entries);
    next->second.append_to(&entries);
    IndexBlock joined(entries);
    if (joined.heap_bytes() > block->second.heap_bytes() + next->second.heap_bytes() + kBlockNodeBytes) return false;
    const ChunkKey first = block->first;
    remove_block(block);
    remove_block(next);
    add_block(first, std::move(joined));
    return true;
}

void ChunkIndex::set_damaged(ChunkKey key, bool damaged) {
    std::optional<Entry> entry = find(key);
    SANDSTORE_CHECK(entry.has_value(), "chunk=", to_string(key));
    entry->damaged = damaged;
    put(*entry);
}

void ChunkIndex::set_time(ChunkKey key, uint64_t allocated_at_us) {
    std::optional<Entry> entry = find(key);
    SANDSTORE_CHECK(entry.has_value(), "chunk=", to_string(key));
    entry->allocated_at_us = allocated_at_us;
    entry->time_known = true;
    store(*entry);
}

void ChunkIndex::clear() {
    blocks_.clear();
    size_ = heap_bytes_ = 0;
    intact_ = intact_bytes_ = 0;
    digests_.clear();
    coarse_digests_.clear();
    ++version_;
}

// --- Memory

size_t ChunkIndex::memory_bytes() const {
    return heap_bytes_ + blocks_.size() * kBlockNodeBytes +
           (digests_.size() + coarse_digests_.size()) * kDigestNodeBytes;
}

// At worst a block gets the widest rows and is split, and the id is the first in both of its buckets.
size_t ChunkIndex::put_bytes_max() const {
    return IndexBlock::heap_bytes_max(std::min(size_, kBlockEntries) + 1) + kBlockNodeBytes + 2 * kDigestNodeBytes;
}

}  // namespace sandstore
