// The format is described in postings_writer.h.
#include "search/store/postings.h"

#include <algorithm>
#include <bit>

#ifdef __x86_64__
#include <immintrin.h>
#endif

#include "search/base/bytes.h"
#include "search/base/error.h"
#include "search/store/bit_packing.h"

namespace sandstore::search {

namespace {

constexpr uint32_t kSummableBitsMax = 24;         // The sum of a block of such numbers stays within 2^31.
constexpr uint32_t kMaskedPositionsMax = 16'384;  // Bounds the memory of mask_positions().

[[noreturn]] void damaged_postings(std::string_view problem) {
    corrupt("a segment's posting list has ", problem);
}

void read_pack(ByteReader& reader, uint32_t count, uint32_t bits_max, uint32_t* out) {
    const uint32_t bits = reader.fixed<uint8_t>();
    if (bits > bits_max) damaged_postings("an invalid bit width");
    unpack_bits(reader.raw(packed_bytes(count, bits)).data(), count, bits, out);
}

// Reads numbers that are stored as their differences minus one. They rise strictly from `next` on.
void read_rising_pack(ByteReader& reader, uint32_t count, uint32_t next, uint32_t* out) {
    const uint32_t bits = reader.fixed<uint8_t>();
    if (bits > 31) damaged_postings("an invalid bit width");
    unpack_sums(reader.raw(packed_bytes(count, bits)).data(), count, bits, next - 1, 1, out);
    if (bits <= kSummableBitsMax) return;
    for (uint32_t i = 0; i < count; ++i) {
        if (i == 0 ? out[0] < next : out[i] <= out[i - 1]) damaged_postings("numbers out of range");
    }
}

// Reads the last document of a table entry. `next_doc` follows that of the entry before.
DocId read_last_doc(ByteReader& reader, DocId next_doc, uint32_t doc_count) {
    const uint64_t distance = reader.varint();
    if (distance == 0 || distance > doc_count - next_doc) damaged_postings("skip data outside the segment");
    return static_cast<DocId>(next_doc + distance - 1);
}

void read_impacts(std::string_view bytes, Impacts* impacts) {
    for (ByteReader reader(bytes); !reader.at_end();) {
        const auto frequency = static_cast<uint32_t>(reader.varint());
        impacts->add({frequency, reader.fixed<uint8_t>()});
    }
}

// The first entry from `first` on that reaches `target`, or the number of entries.
template <typename Skip>
size_t find_skip(const std::vector<Skip>& entries, size_t first, DocId target) {
    if (first < entries.size() && entries[first].last_doc >= target) return first;
    const auto is_before = [target](const Skip& entry) { return entry.last_doc < target; };
    return std::partition_point(entries.begin() + first, entries.end(), is_before) - entries.begin();
}

#ifdef __x86_64__

// Postings::find_in_block() for a full block, of which the documents before `index` are past. One comparison with the
// last document of every eight selects an eight, and a second one the place in it.
[[gnu::target("avx2,popcnt")]] void find_with_avx2(const DocId* block, uint32_t index, std::span<const DocId> docs,
                                                   Postings::Matches* out) {
    static_assert(kPostingsBlockDocs == 128);
    const auto* eights = reinterpret_cast<const __m256i*>(block);
    alignas(32) DocId ends[16];
    for (uint32_t i = 0; i < 16; ++i) ends[i] = block[8 * i + 7];
    const __m256i low = _mm256_load_si256(reinterpret_cast<const __m256i*>(ends));
    const __m256i high = _mm256_load_si256(reinterpret_cast<const __m256i*>(ends + 8));
    const DocId last = ends[15];
    uint32_t row = 0;
    uint32_t count = 0;
    while (row < docs.size() && docs[row] < block[index]) ++row;
    for (; row < docs.size() && docs[row] <= last && count < kPostingsBlockDocs; ++row) {
        const __m256i doc = _mm256_set1_epi32(static_cast<int>(docs[row]));
        const __m256i passed = _mm256_packs_epi32(_mm256_cmpgt_epi32(doc, low), _mm256_cmpgt_epi32(doc, high));
        const int eight = std::popcount(static_cast<uint32_t>(_mm256_movemask_epi8(passed))) / 2;
        const __m256i equal = _mm256_cmpeq_epi32(doc, _mm256_loadu_si256(eights + eight));
        const auto place = static_cast<uint32_t>(_mm256_movemask_ps(_mm256_castsi256_ps(equal)));
        out->rows[count] = static_cast<uint16_t>(row);
        out->offsets[count] = static_cast<uint8_t>(8 * eight + std::countr_zero(place | 0x100) - index);
        count += static_cast<uint32_t>(place != 0);
    }
    out->taken = row;
    out->count = count;
}

#endif

}  // namespace

void Impacts::add(Pair pair) {
    uint32_t above = 0;
    while (above < count && pairs[above].frequency < pair.frequency) ++above;
    if (above < count && pairs[above].norm <= pair.norm) return;
    Pair kept[kPairsMax + 1];
    uint32_t size = 0;
    for (uint32_t i = 0; i < above && pairs[i].norm < pair.norm; ++i) kept[size++] = pairs[i];
    kept[size++] = pair;
    for (uint32_t i = above; i < count; ++i) {
        if (pairs[i].frequency > pair.frequency) kept[size++] = pairs[i];
    }
    // Scores saturate with the frequency, so joining the two highest pairs loses the least.
    if (size > kPairsMax) kept[kPairsMax - 1].frequency = kept[kPairsMax].frequency;
    count = std::min(size, kPairsMax);
    std::copy_n(kept, count, pairs);
}

Postings::Postings(const PagedFile* file, uint32_t doc_count, uint32_t group_blocks, const TermInfo& term)
    : doc_count_(doc_count),
      group_blocks_(group_blocks),
      group_cursor_(file),
      doc_cursor_(file),
      position_cursor_(file) {
    table_.cursor = impacts_table_.cursor = FileCursor(file);
    reset(term);
}

void Postings::reset(const TermInfo& term) {
    term_ = term;
    groups_.clear();
    table_.group = impacts_table_.group = SIZE_MAX;
    finish();
    if (term.doc_frequency > doc_count_) damaged_postings("more documents than the segment");
    if (term.doc_frequency > 1) {
        read_groups();
        enter_block(0, 0);
    } else if (term.doc_frequency == 1) {
        if (term.only_doc >= doc_count_ || term.total_frequency > INT32_MAX) damaged_postings("an invalid posting");
        docs_[0] = term.only_doc;
        frequencies_[0] = static_cast<uint32_t>(term.total_frequency);
        norms_[0] = term.only_norm;
        position_.offset = term.offset;
        position_.end_offset = term.offset + term.position_bytes;
    }
}

void Postings::read_groups() {
    const uint32_t group_count = (term_.doc_frequency - 1) / (group_blocks_ * kPostingsBlockDocs) + 1;
    if (group_count == 1) {
        const uint64_t doc_offset = term_.offset + term_.position_bytes;
        groups_.push_back({0, term_.offset, term_.position_bytes, doc_offset, term_.doc_bytes, term_.table_bytes, {}});
        read_blocks(0, &table_);
        groups_[0].last_doc = table_.blocks.back().last_doc;
        return;
    }
    ByteReader reader(group_cursor_.read(term_.offset + term_.doc_bytes, term_.table_bytes));
    uint64_t offset = term_.offset;
    DocId next_doc = 0;
    for (uint32_t i = 0; i < group_count; ++i) {
        Skip& group = groups_.emplace_back();
        group.last_doc = read_last_doc(reader, next_doc, doc_count_);
        group.position_offset = offset;
        group.position_bytes = reader.varint();
        group.doc_offset = offset + group.position_bytes;
        group.doc_bytes = reader.varint();
        group.table_bytes = reader.varint();
        group.impacts = reader.string();
        offset = group.doc_offset + group.doc_bytes + group.table_bytes;
        next_doc = group.last_doc + 1;
    }
}

void Postings::read_blocks(size_t group, BlockTable* table) const {
    if (table->group == group) return;
    table->group = SIZE_MAX;
    const Skip& entry = groups_[group];
    const size_t list_blocks = (term_.doc_frequency - 1) / kPostingsBlockDocs + 1;
    table->blocks.resize(std::min<size_t>(group_blocks_, list_blocks - group * group_blocks_));
    ByteReader reader(table->cursor.read(entry.doc_offset + entry.doc_bytes, entry.table_bytes));
    uint64_t position_offset = entry.position_offset;
    uint64_t doc_offset = entry.doc_offset;
    DocId next_doc = group == 0 ? 0 : groups_[group - 1].last_doc + 1;
    for (Skip& block : table->blocks) {
        block.last_doc = read_last_doc(reader, next_doc, doc_count_);
        block.position_offset = position_offset;
        block.position_bytes = reader.varint();
        block.doc_offset = doc_offset;
        block.doc_bytes = reader.varint();
        block.impacts = reader.string();
        position_offset += block.position_bytes;
        doc_offset += block.doc_bytes;
        next_doc = block.last_doc + 1;
    }
    if (groups_.size() > 1 && next_doc != entry.last_doc + 1) damaged_postings("inconsistent skip data");
    table->group = group;
}

DocId Postings::enter_block(size_t group, size_t block) {
    if (impacts_table_.group == group) std::swap(table_, impacts_table_);
    read_blocks(group, &table_);
    const Skip& entry = table_.blocks[block];
    const size_t before = (group * group_blocks_ + block) * kPostingsBlockDocs;
    const auto count = static_cast<uint32_t>(std::min<size_t>(kPostingsBlockDocs, term_.doc_frequency - before));
    ByteReader reader(doc_cursor_.read(entry.doc_offset, entry.doc_bytes));
    DocId next_doc = 0;
    if (block > 0) {
        next_doc = table_.blocks[block - 1].last_doc + 1;
    } else if (group > 0) {
        next_doc = groups_[group - 1].last_doc + 1;
    }
    read_rising_pack(reader, count, next_doc, docs_);
    if (docs_[count - 1] != entry.last_doc) damaged_postings("a block that disagrees with its skip data");

    block_ = block;
    index_ = 0;
    count_ = count;
    has_scores_ = false;
    score_bytes_ = reader.rest();
    position_ = {};
    position_.offset = entry.position_offset;
    position_.end_offset = entry.position_offset + entry.position_bytes;
    return docs_[0];
}

DocId Postings::finish() {
    index_ = 0;
    count_ = 1;
    docs_[0] = kNoMoreDocs;
    has_scores_ = true;
    position_ = {};
    return kNoMoreDocs;
}

DocId Postings::next_block() {
    if (groups_.empty() || docs_[0] == kNoMoreDocs) return finish();
    if (block_ + 1 < table_.blocks.size()) return enter_block(table_.group, block_ + 1);
    return table_.group + 1 < groups_.size() ? enter_block(table_.group + 1, 0) : finish();
}

DocId Postings::advance_far(DocId target) {
    if (groups_.empty() || target > groups_.back().last_doc) return finish();
    const size_t group = find_skip(groups_, table_.group, target);
    if (group == table_.group) {
        enter_block(group, find_skip(table_.blocks, block_ + 1, target));
    } else {
        read_blocks(group, &impacts_table_);
        enter_block(group, find_skip(impacts_table_.blocks, 0, target));
    }
    return advance(target);
}

void Postings::decode_scores() {
    const uint32_t count = count_;
    ByteReader reader(score_bytes_);
    read_pack(reader, count, 31, frequencies_);
    const auto lowest_norm = reader.fixed<uint8_t>();
    read_pack(reader, count, 8, wide_norms_);
    // A constant length lets the compiler vectorize this. The elements past `count` are never used.
    for (uint32_t i = 0; i < kPostingsBlockDocs; ++i) {
        ++frequencies_[i];
        norms_[i] = static_cast<uint8_t>(wide_norms_[i] + lowest_norm);
    }
    has_scores_ = true;
}

DocId Postings::reach(uint32_t docs_max) const {
    if (docs_max < kPostingsBlockDocs) return 0;
    if (groups_.empty() || doc() == kNoMoreDocs) return kNoMoreDocs;
    const size_t last = std::min(block_ + docs_max / kPostingsBlockDocs, table_.blocks.size()) - 1;
    const DocId last_doc = table_.blocks[last].last_doc;
    return last_doc == groups_.back().last_doc ? kNoMoreDocs : last_doc + 1;
}

// The searches have no branch that depends on the data, and do not depend on each other, so the CPU overlaps them.
void Postings::find_in_block(std::span<const DocId> docs, Matches* out) const {
    const size_t rows = std::min<size_t>(docs.size(), UINT16_MAX);
#ifdef __x86_64__
    if (count_ == kPostingsBlockDocs && __builtin_cpu_supports("avx2")) {
        return find_with_avx2(docs_, index_, docs.first(rows), out);
    }
#endif
    const DocId* block = docs_ + index_;
    const uint32_t size = count_ - index_;
    const DocId last = block[size - 1];
    uint32_t row = 0;
    uint32_t count = 0;
    for (; row < rows && docs[row] <= last && count < kPostingsBlockDocs; ++row) {
        const DocId doc = docs[row];
        uint32_t at = 0;
        for (uint32_t left = size, half = size / 2; half > 0; left -= half, half = left / 2) {
            at += half & (0U - static_cast<uint32_t>(block[at + half - 1] < doc));
        }
        out->rows[count] = static_cast<uint16_t>(row);
        out->offsets[count] = static_cast<uint8_t>(at);
        count += static_cast<uint32_t>(block[at] == doc);
    }
    out->taken = row;
    out->count = count;
}

void Postings::decode_position_ends() {
    if (term_.doc_frequency == 1) {
        position_ends_[1] = frequencies_[0];
    } else {
        ByteReader reader(score_bytes_);
        read_rising_pack(reader, count_, 1, position_ends_ + 1);
    }
    position_.has_ends = true;
}

// Returns the sum before the difference numbered `begin`, followed by the sums up to `end`. `begin` must not fall.
const uint32_t* Postings::position_sums(uint32_t begin, uint32_t end) {
    PositionState& state = position_;
    if (end <= state.end) return position_sums_.data() + (begin - state.first);
    const uint32_t first = begin / kPostingsBlockDocs * kPostingsBlockDocs;
    if (first > state.first && first < state.end) {
        std::copy(&position_sums_[first - state.first], &position_sums_[state.end - state.first] + 1,
                  position_sums_.begin());
    }
    state.first = first;
    while (state.end < end) {
        const uint32_t count = std::min(kPostingsBlockDocs, position_ends_[count_] - state.end);
        const uint32_t bits = static_cast<uint8_t>(position_cursor_.read(state.offset, 1)[0]);
        const uint64_t bytes = packed_bytes(count, bits);
        if (bits > 32 || bytes >= state.end_offset - state.offset) damaged_postings("invalid positions");
        if (state.end >= first) {
            // The vector grows pack by pack, so a damaged frequency cannot cause a huge allocation.
            const size_t at = state.end - first;
            if (position_sums_.size() <= at + kPostingsBlockDocs) position_sums_.resize(at + kPostingsBlockDocs + 1);
            const char* pack = position_cursor_.read(state.offset + 1, bytes).data();
            unpack_sums(pack, count, bits, position_sums_[at], 0, &position_sums_[at + 1]);
        }
        state.offset += 1 + bytes;
        state.end += count;
    }
    return position_sums_.data() + (begin - first);
}

std::span<const uint32_t> Postings::positions() {
    if (!term_.has_positions || doc() == kNoMoreDocs) return {};
    if (!position_.has_ends) decode_position_ends();
    const uint32_t count = position_ends_[index_ + 1] - position_ends_[index_];
    const uint32_t* sums = position_sums(position_ends_[index_], position_ends_[index_ + 1]);
    if (positions_.size() < count) positions_.resize(count);
    for (uint32_t i = 0, previous = 0; i < count; previous = positions_[i++]) {
        positions_[i] = sums[i + 1] - sums[0];
        if (positions_[i] < previous) damaged_postings("a position out of range");
    }
    return {positions_.data(), count};
}

void Postings::mask_positions(std::span<const uint8_t> offsets, uint32_t shift, uint64_t* masks) {
    if (!term_.has_positions || offsets.empty()) return;
    if (!position_.has_ends) decode_position_ends();
    const uint32_t* ends = position_ends_ + index_;
    const uint32_t begin = ends[offsets.front()];
    const uint32_t end = ends[offsets.back() + 1];
    if (end - begin > kMaskedPositionsMax) return;
    const uint32_t* sums = position_sums(begin, end);
    for (const uint8_t offset : offsets) {
        uint32_t at = ends[offset] - begin;
        const uint32_t last = ends[offset + 1] - begin;
        const uint32_t origin = sums[at] + shift;
        uint64_t mask = 0;
        // Repeating the last position makes the loop run once for most documents, which the CPU predicts.
        do {
#pragma GCC unroll 4
            for (uint32_t i = 1; i <= 4; ++i) mask |= uint64_t{1} << ((sums[std::min(at + i, last)] - origin) % 64);
        } while ((at += 4) < last);
        *masks++ &= mask;
    }
}

Impacts Postings::block_impacts(DocId target) {
    if (groups_.empty() || target > groups_.back().last_doc) return group_impacts(target);
    const size_t group = find_skip(groups_, 0, target);
    BlockTable& table = group == table_.group ? table_ : impacts_table_;
    read_blocks(group, &table);
    const Skip& block = table.blocks[find_skip(table.blocks, 0, target)];
    Impacts impacts;
    impacts.last_doc = block.last_doc;
    read_impacts(block.impacts, &impacts);
    return impacts;
}

Impacts Postings::group_impacts(DocId target) {
    Impacts impacts;
    if (term_.doc_frequency == 1 && target <= term_.only_doc) {
        impacts.last_doc = term_.only_doc;
        impacts.add({static_cast<uint32_t>(term_.total_frequency), term_.only_norm});
    }
    if (groups_.empty() || target > groups_.back().last_doc) return impacts;
    const Skip& group = groups_[find_skip(groups_, 0, target)];
    impacts.last_doc = group.last_doc;
    if (groups_.size() > 1) {
        read_impacts(group.impacts, &impacts);
    } else {
        for (const Skip& block : table_.blocks) read_impacts(block.impacts, &impacts);
    }
    return impacts;
}

Impacts Postings::term_impacts() {
    Impacts impacts = group_impacts(0);
    for (size_t i = 1; i < groups_.size(); ++i) read_impacts(groups_[i].impacts, &impacts);
    impacts.last_doc = kNoMoreDocs;
    return impacts;
}

}  // namespace sandstore::search
