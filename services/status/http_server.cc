#include "services/status/http_server.h"

#include <algorithm>

#include "net/http/browsers.h"
#include "runtime/metrics.h"
#include "runtime/request_trace.h"
#include "runtime/text.h"
#include "runtime/text/percent.h"
#include "services/http/csrf.h"
#include "services/http/route_table.h"
#include "services/status/host_voice.h"
#include "services/status/page_files.h"

namespace sandstore {
namespace {

constexpr size_t kBodyBytesMax = 48 << 10;  // As kAccessCallBytesMax.
constexpr size_t kRecordedErrorBytesMax = 4 << 10;
constexpr int kOk = 200, kNotModified = 304, kBadRequest = 400, kForbidden = 403, kNotFound = 404,
              kMethodNotAllowed = 405, kLengthRequired = 411, kTooLarge = 413, kMisdirected = 421, kUnknownMethod = 501,
              kUnavailable = 503;
constexpr std::string_view kProbePaths = "/livez /readyz /healthz /health";
constexpr std::string_view kConditionalHeaders[] = {"if-match", "if-none-match", "if-modified-since",
                                                    "if-unmodified-since"};
constexpr std::string_view kPrometheus = "text/plain; version=0.0.4; charset=utf-8";
// The page is made of files of this node; it asks this node alone, and nobody may frame it.
constexpr char kPagePolicy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; connect-src 'self'";
// Makes the browser refuse to parse any string as HTML or as a script.
constexpr char kConsolePolicy[] = "; require-trusted-types-for 'script'; trusted-types 'none'";

QueryParameters query_of(std::string_view rest) {
    QueryParameters parameters;
    const auto decoded = [](std::string_view text) { return percent_decode(text, true).value_or(std::string(text)); };
    while (!rest.empty()) {
        std::string_view value = take_item(&rest, '&');  // A name may have none, as in ?verbose.
        const std::string_view name = take_item(&value, '=');
        if (!name.empty()) parameters.emplace(decoded(name), decoded(value));
    }
    return parameters;
}

// A script that writes its request by hand, as with nc or /dev/tcp, reads until the connection closes. HTTP
// libraries send further headers.
bool is_handwritten_probe(const RequestHead& head) {
    return head.headers.size() == head.headers.count("host");
}

HttpAnswerText wrong_method(std::string_view advice, std::string_view allowed) {
    HttpAnswerText answer = error_answer(kMethodNotAllowed, str_cat("method not allowed; use ", advice));
    answer.headers = str_cat("Allow: ", allowed, "\r\n");
    return answer;
}

HttpAnswerText answer_by(const HttpHandler& handler, const RequestHead& head, std::string_view body) {
    const bool post = head.method == "POST";
    if (!post && head.method != "GET") return wrong_method("GET or POST", "GET, POST");
    if (lacks_csrf_header(head)) return error_answer(kForbidden, kCsrfHeaderRequired);
    return handler(post, body);
}

HttpAnswerText file_answer(const PackedPage& file, const RequestHead& head) {
    const bool is_known = head.header("if-none-match").find(file.etag) != std::string::npos;
    const char* more = file.path.starts_with("/console/") ? kConsolePolicy : "";
    return {is_known ? kNotModified : kOk, file.content_type, std::string(is_known ? "" : content_of(file)),
            str_cat("Content-Security-Policy: ", kPagePolicy, more,
                    "\r\nReferrer-Policy: no-referrer\r\nETag: ", file.etag, "\r\n"),
            "no-cache"};
}

}  // namespace

HttpServer::HttpServer(event_base* base, PortHost& host, std::string node_id, AskStatus ask_status,
                       HttpServerOptions options)
    : host_(host),
      node_id_(std::move(node_id)),
      ask_status_(std::move(ask_status)),
      options_(std::move(options)),
      probes_{options_.connections_max},
      requests_{options_.connections_max},
      door_(base, host,
            {.connections_max = probes_.max + requests_.max + std::max<size_t>(probes_.max / 4, 1),
             .accepted_below = options_.accepted_below,
             .security = options_.security,
             .unwelcome_patience_us = options_.timeout_us,
             .refuse_malformed =
                 [this](HttpExchange& exchange, int code) {
                     return send(exchange,
                                 error_answer(code, code == kBadRequest ? "malformed HTTP request"
                                                                        : "the request headers are too large"));
                 }},
            std::bind_front(&HttpServer::serve, this)) {
    add_door(&door_);
}

// `sandstore health` asks for /readyz?verbose, and directs no traffic.
void HttpServer::note_poll(HttpExchange& exchange) {
    const RequestHead& head = exchange.head();
    const bool is_poll = lists_word("/readyz /healthz /minio/health/ready /minio/health/cluster", head.path());
    if (is_poll && head.query() != "verbose") polls_.note(exchange.remote(), host_.now_us());
}

void HttpServer::mount(Mount mount) {
    mount_ = std::move(mount);
    door_.add_connections(mount_.quota.max);
}

Task<> HttpServer::serve(HttpExchange& exchange) {
    HttpAnswerText response;
    try {
        if (mount_.handler && exchange.head().target.starts_with(mount_.prefix)) {
            exchange.set_quota(&mount_.quota);
            exchange.set_headers(mount_.headers);
            co_return co_await mount_.handler(exchange);
        }
        RequestHead& head = exchange.head();
        if (is_handwritten_probe(head)) head.keep_alive = false;
        // Scripts for MinIO also send its health checks to the console's port.
        if (head.target == "/minio/health/live") head.target = "/livez";
        if (head.target == "/minio/health/ready") head.target = "/readyz";
        exchange.set_quota(lists_word(kProbePaths, head.path()) ? &probes_ : &requests_);
        response = co_await answer(exchange);
    } catch (const QuotaExhausted& full) {
        exchange.set_headers("");
        response = error_answer(kUnavailable, full.what());
        response.headers = "Retry-After: 1\r\n";
    }
    if (!exchange.is_answered()) co_await send(exchange, std::move(response));
}

std::optional<HttpAnswerText> HttpServer::refusal_of(HttpExchange& exchange) const {
    const RequestHead& head = exchange.head();
    if (head.chunked) return error_answer(kLengthRequired, "a request body requires a Content-Length header");
    if (options_.security && options_.security->use() == Security::Use::kRequired && !exchange.is_secure()) {
        return error_answer(kBadRequest,
                            "this port accepts only HTTPS (--tls=required): use https://, or set --tls-ca for "
                            "`sandstore health`");
    }
    if (!lists_word("GET HEAD POST PUT DELETE OPTIONS PATCH", head.method))
        return error_answer(kUnknownMethod, "unsupported HTTP method");
    const auto has = [&head](std::string_view name) { return head.headers.contains(name); };
    if (!head.only_reads() && std::ranges::any_of(kConditionalHeaders, has)) {
        return error_answer(kBadRequest,
                            "conditional headers such as If-Match are not supported on changes; nothing was changed");
    }
    // Scrapers and probes may use any name.
    const bool is_browser = is_browser_agent(head.header("user-agent")) || has("origin") || has("sec-fetch-site");
    const bool is_scraper = head.path() == "/metrics" && options_.open_metrics && !is_browser;
    if (is_scraper || lists_word(kProbePaths, head.path()) || is_own_host(head.header("host"), options_.hosts))
        return std::nullopt;
    return error_answer(kMisdirected, "the Host header is not a known name of this node: add it to --http-hosts");
}

Task<HttpAnswerText> HttpServer::answer(HttpExchange& exchange) {
    std::optional<HttpAnswerText> early = refusal_of(exchange);
    if (early) co_return std::move(*early);
    const std::optional<std::string> body = co_await exchange.read_all(kBodyBytesMax);
    if (!body)
        co_return error_answer(kTooLarge, str_cat("the request body is too large (limit ", kBodyBytesMax, " bytes)"));
    const RequestHead& head = exchange.head();
    const std::string_view path = head.path();
    if (const auto open = open_routes_.find(path); open != open_routes_.end())
        co_return co_await open->second(exchange, *body);
    const PackedPage* file = find_page_file(path, api_ != nullptr);
    const bool is_open =
        file != nullptr || lists_word(kProbePaths, path) || (path == "/metrics" && options_.open_metrics);
    if (api_ != nullptr && !is_open) early = co_await api_->serve(exchange, *body);
    if (early) co_return std::move(*early);
    if (path == "/session") {
        const std::string json = str_cat(R"({"identities":"off","open_to_all":)", options_.open_to_all, "}\n");
        co_return HttpAnswerText{kOk, kJsonType, json};
    }
    if (const auto handler = handlers_.find(path); handler != handlers_.end())
        co_return answer_by(handler->second, head, *body);
    const StatusRoute* route = find_status_route(path);
    if (route == nullptr && file == nullptr && path != "/livez" && path != "/metrics") {
        co_return error_answer(kNotFound,
                               "not found; try /, /livez, /readyz, /health, /health?maintenance, /status, /history, "
                               "/events or /metrics");
    }
    if (!head.only_reads()) co_return wrong_method("GET", "GET, HEAD");
    if (file != nullptr) co_return file_answer(*file, head);
    if (path == "/livez") co_return HttpAnswerText{kOk, kTextType, "ok\n"};
    if (path == "/metrics" && voice_ != nullptr) {
        exchange.welcome();
        std::string text = co_await voice_->metrics();
        co_return HttpAnswerText{kOk, kPrometheus, std::move(text)};
    }
    if (path == "/metrics") co_return HttpAnswerText{kOk, kPrometheus, host_.metrics().render()};
    co_return co_await answer_status(exchange, *route);
}

Task<HttpAnswerText> HttpServer::answer_status(HttpExchange& exchange, const StatusRoute& route) {
    QueryParameters query = query_of(exchange.head().query());
    const bool asks_rollout = route.local && query.contains("rollout") && !query.contains("exclude");
    if (passed_rollout_ || (voice_ != nullptr && voice_->has_passed_rollout())) query.erase("rollout");
    pb::ClusterStatusRequest question;
    std::string problem;
    if (!question_of(route, query, &question, &problem)) co_return error_answer(kBadRequest, problem);
    exchange.welcome();
    if (query.contains("maintenance") && voice_ != nullptr) {
        co_await voice_->check_next_starts();
    } else if (query.contains("maintenance") && options_.before_maintenance_check) {
        co_await options_.before_maintenance_check();
    }
    // A node that is ready need not ask the others of its host.
    const bool may_ask_host = voice_ != nullptr && question.local();
    question.set_own_host(may_ask_host && query.contains("verbose"));
    HttpAnswerText text = co_await ask_and_answer(route, question, query);
    if (text.code != kOk && may_ask_host && !question.own_host()) {
        question.set_own_host(true);
        text = co_await ask_and_answer(route, question, query);
    }
    if (const std::string s3 = api_ == nullptr ? "" : api_->s3_origin(exchange); !s3.empty())
        str_append(&text.headers, "X-Sandstore-S3: ", s3, "\r\n");
    if (!asks_rollout || text.code != kOk) co_return text;
    passed_rollout_ = true;
    if (voice_ != nullptr) co_await voice_->announce_rollout();
    co_return text;
}

Task<HttpAnswerText> HttpServer::ask_and_answer(const StatusRoute& route, pb::ClusterStatusRequest question,
                                                QueryParameters query) {
    const auto answer = voice_ != nullptr && route.host_answer != nullptr ? route.host_answer : route.answer;
    const Awaited<HttpAnswerText> answered;
    // The status is valid only during this callback, which may outlive the request and the server.
    ask_status_(std::move(question),
                [&route, answer, self = node_id_, query = std::move(query), done = answered.callback()](
                    const pb::ClusterStatus* status, const std::string& error) {
                    if (status != nullptr && status->status().code() == pb::STATUS_OK)
                        return done(answer(*status, self, query));
                    const std::string& why = status == nullptr ? error : status->status().message();
                    done(route.failure == nullptr ? error_answer(kUnavailable, why) : route.failure(why, query));
                });
    co_return co_await answered;
}

Task<> HttpServer::send(HttpExchange& exchange, HttpAnswerText answer) {
    str_append(&answer.headers,
               "X-Frame-Options: DENY\r\nCross-Origin-Resource-Policy: same-origin\r\nContent-Type: ", answer.type,
               "\r\nX-Content-Type-Options: nosniff\r\nCache-Control: ", answer.caching, "\r\n");
    host_.metrics()
        .counter("sandstore_http_responses_total", "Responses sent by the HTTP server.",
                 {{"code", std::to_string(answer.code)}})
        .add();
    if (RequestTrace* trace = exchange.trace(); trace != nullptr && answer.code >= kBadRequest)
        trace->record.message = std::string_view(answer.body).substr(0, kRecordedErrorBytesMax);
    const size_t length = answer.body.size();
    return exchange.answer(answer.code, answer.headers, length, Payload(std::move(answer.body)));
}

}  // namespace sandstore
