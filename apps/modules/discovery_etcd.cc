// DISCOVERY=etcd: the members come from etcd, unless --peers names them.
#include <gflags/gflags.h>

#include "actors/etcd/etcd_poller.h"
#include "apps/cluster/cluster_tools.h"
#include "apps/common/common_flags.h"
#include "apps/common/modules.h"
#include "apps/terminal/units.h"
#include "net/curl/http_client.h"
#include "runtime/event_runtime.h"
#include "runtime/input_text.h"
#include "runtime/json/strict_json.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"
#include "runtime/text.h"

DEFINE_string(etcd_endpoints, "127.0.0.1:2379",
              "etcd addresses, comma separated, each optionally prefixed with https://");
DEFINE_string(etcd_ca, "", "PEM file of the CA that signed etcd's certificate; empty: use the system trust store");
DEFINE_string(etcd_cert, "", "PEM file of the client certificate for mTLS with etcd");
DEFINE_string(etcd_key, "", "PEM file of the private key for --etcd-cert, without a passphrase");
DEFINE_string(poll_interval, "2000", "interval between polls of etcd for the member list, in milliseconds");
DEFINE_bool(auto_join, false, "when this node is the leader, add nodes that appear in etcd as learners");

namespace sandstore {

namespace {

constexpr uint64_t kPollIntervalMinMs = 100;
constexpr uint64_t kRequestTimeoutMs = 2'000;
constexpr uint64_t kRetryMinMs = 250;
constexpr uint64_t kRetryMaxMs = 5'000;

constexpr std::string_view kHttps = "https://";

// As everywhere else, and with https:// too.
ValueRule endpoint_list() {
    return {"host:port,... (optionally prefixed with http:// or https://)", [](std::string_view text) {
                std::string plain = str_cat(",", text);
                for (size_t at = 0; (at = plain.find(",https://", at)) != std::string::npos;) plain.erase(at + 5, 1);
                return host_and_port_list().accepts(std::string_view(plain).substr(1));
            }};
}

// Whether the file can be read and has such a part. Whose it is shows when etcd is asked.
ValueRule pem_file(std::string_view what, std::string_view heading) {
    return {str_cat("a readable PEM file containing ", what), [heading](std::string_view path) {
                if (path.empty()) return true;
                std::string error;
                const std::string text = read_pem_file(std::string(path), &error).value_or("");
                return text.find(heading) != std::string::npos && text.find("ENCRYPTED") == std::string::npos;
            }};
}

const FlagRule kEtcdEndpointsRule("etcd_endpoints", endpoint_list());
const FlagRule kEtcdCaRule("etcd_ca", pem_file("a certificate", "-----BEGIN CERTIFICATE-----"));
const FlagRule kEtcdCertRule("etcd_cert", pem_file("a certificate", "-----BEGIN CERTIFICATE-----"));
const FlagRule kEtcdKeyRule("etcd_key", pem_file("a private key without a passphrase", "PRIVATE KEY-----"));
const FlagRule kPollIntervalRule("poll_interval", milliseconds_between(kPollIntervalMinMs, 3'600'000));

void read_flags(NodeOptions* options) {
    options->etcd_endpoints = split_list(FLAGS_etcd_endpoints);
    options->poll_interval_ms = parse_duration_ms(FLAGS_poll_interval).value();
    options->auto_join = FLAGS_auto_join;
}

bool asks_etcd(const NodeOptions& options) {
    return options.peers.empty() && !options.single_node;
}

HttpClientOptions https_options() {
    return {.authority_file = FLAGS_etcd_ca, .certificate_file = FLAGS_etcd_cert, .key_file = FLAGS_etcd_key};
}

std::string check(const NodeOptions& options) {
    if (asks_etcd(options) && options.etcd_endpoints.empty()) {
        return "cannot discover the cluster members: set --etcd-endpoints or --peers";
    }
    if (options.auto_join && !asks_etcd(options)) {
        return "--auto-join needs etcd discovery and cannot be used with --peers or --replicator=noop";
    }
    if (options.poll_interval_ms < kPollIntervalMinMs) {
        return str_cat("--poll-interval=", options.poll_interval_ms, " is less than ", kPollIntervalMinMs,
                       " ms, the minimum that avoids overloading etcd");
    }
    return asks_etcd(options) ? etcd_flags_problem() : "";
}

void add_to_node(EventRuntime& runtime, const NodeOptions&) {
    Dispatcher& dispatcher = runtime.dispatcher();
    runtime.own_port({pb::PORT_HTTP_CLIENT}, std::make_unique<HttpClient>(runtime.base(), dispatcher, https_options()));
    dispatcher.add_actor({{pb::ACTOR_ETCD_POLLER}, [] { return std::make_unique<EtcdPoller>(); }, true});
}

void start(Dispatcher& dispatcher, const NodeOptions& options) {
    if (!asks_etcd(options)) return;
    pb::StartPoller poller;
    for (const std::string& endpoint : options.etcd_endpoints) poller.add_endpoints(endpoint);
    poller.set_poll_interval_ms(options.poll_interval_ms);
    poller.set_request_timeout_ms(kRequestTimeoutMs);
    poller.set_retry_min_ms(kRetryMinMs);
    poller.set_retry_max_ms(kRetryMaxMs);
    poller.set_auto_join(options.auto_join);
    poller.set_voters(options.voters);
    dispatcher.send(pb::ACTOR_ETCD_POLLER, message_of(std::move(poller)));
}

}  // namespace

std::string etcd_flags_problem() {
    if (FLAGS_etcd_cert.empty() != FLAGS_etcd_key.empty()) return "--etcd-cert and --etcd-key must be set together";
    const bool encrypted = FLAGS_etcd_endpoints.find(kHttps) != std::string::npos;
    if (encrypted && !HttpClient::speaks_https())
        return "https:// in --etcd-endpoints needs TLS=on; this build has off";
    if (!encrypted && !(FLAGS_etcd_ca.empty() && FLAGS_etcd_cert.empty())) {
        return "--etcd-ca and --etcd-cert need an https:// address in --etcd-endpoints";
    }
    return "";
}

HttpAnswer etcd_call(const std::string& endpoint, const std::string& path, std::string_view json_body,
                     uint64_t timeout_ms) {
    Logger logger;
    MetricsRegistry metrics;
    std::optional<Message> answer;
    EventRuntime runtime({.node_id = ""}, logger, metrics);
    runtime.own_port({pb::PORT_HTTP_CLIENT},
                     std::make_unique<HttpClient>(runtime.base(), runtime.dispatcher(), https_options()));
    pb::HttpRequest request;
    request.set_method(json_body.empty() ? "GET" : "POST");
    request.set_url(str_cat(endpoint.starts_with(kHttps) ? "" : "http://", endpoint, path));
    if (!json_body.empty()) request.set_content_type("application/json");
    request.set_timeout_ms(timeout_ms);
    request.set_response_bytes_max(kJsonBytesMax);
    // The client itself keeps to the time.
    runtime.dispatcher().ask(pb::PORT_HTTP_CLIENT, message_of(std::move(request), Payload(std::string(json_body))),
                             2'000 * timeout_ms, [&answer](Message reply) { answer = std::move(reply); });
    runtime.run_until([&] { return answer.has_value(); }, 2'000 * timeout_ms + 1'000'000);
    if (!answer || !(*answer)->has_http_reply()) return {0, "no response", ""};
    const pb::HttpReply& reply = (*answer)->http_reply();
    return {reply.too_large() ? kEtcdResponseTooLarge : reply.code(), reply.error(), answer->payload.to_string()};
}

const Module& discovery_module() {
    static const Module kModule = {
        .option = "DISCOVERY",
        .value = "etcd",
        .node_flags = {"etcd_endpoints", "etcd_ca", "etcd_cert", "etcd_key", "poll_interval", "auto_join"},
        .read_flags = read_flags,
        .check = check,
        .add_to_node = add_to_node,
        .start = start,
        .cluster_commands = {{"init", cluster_init, "register the members of a new cluster in etcd",
                              "init --nodes=ID=HOST:PORT,..."}},
        .replayable = {{"EtcdPoller", pb::ACTOR_ETCD_POLLER, [] { return std::make_unique<EtcdPoller>(); }}},
    };
    return kModule;
}

}  // namespace sandstore
