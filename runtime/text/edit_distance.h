// The distance between two words, for "did you mean" suggestions.
#pragma once

#include <string_view>

namespace sandstore {

// Returns the optimal string alignment distance: the number of bytes to insert, delete, change or swap with a
// neighbour. Time and memory grow with the product of the lengths, so the caller must bound them.
size_t edit_distance(std::string_view a, std::string_view b);

}  // namespace sandstore
