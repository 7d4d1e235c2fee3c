#include "services/etcd/gateway.h"

#include <algorithm>

#include "runtime/text.h"
#include "services/etcd/grpc_call.h"
#include "services/etcd/json_call.h"
#include "services/etcd/operations.h"
#include "services/http/known_operations.h"
#include "services/http/route_table.h"

namespace sandstore::etcd {
namespace {

constexpr int kMethodNotAllowed = 405;
constexpr int kPreconditionFailed = 412;
constexpr size_t kPathBytesShown = 100;

struct Route {
    std::string_view methods;
    std::string_view paths;
    std::string_view name;  // In metrics and the audit log.
    Access access;
    Task<> (*run)(Call&);
    std::string_view service = {};  // Its gRPC method is /PACKAGE.SERVICE/NAME.
    std::string_view package = "etcdserverpb";

    bool takes_stream() const { return run == watch || run == lease_keep_alive; }
};

// Without the prefix that names the version.
constexpr Route kRoutes[] = {
    {"POST", "/kv/range", "Range", Access::kRead, range, "KV"},
    {"POST", "/kv/put", "Put", Access::kWrite, put, "KV"},
    {"POST", "/kv/deleterange", "DeleteRange", Access::kWrite, delete_range, "KV"},
    {"POST", "/kv/txn", "Txn", Access::kReadOrWrite, txn, "KV"},
    {"POST", "/kv/compaction", "Compact", Access::kWrite, compact, "KV"},
    {"POST", "/watch", "Watch", Access::kRead, watch, "Watch"},
    {"POST", "/lease/grant", "LeaseGrant", Access::kWrite, lease_grant, "Lease"},
    {"POST", "/lease/keepalive", "LeaseKeepAlive", Access::kWrite, lease_keep_alive, "Lease"},
    {"POST", "/lease/revoke /kv/lease/revoke", "LeaseRevoke", Access::kWrite, lease_revoke, "Lease"},
    {"POST", "/lease/timetolive /kv/lease/timetolive", "LeaseTimeToLive", Access::kRead, lease_time_to_live, "Lease"},
    {"POST", "/lease/leases /kv/lease/leases", "LeaseLeases", Access::kRead, lease_list, "Lease"},
    {"POST", "/maintenance/status", "Status", Access::kReadOrWrite, status, "Maintenance"},
    {"POST", "/maintenance/alarm", "Alarm", Access::kReadOrWrite, alarms, "Maintenance"},
    {"POST", "/maintenance/defragment", "Defragment", Access::kWrite, defragment, "Maintenance"},
    {"POST", "/maintenance/transfer-leadership", "MoveLeader", Access::kReadOrWrite, move_leader, "Maintenance"},
    {"POST", "/lock/lock", "Lock", Access::kWrite, lock, "Lock", "v3lockpb"},
    {"POST", "/lock/unlock", "Unlock", Access::kWrite, unlock, "Lock", "v3lockpb"},
    {"POST", "/election/campaign", "Campaign", Access::kWrite, campaign, "Election", "v3electionpb"},
    {"POST", "/election/proclaim", "Proclaim", Access::kWrite, proclaim, "Election", "v3electionpb"},
    {"POST", "/election/resign", "Resign", Access::kWrite, resign, "Election", "v3electionpb"},
    {"POST", "/election/leader", "Leader", Access::kRead, election_leader, "Election", "v3electionpb"},
    {"POST", "/election/observe", "Observe", Access::kRead, observe, "Election", "v3electionpb"},
    {"POST", "/auth/status", "AuthStatus", Access::kPublic, auth_status, "Auth"},
    // Patroni calls it before it logs in.
    {"POST", "/cluster/member/list", "MemberList", Access::kPublic, member_list, "Cluster"},
    {"POST", "/auth/authenticate", "Authenticate", Access::kPublic, authenticate, "Auth"},
};
constexpr Route kUnversionedRoutes[] = {
    {"GET HEAD", "/version", "Version", Access::kPublic, version},
    {"GET HEAD", "/health /readyz", "Health", Access::kPublic, health},
    {"GET HEAD", "/livez", "Live", Access::kPublic, liveness},
};
constexpr Route kGrpcHealthRoutes[] = {
    {"POST", "/grpc.health.v1.Health/Check", "Health", Access::kPublic, health_check},
    {"POST", "/grpc.health.v1.Health/Watch", "HealthWatch", Access::kPublic, health_watch},
};

// Parts of etcd's API, by the start of their paths, and what Sandstore has in their place. The first match counts.
constexpr struct {
    std::string_view json;
    std::string_view grpc;
    std::string_view instead;
} kUnsupported[] = {
    {"/auth/user/", "/etcdserverpb.Auth/User", "manage users with `sandstore user` and `sandstore key`"},
    {"/auth/role/", "/etcdserverpb.Auth/Role", "manage permissions with `sandstore policy`"},
    {"/auth/", "/etcdserverpb.Auth/", "`sandstore node --cluster-key-file` turns authentication on"},
    {"/cluster/", "/etcdserverpb.Cluster/", "change the members with `sandstore cluster`"},
    {"/maintenance/snapshot", "/etcdserverpb.Maintenance/Snapshot", "save the keys with `sandstore backup create`"},
    {"/maintenance/hash", "/etcdserverpb.Maintenance/Hash", "check the replicas with `sandstore fsck`"},
    {"/maintenance/", "/etcdserverpb.Maintenance/", "use `sandstore status` and `sandstore cluster`"},
};

[[noreturn]] void fail_for_path(std::string_view whole, std::string_view path, bool is_grpc = false) {
    std::string shown(whole.substr(0, kPathBytesShown));
    std::ranges::replace_if(
        shown, [](char letter) { return letter < ' ' || letter > '~'; }, '?');
    for (const auto& part : kUnsupported) {
        if (path.starts_with(is_grpc ? part.grpc : part.json))
            fail(Code::kUnimplemented, str_cat(shown, " is not supported: ", part.instead));
    }
    if (is_grpc) fail(Code::kUnimplemented, str_cat(shown, " is not supported"));
    fail(Code::kNotFound,
         str_cat(shown, " is not found: this port serves only gRPC and etcd's v3 JSON gateway, under /v3/"));
}

const Route& route_of(const RequestHead& head) {
    static const RouteTable<Route> kVersioned(kRoutes), kUnversioned(kUnversionedRoutes);
    const std::string_view whole = head.path(), prefix = whole.substr(0, whole.find('/', 1));
    const bool is_versioned = lists_word("/v3 /v3beta /v3alpha", prefix);
    const std::string_view path = whole.substr(is_versioned ? prefix.size() : 0);
    const auto match = (is_versioned ? kVersioned : kUnversioned).match(head.method, path);
    if (match.route != nullptr) return *match.route;
    if (match.allowed.empty()) fail_for_path(whole, is_versioned ? path : "");
    Error error(Code::kUnimplemented, str_cat("method not allowed: use ", is_versioned ? "POST" : "GET"));
    error.http_status = kMethodNotAllowed;
    throw Error(error);
}

const Route& grpc_route_of(const RequestHead& head) {
    static const auto kMethods = [] {
        std::map<std::string, const Route*> all;
        for (const Route& route : kRoutes)
            all[str_cat("/", route.package, ".", route.service, "/", route.name)] = &route;
        for (const Route& route : kGrpcHealthRoutes) all.emplace(route.paths, &route);
        return all;
    }();
    if (const auto found = kMethods.find(head.target); found != kMethods.end()) return *found->second;
    fail_for_path(head.target, head.target, true);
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
    refuse_browsers(call.head);
    const Route& route = call.is_grpc() ? grpc_route_of(call.head) : route_of(call.head);
    call.operation = route.name;
    if (route.run == watch || route.run == health_watch || (route.takes_stream() && call.is_grpc()))
        call.set_open_ended();
    if (call.needs_leader() && call.shared.keyspace.is_cut_off()) fail(Code::kUnavailable, kNoLeader, cluster::kCutOff);
    co_await call.admit(route.access);
    co_await call.read_request(route.takes_stream());
    co_await route.run(call);
}

}  // namespace

Shared::Shared(event_base* loop, cluster::Router& router, GatewayOptions settings)
    : base(loop),
      options(std::move(settings)),
      dispatcher(router.world().dispatcher),
      keyspace(router, options.limits),
      watches(keyspace),
      members(router.world()),
      watch_streams_gauge(
          dispatcher.metrics().gauge("sandstore_etcd_api_watch_streams", "Open watch streams of the etcd gateway.")),
      clock(router) {
    for (const Route& route : kRoutes) known_operations().emplace(route.name);
    for (const Route& route : kUnversionedRoutes) known_operations().emplace(route.name);
    for (const Route& route : kGrpcHealthRoutes) known_operations().emplace(route.name);
}

Task<> Gateway::serve(HttpExchange& exchange) {
    JsonCall call(shared_, exchange);
    co_await run(call);
}

Task<> Gateway::serve_grpc(grpc::Stream& stream) {
    GrpcCall call(shared_, stream);
    co_await run(call);
}

Task<> Gateway::run(Call& call) {
    const uint64_t since_us = shared_.dispatcher.now_us();
    std::optional<Error> failure;
    try {
        co_await dispatch(call);
    } catch (const Error& error) {
        failure = error;
    }
    if (failure) co_await call.refuse(*failure);
    call.note_end();
    // etcd reports the ordinary outcomes of an election as Unknown, or 500. They are no server errors.
    const int outcome = failure && failure->code == Code::kUnknown ? kPreconditionFailed : call.http_status();
    errors_.note(call.operation, outcome, shared_.dispatcher);
    const bool is_open_ended =
        lists_word("Watch Lock Campaign Observe", call.operation) || (call.is_grpc() && call.is_message_stream);
    if (is_open_ended && (outcome == Call::kOk || outcome == kPreconditionFailed))
        co_return;  // Its duration is no latency.
    Histogram*& durations = durations_[{call.operation, outcome}];
    if (durations == nullptr) {
        durations = &shared_.dispatcher.metrics().histogram(
            "sandstore_etcd_api_request_duration_seconds", "Latency of requests to the etcd gateway, except watches.",
            {{"op", std::string(call.operation)}, {"code", str_cat(outcome)}});
    }
    durations->observe_us(shared_.dispatcher.now_us() - since_us);
}

}  // namespace sandstore::etcd
