#include "search/phases/sort_keys.h"

#include <algorithm>
#include <cmath>

#include "search/mapping/field.h"
#include "search/time/calendar.h"

namespace sandstore::search {
namespace {

using KeySource = SortPlan::Key::Source;

// A string's key is four times its ordinal, plus kPresentString. A string that the segment lacks gets one of the three
// keys below that of the next higher string: the middle one is that of `missing`.
constexpr int64_t kKeysPerOrdinal = 4;
constexpr int64_t kPresentString = 3;

int64_t directed(const SortPlan::Key& key, int64_t value) {
    return key.is_descending ? ~value : value;
}

bool stores_floating(const SortPlan::Key& key) {
    return key.field != nullptr ? key.field->is_floating() : key.computed != nullptr;  // Distances have no field.
}

int64_t saturated_integer(double value) {
    if (!(std::abs(value) < 0x1p63)) return value > 0 ? INT64_MAX : INT64_MIN;
    return static_cast<int64_t>(value);
}

// The sum, average or median of a document's sorted values, in the column's representation.
int64_t combine_values(const SortPlan::Key& key, std::span<const int64_t> values) {
    if (key.mode == SortField::Mode::kMedian) values = values.subspan((values.size() - 1) / 2, 2 - values.size() % 2);
    if (values.size() == 1) return values[0];
    const double divisor = key.mode == SortField::Mode::kSum ? 1 : static_cast<double>(values.size());
    if (stores_floating(key)) {
        double sum = 0;
        for (const int64_t value : values) sum += double_of_sortable(value);
        const int64_t result = sortable_of(sum / divisor);
        return key.mode == SortField::Mode::kSum ? result : std::clamp(result, values.front(), values.back());
    }
    __int128 sum = 0;
    for (const int64_t value : values) sum += value;
    if (key.mode == SortField::Mode::kSum) return static_cast<int64_t>(std::clamp<__int128>(sum, INT64_MIN, INT64_MAX));
    return std::clamp(saturated_integer(std::floor(static_cast<double>(sum) / divisor + 0.5)), values.front(),
                      values.back());
}

}  // namespace

SortKeys::SortKeys(const SortPlan& plan, const ShardReader& reader, Budget* budget)
    : plan_(plan), columns_(plan.keys().size()) {
    for (size_t index = 0; index < size(); ++index) {
        const ComputedSort* computed = plan.keys()[index].computed.get();
        if (computed != nullptr) columns_[index].computed = std::make_unique<ComputedValues>(*computed, reader, budget);
        if (const SortPlan::Key& key = plan.keys()[index]; key.script) {
            columns_[index].scripted =
                std::make_unique<ScriptSortValues>(*key.script, !key.is_floating(), reader, budget);
        }
    }
}

void SortKeys::enter(const ShardSegment& segment) {
    base_ = segment.base;
    doc_count_ = segment.reader->doc_count();
    for (size_t index = 0; index < size(); ++index) {
        const SortPlan::Key& key = plan_.keys()[index];
        const std::string_view path = key.field != nullptr ? std::string_view(key.field->path) : "";
        Column& column = columns_[index];
        if (key.source == KeySource::kNumbers) column.numbers = segment.reader->numbers(path);
        if (key.source == KeySource::kSeqNos) column.numbers = segment.reader->seq_nos();
        if (key.source == KeySource::kStrings) column.strings = segment.reader->strings(path);
        if (key.source == KeySource::kIds) column.strings = segment.reader->ids();
        if (column.computed)
            column.computed->enter(segment, key.source == KeySource::kStrings ? &column.strings : nullptr);
        if (column.scripted) column.scripted->enter(segment);
        column.missing_key = key_of_value(index, key.missing);
    }
}

NumericColumn& SortKeys::values(size_t index) {
    Column& column = columns_[index];
    return plan_.keys()[index].source >= KeySource::kStrings ? column.strings.ordinals() : column.numbers;
}

int64_t SortKeys::key_of_stored(size_t index, int64_t stored) const {
    const SortPlan::Key& key = plan_.keys()[index];
    if (key.source >= KeySource::kStrings) return directed(key, stored * kKeysPerOrdinal + kPresentString);
    if (key.changes_unit && !stores_floating(key)) {
        constexpr int64_t kMillisMax = INT64_MAX / kNanosPerMilli;
        stored = key.has_nanos ? std::clamp(stored, -kMillisMax, kMillisMax) * kNanosPerMilli : stored / kNanosPerMilli;
    }
    if (key.type == SortPlan::Key::Type::kFloat) {
        return directed(key, sortable_of(static_cast<float>(double_of_sortable(stored))));
    }
    if (key.is_floating() == stores_floating(key)) return directed(key, stored);
    if (key.is_floating()) return directed(key, sortable_of(static_cast<double>(stored)));
    return directed(key, saturated_integer(double_of_sortable(stored)));
}

int64_t SortKeys::key_of_value(size_t index, const SortValue& value) {
    const SortPlan::Key& key = plan_.keys()[index];
    if (value.type == SortValue::Type::kFirst) return INT64_MIN;
    if (value.type == SortValue::Type::kLast) return INT64_MAX;
    if (value.type != SortValue::Type::kString) return directed(key, value.number);
    if (key.script) return directed(key, columns_[index].scripted->key_of_text(value.text));
    StringColumn& strings = columns_[index].strings;
    const uint64_t ordinal = strings.lower_bound(value.text);
    int64_t offset = kPresentString;
    if (ordinal == strings.size() || strings.value(ordinal) != value.text) {
        offset = 1 + std::clamp(value.text.compare(key.missing.text), -1, 1);
    }
    return directed(key, static_cast<int64_t>(ordinal) * kKeysPerOrdinal + offset);
}

int64_t SortKeys::read(size_t index, DocId doc, float score) {
    const SortPlan::Key& key = plan_.keys()[index];
    if (key.source == KeySource::kScore) return directed(key, sortable_of(score));
    if (key.source == KeySource::kDocument) return directed(key, int64_t{base_} + doc);
    if (key.script) return directed(key, columns_[index].scripted->key(doc, score));
    const std::span<const int64_t> stored =
        key.computed ? columns_[index].computed->values(doc) : values(index).values(doc);
    if (stored.empty()) return columns_[index].missing_key;
    if (key.mode == SortField::Mode::kMin) return key_of_stored(index, stored.front());
    return key_of_stored(index, key.mode == SortField::Mode::kMax ? stored.back() : combine_values(key, stored));
}

void SortKeys::read_first(std::span<const DocId> docs, const float* scores, int64_t* out) {
    const SortPlan::Key& key = plan_.keys()[0];
    const int64_t flip = key.is_descending ? -1 : 0;
    if (key.source == KeySource::kScore) {
        for (size_t i = 0; i < docs.size(); ++i) out[i] = sortable_of(scores[i]) ^ flip;
    } else if (key.source == KeySource::kDocument) {
        for (size_t i = 0; i < docs.size(); ++i) out[i] = (int64_t{base_} + docs[i]) ^ flip;
    } else if (key.script) {
        const bool uses_score = key.script->script->uses_score();
        for (size_t i = 0; i < docs.size(); ++i) out[i] = read(0, docs[i], uses_score ? scores[i] : 0);
    } else if (key.computed || !values(0).is_dense()) {
        for (size_t i = 0; i < docs.size(); ++i) out[i] = read(0, docs[i], 0);
    } else {
        values(0).read_dense(docs, out);
        if (key.source < KeySource::kStrings && key.is_floating() == stores_floating(key) && !key.changes_unit) {
            for (size_t i = 0; i < docs.size(); ++i) out[i] ^= flip;
        } else {
            for (size_t i = 0; i < docs.size(); ++i) out[i] = key_of_stored(0, out[i]);
        }
    }
}

int64_t SortKeys::key_of(size_t index, const Hit& hit) {
    if (!hit.values.empty()) return key_of_value(index, hit.values[index]);
    const SortPlan::Key& key = plan_.keys()[0];
    return directed(key, key.source == KeySource::kScore ? sortable_of(hit.score) : hit.document);
}

SortValue SortKeys::value_of(size_t index, int64_t key) {
    const SortPlan::Key& planned = plan_.keys()[index];
    const int64_t value = directed(planned, key);
    if (planned.source < KeySource::kStrings) {
        return {planned.is_floating() ? SortValue::Type::kFloating : SortValue::Type::kInteger, value};
    }
    if (planned.script) return {SortValue::Type::kString, 0, columns_[index].scripted->text_of_key(value)};
    if (key == columns_[index].missing_key) return planned.missing;
    return {SortValue::Type::kString, 0, std::string(columns_[index].strings.value(value / kKeysPerOrdinal))};
}

Hit SortKeys::hit_of(DocId doc, float score) {
    Hit hit{base_ + doc, score, {}};
    hit.values.reserve(plan_.directions().size());
    for (size_t index = 0; index < plan_.directions().size(); ++index) {
        hit.values.push_back(value_of(index, read(index, doc, score)));
    }
    return hit;
}

bool SortKeys::has_bounds() const {
    const SortPlan::Key& key = plan_.keys()[0];
    return key.source != KeySource::kScore && key.mode != SortField::Mode::kSum && !key.computed && !key.script;
}

uint32_t SortKeys::block_docs() {
    if (plan_.keys()[0].source == KeySource::kDocument) return kColumnBlockDocsMax;
    return values(0).block_docs();
}

KeyRange SortKeys::bounds(int64_t min, int64_t max, bool has_values, bool is_dense) const {
    const int64_t missing = columns_[0].missing_key;
    if (!has_values) return {missing, missing};
    const int64_t a = key_of_stored(0, min);
    const int64_t b = key_of_stored(0, max);
    if (is_dense) return {std::min(a, b), std::max(a, b)};
    return {std::min({a, b, missing}), std::max({a, b, missing})};
}

KeyRange SortKeys::segment_bounds() {
    if (plan_.keys()[0].source == KeySource::kDocument) {
        return bounds(base_, int64_t{base_} + doc_count_ - 1, true, true);
    }
    const NumericColumn& column = values(0);
    return bounds(column.min(), column.max(), !column.empty(), column.docs_with_values() == doc_count_);
}

KeyRange SortKeys::block_bounds(uint32_t block) {
    if (plan_.keys()[0].source == KeySource::kDocument) {
        const int64_t first = int64_t{base_} + int64_t{block} * kColumnBlockDocsMax;
        return bounds(first, first + kColumnBlockDocsMax - 1, true, true);
    }
    if (values(0).empty()) return segment_bounds();
    const ColumnBlock header = values(0).block(block);
    return bounds(header.min, header.max, header.value_count > 0, header.is_dense);
}

}  // namespace sandstore::search
