// Selects the first hits of a shard in the order of a sort; ties go to the earlier document.
//
// Within a segment it compares only keys (sort_keys.h). Documents that beat the current limit are appended to a buffer,
// which is cut back by selection from time to time, so the cost per document is constant even if each beats the one
// before. Sort values are read only for the documents that remain at the end of the segment.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "search/base/budget.h"
#include "search/phases/sort_keys.h"

namespace sandstore::search {

// For one thread. Segments, and the documents in them, may come in any order.
class TopDocuments {
 public:
    // Keeps `size` hits, at least one, of those that come after `after` (null: all). The arguments must outlive it.
    TopDocuments(SortKeys* keys, size_t size, const Hit* after, Budget* budget)
        : keys_(keys), size_(size), after_hit_(after), budget_(budget) {}

    void begin_segment();  // After SortKeys::enter().
    void offer(int64_t first_key, DocId doc, float score) {
        if (first_key <= wanted_.high && first_key >= wanted_.low) consider(first_key, doc, score);
    }
    void offer(const int64_t* first_keys, std::span<const DocId> docs, const float* scores);  // Null scores are 0.
    void end_segment();  // Before the next SortKeys::enter().

    // Whether a document from `first_doc` on, with its first key in `range`, could still be selected.
    bool can_compete(const KeyRange& range, DocId first_doc) const;
    std::optional<int64_t> limit() const;  // No document with a higher first key can be selected.

    std::vector<Hit>& hits() { return hits_; }  // Of the segments that have ended, in order.
    bool is_full() const { return hits_.size() == size_; }

 private:
    struct Candidate {
        int64_t first_key;
        DocId doc;
        float score;
        size_t other_keys;  // Their offset in `other_keys_`.
    };
    struct Bound {
        std::vector<int64_t> keys;  // Empty: no bound.
        int64_t doc = 0;            // Relative to the segment, so it may lie outside.
    };

    void set_bound(const Hit& hit, Bound* bound);
    int compare(const Candidate& candidate, const Bound& bound) const;
    bool precedes(const Candidate& a, const Candidate& b) const;
    void consider(int64_t first_key, DocId doc, float score);
    void cut_back();
    void account();

    SortKeys* keys_;
    size_t size_;
    const Hit* after_hit_;
    Budget* budget_;
    uint64_t reserved_bytes_ = 0;

    KeyRange wanted_;  // The first keys of `after_` and `last_`.
    Bound after_;
    Bound last_;  // A document must come before this one.
    std::vector<Candidate> candidates_;
    std::vector<int64_t> other_keys_;
    std::vector<Hit> hits_;
    uint64_t hits_bytes_ = 0;
};

uint64_t memory_bytes_of(const Hit& hit);

}  // namespace sandstore::search
