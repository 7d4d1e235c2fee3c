#include "services/status/http_server.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <map>

#include "net/http/browsers.h"
#include "net/http/http_session.h"
#include "net/http/http_words.h"
#include "net/listener.h"
#include "runtime/metrics.h"
#include "runtime/text.h"
#include "runtime/text/percent.h"
#include "services/status/http_answers.h"
#include "services/status/page_files.h"

namespace sandstore {
namespace {

constexpr uint64_t kEvictAfterUs = 100'000;  // So long a request has to come when others wait for the slot.
constexpr size_t kGuardedBodyBytesMax = 32 << 10;
constexpr int kOk = 200, kNotModified = 304, kBadRequest = 400, kForbidden = 403, kNotFound = 404,
              kMethodNotAllowed = 405, kMisdirected = 421, kUnknownMethod = 501, kUnavailable = 503;
constexpr std::string_view kMethods[] = {"GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS", "PATCH"};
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
    // A name may have no value, as in ?verbose.
    while (!rest.empty()) {
        const std::string_view part = rest.substr(0, rest.find('&'));
        rest.remove_prefix(std::min(rest.size(), part.size() + 1));
        const size_t equals = part.find('=');
        const std::string_view value = equals == std::string_view::npos ? "" : part.substr(equals + 1);
        if (!part.empty()) parameters.emplace(decoded(part.substr(0, equals)), decoded(value));
    }
    return parameters;
}

std::string_view path_of(const HttpSession& session) {
    const std::string_view target = session.head().second;
    return target.substr(0, target.find_first_of("?#"));
}

WebRequest request_of(const HttpSession& session) {
    return {session.head(), std::string(path_of(session)), session.body(), session.remote(), session.secure()};
}

}  // namespace

class HttpServer::Server : public std::enable_shared_from_this<Server>, private HttpSessionOwner {
 public:
    Server(event_base* base, PortHost& host, std::string node_id, AskStatus ask_status,
           const HttpServerOptions& options)
        : net_(base, host),
          node_id_(std::move(node_id)),
          ask_status_(std::move(ask_status)),
          options_(options),
          listener_(
              net_, [this](int socket, std::string remote) { on_accept(socket, std::move(remote)); },
              options.accepted_below) {
        listener_.set_wait([this] { return wait_for_slot_us(); });
    }

    ~Server() override {
        for (const auto& [number, question] : questions_) {
            send(*sessions_.at(number), error_answer(kUnavailable, "the node is stopping"));
        }
    }

    std::string listen(std::string_view address) { return listener_.listen(address); }
    uint16_t port() const { return listener_.port(); }
    void close_listener() { listener_.close(); }
    void add_handler(std::string path, HttpHandler handler) { handlers_[std::move(path)] = std::move(handler); }
    void set_api(HttpApi* api) { api_ = api; }
    void hand_over(std::string prefix, std::function<void(HttpConnection)> receiver) {
        receivers_.emplace_back(std::move(prefix), std::move(receiver));
    }
    AskStatus& ask_status() { return ask_status_; }
    const std::vector<std::string>& hosts() const { return options_.hosts; }

 private:
    struct Question {
        const StatusRoute* route;
        QueryParameters query;
    };

    void on_accept(int socket, std::string remote) {
        if (sessions_.size() >= options_.connections_max && !evict_oldest()) {
            net_.count_refused("too_many_http_connections");
            ::close(socket);
            return;
        }
        const HttpSession::Limits limits{options_.timeout_us,
                                         options_.guard ? kGuardedBodyBytesMax : options_.body_bytes_max};
        const uint64_t number = ++last_session_;
        HttpSessionOwner& owner = *this;  // A private base: converted here, where it is known.
        auto channel = options_.security ? options_.security->open(socket, Security::Side::kAcceptedHttp)
                                         : std::make_unique<Channel>(socket);
        sessions_.emplace(number, std::make_unique<HttpSession>(net_.base, limits, number, socket, std::move(remote),
                                                                std::move(channel), net_.host.now_us(), owner));
    }

    using Sessions = std::map<uint64_t, std::unique_ptr<HttpSession>>;

    // Of those who have done nothing yet but be connected.
    Sessions::iterator oldest_idle() {
        return std::ranges::find_if(sessions_, [](const auto& entry) { return !entry.second->asked(); });
    }

    // Until one of those who hold the slots may be evicted, others wait in the system's queue rather than be refused.
    uint64_t wait_for_slot_us() {
        if (sessions_.size() < options_.connections_max) return 0;
        const auto oldest = oldest_idle();
        if (oldest == sessions_.end()) return 0;
        const uint64_t due_us = oldest->second->since_us() + kEvictAfterUs;
        return due_us - std::min(due_us, net_.host.now_us());
    }

    // Whoever has the longest time done nothing but be connected makes room.
    bool evict_oldest() {
        const auto oldest = oldest_idle();
        if (oldest == sessions_.end()) return false;
        net_.count_refused("idle_http_connection");
        sessions_.erase(oldest);
        return true;
    }

    void on_closed(HttpSession& session) override {
        questions_.erase(session.number());
        sessions_.erase(session.number());  // Destroys it.
    }

    bool on_target(HttpSession& session, std::string_view target) override {
        for (const auto& [prefix, receiver] : receivers_) {
            if (!target.starts_with(prefix)) continue;
            HttpConnection connection = session.release();
            sessions_.erase(session.number());
            receiver(std::move(connection));
            return true;
        }
        return false;
    }

    void on_malformed(HttpSession& session, int code, std::string_view why) override {
        send(session, error_answer(code, std::string(why)));
    }

    void on_request(HttpSession& session) override {
        if (options_.security && options_.security->use() == Security::Use::kRequired && !session.secure()) {
            return send(session, error_answer(kBadRequest,
                                              "this port accepts only HTTPS (--tls=required): use https://, or set "
                                              "--tls-ca for `sandstore health`"));
        }
        if (std::ranges::count(kMethods, session.head().first) == 0) {
            return send(session, error_answer(kUnknownMethod, "unsupported HTTP method"));
        }
        if (session.head().is_conditional && session.head().first != "GET" && session.head().first != "HEAD") {
            return send(session, error_answer(kBadRequest,
                                              "conditional headers such as If-Match are not supported on changes; "
                                              "nothing was changed"));
        }
        const std::string_view path = path_of(session);
        const bool is_probe = path == "/livez" || path == "/readyz" || path == "/healthz" || path == "/health";
        const bool is_open = is_probe || (path == "/metrics" && options_.open_metrics);
        // Scrapers and probes may use any name.
        const bool is_browser = is_browser_agent(session.head().user_agent) || session.head().has_origin ||
                                !session.head().fetch_site.empty();
        if (is_probe || (is_open && !is_browser)) return serve(session);
        if (!is_own_host(session.head().host, options_.hosts)) {
            return send(
                session,
                error_answer(kMisdirected, "the Host header is not a known name of this node: add it to --http-hosts"));
        }
        if (is_open) return serve(session);
        WebRequest request = request_of(session);
        if (api_ != nullptr) request.work = api_->work_of(request);
        if (request.work || (options_.guard && find_page_file(path, api_ != nullptr) == nullptr))
            return ask_guard(session, std::move(request));
        if (path != "/session") return serve(session);
        send(session, {kOk, kJsonType, str_cat(R"({"identities":"off","open_to_all":)", options_.open_to_all, "}\n")});
    }

    // Failed logins are answered late: they must leave room for probes, and those of one source for other sources.
    // A part of the remaining room is for callers with valid credentials, so that failed logins cannot lock them out.
    void ask_guard(HttpSession& session, WebRequest request) {
        const std::string source = session.remote().substr(0, session.remote().rfind(':'));
        const auto same = static_cast<size_t>(
            std::ranges::count_if(guarded_, [&](const auto& entry) { return entry.second == source; }));
        request.is_crowded = 2 * (guarded_.size() + same) >= options_.connections_max;
        if (request.is_crowded && (!options_.guard || 4 * guarded_.size() >= 3 * options_.connections_max)) {
            return send(session, error_answer(kUnavailable, "too many concurrent requests"), "Retry-After: 1\r\n");
        }
        guarded_[session.number()] = source;
        WebDone done = [weak = weak_from_this(), number = session.number()](std::optional<HttpAnswerText> own) {
            if (const auto server = weak.lock()) server->on_guarded(number, own);
        };
        if (options_.guard) return options_.guard(std::move(request), std::move(done));
        request.work->run("", std::move(done));
    }

    void on_guarded(uint64_t number, const std::optional<HttpAnswerText>& own) {
        guarded_.erase(number);
        const auto found = sessions_.find(number);
        if (found == sessions_.end()) return;
        if (own) return send(*found->second, *own);
        serve(*found->second);
    }

    void serve(HttpSession& session) {
        const std::string_view target = session.head().second;
        const std::string_view path = path_of(session);
        const std::string_view method = session.head().first;
        if (const auto handler = handlers_.find(path); handler != handlers_.end()) {
            return handle_by(handler->second, session);
        }
        const StatusRoute* route = find_status_route(path);
        const PackedPage* file = find_page_file(path, api_ != nullptr);
        if (route == nullptr && file == nullptr && path != "/livez" && path != "/metrics") {
            return send(session, error_answer(kNotFound,
                                              "not found; try /, /livez, /readyz, /health, /health?maintenance, "
                                              "/status, /history, /events or /metrics"));
        }
        if (method != "GET" && method != "HEAD") {
            return send(session, error_answer(kMethodNotAllowed, "method not allowed; use GET"),
                        "Allow: GET, HEAD\r\n");
        }
        if (file != nullptr) return send_file(session, *file);
        if (path == "/livez") return send(session, {kOk, kTextType, "ok\n"});
        if (path == "/metrics") return send(session, {kOk, kPrometheus, net_.host.metrics().render()});
        std::string_view query = target.substr(path.size());
        query = query.substr(0, query.find('#'));
        ask(session, *route, query_of(query.starts_with('?') ? query.substr(1) : ""));
    }

    void handle_by(const HttpHandler& handler, HttpSession& session) {
        const bool post = session.head().first == "POST";
        if (!post && session.head().first != "GET") {
            return send(session, error_answer(kMethodNotAllowed, "method not allowed; use GET or POST"),
                        "Allow: GET, POST\r\n");
        }
        // No form or script of another origin can send this header.
        if (post && session.head().has_origin && session.head().csrf_token.empty())
            return send(session,
                        error_answer(kForbidden, "requests from a browser must include an X-CSRF-Token header"));
        send(session, handler(post, session.body()));
    }

    void ask(HttpSession& session, const StatusRoute& route, QueryParameters query) {
        if (passed_rollout_) query.erase("rollout");
        pb::ClusterStatusRequest asked;
        std::string error;
        if (!question_of(route, query, &asked, &error)) return send(session, error_answer(kBadRequest, error));
        if (questions_.size() >= options_.questions_max) {
            return send(session, error_answer(kUnavailable, "too many concurrent requests"));
        }
        const uint64_t number = session.number();
        questions_[number] = {&route, std::move(query)};
        ask_status_(std::move(asked),
                    [weak = weak_from_this(), number](const pb::ClusterStatus* status, std::string problem) {
                        if (const auto server = weak.lock()) server->answer(number, status, problem);
                    });
    }

    void answer(uint64_t number, const pb::ClusterStatus* status, std::string error) {
        const auto found = questions_.find(number);
        if (found == questions_.end()) return;
        const Question question = std::move(questions_.extract(found).mapped());
        HttpSession& session = *sessions_.at(number);
        if (status != nullptr && status->status().code() != pb::STATUS_OK) {
            error = status->status().message();
            status = nullptr;
        }
        const std::string s3 = s3_origin(session);
        if (status != nullptr) {
            const HttpAnswerText text = question.route->answer(*status, node_id_, question.query);
            const bool is_rollout =
                question.route->local && question.query.contains("rollout") && !question.query.contains("exclude");
            if (is_rollout && text.code == kOk) passed_rollout_ = true;
            return send(session, text, s3.empty() ? "" : str_cat("X-Sandstore-S3: ", s3, "\r\n"));
        }
        if (question.route->failure == nullptr) return send(session, error_answer(kUnavailable, error));
        send(session, question.route->failure(error, question.query));
    }

    std::string s3_origin(const HttpSession& session) const {
        return api_ == nullptr ? "" : api_->s3_origin(request_of(session));
    }

    void send_file(HttpSession& session, const PackedPage& file) {
        const char* more = file.path.starts_with("/console/") ? kConsolePolicy : "";
        const std::string headers = str_cat("Content-Security-Policy: ", kPagePolicy, more,
                                            "\r\nReferrer-Policy: no-referrer\r\nETag: ", file.etag, "\r\n");
        if (session.head().if_none_match.find(file.etag) != std::string::npos) {
            return send(session, {kNotModified, file.content_type, ""}, headers, "no-cache");
        }
        send(session, {kOk, file.content_type, std::string(content_of(file))}, headers, "no-cache");
    }

    void send(HttpSession& session, const HttpAnswerText& answer, std::string_view headers = "",
              std::string_view caching = "no-store") {
        // By the date others tell how far this node's clock is from theirs.
        std::string bytes = str_cat("HTTP/1.1 ", answer.code, " ", http_reason(answer.code),
                                    "\r\nDate: ", http_date(net_.host.wall_us()), "\r\n", headers, answer.headers,
                                    "X-Frame-Options: DENY\r\nCross-Origin-Resource-Policy: same-origin\r\n",
                                    "Content-Type: ", answer.type, "\r\nX-Content-Type-Options: nosniff\r\n",
                                    "Cache-Control: ", caching, "\r\nConnection: close\r\n");
        // A 304 has no body.
        if (answer.code != kNotModified) str_append(&bytes, "Content-Length: ", answer.body.size(), "\r\n");
        bytes += "\r\n";
        if (session.head().first != "HEAD" && answer.code != kNotModified) bytes += answer.body;
        net_.host.metrics()
            .counter("sandstore_http_responses_total", "Responses sent by the HTTP server.",
                     {{"code", std::to_string(answer.code)}})
            .add();
        session.answer(std::move(bytes));
    }

    NetContext net_;
    const std::string node_id_;
    AskStatus ask_status_;
    HttpServerOptions options_;
    HttpApi* api_ = nullptr;
    Listener listener_;
    Sessions sessions_;  // By number: the oldest first.
    uint64_t last_session_ = 0;
    // /readyz?rollout has succeeded once. From then on it equals /readyz, or one node's failure would unready the rest.
    bool passed_rollout_ = false;
    std::map<uint64_t, std::string> guarded_;  // Sources of the sessions that wait for the guard.
    std::map<uint64_t, Question> questions_;   // By the number of the session that waits.
    std::map<std::string, HttpHandler, std::less<>> handlers_;
    std::vector<std::pair<std::string, std::function<void(HttpConnection)>>> receivers_;
};

HttpServer::HttpServer(event_base* base, PortHost& host, std::string node_id, AskStatus ask_status,
                       HttpServerOptions options)
    : server_(std::make_shared<Server>(base, host, std::move(node_id), std::move(ask_status), options)) {}

HttpServer::~HttpServer() = default;

std::string HttpServer::listen(std::string_view address) {
    return server_->listen(address);
}

uint16_t HttpServer::port() const {
    return server_->port();
}

const std::vector<std::string>& HttpServer::hosts() const {
    return server_->hosts();
}

void HttpServer::add_handler(std::string path, HttpHandler handler) {
    server_->add_handler(std::move(path), std::move(handler));
}

AskStatus& HttpServer::ask_status() {
    return server_->ask_status();
}

void HttpServer::set_api(HttpApi* api) {
    server_->set_api(api);
}

void HttpServer::hand_over(std::string prefix, std::function<void(HttpConnection)> receiver) {
    server_->hand_over(std::move(prefix), std::move(receiver));
}

void HttpServer::close_listener() {
    server_->close_listener();
}

}  // namespace sandstore
