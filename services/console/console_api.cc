#include "services/console/console_api.h"

#include "actors/keyspace/keys_as_rows.h"
#include "runtime/text/percent.h"
#include "services/console/handlers.h"
#include "services/console/request_memory.h"
#include "services/http/route_table.h"

namespace sandstore::console {
namespace {

struct Route {
    std::string_view methods;
    std::string_view paths;
    Task<> (*run)(Call& call);
    Area area = Area::kNone;
    std::string_view parameters = {};  // "*": another front end checks the query, the headers and the body.
    bool has_body = false;
};

constexpr Route kRoutes[] = {
    {"GET", "/api/me", get_me},
    {"POST", "/api/policy-check", check_policy, Area::kNone, "", true},
    {"POST", "/api/shares", create_share, Area::kNone, "", true},
    {"GET", "/api/shared/{}", get_shared, Area::kNone, "*"},
    {"GET", "/api/buckets", list_buckets, Area::kBuckets, "after limit prefix"},
    {"GET PUT POST DELETE", "/api/buckets/{}", forward_bucket, Area::kBuckets, "*"},
    {"GET PUT POST DELETE", "/api/buckets/{}/object", forward_object, Area::kBuckets, "*"},
    {"PUT", "/api/feeds", forward_feeds, Area::kBuckets, "", true},
    {"GET", "/api/mounts", list_mounts, Area::kFiles, "after"},
    {"DELETE", "/api/mounts/{}", evict_mount, Area::kFiles},
    {"DELETE", "/api/files", delete_file, Area::kFiles, "path recursive trash_s"},
    {"GET", "/api/files/list", list_files, Area::kFiles, "path after limit"},
    {"GET", "/api/files/stat", stat_file, Area::kFiles, "path"},
    {"GET", "/api/files/content", download_file, Area::kFiles, "path inline"},
    {"PUT", "/api/files/content", upload_file, Area::kFiles, "path parents", true},
    {"POST", "/api/files/mkdir", make_directory, Area::kFiles, "path parents"},
    {"POST", "/api/files/rename", rename_file, Area::kFiles, "path to replace"},
    {"POST", "/api/files/attributes", set_file_attributes, Area::kFiles, "path uid gid mode expected"},
    {"GET", "/api/files/trash", list_trash, Area::kFiles, "path after limit"},
    {"GET", "/api/files/snapshots", list_snapshots, Area::kFiles, "path after limit"},
    {"POST", "/api/files/snapshots", create_snapshot, Area::kFiles, "path name"},
    {"DELETE", "/api/files/snapshots", delete_snapshot, Area::kFiles, "path name"},
    {"POST", "/api/files/restore", restore_file, Area::kFiles, "path to replace"},
    {"GET", "/api/tables", list_tables, Area::kTables, "after limit"},
    {"PUT", "/api/tables/{}", create_table, Area::kTables},
    {"DELETE", "/api/tables/{}", delete_table, Area::kTables},
    {"GET", "/api/tables/{}/rows", scan_rows, Area::kTables, "prefix cursor limit"},
    {"GET", "/api/tables/{}/row", get_row, Area::kTables, "key"},
    {"PUT", "/api/tables/{}/row", change_row, Area::kTables, "key version", true},
    {"DELETE", "/api/tables/{}/row", change_row, Area::kTables, "key version"},
    {"GET", "/api/tables/{}/watch", watch_rows, Area::kTables, "prefix cursor wait_s"},
    {"GET PUT POST DELETE", "/api/search/*", forward_search, Area::kSearch, "*"},
};

const Route& find_route(Call& call) {
    static const RouteTable<Route> kTable(kRoutes);
    const auto match = kTable.match(call.only_reads() ? std::string_view("GET") : call.method(), call.path);
    call.name = match.value;
    if (percent_decode(call.name, false) == keyspace::kKeysTable) call.name = keyspace::kKeysTable;
    if (match.route != nullptr) return *match.route;
    if (match.allowed.empty()) fail(kNotFound, "no such endpoint: see /openapi.json");
    fail(s3::kMethodNotAllowed, "method not allowed; use " + match.allowed, "",
         str_cat("Allow: ", match.allowed, "\r\n"));
}

// What a client adds to restrict a change must not be ignored.
void check_request(const Route& route, Call& call) {
    call.parse_query();
    for (const auto& [key, value] : call.query) {
        if (!s3::is_among(route.parameters, key))
            fail(cluster::kInvalidArgument, "unknown parameter " + displayed(key));
    }
    if (call.only_reads()) return;
    for (const auto& [name, value] : call.exchange.head().headers) {
        if (route.run == upload_file && (name == "if-match" || (name == "if-none-match" && value == "*"))) continue;
        if (name.starts_with("if-") || name == "content-range" || name == "content-encoding")
            fail(cluster::kInvalidArgument,
                 str_cat("this request does not support the header ", name, "; nothing was changed"));
    }
}

}  // namespace

Task<> ConsoleApi::dispatch(Call& call) {
    constexpr size_t kIgnoredBodyBytesMax = 1024;
    call.check_origin();
    const Route& route = find_route(call);
    if (route.run == get_shared) co_return co_await get_shared(call);
    co_await call.authenticate();
    const Account* account = call.account();
    call.take_slot(account == nullptr ? call.guest.source : account->principal);
    call.demand_area(route.area);
    if (route.parameters != "*") {
        check_request(route, call);
        std::string body;
        if (!route.has_body) body = co_await call.read_body(kIgnoredBodyBytesMax);
        if (body.find_first_not_of("{} \r\n") != std::string::npos)
            fail(cluster::kInvalidArgument, "this request takes no body");
    }
    co_await reserve_request_memory(call, route.paths);
    co_await route.run(call);
}

Task<> ConsoleApi::serve(HttpExchange& exchange) {
    Call call(*this, exchange);
    std::string headers;
    try {
        co_await dispatch(call);
    } catch (const cluster::Error& error) {
        call.note_failure(error);
        call.code = error.code.http;
        call.result = Json::objectValue;
        call.result["error"] = displayed(error.what());
        call.result["code"] = std::string(error.code.name);
        headers = error.headers;
    }
    if (!exchange.is_answered()) co_await call.respond(std::move(headers));
}

}  // namespace sandstore::console
