// The HTTP port: probes, metrics, the status (http_answers.h) and the web console's files. An HttpApi adds access
// control and the REST API. Errors are JSON. It knows no actors: its owner gives it the function that asks for the
// status.
//
// Probes, other requests and a mounted API each have a quota of concurrent requests, and the port has more connections
// than these together. The remaining connections are idle or unauthenticated, and the oldest of them makes room for a
// new one. So nothing that waits here can lock out a probe.
#pragma once

#include <climits>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "messages/cluster.pb.h"
#include "net/http_stream/http_door.h"
#include "services/status/balancer_polls.h"
#include "services/status/http_answers.h"

namespace sandstore {

class HostVoice;

// Asks this node's StatusService; `done` is called once, with a status or (null) with a sentence.
using StatusDone = std::function<void(const pb::ClusterStatus* status, std::string error)>;
using AskStatus = std::function<void(pb::ClusterStatusRequest question, StatusDone done)>;

// What a program behind a path of its own answers to GET and POST.
using HttpHandler = std::function<HttpAnswerText(bool post, std::string_view body)>;

// Gets every request except those for probes, open metrics and the console's files.
class HttpApi {
 public:
    virtual ~HttpApi() = default;
    // Returns the response, or nothing if the path is not the API's own and the caller may use it.
    virtual Task<std::optional<HttpAnswerText>> serve(HttpExchange& exchange, const std::string& body) = 0;
    virtual std::string s3_origin(HttpExchange& exchange) const = 0;  // "http://host:9000", or empty.
};

struct HttpServerOptions {
    uint64_t timeout_us = 5'000'000;  // For sending a request.
    size_t connections_max = 64;      // The quota of probes, and that of other requests. Beyond it the answer is 503.
    int accepted_below = INT_MAX;     // See Listener.
    std::shared_ptr<Security> security = program_security();  // Null: no HTTPS.
    bool open_metrics = true;                                 // The HttpApi is not asked for them.
    bool open_to_all = false;                                 // The page is to warn of it.
    // Against DNS rebinding, a Host must be an address, a name without dots, or one of these. Not for probes.
    std::vector<std::string> hosts = {};
    std::function<Task<>()> before_maintenance_check = {};  // Brings the node's status up to date. May be null.
};

class HttpServer {
 public:
    // A front end that gets the requests under a path before any check.
    struct Mount {
        std::string_view prefix;
        std::string_view headers;  // Lines for each of its responses.
        RequestQuota quota;
        HttpDoor::Handler handler;  // Null: nothing is mounted.
    };

    HttpServer(event_base* base, PortHost& host, std::string node_id, AskStatus ask_status,
               HttpServerOptions options = {});

    // Returns an empty string, or a sentence that names the address.
    [[nodiscard]] std::string listen(std::string_view address) { return door_.listener().listen(address); }
    uint16_t port() { return door_.listener().port(); }
    const std::vector<std::string>& hosts() const { return options_.hosts; }
    std::function<Task<>()> before_maintenance_check() const { return options_.before_maintenance_check; }
    void close_listener() { door_.drain(); }

    // For the shutdown: this port's door, then those of the other front ends, which live as long as the loop runs.
    void add_door(HttpDoor* door) {
        doors_.push_back(door);
        door->on_request = [this](HttpExchange& exchange) { note_poll(exchange); };
    }
    const std::vector<HttpDoor*>& doors() const { return doors_; }
    const BalancerPolls& polls() const { return polls_; }

    // Call these before the first request. `handler` runs on the loop and must not wait.
    void add_handler(std::string path, HttpHandler handler) { handlers_[std::move(path)] = std::move(handler); }
    // The same for a path that the HttpApi does not guard. `route` checks the method and the caller, and may wait.
    using OpenRoute = std::function<Task<HttpAnswerText>(HttpExchange&, const std::string& body)>;
    void add_open_route(std::string path, OpenRoute route) { open_routes_[std::move(path)] = std::move(route); }
    void set_api(HttpApi* api) { api_ = api; }
    void set_voice(HostVoice* voice) { voice_ = voice; }  // From then on, metrics and probes describe the host.
    void mount(Mount mount);
    AskStatus& ask_status() { return ask_status_; }  // To wrap it.
    // Call this before the API or the mounted front end is destroyed.
    void close_connections() { door_.close_connections(); }

 private:
    Task<> serve(HttpExchange& exchange);
    void note_poll(HttpExchange& exchange);
    std::optional<HttpAnswerText> refusal_of(HttpExchange& exchange) const;
    Task<HttpAnswerText> answer(HttpExchange& exchange);
    Task<HttpAnswerText> answer_status(HttpExchange& exchange, const StatusRoute& route);
    Task<HttpAnswerText> ask_and_answer(const StatusRoute& route, pb::ClusterStatusRequest question,
                                        QueryParameters query);
    Task<> send(HttpExchange& exchange, HttpAnswerText answer);

    PortHost& host_;
    const std::string node_id_;
    AskStatus ask_status_;
    const HttpServerOptions options_;
    HttpApi* api_ = nullptr;
    HostVoice* voice_ = nullptr;
    std::map<std::string, HttpHandler, std::less<>> handlers_;
    std::map<std::string, OpenRoute, std::less<>> open_routes_;
    Mount mount_;
    RequestQuota probes_;
    RequestQuota requests_;
    // /readyz?rollout has succeeded once. From then on it equals /readyz, or one node's failure would unready the rest.
    bool passed_rollout_ = false;
    std::vector<HttpDoor*> doors_;
    BalancerPolls polls_;
    HttpDoor door_;  // Its requests use all of the above.
};

}  // namespace sandstore
