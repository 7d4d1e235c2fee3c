#include "runtime/request_trace.h"

#include <utility>

#include "runtime/actor.h"
#include "runtime/check.h"

namespace sandstore {
namespace {

constexpr size_t kTraceSlots = 16'384;
constexpr size_t kTaggedTracesMax = kTraceSlots / 4 * 3;  // Further requests get records without their waits.

constinit thread_local RequestSink* thread_request_sink = nullptr;

}  // namespace

RequestSink::RequestSink(const PortHost& clock, uint64_t first_number)
    : clock_(clock), number_(first_number), traces_(kTraceSlots) {
    SANDSTORE_CHECK(thread_request_sink == nullptr, "this thread already has a request log");
    thread_request_sink = this;
}

RequestSink::~RequestSink() {
    thread_request_sink = nullptr;
}

RequestSink* RequestSink::current() {
    return thread_request_sink;
}

RequestTrace::RequestTrace(std::string_view api, std::string_view traceparent)
    : number_(++thread_request_sink->number_),
      started_us_(thread_request_sink->clock_.now_us()),
      charged_until_us_(started_us_) {
    RequestSink& sink = *thread_request_sink;
    record.api = api;
    if (!traceparent.empty()) record.traceparent = traceparent;
    if (sink.trace_count_ < kTaggedTracesMax) {
        while (tag_ == 0 || sink.traces_[tag_ % kTraceSlots] != nullptr) tag_ = ++sink.last_tag_;
        sink.traces_[tag_ % kTraceSlots] = this;
        ++sink.trace_count_;
    }
    current_work_class.request = tag_;
}

RequestTrace::~RequestTrace() {
    RequestSink* sink = thread_request_sink;
    if (sink == nullptr) return;
    if (tag_ != 0) {
        sink->traces_[tag_ % kTraceSlots] = nullptr;
        --sink->trace_count_;
    }
    const uint64_t now_us = sink->clock_.now_us();
    record.duration_us = now_us - started_us_;
    if (!is_complete && !record.is_open_ended && record.error.empty()) record.error = "Interrupted";
    if (!record.has_failed() && !record.is_slow() && !sink->wants_all(now_us)) {
        sink->skip();
        return;
    }
    charge(now_us);
    if (record.id.empty()) record.id = id().data();
    sink->add(std::move(record));
}

// The margin covers the time from here to the destructor.
bool RequestTrace::is_wanted() const {
    if (thread_request_sink == nullptr) return false;
    if (!is_complete || record.has_failed()) return true;
    const uint64_t now_us = thread_request_sink->clock_.now_us();
    return thread_request_sink->wants_all(now_us) || now_us - started_us_ >= kSlowRequestUs / 2;
}

RequestTrace::Id RequestTrace::id() const {
    constexpr size_t kDigits = 2 * sizeof(number_);
    Id text = {};
    for (size_t i = 0; i < kDigits; ++i) text[kDigits - 1 - i] = "0123456789abcdef"[(number_ >> (4 * i)) & 15];
    return text;
}

void RequestTrace::change_waits(uint32_t tag, TimeUse use, int change) {
    RequestTrace* trace = thread_request_sink == nullptr ? nullptr : thread_request_sink->traces_[tag % kTraceSlots];
    if (trace == nullptr || trace->tag_ != tag) return;
    int& waits = trace->waits_[static_cast<size_t>(use)];
    if (waits == 0 || waits + change == 0) trace->charge(thread_request_sink->clock_.now_us());
    waits += change;
}

void RequestTrace::charge(uint64_t now_us) {
    size_t use = 0;
    while (use + 1 < kTimeUses && waits_[use] == 0) ++use;
    record.time_us[use] += now_us - std::exchange(charged_until_us_, now_us);
}

}  // namespace sandstore
