// Measures an operation's read-ahead.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "actors/state/page_codec.h"

namespace sandstore {

// Pages `state` out, and returns how often `operation(copy_of_state)` runs until it no longer misses the cache.
// No other copy of `state` may exist.
template <typename State, typename Operation>
size_t cold_attempts(State state, const Operation& operation) {
    PageCache cache;
    State paged = std::move(state);  // The cache must outlive it.
    NodeLister roots;
    paged.persist(roots);
    std::string payload;
    cache.store(roots.children, SIZE_MAX, &payload);
    cache.note_durable(cache.next_id());
    while (cache.evict(0)) continue;
    std::vector<std::string_view> pages;
    for (std::string_view rest = payload; !rest.empty();) pages.push_back(take_frame(&rest));
    for (size_t attempts = 1;; ++attempts) {
        cache.begin_attempt(0, true);
        try {
            State copy = paged;
            operation(copy);
            return attempts;
        } catch (const PageMiss&) {
            for (const auto& node : cache.take_load()) cache.fill(node.get(), pages.at(node->page->ref.id - 1));
        }
    }
}

}  // namespace sandstore
