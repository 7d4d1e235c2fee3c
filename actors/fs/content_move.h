// The part of publishing an upload that takes several turns (namespace_publish.cc). The state hash covers each extent
// together with its inode, so it is corrected in batches after the content has moved. This is finished before the next
// entry, so it is not part of the state.
#pragma once

#include <cstdint>

#include "runtime/features.h"

namespace sandstore {

// From this feature level on, a published upload becomes the content of the existing inode, as a short write does.
inline constexpr uint32_t kPublishInPlaceLevel = feature::kPublishInPlace;

struct ContentMove {
    uint64_t content = 0;
    uint64_t from_inode = 0;
    uint64_t to_inode = 0;
    uint64_t offset = 0;  // The extents from here on are still hashed with `from_inode`.
};

}  // namespace sandstore
