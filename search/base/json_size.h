// The size of a Json tree, for limits on what is stored, copied or kept.
#pragma once

#include <cstddef>

#include "search/base/json.h"

namespace sandstore::search {

struct JsonSize {
    size_t memory_bytes() const { return values * sizeof(Json::Member) + text_bytes; }  // An estimate.

    size_t values = 0;      // Counted as for Json::kValuesMax.
    size_t text_bytes = 0;  // Of keys and scalars.
    int depth = 0;          // Counted as for Json::kDepthMax.
};

JsonSize json_size(const Json& json);  // Visits every value.

// Throws json_parse_exception if `json` has a number beyond the range of a double, such as 1e309.
void refuse_huge_numbers(const Json& json);

}  // namespace sandstore::search
