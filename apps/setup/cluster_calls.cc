#include "apps/setup/cluster_calls.h"

#include "apps/common/client_flags.h"
#include "apps/operator/access_call.h"
#include "apps/operator/node_calls.h"
#include "net/curl/service_client.h"
#include "net/tls/public_tls.h"
#include "runtime/input_text.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "services/access/member_endpoints.h"
#include "services/crypto/node_certificate.h"

namespace sandstore {
namespace {

constexpr uint64_t kPinnedCallTimeoutMs = 30'000;  // Longer than a node waits for an election.

std::string body_from_node(const std::string& address, const ServiceRequest& request) {
    ServiceResponse response = ServiceClient().send(request);
    if (response.code == 200) return std::move(response.body);
    if (response.failure == ServiceResponse::Failure::kUntrusted) {
        throw std::runtime_error(
            str_cat(address, ": ", response.error,
                    "; check this machine's clock, and use the node's advertised address or one of its --http-hosts"));
    }
    if (response.code == 0) throw std::runtime_error(str_cat("no HTTPS response from ", address, ": ", response.error));
    std::string ignored;
    const Json::Value json = parse_json(response.body, &ignored).value_or(Json::Value());
    std::string why = json.isObject() ? json_string(json, "error").value_or("") : "";
    why = str_cat(address, ": ", why.empty() ? str_cat("HTTP status ", response.code) : why);
    if (response.code / 100 == 4 && !request.skips_verification) throw NodeRefusal(why);
    throw std::runtime_error(why);
}

}  // namespace

std::string fetch_unverified_ca(const std::string& address, uint64_t timeout_ms) {
    std::string ca = certificates_only(body_from_node(address, {.url = str_cat("https://", address, "/ca.crt"),
                                                                .timeout_ms = timeout_ms,
                                                                .is_direct = true,
                                                                .skips_verification = true}));
    if (ca.empty()) throw std::runtime_error(str_cat(address, " is not the HTTP port of a Sandstore node"));
    return ca;
}

Json::Value call_pinned_node(const std::string& address, const std::string& ca, const std::string& path,
                             const std::string& bearer, const Json::Value& body) {
    if (ca.empty()) throw std::runtime_error("the CA file is empty");
    const std::string text = body.isNull() ? "" : json_line(body);
    const ServiceRequest request{
        .method = body.isNull() ? "GET" : "POST",
        .url = str_cat("https://", address, path),
        .headers = {{"authorization", "Bearer " + bearer}},
        .body = text,
        .timeout_ms = kPinnedCallTimeoutMs,
        .is_direct = true,
        .only_ca = ca,
        .prepare_tls = [&ca](void* context) { announce_trusted_cas(static_cast<SSL_CTX*>(context), ca); }};
    std::string error;
    std::optional<Json::Value> json = parse_json(body_from_node(address, request), &error);
    if (!json) throw std::runtime_error(str_cat("the response of ", address, " is not valid JSON"));
    return std::move(*json);
}

Json::Value members_from_flags() {
    const ClientOptions cluster = client_options_from_flags();
    std::string error;
    NodeCalls calls(cluster.servers);
    if (const auto status = calls.cluster_status(false, cluster.timeout_us, &error)) return member_endpoints(*status);
    if (!calls.was_denied()) throw std::runtime_error(calls.why_no_status(error));
    return access_call(cluster.servers, cluster.timeout_us, "GET", "members");
}

std::string pem_in(const std::string& path) {
    std::string error;
    std::optional<std::string> text = read_pem_file(path, &error);
    if (!text) throw std::runtime_error(str_cat("cannot read ", path, ": ", error));
    return std::move(*text);
}

}  // namespace sandstore
