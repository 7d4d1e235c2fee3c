// What the node of a drive does so that its host can grow and shrink (apps/minio/drive_supervisor.h).
#pragma once

#include <json/value.h>

#include <cstdint>
#include <string_view>

#include "messages/cluster.pb.h"
#include "runtime/task.h"

namespace sandstore {

class HttpExchange;

namespace cluster {
class Router;
}

inline constexpr std::string_view kHostGreetingPath = "/minio/sandstore/host";  // See apps/minio/host_greeting.h.
inline constexpr int kGreetingRefused = 403;
inline constexpr size_t kGreetingBytesMax = 1024;  // Of the request's body.

// Returns {"members": [{"id", "address", "host"}], "removed": [ID], "forming"}, or null unless the node is
// ready and its configuration is committed.
Json::Value cluster_news(cluster::Router& router, const pb::NodeStatus& self);

// Responds through MinioMode::answer_greeting.
Task<> serve_host_greeting(cluster::Router& router, HttpExchange& exchange);

// Takes the next step, if one is due, that a server needs after it has grown: raises the feature level for its --host,
// and records the address at which other hosts reach this node.
Task<> follow_growth(cluster::Router& router, pb::NodeStatus self);

// Release 0.6 has set a fixed erasure coding scheme on the root directory. With MinioMode::outgrown_drives this lets it
// follow the members, unless the operator has chosen another. Call it once the node is ready.
Task<> drop_outgrown_coding(cluster::Router& router);

// While a cluster is being created (MinioMode::forming), it stores less than it promises. These wait for all its
// drives to be members, and then for a while for the votes to spread over them.
Task<> await_founding_drives(cluster::Router& router);
Task<> await_founding_votes(cluster::Router& router);

}  // namespace sandstore
