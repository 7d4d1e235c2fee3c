// One node's view of the table search:catalog, which holds the indices, aliases, templates and cluster settings, and
// the way to change it. It reaches the cluster only through the Router, so the simulator runs it unchanged.
//
// All functions are for the event loop. Their tasks throw search::Error: 503 if the catalog has no majority (a change
// may then have been applied or not) or the cluster's feature level is too low, and 429 under overload. A task may be
// destroyed at any time. The Catalog must outlive its tasks, and the Router the Catalog.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "runtime/task.h"
#include "runtime/task_owner.h"
#include "search/index/metadata.h"

namespace sandstore::cluster {
class Router;
}

namespace sandstore::search {

class Catalog : public TaskOwner {
 public:
    struct Options {
        // Runs `job` on a worker thread and rethrows what it throws. The job owns all that it uses. Empty: inline.
        std::function<Task<>(std::function<void()> job)> run_job;
        uint64_t read_patience_us = 2'000'000;     // How long read() waits for a majority that is unreachable.
        bool waits_for_elections = true;           // With a reachable majority it waits for cluster::kElectionWaitUs.
        uint64_t repair_interval_us = 30'000'000;  // How often a node looks for work that another left unfinished.
        uint32_t feature_level = 0;                // Of the cluster, for a client that is not a node. 0: ask this node.
    };
    // Changes a copy of the latest metadata, or throws. It runs on a worker thread, possibly several times and after
    // the task is destroyed, so it must capture by value. It may change, rename and remove indices, but not add any.
    using Edit = std::function<void(Metadata* draft)>;

    Catalog(cluster::Router& router, Options options);
    ~Catalog();

    // Returns metadata with every change that was acknowledged, through any node, before the call. Concurrent calls
    // share one read of one row.
    Task<MetadataPointer> read_latest();
    // As read_latest(), but without a majority it returns the last known metadata after a short wait.
    Task<MetadataPointer> read();
    uint64_t stale_read_us() const;      // When that last happened.
    MetadataPointer last_known() const;  // Never null.

    // `body` has "settings", "mappings" and "aliases", or is null; matching templates are applied. When it returns, the
    // index's shard tables exist, though they may not have elected leaders yet. Throws 400 if the name is taken.
    Task<IndexPointer> create_index(std::string name, Json body);
    // For a restore or a rollover: creates `index`, whose UUID is from new_uuid(), as it is, without templates,
    // blocks or the limit of shards. If an index of that name exists or is being created, it returns that one instead.
    Task<IndexPointer> add_index(IndexPointer index);
    std::string new_uuid() const;
    // For a write to an unknown name: creates the index if action.auto_create_index allows it, and otherwise throws
    // 404. Returns metadata in which `name` is an index or an alias.
    Task<MetadataPointer> create_if_missing(std::string name);
    // Adds `update`, the new fields that a shard has found in documents, to the index's mapping. A field that exists by
    // now stays as it is. Returns a definition that has them all. Throws 400 for
    // a limit, and 404 if the index was deleted, even if another one now has its name.
    Task<IndexPointer> update_mapping(IndexPointer index, Json update);
    // Applies `edit` atomically, then removes or re-places the shards of the indices that it deleted or changed.
    // Like every change, it throws 400 for a definition that needs a higher feature level (later_features.h).
    Task<MetadataPointer> change(Edit edit);

    // The members that may hold shard data, whether they are up or not. 0 if this node does not know them yet.
    Task<size_t> count_data_nodes();
    // The version that new indices get: the latest that the cluster's feature level allows.
    Task<AnalysisVersion> analysis_version();

 private:
    struct Parts;
    const std::unique_ptr<Parts> parts_;
};

}  // namespace sandstore::search
