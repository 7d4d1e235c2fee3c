// TLS=on with TOOLS=all: a node's request log, with its access log and its OpenTelemetry spans.
#include "services/requests/request_log.h"

#include <gflags/gflags.h>

#include <filesystem>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string_view>
#include <utility>

#include "apps/common/request_log_module.h"
#include "apps/requests/requests_command.h"
#include "net/curl/outside_client.h"
#include "net/sleep.h"
#include "runtime/event_runtime.h"
#include "services/requests/native_requests.h"

DECLARE_string(audit_file);
DECLARE_string(log_file_size);
DECLARE_uint32(log_files);
DEFINE_string(access_log, "",
              "file for one JSON line for each request, rotated by --log-file-size and --log-files; empty: no file");
DEFINE_string(otlp_endpoint, "",
              "URL of an OpenTelemetry collector (OTLP/HTTP) that receives a span for each request; empty: none");
DEFINE_uint32(otlp_sample, 100,
              "percentage of successful, fast requests without a traceparent that get a span; 0: none");

namespace sandstore {
namespace {

const FlagRule kOtlpEndpointRule("otlp_endpoint", {"http://... or https://...", [](std::string_view url) {
                                                       return url.empty() || url.starts_with("http://") ||
                                                              url.starts_with("https://");
                                                   }});
const FlagRule kAccessLogRule("access_log",
                              {"a file, or /dev/stdout", [](std::string_view path) { return path != "-"; }});
const FlagRule kOtlpSampleRule("otlp_sample", number_between(0, 100));

requests::RequestLog::Options request_log_options(const NodeDoors& node) {
    Dispatcher& dispatcher = node.runtime.dispatcher();
    requests::RequestLog::Options options{random_seed_of_system(), uint64_t{node.options.status_timeout_ms} * 1000};
    if (!FLAGS_access_log.empty()) {
        std::error_code ignored;
        if (!FLAGS_access_log.starts_with("/dev/std") &&
            std::filesystem::equivalent(FLAGS_access_log, FLAGS_audit_file, ignored))
            throw std::runtime_error("--access-log and --audit-file must be different files");
        options.access_log = std::make_unique<requests::AccessLog>(
            dispatcher, LogFile::Options{FLAGS_access_log, parse_size(FLAGS_log_file_size).value(), FLAGS_log_files});
    }
    if (!FLAGS_otlp_endpoint.empty()) {
        options.exporter = std::make_unique<requests::SpanExporter>(
            dispatcher,
            requests::SpanExporter::Options{
                FLAGS_otlp_endpoint, FLAGS_otlp_sample, random_seed_of_system(),
                std::bind_front(sleep_on, node.runtime.base()),
                std::bind_front(&OutsideClient::send, std::make_shared<OutsideClient>(node.runtime.base()))});
    }
    return options;
}

struct NodeRequests {
    explicit NodeRequests(const NodeDoors& node)
        : keeper(node.keeper),
          log(node.runtime.dispatcher(), request_log_options(node)),
          native(node.transport, node.runtime.dispatcher(), keeper.get(), log,
                 std::bind_front(sleep_on, node.runtime.base())) {}

    std::shared_ptr<Gatekeeper> keeper;
    requests::RequestLog log;
    requests::NativeRequests native;
};

}  // namespace

Module request_log_module() {
    Module module;
    module.node_flags = {"access_log", "otlp_endpoint", "otlp_sample"};
    module.open_doors = [](const NodeDoors& node) { return std::make_shared<NodeRequests>(node); };
    module.commands = {{"requests", requests_command, "show recent failed and slow requests, or follow all of them"}};
    return module;
}

}  // namespace sandstore
