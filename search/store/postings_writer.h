// Writes posting lists (postings.h), one after another, holding one group of blocks in memory.
//
//   list: groups, and if there are several, the table of groups. A list of one document has only its positions.
//   group: the positions of its blocks, its blocks, the table of its blocks
//   positions of a block: packs of 128 differences (the last may be shorter), which restart at 0 in each document
//   block: pack of (gap between documents - 1), pack of (frequency - 1), the lowest norm, pack of (norm - lowest)
//   pack: a byte with the bit width, the bit-packed numbers
//   table entry: varints (last document - that of the entry before, bytes of positions, bytes of blocks, and for a
//                group the bytes of its table), string of impacts (varint frequency, norm)
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "search/base/document.h"
#include "search/store/paged_file.h"
#include "search/store/postings.h"

namespace sandstore::search {

class PostingsWriter {
 public:
    PostingsWriter(PagedWriter* out, uint32_t group_blocks) : out_(out), group_blocks_(group_blocks) {}

    void begin(IndexedField::Postings postings);
    // Documents must rise. `positions` has `frequency` elements. Whatever the list does not keep is ignored.
    void add(DocId doc, uint32_t frequency, uint8_t norm, const uint32_t* positions);
    TermInfo finish();  // Writes nothing for a list without documents.

 private:
    void end_position_pack();
    void end_block();
    void end_group();

    PagedWriter* out_;
    uint32_t group_blocks_;
    TermInfo term_;
    DocId next_doc_ = 0;  // After the last one added.

    uint32_t position_count_ = 0;
    uint32_t position_gaps_[kPostingsBlockDocs] = {};
    uint32_t count_ = 0;
    uint32_t gaps_[kPostingsBlockDocs] = {};
    uint32_t frequencies_[kPostingsBlockDocs] = {};
    uint32_t norms_[kPostingsBlockDocs] = {};

    // Where the current block and group begin.
    uint64_t block_offset_ = 0;
    uint64_t group_offset_ = 0;
    DocId block_base_ = 0;
    DocId group_base_ = 0;

    uint32_t block_count_ = 0;  // In the current group.
    uint32_t group_count_ = 0;
    Impacts group_impacts_;
    std::string blocks_;
    std::string block_table_;
    std::string group_table_;
    std::string scratch_;
};

}  // namespace sandstore::search
