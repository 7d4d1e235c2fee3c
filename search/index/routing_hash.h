// The hash by which OpenSearch assigns documents to shards.
#pragma once

#include <cstdint>
#include <string_view>

namespace sandstore::search {

// MurmurHash3 (x86, 32 bits, seed 0) of the text as UTF-16LE. A byte that is not part of valid UTF-8 counts as U+FFFD.
int32_t routing_hash(std::string_view utf8);

}  // namespace sandstore::search
