#include "services/search/gateway.h"

#include "net/http/browsers.h"
#include "net/http_stream/http_door.h"
#include "runtime/metrics.h"
#include "search/base/json_memory.h"
#include "services/http/known_operations.h"
#include "services/objects/object_store.h"
#include "services/search/admin/routes.h"
#include "services/search/routes.h"
#include "services/shards/worker_pool.h"

namespace sandstore::search {
namespace {

Task<> run_catalog_job(WorkerPool* pool, std::function<void()> job) {
    const auto run = [&job] {
        const JsonMemory memory(JsonMemory::Work::kCommitted);
        job();
        return true;
    };
    co_await pool->run(run);
}

Task<IndexPointer> add_dynamic_fields(Catalog* catalog, WorkerPool* pool, IndexPointer index, std::string mapping) {
    const auto parse = [&mapping] { return Json::parse(mapping); };
    Json update = co_await pool->run(parse);
    co_return co_await catalog->update_mapping(std::move(index), std::move(update));
}

Catalog::Options catalog_options(WorkerPool* pool) {
    Catalog::Options options;
    options.run_job = std::bind_front(run_catalog_job, pool);
    return options;
}

}  // namespace

Gateway::Gateway(s3::ObjectStore& store, std::shared_ptr<WorkerPool> pool, GatewayOptions options)
    : options_(std::move(options)),
      pool_(std::move(pool)),
      catalog_(store.router(), catalog_options(pool_.get())),
      shards_(store.router(), std::bind_front(add_dynamic_fields, &catalog_, pool_.get())),
      shared_{store.router(), store, catalog_, shards_, *pool_, options_.keeper.get(), options_.buffered_bytes_max} {
    add_routes(document_routes());
    add_routes(search_routes());
    add_routes(script_routes());
    add_routes(cat_count_routes());
    add_routes(admin_routes());
}

void Gateway::add_routes(std::span<const Route> routes) {
    routes_.add(routes);
    for (const Route& route : routes) known_operations().emplace(route.name);
}

// The API has no pages of its own, so a browser may only open a URL that its user has typed. Over plain HTTP browsers
// send neither Origin nor Sec-Fetch-Site with a GET, so there the Host header is what shows DNS rebinding.
void Gateway::refuse_browsers(const Call& call) const {
    const std::string_view site = call.header("sec-fetch-site");
    if (call.exchange_->head().headers.contains("origin") || (!site.empty() && site != "none"))
        fail(403, "security_exception", "requests from web pages are not accepted");
    if (!is_browser_agent(call.header("user-agent"))) return;
    if (!call.header("referer").empty()) fail(403, "security_exception", "requests from web pages are not accepted");
    if (!call.exchange_->is_secure() && !is_own_host(call.header("host"), options_.hosts)) {
        fail(403, "security_exception", "browsers may not use the host name [", call.header("host"),
             "]; add it to --http-hosts");
    }
}

Task<> Gateway::dispatch(Call& call) {
    if (options_.needs_tls && !call.exchange_->is_secure())
        fail(403, "security_exception", "this port accepts only HTTPS (--tls=required)");
    if (call.exchange_->console_caller() == nullptr) refuse_browsers(call);
    call.parse_target();
    co_await call.authenticate();
    FoundRoute match = find_route(routes_, call.method(), call.segments_);
    if (match.route == nullptr) co_return co_await answer_without_route(call, match.allowed);
    co_await call.admit(*match.route, std::move(match.path_values));
    const std::optional<std::string> unacceptable = co_await call.open_body();
    if (unacceptable) co_return co_await call.refuse_plainly(406, *unacceptable);
    co_await match.route->run(call);
}

Task<> Gateway::answer_without_route(Call& call, const std::string& allowed) {
    const std::string request = str_cat("uri [", call.path(), "] and method [", call.method(), "]");
    if (allowed.empty()) return call.refuse_plainly(400, str_cat("no handler found for ", request));
    std::string header = allowed;
    std::erase(header, ' ');
    call.add_header("Allow", header);
    if (call.method() == "OPTIONS") return call.respond_text("");
    return call.refuse_plainly(405, str_cat("Incorrect HTTP method for ", request, ", allowed: [", allowed, "]"));
}

Task<> Gateway::serve(HttpExchange& exchange) {
    Call call(shared_, exchange, ++requests_);
    std::optional<Error> failure;
    try {
        co_await dispatch(call);
    } catch (const std::bad_alloc&) {
        failure.emplace(429, "circuit_breaking_exception", "the node is out of memory");
    } catch (const std::exception&) {
        failure = current_error();
    }
    // The last known catalog may lack an index that exists.
    if (failure && failure->type == "index_not_found_exception" && shared_.catalog.stale_read_us() > call.since_us_)
        failure.emplace(503, "cluster_manager_not_discovered_exception", "this node cannot read the list of indices");
    if (failure && !exchange.is_answered()) co_await call.refuse(*failure);
    observe(call);
}

void Gateway::observe(const Call& call) {
    const std::string_view operation = call.route_ == nullptr ? "Unknown" : call.route_->name;
    errors_.note(operation, call.status_, shared_.router.world().dispatcher);
    Histogram*& durations = durations_[{operation, call.status_}];
    if (durations == nullptr) {
        durations = &shared_.router.world().dispatcher.metrics().histogram(
            "sandstore_search_request_duration_seconds", "Latency of requests to the search API.",
            {{"op", std::string(operation)}, {"code", str_cat(call.status_)}});
    }
    durations->observe_us(shared_.router.now_us() - call.since_us_);
}

}  // namespace sandstore::search
