#include "services/api/cluster_api.h"

#include "net/http/browsers.h"
#include "runtime/text/percent.h"
#include "services/api/calls.h"
#include "services/api/single_sign_on.h"
#include "services/http/csrf.h"
#include "services/http/route_table.h"

namespace sandstore::api {

struct Route {
    std::string_view methods;
    std::string_view paths;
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
    {"GET", "/cluster/tolerate", get_tolerance},
    {"POST", "/cluster/tolerate/{}", set_tolerance, "cluster:RemoveNode"},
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
    {"GET", "/cluster/requests", get_requests, "cluster:ListRequests"},
    {"POST", "/cluster/repair", start_repair, "cluster:Repair"},
    {"POST", "/cluster/compare", compare, "cluster:Repair"},
    {"GET", "/cluster/buckets", get_buckets, "cluster:GetGroups"},
    {"GET", "/cluster/buckets/{}", get_bucket, "cluster:GetGroups"},
    {"GET", "/cluster/usage", get_usage, "cluster:GetGroups"},
    {"POST", "/cluster/presign", presign, ""},  // Rights are looked at when the URL is used.
};

constexpr std::string_view kAccessPrefix = "/access/", kClusterPrefix = "/cluster/";

// `route` is null for a path that the HttpServer answers, and for an unknown one.
Need need_of_request(const RequestHead& head, const Route* route, std::string_view name) {
    Need need{{}, !head.only_reads()};
    need.door = "cluster";
    if (!head.path().starts_with(kClusterPrefix)) {
        need.rights.push_back({head.only_reads() ? "cluster:GetStatus" : "cluster:Internal"});
    } else if (route != nullptr && !route->action.empty()) {
        need.rights.push_back({std::string(route->action),
                               route->action.ends_with("Node") ? str_cat("arn:aws:cluster:::node/", name) : "*"});
    }
    return need;
}

void check_change(const Route& route, const Call& call) {
    if (lacks_csrf_header(call.exchange.head())) s3::fail(s3::kAccessDenied, kCsrfHeaderRequired);
    if (route.run == presign) return;
    // Such as dry_run: it must not be done all the same.
    if (call.exchange.head().has_query() || call.body.find_first_not_of("{} \r\n") != std::string::npos) {
        s3::fail(s3::kInvalidArgument, "this endpoint takes no query parameters");
    }
}

pb::Status outcome_of(const HttpAnswerText& answer) {
    if (answer.code < 300) return {};
    return make_status(answer.code < 500 ? pb::STATUS_EINVAL : pb::STATUS_UNAVAILABLE, str_cat("HTTP ", answer.code));
}

}  // namespace

HttpAnswerText refusal_of(const pb::Status& status) {
    HttpAnswerText answer = error_answer(503, status.message());
    if (status.code() == pb::STATUS_EPERM) {
        answer.code = 401;
        answer.headers = "WWW-Authenticate: Bearer realm=\"Sandstore\"\r\n";
    } else if (status.code() == pb::STATUS_EACCES) {
        answer.code = 403;
    } else {
        if (status.code() == pb::STATUS_RESOURCE_EXHAUSTED) answer.code = 429;
        answer.headers = str_cat("Retry-After: ", status.retry_after_ms() / 1000 + 1, "\r\n");
    }
    return answer;
}

Task<> Permit::confirm() const {
    RequestAccess access(keeper.get(), guest);
    const pb::Status status = co_await access.confirm(need);
    if (status.code() == pb::STATUS_EPERM) s3::fail(s3::kAccessDenied, status.message());
    s3::demand(status);
}

Task<std::optional<HttpAnswerText>> ClusterApi::serve(HttpExchange& exchange, const std::string& body) {
    static const RouteTable<Route> kTable(kRoutes);
    const RequestHead& head = exchange.head();
    const std::string_view path = head.path();
    RequestAccess access(options.keeper.get(), exchange, "http");
    if (options.root) access.root_key = &*options.root;
    access.guest.subject = path.substr(0, RequestAccess::kAuditedPathBytesMax);
    access.operation = head.method;
    if (sessions && path == "/session") co_return co_await serve_session(access, head, body);
    if (options.keeper && is_sign_on_path(path)) co_return co_await serve_sign_on(access, *sessions, head, body);
    const auto match = kTable.match(head.only_reads() ? std::string_view("GET") : head.method, path);
    // Without authentication, an S3 root key guards only what concerns buckets.
    const bool is_about_buckets =
        match.route != nullptr && (match.route->run == presign || match.route->run == get_requests);
    const bool needs_caller = options.keeper || (sessions && is_about_buckets);
    pb::Status status;
    if (needs_caller) status = co_await access.authenticate_web(*sessions);
    if (status.code() != pb::STATUS_OK) co_return refusal_of(status);
    if (options.keeper && path.starts_with(kAccessPrefix))
        co_return co_await serve_access(access.guest, exchange, body);
    const Need need = need_of_request(head, match.route, match.value);
    status = co_await access.authorize(need, body.size());
    if (access.pass) access.pass->event.request = next_request_id();
    if (status.code() != pb::STATUS_OK) co_return refusal_of(status);
    if (!path.starts_with(kClusterPrefix)) co_return std::nullopt;
    HttpAnswerText answer;
    if (match.route == nullptr) {
        answer = error_answer(match.allowed.empty() ? kNotFound.http : s3::kMethodNotAllowed.http,
                              "no such endpoint or method: see /openapi.json");
        if (!match.allowed.empty()) answer.headers = str_cat("Allow: ", match.allowed, "\r\n");
    } else {
        access.outcome.set_code(pb::STATUS_UNAVAILABLE);  // Until there is an answer.
        exchange.welcome();
        Call call{*this,
                  store.router(),
                  exchange,
                  body,
                  std::string(match.value),
                  access.guest.access_key,
                  Permit{options.keeper, access.guest, need}};
        call.permit.guest.session = 0;  // A decommission continues after its user has logged out.
        answer = co_await serve_route(*match.route, call);
    }
    access.outcome = outcome_of(answer);
    access.uncharged_bytes = answer.body.size();
    co_return answer;
}

// The Gatekeeper admits and audits these calls itself, as it does for the commands.
Task<HttpAnswerText> ClusterApi::serve_access(const Guest& guest, HttpExchange& exchange, const std::string& body) {
    exchange.welcome();
    const RequestHead& head = exchange.head();
    pb::AccessCall call;
    call.set_method(head.only_reads() ? "GET" : head.method);
    const std::string_view path = head.path().substr(kAccessPrefix.size());
    call.set_path(percent_decode(path, false).value_or(std::string(path)));
    call.set_json(body);
    const Awaited<HttpAnswerText> answered;
    options.keeper->call(guest, std::move(call), next_request_id(), Gatekeeper::kPatienceUs,
                         [done = answered.callback()](const pb::Status& refusal, pb::AccessReply reply) {
                             if (refusal.code() != pb::STATUS_OK) return done(refusal_of(refusal));
                             done({static_cast<int>(reply.code()), kJsonType, std::move(*reply.mutable_json())});
                         });
    co_return co_await answered;
}

Task<HttpAnswerText> ClusterApi::serve_route(const Route& route, Call& call) const {
    try {
        // The other port would have asked for a certificate.
        if (options.needs_tls && call.access_key.empty() && route.action != "cluster:GetStatus" &&
            route.run != presign) {
            s3::fail(s3::kAccessDenied,
                     "with --tls=required this request requires an access key (docs/operations/authentication.md)");
        }
        if (route.methods != "GET") check_change(route, call);
        const Json::Value json = co_await route.run(call);
        if (route.methods == "GET") co_await call.permit.confirm();
        co_return HttpAnswerText{call.code, kJsonType,
                                 call.rendered.empty() ? json_line(json) + "\n" : std::move(call.rendered)};
    } catch (const s3::Error& error) {
        co_return error_answer(error.code.http, error.what());
    }
}

std::string ClusterApi::s3_origin(HttpExchange& exchange) const {
    if (s3_address_.empty()) return "";
    const std::string_view host = s3_address_.starts_with(':') ? host_name_in(exchange.head().header("host")) : "";
    const std::string origin = str_cat(exchange.is_secure() ? "https://" : "http://", host, s3_address_);
    return origin.ends_with(exchange.is_secure() ? ":443" : ":80") ? origin.substr(0, origin.rfind(':'))
                                                                   : origin;  // As it is sent.
}

}  // namespace sandstore::api
