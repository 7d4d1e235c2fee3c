#include "services/console/console_api.h"

#include "services/console/handlers.h"
#include "services/console/request_memory.h"

namespace sandstore::console {
namespace {

struct Route {
    std::string_view methods;
    std::string_view path;  // {} stands for one segment, and a final * for the rest.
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
    {"DELETE", "/api/files", delete_file, Area::kFiles, "path recursive trash_s"},
    {"GET", "/api/files/list", list_files, Area::kFiles, "path after limit"},
    {"GET", "/api/files/stat", stat_file, Area::kFiles, "path"},
    {"GET", "/api/files/content", download_file, Area::kFiles, "path inline"},
    {"PUT", "/api/files/content", upload_file, Area::kFiles, "path parents", true},
    {"POST", "/api/files/mkdir", make_directory, Area::kFiles, "path parents"},
    {"POST", "/api/files/rename", rename_file, Area::kFiles, "path to replace"},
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

// Returns the part of the path that {} or * matches, or nothing if the path does not match the pattern.
std::optional<std::string_view> match_path(std::string_view pattern, std::string_view path) {
    const size_t at = std::min(pattern.find_first_of("{*"), pattern.size());
    if (!path.starts_with(pattern.substr(0, at))) return std::nullopt;
    const std::string_view rest = path.substr(at);
    if (pattern.ends_with('*') || (at == pattern.size() && rest.empty())) return rest;
    const std::string_view name = rest.substr(0, rest.find('/'));
    if (at == pattern.size() || name.empty() || rest.substr(name.size()) != pattern.substr(at + 2)) return std::nullopt;
    return name;
}

const Route& find_route(Call& call) {
    const std::string_view method = call.only_reads() ? std::string_view("GET") : call.method();
    std::string allowed;
    for (const Route& route : kRoutes) {
        const std::optional<std::string_view> name = match_path(route.path, call.path);
        if (!name) continue;
        call.name = *name;
        if (s3::is_among(route.methods, method)) return route;
        for (const std::string_view other : s3::list_in(route.methods, " "))
            str_append(&allowed, allowed.empty() ? "" : ", ", other);
    }
    if (allowed.empty()) fail(kNotFound, "no such endpoint: see /openapi.json");
    fail(s3::kMethodNotAllowed, "method not allowed; use " + allowed, "", str_cat("Allow: ", allowed, "\r\n"));
}

// What a client adds to restrict a change must not be ignored.
void check_request(const Route& route, Call& call) {
    call.parse_query();
    for (const auto& [key, value] : call.query) {
        if (!s3::is_among(route.parameters, key)) fail(s3::kInvalidArgument, "unknown parameter " + displayed(key));
    }
    if (call.only_reads()) return;
    for (const auto& [name, value] : call.exchange.head().headers) {
        if (route.run == upload_file && name == "if-none-match" && value == "*") continue;
        if (name.starts_with("if-") || name == "content-range" || name == "content-encoding")
            fail(s3::kInvalidArgument,
                 str_cat("this request does not support the header ", name, "; nothing was changed"));
    }
}

}  // namespace

Task<> ConsoleApi::dispatch(Call& call) {
    constexpr size_t kIgnoredBodyBytesMax = 1024;
    call.check_origin();
    if (call.path == "/session") co_return co_await serve_root_session(call);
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
            fail(s3::kInvalidArgument, "this request takes no body");
    }
    co_await reserve_request_memory(call, route.path);
    co_await route.run(call);
}

Task<> ConsoleApi::serve(HttpExchange& exchange) {
    Call call(*this, exchange);
    std::string headers;
    try {
        co_await dispatch(call);
    } catch (const s3::Error& error) {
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
