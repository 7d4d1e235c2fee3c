// Notes the refused parts of a batch in the request's record. The request log makes a record of each, so that a refusal
// can be found by its key although the batch as a whole has succeeded.
#pragma once

#include <cstddef>
#include <string>
#include <utility>

#include "runtime/request_trace.h"

namespace sandstore {

inline constexpr size_t kRefusedItemsMax = 1000;  // Of one request. It is the largest DeleteObjects.
inline constexpr size_t kRefusedItemTextBytesMax = 2048;

// Whether the item would be kept. `trace` may be null. Misses and lost compare-and-swaps come by the thousand in normal
// work, so they take only the first places.
inline bool keeps_refused_item(const RequestTrace* trace, int status) {
    constexpr size_t kMissedItemsMax = 20;
    const bool is_miss = status == 404 || status == 409 || status == 412;
    return trace != nullptr && trace->record.refused_items.size() < (is_miss ? kMissedItemsMax : kRefusedItemsMax);
}

inline void add_refused_item(RequestTrace* trace, RefusedItem item) {
    if (!keeps_refused_item(trace, item.status)) return;
    for (std::string* text : {&item.path, &item.message}) {
        if (text->size() > kRefusedItemTextBytesMax) *text = text->substr(0, kRefusedItemTextBytesMax);
    }
    trace->record.refused_items.push_back(std::move(item));
}

}  // namespace sandstore
