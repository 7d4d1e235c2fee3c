#include "search/store/postings_writer.h"

#include <algorithm>

#include "search/base/bytes.h"
#include "search/store/bit_packing.h"

namespace sandstore::search {

namespace {

constexpr uint32_t kCommonFrequencies = 16;

void write_impacts(const Impacts& impacts, std::string* out) {
    const size_t length_at = out->size();
    out->push_back(0);  // At most 48 bytes follow, so their length is a one-byte varint.
    ByteWriter writer(out);
    for (const Impacts::Pair& pair : impacts) {
        writer.varint(pair.frequency);
        out->push_back(static_cast<char>(pair.norm));
    }
    (*out)[length_at] = static_cast<char>(out->size() - length_at - 1);
}

}  // namespace

void PostingsWriter::begin(IndexedField::Postings postings) {
    term_ = {};
    term_.has_frequencies = postings >= IndexedField::Postings::kFrequencies;
    term_.has_positions = postings == IndexedField::Postings::kPositions;
    term_.offset = block_offset_ = group_offset_ = out_->offset();
    next_doc_ = block_base_ = group_base_ = 0;
    count_ = group_count_ = 0;
    group_table_.clear();
}

void PostingsWriter::add(DocId doc, uint32_t frequency, uint8_t norm, const uint32_t* positions) {
    if (!term_.has_frequencies) frequency = 1;
    gaps_[count_] = doc - next_doc_;
    frequencies_[count_] = frequency - 1;
    norms_[count_] = norm;
    next_doc_ = doc + 1;
    ++term_.doc_frequency;
    term_.total_frequency += frequency;
    if (term_.has_positions) {
        uint32_t previous = 0;
        for (uint32_t i = 0; i < frequency; ++i) {
            position_gaps_[position_count_] = positions[i] - previous;
            previous = positions[i];
            if (++position_count_ == kPostingsBlockDocs) end_position_pack();
        }
    }
    if (++count_ == kPostingsBlockDocs) end_block();
}

void PostingsWriter::end_position_pack() {
    if (position_count_ == 0) return;
    scratch_.clear();
    pack_with_width({position_gaps_, position_count_}, &scratch_);
    out_->append(scratch_);
    position_count_ = 0;
}

void PostingsWriter::end_block() {
    end_position_pack();
    Impacts impacts;
    // Low frequencies are the common case, and only the lowest norm of each can matter.
    uint32_t lowest_norms[kCommonFrequencies];
    std::fill_n(lowest_norms, kCommonFrequencies, UINT32_MAX);
    for (uint32_t i = 0; i < count_; ++i) {
        if (frequencies_[i] < kCommonFrequencies) {
            lowest_norms[frequencies_[i]] = std::min(lowest_norms[frequencies_[i]], norms_[i]);
        } else {
            impacts.add({frequencies_[i] + 1, static_cast<uint8_t>(norms_[i])});
        }
    }
    for (uint32_t i = 0; i < kCommonFrequencies; ++i) {
        if (lowest_norms[i] != UINT32_MAX) impacts.add({i + 1, static_cast<uint8_t>(lowest_norms[i])});
    }
    for (const Impacts::Pair& pair : impacts) group_impacts_.add(pair);
    const uint8_t lowest_norm = impacts.pairs[0].norm;
    for (uint32_t i = 0; i < count_; ++i) norms_[i] -= lowest_norm;

    const size_t start = blocks_.size();
    pack_with_width({gaps_, count_}, &blocks_);
    pack_with_width({frequencies_, count_}, &blocks_);
    blocks_.push_back(static_cast<char>(lowest_norm));
    pack_with_width({norms_, count_}, &blocks_);

    ByteWriter table(&block_table_);
    table.varint(next_doc_ - block_base_);
    table.varint(out_->offset() - block_offset_);
    table.varint(blocks_.size() - start);
    write_impacts(impacts, &block_table_);
    block_base_ = next_doc_;
    block_offset_ = out_->offset();
    count_ = 0;
    if (++block_count_ == group_blocks_) end_group();
}

void PostingsWriter::end_group() {
    term_.position_bytes = out_->offset() - group_offset_;
    term_.doc_bytes = blocks_.size();
    term_.table_bytes = block_table_.size();
    ByteWriter table(&group_table_);
    table.varint(next_doc_ - group_base_);
    table.varint(term_.position_bytes);
    table.varint(term_.doc_bytes);
    table.varint(term_.table_bytes);
    write_impacts(group_impacts_, &group_table_);

    out_->append(blocks_);
    out_->append(block_table_);
    blocks_.clear();
    block_table_.clear();
    group_impacts_.count = 0;
    group_base_ = next_doc_;
    block_offset_ = group_offset_ = out_->offset();
    block_count_ = 0;
    ++group_count_;
}

TermInfo PostingsWriter::finish() {
    if (term_.doc_frequency == 1) {
        end_position_pack();
        term_.only_doc = next_doc_ - 1;
        term_.only_norm = static_cast<uint8_t>(norms_[0]);
        term_.position_bytes = out_->offset() - term_.offset;
        return term_;
    }
    if (count_ > 0) end_block();
    if (block_count_ > 0) end_group();
    if (group_count_ > 1) {
        term_.position_bytes = 0;
        term_.doc_bytes = out_->offset() - term_.offset;
        term_.table_bytes = group_table_.size();
        out_->append(group_table_);
    }
    return term_;
}

}  // namespace sandstore::search
