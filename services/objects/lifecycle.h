// When a bucket's rules want something gone. Days are counted to the next midnight, UTC; `day_us` is how long one is.
#pragma once

#include <string_view>

#include "messages/buckets.pb.h"
#include "services/objects/bucket_import.h"

namespace sandstore::s3 {

struct Expiry {
    uint64_t at_us = UINT64_MAX;  // Never.
    std::string_view rule;        // The id of the one that says so.
};

// MinIO's dialect aborts the uploads that no rule covers. Nothing expires before an import has ended.
inline bool has_lifecycle(const pb::Bucket& bucket) {
    return (!bucket.lifecycle().empty() || bucket.dialect() == pb::DIALECT_MINIO) && !is_closed(bucket);
}

class Lifecycle {
 public:
    Lifecycle(const pb::Bucket& bucket, uint64_t day_us) : bucket_(bucket), day_us_(day_us) {}

    Expiry of_current(std::string_view key, const pb::ObjectVersion& object) const;  // Of a marker: if it is alone.
    Expiry of_all_versions(std::string_view key, const pb::ObjectVersion& current) const;
    // `newer`: noncurrent versions of the key that came after it.
    Expiry of_noncurrent(std::string_view key, const pb::ObjectVersion& object, uint64_t newer) const;
    Expiry of_upload(std::string_view key, const pb::ObjectVersion& upload) const;

 private:
    template <typename When>
    Expiry earliest(std::string_view key, const pb::ObjectVersion& object, const When& when) const;
    uint64_t after(uint64_t since_us, uint64_t days) const;

    const pb::Bucket& bucket_;
    const uint64_t day_us_;
};

}  // namespace sandstore::s3
