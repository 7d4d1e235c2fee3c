// Keeps the shard tables in step with the catalog, although the two cannot change atomically and a node may die at any
// point. The intent is stored in the catalog first, and every node periodically finishes the intents that it finds.
//
// An index becomes visible only after all its shard tables were created, so it has no documents while it is in
// CatalogState::creating, and no table is created for it afterwards. A table is removed only for a stored ShardTask.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "services/search/catalog/catalog_writer.h"

namespace sandstore::search {

class IndexLifecycle {
 public:
    // Starts the periodic repair. The arguments must outlive this.
    IndexLifecycle(cluster::Router& router, CatalogMirror& mirror, CatalogWriter& writer, uint64_t repair_interval_us);

    // Creates the tables of an index that is being created, and makes it visible. If the cluster refuses a table, or
    // the index no longer fits with the others, it abandons the index and throws.
    Task<CatalogPointer> finish_creation(IndexPointer index);

    // Adds the tasks for the indices that an edit has deleted, or whose placement it has changed.
    static void add_tasks(const Metadata& before, CatalogState* draft);
    // Runs the tasks of `state` that this node has not seen yet. It throws nothing: the repair retries them.
    Task<> run_new_tasks(CatalogPointer state);

 private:
    struct SeenTask {
        ShardTask task;
        uint64_t since_us = 0;
    };

    Task<> await_former_shards(CatalogPointer state, std::string name);
    Task<> keep_repairing(uint64_t interval_us);
    Task<> repair();
    Task<> check_tasks();
    bool note_task(const std::string& uuid, const ShardTask& task);  // Returns whether it is new.

    cluster::Router& router_;
    CatalogMirror& mirror_;
    CatalogWriter& writer_;
    std::map<std::string, SeenTask> seen_;  // By the index's UUID.
    std::optional<Task<>> repairer_;
};

}  // namespace sandstore::search
