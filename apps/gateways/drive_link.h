// The node's end of its link to the supervisor of `sandstore server` (apps/minio/drive_supervisor.h).
//
// Out  {"ready", "hung", "drained"}       the heartbeat, with
//      {"removed", "news", "news_index"}  what the node knows of the members (drive_membership.h)
// In   {"offline": {DIRECTORY: REASON}}   for health
//      {"drain": true}                    finish the requests in progress, and accept no more
#pragma once

#include <json/value.h>

#include <cstdint>
#include <functional>
#include <optional>

#include "runtime/task.h"

namespace sandstore {

class HttpServer;

namespace cluster {
class Router;
}

// Neither waits. A message that does not fit into the socket is dropped.
void send_drive_message(int link, const Json::Value& message);
std::optional<Json::Value> receive_drive_message(int link);

// Waits, at most until `until_us`, for the log to have this node's --host and MinioMode::tolerate, which it records.
// Tables that are created earlier begin with fewer replicas than the server promises. While the cluster is being
// created, it waits for all its drives, however long that takes.
Task<> settle_tolerance(cluster::Router& router, uint64_t until_us);

// Serves MinioMode::supervisor until the task is destroyed.
Task<> keep_drive_link(cluster::Router& router, HttpServer& http, std::function<bool()> is_starting);

}  // namespace sandstore
