// The Range header of a download.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "messages/objects.pb.h"

namespace sandstore::s3 {

struct ByteRange {
    uint64_t offset = 0;
    uint64_t length = 0;
};

// Returns nothing if all `size` bytes are to be sent, as HTTP requires for a malformed header. Throws InvalidRange.
std::optional<ByteRange> byte_range_in(std::string_view header, uint64_t size);
// Returns the parts that hold this range, whatever the object's size is, or nothing if all are needed.
std::optional<pb::PartSelection> parts_of_range(std::string_view header);

}  // namespace sandstore::s3
