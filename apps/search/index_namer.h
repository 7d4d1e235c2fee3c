// Gives the indices in a node's HTTP status and health checks their names (services/status/index_names.h).
//
// It reads the catalog only when a status mentions an index. A status is delayed only for an index that is not known
// yet, for at most a second, and the node's own readiness never. Until then the index keeps its UUID.
#pragma once

#include <list>
#include <memory>
#include <optional>

#include "services/search/catalog/catalog_mirror.h"
#include "services/status/http_server.h"
#include "services/status/index_names.h"

namespace sandstore::search {

class WorkerPool;

class IndexNamer {
 public:
    // Takes part in the requests of `http` for as long as it lives. `http` and `router` must outlive it.
    static std::shared_ptr<IndexNamer> attach(HttpServer& http, cluster::Router& router,
                                              std::shared_ptr<WorkerPool> pool);

    IndexNamer(cluster::Router& router, std::shared_ptr<WorkerPool> pool);

 private:
    void on_status(pb::ClusterStatus status, bool may_wait, StatusDone done);
    Task<> answer(pb::ClusterStatus status, bool may_wait, StatusDone done);
    Task<> refresh();

    cluster::Router& router_;
    const std::shared_ptr<WorkerPool> pool_;
    Catalog::Options options_;
    CatalogMirror mirror_{router_, options_};
    CatalogPointer catalog_;  // From which `names_` was made.
    IndexNames names_;
    std::optional<Task<>> refresh_;
    std::list<Task<>> answers_;  // The HttpServer's quotas bound them.
};

}  // namespace sandstore::search
