// The OpenSearch-compatible REST API on one node. Every request takes the same steps, in serve():
//
//   origin and TLS -> authenticate -> route -> authorize and rate-limit -> parameters and content type -> the handler
//
// The gateway keeps no state of its own: the catalog and the shards do. It runs on the loop beside the actors, because
// it sees secrets and an actor's messages may be recorded.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "services/cluster/service_errors.h"
#include "services/search/catalog/catalog.h"
#include "services/search/core/call.h"
#include "services/search/core/route_table.h"

namespace sandstore {
class Histogram;
}

namespace sandstore::search {

struct GatewayOptions {
    std::shared_ptr<Gatekeeper> keeper;  // Null: the cluster has no authentication.
    bool needs_tls = false;
    std::vector<std::string> hosts;  // The DNS names by which a browser may reach this node (net/http/browsers.h).
    uint64_t buffered_bytes_max = 0;
};

// The HttpDoor that calls it must be destroyed first, and the store last.
class Gateway {
 public:
    Gateway(s3::ObjectStore& store, std::shared_ptr<WorkerPool> pool, GatewayOptions options);

    Task<> serve(HttpExchange& exchange);

    // For the parts of the API that are built on this folder. `routes` must outlive the gateway.
    void add_routes(std::span<const Route> routes);
    Shared& shared() { return shared_; }

 private:
    void refuse_browsers(const Call& call) const;
    Task<> dispatch(Call& call);
    static Task<> answer_without_route(Call& call, const std::string& allowed);
    void observe(const Call& call);

    const GatewayOptions options_;
    const std::shared_ptr<WorkerPool> pool_;
    Catalog catalog_;
    ShardClient shards_;
    Shared shared_;
    RouteTable<Route> routes_;
    uint64_t requests_ = 0;
    cluster::ServiceErrors errors_{"search"};
    std::map<std::pair<std::string_view, int>, Histogram*> durations_;  // By operation and HTTP status.
};

}  // namespace sandstore::search
