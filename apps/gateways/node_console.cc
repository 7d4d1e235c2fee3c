#include "apps/gateways/node_console.h"

#include <gflags/gflags.h>

#include <algorithm>

#include "net/http/browsers.h"
#include "runtime/event_runtime.h"
#include "services/console/console_api.h"
#include "services/status/http_server.h"

DEFINE_bool(http_data_api, true, "serve buckets, files, tables and search on the HTTP port, for the web console");

namespace sandstore {
namespace {

constexpr size_t kConsoleConnectionsMax = 512;

bool http_listens_wider(const NodeOptions& options) {
    const std::string_view native = host_name_in(options.listen);
    return !native.empty() && native != "0.0.0.0" && native != "[::]" && native != host_name_in(options.http_listen);
}

// The status server has accepted the connection for one request, and a browser would reuse it for other paths.
HttpDoor::Options console_door_options(const DescriptorPlan& descriptors) {
    return {.connections_max = std::clamp<size_t>(descriptors.connections / 4, 2, kConsoleConnectionsMax),
            .headers = console::kResponseHeaders,
            .keep_alive = false};
}

std::shared_ptr<WebSessions> root_key_sessions(const NodeDoors& node, const s3::GatewayOptions& options) {
    WebSessions::Options signing{options.console_key, {options.root.value()}};
    return std::make_shared<WebSessions>(node.runtime.base(), node.runtime.dispatcher(), std::move(signing));
}

struct ConsoleService {
    ConsoleService(const NodeDoors& node, s3::Gateway& gateway, console::Options options)
        : api(gateway, std::move(options)),
          door(node.runtime.base(), node.runtime.dispatcher(), console_door_options(node.descriptors),
               std::bind_front(&console::ConsoleApi::serve, &api)) {}

    console::ConsoleApi api;
    HttpDoor door;
};

}  // namespace

std::shared_ptr<void> open_console(const NodeDoors& node, s3::Gateway& gateway, ExchangeHandler search,
                                   std::function<void()> on_bucket_change) {
    const bool has_only_root_key = !node.keeper && gateway.options().root;
    console::Options options{.sessions = has_only_root_key ? root_key_sessions(node, gateway.options()) : node.sessions,
                             .hosts = node.http.hosts(),
                             .search = std::move(search),
                             .on_bucket_change = std::move(on_bucket_change),
                             .serves_data = FLAGS_http_data_api,
                             .listens_wider = http_listens_wider(node.options),
                             .has_search_port = !node.options.search_listen.empty(),
                             .open_to_all = node.options.open_to_all};
    auto service = std::make_shared<ConsoleService>(node, gateway, std::move(options));
    const auto adopt = std::bind_front(&HttpDoor::adopt, &service->door);
    node.http.hand_over("/api/", adopt);
    if (has_only_root_key) node.http.hand_over("/session", adopt);
    return service;
}

}  // namespace sandstore
