// The REST API of the HTTP port, as openapi.json describes it. It asks the same actors the same things as the commands
// do over frames, and takes the same rights. Users and keys are the gate's own (services/access/access_api.h).
#pragma once

#include "services/objects/anti_entropy.h"
#include "services/s3/gateway.h"
#include "services/status/http_guard.h"
#include "services/status/http_server.h"

namespace sandstore::api {

struct Call;
struct Route;

class ClusterApi final : public HttpApi {
 public:
    // `s3_address`: host:port or :port. Empty: this node serves no S3.
    ClusterApi(s3::ObjectStore& of, s3::GatewayOptions as, std::string s3_address)
        : store(of), options(std::move(as)), anti_entropy(of.router()), s3_address_(std::move(s3_address)) {}

    std::optional<WebWork> work_of(const WebRequest& request) override;
    std::string s3_origin(const WebRequest& request) const override;

    // --- For the calls
    Task<pb::ClusterStatus> named_status();  // The cluster's status, with the names of search indices.
    const AskStatus* ask_status = nullptr;   // The HTTP server's, which adds those names. Null: they are UUIDs.
    s3::ObjectStore& store;
    const s3::GatewayOptions options;
    s3::AntiEntropy anti_entropy;
    std::map<std::string, Task<>> removals;  // By node: of those that are decommissioned through this one.

 private:
    Task<> serve(const Route& route, Call call, WebDone done);

    const std::string s3_address_;
    Errands errands_;
};

}  // namespace sandstore::api
