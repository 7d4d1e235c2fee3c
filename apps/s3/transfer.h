// A file or an object to another place: in parts when it is long, whole or not at all, and with its metadata and
// tags when both are objects. Parts are as long as the source's first one, so that the ETag stays the same.
// Within one endpoint the service makes the copy itself where it can.
#pragma once

#include "apps/copy/interruption.h"
#include "apps/s3/place.h"

namespace sandstore::s3 {

inline constexpr uint64_t kPartBytes = 8 << 20;
// Returns the length of the parts in which a file of this size is uploaded.
uint64_t part_bytes_for(uint64_t size);

struct TransferOptions {
    size_t threads = 1;
    Fields headers = {};    // Of the new object.
    bool replaces = false;  // As LocalTarget says.
    std::function<void(uint64_t bytes)> progress = {};
};

struct Transferred {
    Entry source;
    std::string etag;  // Of the new object.
};
Transferred transfer(const Place& from, const Place& to, const TransferOptions& options);
bool have_same_bytes(const Place& one, const Place& other, size_t threads);  // Reads both.
Fields copied_headers(Fields headers);  // The content headers and user metadata among those of an object.

}  // namespace sandstore::s3
