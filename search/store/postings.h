// A posting list: the documents of one segment that have a term, deleted ones included, with frequencies and positions.
//
// Unlike in Lucene, each posting carries its document's norm (norms.h). Scoring therefore reads one sequential stream,
// and sparse fields cost nothing for the documents that lack them.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "search/store/file_cursor.h"
#include "search/store/live_docs.h"

namespace sandstore::search {

inline constexpr uint32_t kPostingsBlockDocs = 128;

// What the term dictionary holds for one term. A plain value, valid for the segment that it came from.
struct TermInfo {
    uint32_t doc_frequency = 0;
    uint64_t total_frequency = 0;

    // The rest locates the postings.
    bool has_frequencies = false;
    bool has_positions = false;
    uint8_t only_norm = 1;  // A term of one document needs no blocks.
    DocId only_doc = 0;
    uint64_t offset = 0;
    uint64_t position_bytes = 0;  // These three: of the only group. With several groups, `doc_bytes` covers
    uint64_t doc_bytes = 0;       // all of them, and `table_bytes` is the size of the table of groups.
    uint64_t table_bytes = 0;
};

// For every posting in a range there is a pair with at least its frequency and at most its norm. The highest score of
// the pairs is therefore an upper bound of the scores in the range.
struct Impacts {
    static constexpr uint32_t kPairsMax = 8;
    struct Pair {
        uint32_t frequency;
        uint8_t norm;
    };
    const Pair* begin() const { return pairs; }
    const Pair* end() const { return pairs + count; }
    void add(Pair pair);  // Widens the bound.

    DocId last_doc = kNoMoreDocs;  // The end of the range, inclusive.
    uint32_t count = 0;            // 0: the range has no postings.
    Pair pairs[kPairsMax] = {};    // By rising frequency and norm.
};

// Starts at the first document. About 2.5 KB. For one thread; the segment must outlive it. Every function may throw
// corrupt(). Even with damaged bytes, documents rise strictly and stay below the segment's doc_count().
class Postings {
 public:
    Postings() { finish(); }  // Without documents.
    Postings(const PagedFile* file, uint32_t doc_count, uint32_t group_blocks, const TermInfo& term);

    // Starts over with another term of the same segment, of any field. Cheaper than a new object.
    void reset(const TermInfo& term);

    uint32_t doc_frequency() const { return term_.doc_frequency; }
    bool has_positions() const { return term_.has_positions; }

    DocId doc() const { return docs_[index_]; }  // kNoMoreDocs at the end.
    DocId next() { return ++index_ < count_ ? docs_[index_] : next_block(); }
    // Moves to the first document that is not below `target`. Stays if doc() is not below it.
    DocId advance(DocId target) {
        if (target > docs_[count_ - 1]) return advance_far(target);
        uint32_t index = index_;
        while (index + 8 < count_ && docs_[index + 8] < target) index += 8;
        while (docs_[index] < target) ++index;
        index_ = index;
        return docs_[index];
    }

    // Of the current document. The frequency is 1 in a field without frequencies, and the norm 1 in one without norms.
    uint32_t frequency() { return block_frequencies()[0]; }
    uint8_t norm() { return block_norms()[0]; }
    // Never falling; empty in a field without positions. Valid until the next call or move.
    std::span<const uint32_t> positions();

    // The decoded block from the current document on: 1 to 128 documents, and as many frequencies and norms. Only
    // before the end, and valid until the cursor leaves the block.
    std::span<const DocId> block_docs() const { return {docs_ + index_, count_ - index_}; }
    const uint32_t* block_frequencies() {
        if (!has_scores_) decode_scores();
        return frequencies_ + index_;
    }
    const uint8_t* block_norms() {
        if (!has_scores_) decode_scores();
        return norms_ + index_;
    }
    DocId next_block();  // Moves to the first document after block_docs().

    // An end such that at most `docs_max` postings lie from doc() up to it. Decodes nothing.
    DocId reach(uint32_t docs_max) const;

    // Where documents of a list are in the decoded block. An offset is an index into block_docs().
    struct Matches {
        uint32_t taken = 0;  // So many of the list's documents were looked at.
        uint32_t count = 0;
        uint16_t rows[kPostingsBlockDocs];  // Indexes into the list.
        uint8_t offsets[kPostingsBlockDocs];
    };
    // Looks for the first of `docs`, which rise, until one is past the block. Only before the end. Does not move.
    void find_in_block(std::span<const DocId> docs, Matches* out) const;
    // A filter for phrases. For the posting at each of `offsets`, which rise, it keeps in `masks` only the bits
    // (position - shift) % 64 of its positions. It may keep more. Does not move; later calls and positions() must not
    // concern a posting before the first of these.
    void mask_positions(std::span<const uint8_t> offsets, uint32_t shift, uint64_t* masks);

    // Bounds for block-max pruning. They decode no documents and do not move the cursor; `target` may be anywhere.
    // The range runs from `target` to Impacts::last_doc. Past the last posting it is empty and ends at kNoMoreDocs.
    Impacts block_impacts(DocId target);  // To the end of the block of 128 postings.
    Impacts group_impacts(DocId target);  // To the end of the group of blocks, usually 4,096 postings.
    Impacts term_impacts();               // Of the whole list.

 private:
    // An entry of the skip data, for a block or for a group of blocks.
    struct Skip {
        DocId last_doc = 0;
        uint64_t position_offset = 0;
        uint64_t position_bytes = 0;
        uint64_t doc_offset = 0;
        uint64_t doc_bytes = 0;
        uint64_t table_bytes = 0;  // Of a group.
        std::string_view impacts;
    };
    struct BlockTable {
        FileCursor cursor;
        size_t group = SIZE_MAX;
        std::vector<Skip> blocks;
    };

    void read_groups();
    void read_blocks(size_t group, BlockTable* table) const;
    DocId enter_block(size_t group, size_t block);
    DocId advance_far(DocId target);
    DocId finish();
    void decode_scores();
    void decode_position_ends();
    const uint32_t* position_sums(uint32_t begin, uint32_t end);

    uint32_t index_ = 0;
    uint32_t count_ = 0;
    bool has_scores_ = false;
    DocId docs_[kPostingsBlockDocs] = {};
    uint32_t frequencies_[kPostingsBlockDocs] = {};
    uint8_t norms_[kPostingsBlockDocs] = {};
    uint32_t wide_norms_[kPostingsBlockDocs] = {};

    TermInfo term_;
    uint32_t doc_count_ = 0;
    uint32_t group_blocks_ = 1;
    FileCursor group_cursor_;
    std::vector<Skip> groups_;
    BlockTable table_;
    BlockTable impacts_table_;  // For a group other than the current one.
    size_t block_ = 0;
    FileCursor doc_cursor_;
    std::string_view score_bytes_;

    // Positions are packs of up to 128 differences, numbered through the block.
    struct PositionState {
        uint64_t offset = 0;  // Of the next pack.
        uint64_t end_offset = 0;
        bool has_ends = false;
        uint32_t first = 0;  // The packs with the numbers from `first` up to `end` are decoded.
        uint32_t end = 0;
    };
    FileCursor position_cursor_;
    PositionState position_;
    uint32_t position_ends_[kPostingsBlockDocs + 1] = {};  // 0, and then the number after each posting's last.
    std::vector<uint32_t> position_sums_;  // Running sums of the decoded differences, after the sum before them.
    std::vector<uint32_t> positions_;
};

}  // namespace sandstore::search
