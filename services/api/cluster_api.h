// The REST API of the HTTP port, as openapi.json describes it: /session, /access/ (services/access/access_api.h) and
// /cluster/. It asks the same actors the same things as the commands do over frames, and takes the same rights. It also
// authorizes the requests that the HttpServer answers itself.
#pragma once

#include "runtime/text.h"
#include "services/access/web_sessions.h"
#include "services/http/request_access.h"
#include "services/objects/anti_entropy.h"
#include "services/s3/gateway.h"
#include "services/status/http_server.h"

namespace sandstore::api {

struct Call;
struct Route;

class ClusterApi final : public HttpApi {
 public:
    // `s3_address`: host:port or :port. Empty: this node serves no S3.
    ClusterApi(s3::ObjectStore& of, s3::GatewayOptions as, std::string s3_address)
        : store(of), options(std::move(as)), anti_entropy(of.router()), s3_address_(std::move(s3_address)) {}

    Task<std::optional<HttpAnswerText>> serve(HttpExchange& exchange, const std::string& body) override;
    std::string s3_origin(HttpExchange& exchange) const override;

    std::shared_ptr<WebSessions> sessions;  // Null: the node has neither authentication nor an S3 root key.
    bool open_to_all = false;               // As in HttpServerOptions.

    // --- For the calls
    Task<pb::ClusterStatus> named_status();  // The cluster's status, with the names of search indices.
    const AskStatus* ask_status = nullptr;   // The HTTP server's, which adds those names. Null: they are UUIDs.
    s3::ObjectStore& store;
    const s3::GatewayOptions options;
    s3::AntiEntropy anti_entropy;
    std::map<std::string, Task<>> removals;  // By node: of those that are decommissioned through this one.

 private:
    Task<HttpAnswerText> serve_session(RequestAccess& access, const RequestHead& head, const std::string& body);
    Task<HttpAnswerText> serve_access(const Guest& guest, HttpExchange& exchange, const std::string& body);
    Task<HttpAnswerText> serve_route(const Route& route, Call& call) const;
    std::string next_request_id() { return str_cat("http-", ++requests_); }

    const std::string s3_address_;
    uint64_t requests_ = 0;
};

}  // namespace sandstore::api
