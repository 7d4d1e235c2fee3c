#include "services/objects/change_origin.h"

#include "runtime/features/replication.h"

namespace sandstore::s3 {

Task<> add_origin(DirectoryStore& directories, const BucketPointer& bucket, pb::ChangeObject* step) {
    if (bucket.guard().expired() || !(step->has_put() || step->has_remove() || step->has_amend() || step->has_batch()))
        co_return;
    const bool has_journals = co_await directories.has_level(feature::kJournal);
    if (const auto guard = bucket.guard().lock(); guard && has_journals) *step->mutable_origin() = guard->origin();
    if (!step->origin().has_lineage()) co_return;
    const bool has_lineages = co_await directories.has_level(feature::kLineage);
    if (!has_lineages) step->mutable_origin()->clear_lineage();
}

}  // namespace sandstore::s3
