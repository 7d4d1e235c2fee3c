#include "services/etcd/gateway.h"

#include <algorithm>

#include "runtime/text.h"
#include "services/etcd/call.h"
#include "services/etcd/operations.h"

namespace sandstore::etcd {
namespace {

constexpr int kMethodNotAllowed = 405;
constexpr size_t kPathBytesShown = 100;

struct Route {
    std::string_view path;  // Without the version prefix. With a leading slash: a whole path, for GET.
    std::string_view name;  // In metrics and the audit log.
    Access access;
    Task<> (*run)(Call&);
};

constexpr Route kRoutes[] = {
    {"kv/range", "Range", Access::kRead, range},
    {"kv/put", "Put", Access::kWrite, put},
    {"kv/deleterange", "DeleteRange", Access::kWrite, delete_range},
    {"kv/txn", "Txn", Access::kReadOrWrite, txn},
    {"kv/compaction", "Compact", Access::kWrite, compact},
    {"watch", "Watch", Access::kRead, watch},
    {"lease/grant", "LeaseGrant", Access::kWrite, lease_grant},
    {"lease/keepalive", "LeaseKeepAlive", Access::kWrite, lease_keep_alive},
    {"lease/revoke", "LeaseRevoke", Access::kWrite, lease_revoke},
    {"kv/lease/revoke", "LeaseRevoke", Access::kWrite, lease_revoke},
    {"lease/timetolive", "LeaseTimeToLive", Access::kRead, lease_time_to_live},
    {"kv/lease/timetolive", "LeaseTimeToLive", Access::kRead, lease_time_to_live},
    {"lease/leases", "LeaseLeases", Access::kRead, lease_list},
    {"kv/lease/leases", "LeaseLeases", Access::kRead, lease_list},
    {"maintenance/status", "Status", Access::kReadOrWrite, status},
    {"cluster/member/list", "MemberList", Access::kPublic, member_list},  // Patroni calls it before it authenticates.
    {"auth/authenticate", "Authenticate", Access::kPublic, authenticate},
    {"/version", "Version", Access::kPublic, version},
    {"/health", "Health", Access::kPublic, health},
};

// Parts of etcd's API, by the start of their paths, and what Sandstore has in their place.
constexpr std::pair<std::string_view, std::string_view> kUnsupported[] = {
    {"auth/", "manage users and permissions with `sandstore user`, `sandstore key` and `sandstore policy`"},
    {"cluster/", "change the members with `sandstore cluster`"},
    {"maintenance/", "use `sandstore status`, `sandstore cluster` and `sandstore backup`"},
    {"lock/", "build locks from transactions and leases, as etcd3gw does"},
    {"election/", "build elections from transactions, leases and watches"},
};

[[noreturn]] void fail_for_path(std::string_view whole, std::string_view path) {
    std::string shown(whole.substr(0, kPathBytesShown));
    std::ranges::replace_if(
        shown, [](char letter) { return letter < ' ' || letter > '~'; }, '?');
    for (const auto& [prefix, instead] : kUnsupported) {
        if (path.starts_with(prefix)) fail(Code::kUnimplemented, str_cat(shown, " is not supported: ", instead));
    }
    fail(Code::kNotFound, str_cat(shown, " is not found: this port serves only etcd's v3 JSON gateway, under /v3/"));
}

const Route& route_of(const RequestHead& head) {
    const std::string_view whole = std::string_view(head.target).substr(0, head.target.find('?'));
    std::string_view path = whole;
    for (const std::string_view prefix : {"/v3/", "/v3beta/", "/v3alpha/"}) {
        if (whole.starts_with(prefix)) path.remove_prefix(prefix.size());
    }
    const Route* route = std::ranges::find(kRoutes, path, &Route::path);
    if (route == std::end(kRoutes)) fail_for_path(whole, path);
    const bool is_get = path.starts_with('/');
    if (is_get ? head.method != "GET" && head.method != "HEAD" : head.method != "POST") {
        Error error(Code::kUnimplemented, str_cat("method not allowed: use ", is_get ? "GET" : "POST"));
        error.http_status = kMethodNotAllowed;
        throw Error(error);
    }
    return *route;
}

// The gateway has no pages of its own. A browser adds Origin to every POST, even to the page's own origin, so this also
// stops a page whose DNS name was pointed at the node.
void refuse_browsers(const RequestHead& head) {
    const std::string_view site = value_in(head.headers, "sec-fetch-site");
    if (head.headers.contains("origin") || (!site.empty() && site != "none")) {
        fail(Code::kPermissionDenied, kPermissionDenied, "requests from web pages are not accepted");
    }
}

Task<> dispatch(Call& call) {
    if (call.shared.options.needs_tls && !call.exchange.is_secure()) {
        fail(Code::kInvalidArgument, "this port accepts only HTTPS (--tls=required)");
    }
    refuse_browsers(call.exchange.head());
    const Route& route = route_of(call.exchange.head());
    call.operation = route.name;
    co_await call.admit(route.access);
    co_await call.read_body();
    co_await route.run(call);
}

}  // namespace

Shared::Shared(event_base* loop, s3::Router& router, GatewayOptions settings)
    : base(loop),
      options(std::move(settings)),
      dispatcher(router.world().dispatcher),
      keyspace(router),
      watches(keyspace),
      members(router.world()),
      watch_streams_gauge(
          dispatcher.metrics().gauge("sandstore_etcd_api_watch_streams", "Open watch streams of the etcd gateway.")) {}

Task<> Gateway::serve(HttpExchange& exchange) {
    const uint64_t since_us = shared_.dispatcher.now_us();
    Call call(shared_, exchange, ++requests_);
    std::optional<Error> failure;
    try {
        co_await dispatch(call);
    } catch (const Error& error) {
        failure = error;
    }
    if (failure) co_await call.refuse(*failure);
    if (call.operation == "Watch" && call.http_status() == Call::kOk) co_return;  // Its duration is no latency.
    Histogram*& durations = durations_[{call.operation, call.http_status()}];
    if (durations == nullptr) {
        durations = &shared_.dispatcher.metrics().histogram(
            "sandstore_etcd_api_request_duration_seconds", "Latency of requests to the etcd gateway, except watches.",
            {{"op", std::string(call.operation)}, {"code", str_cat(call.http_status())}});
    }
    durations->observe_us(shared_.dispatcher.now_us() - since_us);
}

}  // namespace sandstore::etcd
