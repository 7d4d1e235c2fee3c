// Reads the sort values of one segment at a time as keys: 64-bit integers of which the lowest comes first, whatever
// the field's type and direction. The keys of strings come from ordinals, so they compare only within one segment.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "search/phases/computed_sort.h"
#include "search/phases/script_sort.h"
#include "search/phases/sort_plan.h"
#include "search/store/shard_reader.h"

namespace sandstore::search {

struct KeyRange {  // Both ends are included.
    int64_t low = INT64_MIN;
    int64_t high = INT64_MAX;
};

// For one thread. `index` is a position in SortPlan::keys(). The constructor's arguments must outlive it.
class SortKeys {
 public:
    SortKeys(const SortPlan& plan, const ShardReader& reader, Budget* budget);

    void enter(const ShardSegment& segment);  // An element of the reader's segments().
    const SortPlan& plan() const { return plan_; }
    size_t size() const { return columns_.size(); }
    DocId base() const { return base_; }

    int64_t read(size_t index, DocId doc, float score);
    // Writes the first key of each document to `out`. `scores` may be null unless the plan uses scores.
    void read_first(std::span<const DocId> docs, const float* scores, int64_t* out);

    int64_t key_of(size_t index, const Hit& hit);  // The hit may be from any segment.
    SortValue value_of(size_t index, int64_t key);
    Hit hit_of(DocId doc, float score);

    // Bounds of the first key, in the segment and in runs of block_docs() documents. They read no values.
    bool has_bounds() const;
    uint32_t block_docs();
    KeyRange segment_bounds();
    KeyRange block_bounds(uint32_t block);

 private:
    struct Column {
        NumericColumn numbers;
        StringColumn strings;
        std::unique_ptr<ComputedValues> computed;    // If set, it replaces the columns' values.
        std::unique_ptr<ScriptSortValues> scripted;  // The same.
        int64_t missing_key = 0;
    };

    NumericColumn& values(size_t index);
    int64_t key_of_stored(size_t index, int64_t stored) const;
    int64_t key_of_value(size_t index, const SortValue& value);
    KeyRange bounds(int64_t min, int64_t max, bool has_values, bool is_dense) const;

    const SortPlan& plan_;
    std::vector<Column> columns_;
    DocId base_ = 0;
    uint32_t doc_count_ = 0;
};

}  // namespace sandstore::search
