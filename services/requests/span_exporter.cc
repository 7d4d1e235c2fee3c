#include "services/requests/span_exporter.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "net/curl/response_policy.h"
#include "runtime/hex.h"
#include "runtime/json/strict_json.h"
#include "runtime/metrics.h"
#include "runtime/text.h"
#include "runtime/version.h"
#include "services/access/gatekeeper.h"
#include "services/requests/access_log.h"
#include "services/requests/request_query.h"

namespace sandstore::requests {
namespace {

constexpr std::string_view kTracesPath = "/v1/traces";
constexpr size_t kBatchSpansMax = 512;
constexpr uint64_t kSpanBatchPauseUs = 250'000, kExportRetryMaxUs = 8'000'000;
constexpr uint64_t kExportTimeoutMs = 10'000;

void add_text_attribute(std::string* json, std::string_view key, std::string_view text) {
    if (text.empty()) return;
    str_append(json, json->ends_with('[') ? "" : ",", R"({"key":")", key, R"(","value":{"stringValue":)");
    append_quoted(json, text);
    *json += "}}";
}

void add_number_attribute(std::string* json, std::string_view key, uint64_t number) {
    if (number != 0) str_append(json, R"(,{"key":")", key, R"(","value":{"intValue":")", number, R"("}})");
}

// The names follow OpenTelemetry's semantic conventions where these have one. A 4xx is no error of a server span.
void add_span(std::string* json, const LoggedRequest& request, uint64_t id) {
    str_append(json, json->ends_with('[') ? "" : ",", R"({"traceId":")", request.trace_id, R"(","spanId":")",
               to_hex(big_endian(id)), R"(","parentSpanId":")", request.parent_span_id, R"(","kind":2,"name":)");
    append_quoted(json, str_cat(request.api, " ", request.operation));
    if (!request.tracestate.empty()) append_quoted(&json->append(R"(,"traceState":)"), request.tracestate);
    str_append(json, R"(,"startTimeUnixNano":")", (request.wall_us - request.duration_us) * 1000,
               R"(","endTimeUnixNano":")", request.wall_us * 1000, R"(","attributes":[)");
    add_text_attribute(json, "sandstore.request_id", request.id);
    add_text_attribute(json, "client.address", Guest(request.address, false).source);
    add_text_attribute(json, "user.name", request.user);
    add_text_attribute(json, "http.request.method", request.method);
    add_text_attribute(json, request.method.empty() ? "sandstore.path" : "url.path", request.path);
    add_text_attribute(json, "aws.s3.bucket", request.bucket);
    add_text_attribute(json, "error.type", request.error);
    add_text_attribute(json, "sandstore.message", request.message);
    add_text_attribute(json, "sandstore.missing_permission", request.missing_permission);
    add_text_attribute(json, "sandstore.denied_by", request.denied_by);
    add_number_attribute(json, "http.response.status_code", static_cast<uint64_t>(request.status));
    add_number_attribute(json, "sandstore.received_bytes", request.received_bytes);
    add_number_attribute(json, "sandstore.sent_bytes", request.sent_bytes);
    for (size_t use = 0; use < kTimeUses; ++use)
        add_number_attribute(json, str_cat("sandstore.time_us.", kTimeUseNames[use]), request.time_us[use]);
    const bool is_error = request.has_failed() && request.status / 100 != 4 && !request.is_miss();
    *json += is_error ? R"(],"status":{"code":2}})" : "]}";
}

uint64_t rejected_spans_in(const std::string& response) {
    std::string ignored;
    const Json::Value json = parse_json(response, &ignored).value_or(Json::Value());
    const Json::Value rejected = Json::Path("partialSuccess.rejectedSpans").resolve(json, 0);
    return rejected.isConvertibleTo(Json::stringValue) ? parse_count(rejected.asString()).value_or(0) : 0;
}

}  // namespace

SpanExporter::SpanExporter(Dispatcher& dispatcher, Options options)
    : dispatcher_(dispatcher),
      options_(std::move(options)),
      lost_(lost_records(dispatcher, "otlp")),
      random_(options_.seed, 0) {
    if (options_.endpoint.ends_with('/')) options_.endpoint.pop_back();
    if (!options_.endpoint.ends_with(kTracesPath)) options_.endpoint += kTracesPath;
}

void SpanExporter::add(const std::shared_ptr<LoggedRequest>& request) {
    if (request->trace_id.empty()) {
        const bool is_notable = (request->has_failed() && !request->is_miss()) || request->is_slow();
        if (!is_notable && random_.below(100) >= options_.sampled_percent) return;
        request->trace_id = to_hex(big_endian(random_.next()) + big_endian(random_.next()));
    } else if (!request->is_sampled) {
        return;
    }
    if (queued_bytes_ >= kQueuedRecordBytesMax) return lost_.add();
    queued_bytes_ += request->memory_bytes();
    queue_.push_back({request, random_.next()});
    const WorkClassScope background({});
    if (!sender_ || sender_->is_done()) sender_.emplace(send_queued());
}

// The body is rendered on the thread that sends it.
OutsideCall SpanExporter::call_for(size_t spans) const {
    OutsideCall call;
    call.request = {.method = "POST",
                    .url = options_.endpoint,
                    .headers = {{"content-type", "application/json"}},
                    .timeout_ms = kExportTimeoutMs};
    call.sign = [batch = std::vector(queue_.begin(), queue_.begin() + static_cast<ptrdiff_t>(spans)),
                 node = dispatcher_.node_id()](OutsideCall* sent) {
        std::string& json = sent->body = R"({"resourceSpans":[{"resource":{"attributes":[)";
        add_text_attribute(&json, "service.name", "sandstore");
        add_text_attribute(&json, "service.version", version_number());
        add_text_attribute(&json, "service.instance.id", node);
        json += R"(]},"scopeSpans":[{"scope":{"name":"sandstore"},"spans":[)";
        for (const Span& span : batch) add_span(&json, *span.request, span.id);
        json += "]}]}]}";
    };
    return call;
}

Task<> SpanExporter::send_queued() {
    for (uint64_t retry_us = 0; !queue_.empty();) {
        if (retry_us != 0 || queue_.size() < kBatchSpansMax) co_await options_.sleep(kSpanBatchPauseUs + retry_us);
        const size_t spans = std::min(queue_.size(), kBatchSpansMax);
        const Task<ServiceResponse> sending = options_.send(call_for(spans));
        const ServiceResponse response = co_await sending;
        const ResponseClass found = classify_response(response);
        const uint64_t rejected =
            found.kind == ResponseClass::kSuccess ? std::min<uint64_t>(rejected_spans_in(response.body), spans) : spans;
        const std::string problem = describe_failure(response) + (response.code == 0 ? "" : ", spans rejected");
        report_delivery(dispatcher_, "otlp_export", rejected == 0 ? "" : "--otlp-endpoint: " + problem, &is_failing_);
        // OTLP forbids repeating a batch that may itself be the cause, as after a 500.
        retry_us = found.is_outage() ? std::clamp(2 * retry_us, kSpanBatchPauseUs, kExportRetryMaxUs) : 0;
        if (found.is_outage()) continue;
        lost_.add(rejected);
        for (size_t i = 0; i < spans; ++i, queue_.pop_front()) queued_bytes_ -= queue_.front().request->memory_bytes();
    }
}

}  // namespace sandstore::requests
