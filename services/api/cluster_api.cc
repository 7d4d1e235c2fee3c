#include "services/api/cluster_api.h"

#include "runtime/text.h"
#include "services/api/calls.h"

namespace sandstore::api {

struct Route {
    std::string_view method;
    std::string_view path;
    Answer (*run)(Call& call);
    std::string_view action = "cluster:GetStatus";
};

namespace {

constexpr Route kRoutes[] = {
    {"GET", "/cluster/health", get_health},
    {"GET", "/cluster/overview", get_overview},
    {"GET", "/cluster/status", get_status},
    {"GET", "/cluster/nodes", get_nodes},
    {"GET", "/cluster/nodes/{}", get_node},
    {"DELETE", "/cluster/nodes/{}", remove_node, "cluster:RemoveNode"},
    {"POST", "/cluster/nodes/{}/drain", drain, "cluster:DrainNode"},
    {"DELETE", "/cluster/nodes/{}/drain", undrain, "cluster:DrainNode"},
    {"POST", "/cluster/nodes/{}/decommission", decommission, "cluster:RemoveNode"},
    {"POST", "/cluster/shrink", shrink, "cluster:RemoveNode"},
    {"GET", "/cluster/groups", get_groups, "cluster:GetGroups"},
    {"GET", "/cluster/jobs", get_jobs},
    {"DELETE", "/cluster/jobs/{}", cancel_job, "cluster:Rebalance"},
    {"POST", "/cluster/rebalance", start_job, "cluster:Rebalance"},
    {"POST", "/cluster/rebalance/cancel", end_job, "cluster:Rebalance"},
    {"GET", "/cluster/rebalance/status", get_job},
    {"POST", "/cluster/maintenance/enable", start_job, "cluster:Rebalance"},
    {"POST", "/cluster/maintenance/disable", end_job, "cluster:Rebalance"},
    {"GET", "/cluster/maintenance/status", get_job},
    {"GET", "/cluster/metrics", get_metrics},
    {"GET", "/cluster/metrics/nodes/{}", get_node_metrics},
    {"GET", "/cluster/metrics/replication", get_replication},
    {"GET", "/cluster/metrics/storage", get_storage},
    {"POST", "/cluster/repair", start_repair, "cluster:Repair"},
    {"POST", "/cluster/compare", compare, "cluster:Repair"},
    {"GET", "/cluster/buckets", get_buckets, "cluster:GetGroups"},
    {"GET", "/cluster/buckets/{}", get_bucket, "cluster:GetGroups"},
    {"POST", "/cluster/presign", presign, ""},  // Rights are looked at when the URL is used.
};

// What stands in the place of {}. Nothing: it is another path.
std::optional<std::string> match(std::string_view pattern, std::string_view path) {
    const size_t at = pattern.find("{}");
    if (at == std::string_view::npos) return pattern == path ? std::optional<std::string>("") : std::nullopt;
    if (!path.starts_with(pattern.substr(0, at))) return std::nullopt;
    const std::string name(path.substr(at, path.find('/', at) - at));
    return !name.empty() && path.substr(at + name.size()) == pattern.substr(at + 2) ? std::optional(name)
                                                                                    : std::nullopt;
}

void check_change(const Route& route, const Call& call) {
    const WebRequest& request = call.request;
    // No form or script of another site can send this header.
    if (request.head.has_origin && request.head.csrf_token.empty())
        s3::fail(s3::kAccessDenied, "requests from a browser must include an X-CSRF-Token header");
    if (route.run == presign) return;
    // Such as dry_run: it must not be done all the same.
    if (request.head.second != request.path || request.body.find_first_not_of("{} \r\n") != std::string::npos) {
        s3::fail(s3::kInvalidArgument, "this endpoint takes no query parameters");
    }
}

}  // namespace

Task<> Permit::confirm() const {
    if (!keeper) co_return;
    const Awaited<pb::Status> confirmed;
    keeper->confirm(guest, need, Gatekeeper::kPatienceUs, confirmed.callback());
    const pb::Status status = co_await confirmed;
    if (status.code() == pb::STATUS_EPERM) s3::fail(s3::kAccessDenied, status.message());
    s3::demand(status);
}

std::optional<WebWork> ClusterApi::work_of(const WebRequest& request) {
    if (!request.path.starts_with("/cluster/")) return std::nullopt;
    const std::string method = request.head.first == "HEAD" ? "GET" : request.head.first;
    std::string allowed;
    for (const Route& route : kRoutes) {
        const std::optional<std::string> name = match(route.path, request.path);
        if (!name) continue;
        str_append(&allowed, allowed.empty() ? "" : ", ", route.method);
        if (route.method != method) continue;
        const std::string resource = route.action.ends_with("Node") ? "arn:aws:cluster:::node/" + *name : "*";
        return WebWork{std::string(route.action), resource,
                       [this, &route, request, name, resource](std::string access_key, WebDone done) {
                           Permit permit{options.keeper, Guest(request.remote, request.secure), {}};
                           permit.guest.access_key = access_key;
                           if (!route.action.empty())
                               permit.need.rights.push_back({std::string(route.action), resource});
                           errands_.add(serve(route, {*this, store.router(), request, *name, access_key, permit},
                                              std::move(done)));
                       }};
    }
    HttpAnswerText refusal = error_answer(allowed.empty() ? kNotFound.http : s3::kMethodNotAllowed.http,
                                          "no such endpoint or method: see /openapi.json");
    if (!allowed.empty()) refusal.headers = str_cat("Allow: ", allowed, "\r\n");
    return WebWork{"", "", [refusal](const std::string&, const WebDone& done) { done(refusal); }};
}

Task<> ClusterApi::serve(const Route& route, Call call, WebDone done) {
    HttpAnswerText answer;
    try {
        // The other port would have asked for a certificate.
        if (options.needs_tls && call.access_key.empty() && route.action != "cluster:GetStatus" &&
            route.run != presign) {
            s3::fail(s3::kAccessDenied,
                     "with --tls=required this request requires an access key (docs/operations/authentication.md)");
        }
        if (route.method != "GET") check_change(route, call);
        const Json::Value json = co_await route.run(call);
        if (route.method == "GET") co_await call.permit.confirm();
        answer = {call.code, kJsonType, json_line(json) + "\n"};
    } catch (const s3::Error& error) {
        answer = error_answer(error.code.http, error.what());
    }
    done(std::move(answer));
}

std::string ClusterApi::s3_origin(const WebRequest& request) const {
    if (s3_address_.empty()) return "";
    const std::string& own = request.head.host;
    const std::string host = own.substr(0, own.ends_with(']') ? own.size() : own.rfind(':'));
    const std::string origin =
        str_cat(request.secure ? "https://" : "http://", s3_address_.starts_with(':') ? host : "", s3_address_);
    return origin.ends_with(request.secure ? ":443" : ":80") ? origin.substr(0, origin.rfind(':'))
                                                             : origin;  // As it is sent.
}

}  // namespace sandstore::api
