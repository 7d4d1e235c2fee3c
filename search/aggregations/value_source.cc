#include "search/aggregations/value_source.h"

#include <numeric>

#include "search/aggregations/tables.h"
#include "search/mapping/field.h"
#include "search/query/query.h"

namespace sandstore::search::aggs {

ValueSource::ValueSource(const Spec& spec, const AggregationContext& context)
    : spec_(spec), binding_(spec, *context.query), budget_(context.query->budget) {
    grow_charged(&values_, kBatchDocumentsMax, budget_);
    grow_charged(&rows_, kBatchDocumentsMax, budget_);
    if (spec.script)
        scripted_ = std::make_unique<ScriptedValues>(spec, binding_, *context.query, context.reader->level());
}

void ValueSource::open(const SegmentReader& segment) {
    if (scripted_) return scripted_->open(segment);
    const std::string_view path = binding_.field != nullptr ? std::string_view(binding_.field->path) : "";
    if (is_string()) {
        strings_ = spec_.field == "_id" ? segment.ids() : segment.strings(path);
    } else if (spec_.field == "_seq_no" || spec_.field == "_version") {
        numbers_ = spec_.field == "_seq_no" ? segment.seq_nos() : segment.versions();
    } else {
        numbers_ = segment.numbers(path);
    }
}

ValueBatch ValueSource::read_scripted(std::span<const DocId> documents) {
    size_t size = 0;
    for (uint32_t row = 0; row < documents.size(); ++row) {
        for (const int64_t value : scripted_->read(documents[row], scores_ != nullptr ? scores_[row] : 0)) {
            grow_charged(&values_, size + 1, budget_);
            grow_charged(&rows_, size + 1, budget_);
            values_[size] = value;
            rows_[size++] = row;
        }
    }
    scores_ = nullptr;
    return {{values_.data(), size}, rows_.data(), true};
}

ValueBatch ValueSource::read(std::span<const DocId> documents) {
    if (scripted_) return read_scripted(documents);
    NumericColumn& column = is_string() ? strings_.ordinals() : numbers_;
    // A `missing` with a fraction makes doubles of an integer field's values.
    const bool widens =
        binding_.kind == ValueKind::kDouble && binding_.field != nullptr && !binding_.field->is_floating();
    const bool has_nanos = binding_.field != nullptr && binding_.field->has_nanos;  // Aggregations see milliseconds.
    size_t size = 0;
    if (column.is_dense() && !widens) {
        column.read_dense(documents, values_.data());
        if (!std::exchange(are_rows_consecutive_, true))
            std::iota(rows_.begin(), rows_.begin() + kBatchDocumentsMax, 0);
        size = documents.size();
    } else if (!column.empty() && !widens && binding_.missing.kind == ValueKind::kNull) {
        are_rows_consecutive_ = false;
        for (size_t row = 0;
             (row = column.read_flat(documents, row, values_, rows_.data(), &size)) < documents.size();) {
            grow_charged(&values_, 2 * values_.size(), budget_);
            grow_charged(&rows_, values_.size(), budget_);
        }
    } else if (!column.empty() || binding_.missing.kind != ValueKind::kNull) {
        are_rows_consecutive_ = false;
        constexpr int64_t kMillisMax = INT64_MAX / kNanosPerMilli;
        const int64_t missing = is_string() ? static_cast<int64_t>(strings_.size()) : binding_.missing.number;
        for (uint32_t row = 0; row < documents.size(); ++row) {
            const std::span<const int64_t> values = column.values(documents[row]);
            if (size + values.size() >= values_.size()) {
                grow_charged(&values_, 2 * size + values.size() + 1, budget_);
                grow_charged(&rows_, values_.size(), budget_);
            }
            for (const int64_t value : values) {
                values_[size] = widens ? sortable_of(static_cast<double>(value)) : value;
                rows_[size++] = row;
            }
            if (values.empty() && binding_.missing.kind != ValueKind::kNull) {
                values_[size] = has_nanos ? std::clamp(missing, -kMillisMax, kMillisMax) * kNanosPerMilli : missing;
                rows_[size++] = row;
            }
        }
    }
    for (size_t at = 0; has_nanos && at < size; ++at) values_[at] /= kNanosPerMilli;
    budget_->work(std::max(size, documents.size()));
    return {{values_.data(), size}, rows_.data(), !column.is_single_valued()};
}

std::string_view ValueSource::text(int64_t ordinal) {
    if (scripted_) return scripted_->texts()[ordinal];
    return static_cast<uint64_t>(ordinal) < strings_.size() ? strings_.value(ordinal) : binding_.missing.text;
}

std::shared_ptr<const ShardOrdinals> ValueSource::shard_ordinals(const ShardReader& reader, size_t seen) const {
    if (binding_.field == nullptr || spec_.field == "_id" || binding_.missing.kind != ValueKind::kNull) return nullptr;
    return ShardOrdinals::of(reader, binding_.field->path, seen, strings_.size(), budget_);
}

int64_t ValueSource::position_of(std::string_view text) {
    auto ordinal = static_cast<int64_t>(strings_.lower_bound(text));
    if (static_cast<uint64_t>(ordinal) == strings_.size()) {
        if (binding_.missing.kind == ValueKind::kNull) return 2 * ordinal;
        if (text > binding_.missing.text) return 2 * ordinal + 2;
    }
    return 2 * ordinal + (this->text(ordinal) == text ? 1 : 0);
}

}  // namespace sandstore::search::aggs
