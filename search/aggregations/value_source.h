// Reads the values of an aggregation's field for batches of documents, with `missing` filled in.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "search/aggregations/aggregations.h"
#include "search/aggregations/binding.h"
#include "search/aggregations/scripted_values.h"
#include "search/aggregations/shard_ordinals.h"
#include "search/store/shard_reader.h"

namespace sandstore::search::aggs {

inline constexpr size_t kBatchDocumentsMax = 512;

// Valid until the next read. The caller may change the values.
struct ValueBatch {
    size_t size() const { return values.size(); }
    // Whether value `at` equals the one before it in the same document.
    bool repeats(size_t at) const {
        return is_multi_valued && at > 0 && rows[at] == rows[at - 1] && values[at] == values[at - 1];
    }

    // Sorted within each document. For strings they are the segment's ordinals, and otherwise as in Key::number.
    std::span<int64_t> values;
    const uint32_t* rows;  // For each value, the position of its document in the batch.
    bool is_multi_valued;
};

class ValueSource {
 public:
    ValueSource(const Spec& spec, const AggregationContext& context);

    const Binding& binding() const { return binding_; }
    bool is_string() const { return binding_.kind == ValueKind::kString; }
    double to_double(int64_t value) const {
        return binding_.kind == ValueKind::kDouble ? double_of_sortable(value) : static_cast<double>(value);
    }

    void open(const SegmentReader& segment);
    ValueBatch read(std::span<const DocId> documents);          // At most kBatchDocumentsMax.
    void set_scores(const float* scores) { scores_ = scores; }  // Of the next documents, for a script. May be null.

    // For strings, in the open segment. The last ordinal stands for `missing`, and is out of order. Those of a
    // script are in no order, and read() adds to them.
    size_t ordinal_count() const { return scripted_ ? scripted_->texts().size() : strings_.size() + 1; }
    std::string_view text(int64_t ordinal);
    // As ShardOrdinals::of(), after `seen` ordinals of the open segment. Null if there is a `missing`.
    std::shared_ptr<const ShardOrdinals> shard_ordinals(const ShardReader& reader, size_t seen) const;
    // A number that sorts as `text` does: twice the ordinal plus one, or an even number if the segment lacks the text.
    int64_t position_of(std::string_view text);

 private:
    ValueBatch read_scripted(std::span<const DocId> documents);

    const Spec& spec_;
    Binding binding_;
    Budget* budget_;
    std::unique_ptr<ScriptedValues> scripted_;
    const float* scores_ = nullptr;
    StringColumn strings_;
    NumericColumn numbers_;
    std::vector<int64_t> values_;
    std::vector<uint32_t> rows_;
    bool are_rows_consecutive_ = false;
};

}  // namespace sandstore::search::aggs
