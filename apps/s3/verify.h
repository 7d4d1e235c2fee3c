// Decides whether two files or objects have the same content. Times prove nothing, and an ETag proves something only if
// it has the form of a content hash: services also send none, weak ones, or ones made from a time and a size.
#pragma once

#include "apps/s3/place.h"

namespace sandstore::s3 {

// An ETag that has the form of an MD5, or of the MD5 of its parts' MD5s.
struct HashEtag {
    // Returns nothing for any other ETag.
    static std::optional<HashEtag> parse(std::string_view etag);
    bool operator==(const HashEtag&) const = default;

    std::string md5;     // As bytes.
    uint64_t parts = 0;  // 0: the object was uploaded in one piece.
};

// Returns true if `etag` can be used in If-Match, which never matches a weak one.
bool is_strong_etag(std::string_view etag);

// Compares by ETag where that is conclusive, which reads a local file but no object. Otherwise reads both sides with
// `threads` requests in flight. Only the size and the ETag of each entry are used. Throws std::runtime_error.
bool have_same_content(const Place& one, const Entry& one_entry, const Place& other, const Entry& other_entry,
                       size_t threads);

}  // namespace sandstore::s3
