// Sorts whose values are not simply those of the document's column: by distance, and by the fields of nested objects.
#pragma once

#include <memory>
#include <span>
#include <vector>

#include "search/phases/sort.h"
#include "search/query/query.h"
#include "search/store/nested_objects.h"

namespace sandstore::search {

struct Field;

// Sets `field` from one member of a sort's options, if that is about nested objects or distances. Throws 400.
bool parse_computed_sort_option(const std::string& key, const Json& value, SortField* field);

// Resolved against a mapping, which must outlive it. Immutable.
struct ComputedSort {
    struct Filter {
        uint32_t level;
        QueryPtr query;
    };

    // Null if the sort needs nothing computed. Throws 400.
    static std::shared_ptr<const ComputedSort> of(const SortField& sort, const QueryContext& context);

    std::string path;    // Of the column.
    uint32_t level = 0;  // Of the column. 0: that of the sorted documents.
    std::vector<Filter> filters;
    int64_t children_max = INT64_MAX;
    DistanceSort distance;
};

// Reads the values of one segment at a time, in any order. For one thread. The constructor's arguments must outlive it.
class ComputedValues {
 public:
    ComputedValues(const ComputedSort& sort, const ShardReader& reader, Budget* budget);
    ~ComputedValues();

    // `segment` is one of the reader's. With `strings`, values are ordinals of the column that it is set to.
    void enter(const ShardSegment& segment, StringColumn* strings);
    // Sorted. Distances are sortable_of() their value. Valid until the next call.
    std::span<const int64_t> values(DocId doc);

 private:
    struct Accepted {
        std::unique_ptr<Weight> weight;
        uint32_t level = 0;
        NestedRanges objects;       // From the filter's level to the column's.
        std::vector<bool> matches;  // By document of the filter's level.
    };

    bool is_accepted(DocId object);

    const ComputedSort& sort_;
    const ShardReader& reader_;
    Budget* budget_;
    uint32_t level_;
    uint64_t reserved_bytes_ = 0;
    std::vector<Accepted> filters_;
    NestedRanges objects_;
    NumericColumn column_;
    std::vector<int64_t> values_;
};

}  // namespace sandstore::search
