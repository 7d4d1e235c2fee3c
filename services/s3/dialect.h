// The cluster's S3 dialect: whose rules apply where AWS and MinIO differ (docs/reference/minio-dialect.md).
//
// It governs the requests without a bucket, and is copied into each new bucket, which keeps it. It is stored with the
// identities, so a change reaches every node as the removal of a key does (services/access/directory_cache.h).
#pragma once

#include "services/access/gatekeeper.h"
#include "services/objects/object_store.h"

namespace sandstore::s3 {

inline constexpr std::string_view kDialectNames[] = {"aws", "minio"};  // By pb::Dialect.

inline bool follows_minio(const Bucket& bucket) {
    return bucket.settings.dialect() == pb::DIALECT_MINIO;
}

class ClusterDialect {
 public:
    // `keeper` may be null. A cluster that has never had a bucket or a dialect takes `initial`.
    ClusterDialect(ObjectStore& store, Gatekeeper* keeper, pb::Dialect initial);

    pb::Dialect last_known() const { return stored().value_or(pb::DIALECT_AWS); }
    Task<> refresh();  // Makes last_known() current, unless this node cannot reach a majority.

    // These throw Error.
    Task<pb::Dialect> read();
    Task<pb::Dialect> settle();       // Like read(), for a new bucket: `initial` is stored if it applies.
    Task<> set(pb::Dialect dialect);  // Ends when it holds on every node.

 private:
    std::optional<pb::Dialect> stored() const;
    Task<> renew();
    Task<bool> takes_initial();
    Task<> store(pb::Dialect dialect, bool replaces);

    ObjectStore& store_;
    const pb::Dialect initial_;
    DelayedCalls timers_;
    DirectoryCache own_cache_;  // Used only without a Gatekeeper.
    DirectoryCache& cache_;
};

}  // namespace sandstore::s3
