#include "apps/gateways/node_console.h"

#include <gflags/gflags.h>

#include <algorithm>

#include "net/http/browsers.h"
#include "services/console/console_api.h"
#include "services/status/http_server.h"

DEFINE_bool(http_data_api, true, "serve buckets, files, tables and search on the HTTP port, for the web console");

namespace sandstore {
namespace {

constexpr size_t kConsoleRequestsMax = 512;

bool http_listens_wider(const NodeOptions& options) {
    const std::string_view native = host_name_in(options.listen);
    return !native.empty() && native != "0.0.0.0" && native != "[::]" && native != host_name_in(options.http_listen);
}

}  // namespace

std::shared_ptr<void> open_console(const NodeDoors& node, s3::Gateway& gateway, std::shared_ptr<WebSessions> sessions,
                                   ExchangeHandler search, std::function<void()> on_bucket_change) {
    console::Options options{.sessions = std::move(sessions),
                             .hosts = node.http.hosts(),
                             .search = std::move(search),
                             .on_bucket_change = std::move(on_bucket_change),
                             .serves_data = FLAGS_http_data_api,
                             .listens_wider = http_listens_wider(node.options),
                             .has_search_port = !node.options.search_listen.empty()};
    auto api = std::make_shared<console::ConsoleApi>(gateway, std::move(options));
    node.http.mount({.prefix = "/api/",
                     .headers = console::kResponseHeaders,
                     .quota = {std::clamp<size_t>(node.descriptors.connections / 4, 2, kConsoleRequestsMax)},
                     .handler = std::bind_front(&console::ConsoleApi::serve, api.get())});
    return api;
}

}  // namespace sandstore
