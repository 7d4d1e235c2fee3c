// One version of an object: compares it with another, and copies it on the server to become the current one.
// Everything throws std::runtime_error.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "apps/s3/place.h"

namespace sandstore::s3 {

class ObjectVersion {
 public:
    ObjectVersion(Place object, std::string id);  // Sends a HEAD request.

    const Fields& headers() const { return headers_; }
    uint64_t size() const { return size_; }
    bool is_locked() const;  // By a retention period or a legal hold, as far as the caller may see that.

    // Whether `other` has all that copy() gives a copy of this version. Reads both if their ETags cannot tell.
    bool has_copy_in(ObjectVersion& other);
    // Adds a version with the same data, metadata, tags, ACL, storage class and server-side encryption, but without the
    // lock. A multipart object keeps its parts, and so its ETag, if the service tells their sizes. `conditions` are
    // headers for the request that makes the version visible. Returns the new version's ID, or an empty string.
    std::string copy(const Fields& conditions, size_t threads);

 private:
    Reply call(Ask ask) const;
    Fields storage_headers() const;
    std::string tags() const;  // As in x-amz-tagging.
    // The ACL if it has grants beside the owner's, or else an empty string. It is read once.
    const std::string& shared_acl();
    bool has_same_data(const ObjectVersion& other) const;
    std::vector<uint64_t> own_part_sizes(size_t threads) const;  // Empty: it has no parts that a copy could repeat.
    Reply copy_parts(const std::vector<uint64_t>& sizes, const Fields& conditions, size_t threads) const;
    std::string copy_source() const;

    Place object_;
    std::string id_;
    Fields headers_;
    uint64_t size_ = 0;
    std::optional<std::string> acl_;
};

}  // namespace sandstore::s3
