// A sort resolved against one index's mapping. Immutable; the mapping must outlive it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "search/phases/sort.h"
#include "search/time/date_format.h"

namespace sandstore::search {

struct ComputedSort;
struct Field;
struct IndexScript;
struct QueryContext;

class SortPlan {
 public:
    struct Key {
        enum class Source : uint8_t { kScore, kDocument, kNumbers, kSeqNos, kStrings, kIds };
        // kInt32 differs from kInt64 only in the number that stands for a missing value.
        enum class Type : uint8_t { kInt32, kInt64, kFloat, kDouble, kString };

        bool is_floating() const { return type == Type::kFloat || type == Type::kDouble; }

        std::string name;
        const Field* field = nullptr;  // Null for metadata and unmapped fields.
        Source source = Source::kNumbers;
        Type type = Type::kInt64;
        bool is_descending = false;
        bool has_nanos = false;     // The sort values are times in nanoseconds.
        bool changes_unit = false;  // The column has milliseconds where they have nanoseconds, or the reverse.
        SortField::Mode mode = SortField::Mode::kMin;
        SortValue missing;
        std::optional<DateFormat> format;
        std::shared_ptr<const ComputedSort> computed;  // Null if the values are those of the document's column.
        std::shared_ptr<const IndexScript> script;     // If set, it gives the values.
    };

    SortPlan() = default;
    // With `has_equal_scores`, the default order is that of the documents. Throws 400.
    SortPlan(const std::vector<SortField>& sort, const QueryContext& context, bool has_equal_scores);

    const std::vector<Key>& keys() const { return keys_; }  // At least one.
    // For compare_hits(). If it is empty the order is the default one, and hits have no values.
    const std::string& directions() const { return directions_; }
    bool uses_scores() const;
    bool sorts_by_score() const;  // Unlike uses_scores(), false if only a script reads them.

    // The position that `search_after` names: after every document with these values. Throws 400.
    Hit position_after(const Json& values, int64_t now_ms) const;
    Json values_to_json(const Hit& hit) const;  // The hit's `sort`.

 private:
    std::vector<Key> keys_;
    std::string directions_;
};

}  // namespace sandstore::search
