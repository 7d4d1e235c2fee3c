// The format is described in postings_writer.h.
#include "search/store/postings.h"

#include <algorithm>
#include <numeric>

#include "search/base/bytes.h"
#include "search/base/error.h"
#include "search/store/bit_packing.h"

namespace sandstore::search {

namespace {

[[noreturn]] void damaged_postings(std::string_view problem) {
    corrupt("a segment's posting list has ", problem);
}

void read_pack(ByteReader& reader, uint32_t count, uint32_t bits_max, uint32_t* out) {
    const uint32_t bits = reader.fixed<uint8_t>();
    if (bits > bits_max) damaged_postings("an invalid bit width");
    unpack_bits(reader.raw(packed_bytes(count, bits)).data(), count, bits, out);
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
    read_pack(reader, count, 31, docs_);

    uint64_t doc = UINT64_MAX;  // The document before the first, modulo 2^64.
    if (block > 0) {
        doc = table_.blocks[block - 1].last_doc;
    } else if (group > 0) {
        doc = groups_[group - 1].last_doc;
    }
    for (uint32_t i = 0; i < count; ++i) {
        doc += docs_[i] + 1;
        docs_[i] = static_cast<DocId>(doc);
    }
    if (doc != entry.last_doc) damaged_postings("a block that disagrees with its skip data");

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
    uint32_t norms[kPostingsBlockDocs] = {};
    read_pack(reader, count, 8, norms);
    // A constant length lets the compiler vectorize this. The elements past `count` are never used.
    for (uint32_t i = 0; i < kPostingsBlockDocs; ++i) {
        ++frequencies_[i];
        norms_[i] = static_cast<uint8_t>(norms[i] + lowest_norm);
    }
    has_scores_ = true;
}

void Postings::open_position_pack() {
    PositionState& state = position_;
    state.pack_start = state.pack_end;
    state.pack_end = std::min(state.total, state.pack_start + kPostingsBlockDocs);
    state.bits = static_cast<uint8_t>(position_cursor_.read(state.offset, 1)[0]);
    const uint64_t bytes = packed_bytes(state.pack_end - state.pack_start, state.bits);
    if (state.bits > 32 || bytes >= state.end_offset - state.offset) damaged_postings("invalid positions");
    state.pack = position_cursor_.read(state.offset + 1, bytes).data();
    state.offset += 1 + bytes;
}

std::span<const uint32_t> Postings::positions() {
    if (!term_.has_positions || doc() == kNoMoreDocs) return {};
    PositionState& state = position_;
    if (state.is_decoded && state.doc_index == index_) return positions_;
    if (!has_scores_) decode_scores();
    if (state.total == 0) state.total = std::accumulate(frequencies_, frequencies_ + count_, uint64_t{0});
    state.doc_start = std::accumulate(frequencies_ + state.doc_index, frequencies_ + index_, state.doc_start);
    state.doc_index = index_;

    // The vector grows pack by pack, so a damaged frequency cannot cause a huge allocation.
    positions_.clear();
    uint64_t position = 0;
    const uint64_t end = state.doc_start + frequencies_[index_];
    for (uint64_t at = state.doc_start; at < end;) {
        while (at >= state.pack_end) open_position_pack();
        for (const uint64_t stop = std::min(end, state.pack_end); at < stop; ++at) {
            position += packed_at(state.pack, at - state.pack_start, state.bits);
            positions_.push_back(static_cast<uint32_t>(position));
        }
    }
    if (position > UINT32_MAX) damaged_postings("a position out of range");
    state.is_decoded = true;
    return positions_;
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
