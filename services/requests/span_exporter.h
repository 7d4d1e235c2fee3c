// --otlp-endpoint: one OpenTelemetry server span for each request, posted in batches as OTLP/HTTP with the JSON
// encoding. While the collector is down, spans wait in a bounded queue; those that find no room are counted.
// For the event loop.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "net/curl/outside_call.h"
#include "runtime/dispatcher.h"
#include "runtime/random.h"
#include "runtime/task.h"
#include "services/requests/logged_request.h"

namespace sandstore::requests {

class SpanExporter {
 public:
    struct Options {
        std::string endpoint;      // With or without /v1/traces.
        uint32_t sampled_percent;  // Of the successful fast requests that have no traceparent.
        uint64_t seed;             // Random.
        std::function<Task<>(uint64_t delay_us)> sleep;
        std::function<Task<ServiceResponse>(OutsideCall call)> send;  // As cluster::World::send.
    };

    SpanExporter(Dispatcher& dispatcher, Options options);

    // Queues the request if it is sampled, and then gives it a trace ID if it has none. A caller's decision is final.
    void add(const std::shared_ptr<LoggedRequest>& request);

 private:
    struct Span {
        RequestPointer request;
        uint64_t id;
    };

    Task<> send_queued();
    OutsideCall call_for(size_t spans) const;

    Dispatcher& dispatcher_;
    Options options_;
    Counter& lost_;
    RandomStream random_;
    std::deque<Span> queue_;  // The batch in flight is at its front.
    size_t queued_bytes_ = 0;
    bool is_failing_ = false;
    std::optional<Task<>> sender_;
};

}  // namespace sandstore::requests
