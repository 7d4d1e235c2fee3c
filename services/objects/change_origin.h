// Tells change journals who has made a change, and the state machine whether that was a replication rule.
#pragma once

#include "runtime/features/replication.h"
#include "services/objects/directory_store.h"

namespace sandstore::s3 {

// Takes the origin from the pointer's request, if the step can have a record and all nodes know the field.
inline Task<> add_origin(DirectoryStore& directories, const BucketPointer& bucket, pb::ChangeObject* step) {
    if (bucket.guard().expired() || !(step->has_put() || step->has_remove() || step->has_amend() || step->has_batch()))
        co_return;
    const bool has_journals = co_await directories.has_level(feature::kJournal);
    if (const auto guard = bucket.guard().lock(); guard && has_journals) *step->mutable_origin() = guard->origin();
    if (!step->origin().has_lineage()) co_return;
    const bool has_lineages = co_await directories.has_level(feature::kLineage);
    if (!has_lineages) step->mutable_origin()->clear_lineage();
}

}  // namespace sandstore::s3
