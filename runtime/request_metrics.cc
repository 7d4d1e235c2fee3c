#include "runtime/request_metrics.h"

#include <algorithm>
#include <utility>

#include "runtime/check.h"

namespace sandstore {

namespace {

constexpr std::string_view kName = "sandstore_request_duration_seconds";
constexpr std::string_view kHelp = "Request latency, from arrival to response.";
constexpr std::string_view kStatusPrefix = "STATUS_";

// "ok", "enoent", "not_leader".
std::string code_label(pb::StatusCode code) {
    std::string name = pb::StatusCode_Name(code);
    name.erase(0, kStatusPrefix.size());
    for (char& c : name) {
        if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
    }
    return name;
}

}  // namespace

RequestMetrics::RequestMetrics(MetricsRegistry& registry, std::string api, const std::vector<std::string>& operations)
    : registry_(registry), api_(std::move(api)), operations_(operations) {
    registry_.declare(kName, kHelp, "histogram");
}

Histogram& RequestMetrics::of(size_t op, pb::StatusCode code) {
    const uint64_t kind = kind_of(op, code);
    const auto place = std::ranges::lower_bound(durations_, kind, {}, &Durations::kind);
    if (place != durations_.end() && place->kind == kind) return *place->histogram;
    // One that is not known has no business here.
    if (!pb::StatusCode_IsValid(code)) return of(op, pb::STATUS_INTERNAL);
    Histogram& histogram =
        registry_.histogram(kName, kHelp, {{"api", api_}, {"op", operations_[op]}, {"code", code_label(code)}});
    durations_.insert(place, {kind, &histogram});
    return histogram;
}

void RequestMetrics::observe(size_t op, pb::StatusCode code, uint64_t took_us) {
    SANDSTORE_CHECK(op < operations_.size(), "op=", op, " of ", api_);
    of(op, code).observe_us(took_us);
}

}  // namespace sandstore
