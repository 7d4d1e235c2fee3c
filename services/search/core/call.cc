// Call: parameters, authorization and the memory limit.
#include "services/search/core/call.h"

#include <algorithm>

#include "runtime/request_trace.h"
#include "runtime/text/edit_distance.h"
#include "search/base/values.h"
#include "services/cluster/router.h"
#include "services/http/refused_items.h"
#include "services/search/catalog/catalog.h"
#include "services/search/core/call_access.h"
#include "services/search/core/filter_path.h"
#include "services/search/core/request_body.h"
#include "services/search/core/url.h"
#include "services/shards/worker_pool.h"

namespace sandstore::search {
namespace {

constexpr std::string_view kCommonParameters = "pretty human error_trace filter_path format";
constexpr size_t kSmallCallBytes = 32 << 10;  // Always granted, so that health checks pass when bulks use the rest.
constexpr uint64_t kBodyWaitUs = 1'000'000;
constexpr uint64_t kClientCheckAfterUs = 1'000'000;

const std::string* find_value(const Call::Values& values, std::string_view name) {
    for (const auto& [key, value] : values) {
        if (key == name) return &value;
    }
    return nullptr;
}

std::string suggestion_for(std::string_view name, std::string_view known) {
    constexpr size_t kTyposMax = 2;
    for (const std::string& candidate : split_list(known, ' ')) {
        const bool is_comparable = name.size() > 2 * kTyposMax && name.size() <= candidate.size() + kTyposMax;
        if (is_comparable && edit_distance(name, candidate) <= kTyposMax)
            return str_cat(" -> did you mean [", candidate, "]?");
    }
    return "";
}

}  // namespace

Call::Call(Shared& gateway, HttpExchange& connection, uint64_t number)
    : shared(gateway),
      exchange_(&connection),
      since_us_(gateway.router.now_us()),
      access_(std::make_unique<CallAccess>(gateway, connection, number)) {
    if (const std::string_view id = header("x-opaque-id"); !id.empty()) add_header("X-Opaque-Id", id);
}

Call::Call(Shared& gateway, const Caller& caller, const Route& route, std::string_view id, Values parameters)
    : shared(gateway),
      exchange_(nullptr),
      since_us_(gateway.router.now_us()),
      access_(std::make_unique<CallAccess>(gateway, caller, route, id)),
      route_(&route),
      parameters_(std::move(parameters)) {}

Call::~Call() {
    release(held_bytes_);
    if (RequestTrace* trace = exchange_ == nullptr ? nullptr : exchange_->trace();
        trace != nullptr && trace->is_wanted()) {
        if (route_ != nullptr) trace->record.operation = route_->name;
        trace->record.path = path_;
    }
    access_->finish(status_, sent_bytes_ + (body_ ? body_->bytes() : 0));
}

void Call::note_refused_item(std::string_view index, std::string_view id, const Error& error) {
    RequestTrace* trace = exchange_ == nullptr ? nullptr : exchange_->trace();
    if (!keeps_refused_item(trace, error.status)) return;
    add_refused_item(trace,
                     {str_cat("/", index, id.empty() ? "" : "/_doc/", id), "", error.type, error.reason, error.status});
}

// --- The Gateway's steps

void Call::parse_target() {
    segments_ = parse_path(exchange_->head().path());
    for (const std::string& segment : segments_) str_append(&path_, "/", segment);
    if (path_.empty()) path_.push_back('/');
    parameters_ = parse_query_string(exchange_->head().query());
}

Task<> Call::authenticate() {
    return access_->authenticate();
}

Task<> Call::admit(const Route& route, Values path_values) {
    route_ = &route;
    path_values_ = std::move(path_values);
    co_await access_->admit(route);
    exchange_->welcome();
    check_parameters();
}

void Call::check_parameters() const {
    std::vector<std::string_view> unknown;
    for (const auto& [name, value] : parameters_) {
        const bool is_body = route_->body == Body::kQuery && (name == "source" || name == "source_content_type");
        if (!is_body && !lists_word(route_->parameters, name) && !lists_word(kCommonParameters, name))
            unknown.push_back(name);
    }
    if (!unknown.empty()) {
        std::sort(unknown.begin(), unknown.end());
        std::string list;
        for (const std::string_view name : unknown)
            str_append(&list, list.empty() ? "[" : ", [", name, "]", suggestion_for(name, route_->parameters));
        illegal_argument("request [", path_, "] contains unrecognized parameter", unknown.size() > 1 ? "s" : "", ": ",
                         list);
    }
    // Those of the response are checked now, before the request has any effect.
    for (const std::string_view name : {"pretty", "human", "error_trace"}) bool_parameter(name, false);
    if (const std::string* list = parameter("filter_path")) static_cast<void>(FilterPath(*list));
    const std::string* format = parameter("format");
    if (format != nullptr && *format != "json" && *format != "application/json" && !path_.starts_with("/_cat"))
        unsupported("the response format [", *format, "]; use json");
}

// --- The request

std::string_view Call::method() const {
    return exchange_ == nullptr ? std::string_view() : exchange_->head().method;
}

const std::string& Call::path_value(std::string_view placeholder) const {
    static const std::string kNone;
    const std::string* value = find_value(path_values_, placeholder);
    return value == nullptr ? kNone : *value;
}

const std::string* Call::parameter(std::string_view name) const {
    return find_value(parameters_, name);
}

std::string Call::text_parameter(std::string_view name, std::string_view otherwise) const {
    const std::string* value = parameter(name);
    return value == nullptr ? std::string(otherwise) : *value;
}

bool Call::bool_parameter(std::string_view name, bool otherwise) const {
    const std::string* value = parameter(name);
    if (value == nullptr) return otherwise;
    if (!value->empty() && *value != "true" && *value != "false")
        illegal_argument("Failed to parse value [", *value, "] as only [true] or [false] are allowed.");
    return *value != "false";
}

std::optional<int64_t> Call::int_parameter(std::string_view name) const {
    const std::string* value = parameter(name);
    if (value == nullptr) return std::nullopt;
    const std::optional<int64_t> number = parse_int64(*value);
    if (!number) illegal_argument("Failed to parse int parameter [", name, "] with value [", *value, "]");
    return number;
}

int64_t Call::duration_parameter_ms(std::string_view name, int64_t otherwise_ms) const {
    const std::string* value = parameter(name);
    return value == nullptr ? otherwise_ms : parse_duration_ms(*value, name);
}

std::vector<std::string> Call::list_parameter(std::string_view name) const {
    return split_list(text_parameter(name));
}

std::string_view Call::header(std::string_view lower_case_name) const {
    return exchange_ == nullptr ? std::string_view() : value_in(exchange_->head().headers, lower_case_name);
}

uint64_t Call::elapsed_ms() const {
    return (shared.router.now_us() - since_us_) / 1000;
}

// --- Authorization

bool Call::may(Permission permission, std::string_view index) const {
    return access_->may(permission, index);
}

void Call::authorize(Permission permission, std::string_view index) {
    access_->authorize(permission, index);
}

// A client that has given up may already have sent a newer write to another node, which a late retry would overwrite.
// The first attempts are exempt, because some clients close their sending side right after the request.
Task<> Call::reauthorize(Permission permission, std::string index) {
    const IndexPointer read = permission == Permission::kRead ? shared.catalog.last_known()->find(index) : nullptr;
    co_await access_->reauthorize(permission, std::move(index));
    if (read) co_await authorize_source(*read);
    if (shared.router.now_us() > since_us_ + kClientCheckAfterUs) demand_client();
}

void Call::audit(std::string_view subject) {
    access_->audit(subject);
}

std::string Call::user() const {
    return access_->user();
}

Caller Call::caller() const {
    return access_->caller();
}

void Call::set_outcome(const Error* failure) {
    status_ = failure == nullptr ? 200 : failure->status;
    if (failure != nullptr) access_->set_failure(failure->reason);
}

// --- Resources

void Call::hold(size_t bytes) {
    const uint64_t wanted = shared.buffered_bytes + bytes;
    const uint64_t set_aside = node_memory().set_aside(MemoryUse::kSearchRequests) / kCopiesOfHeldBytes;
    if (held_bytes_ + bytes > kSmallCallBytes &&
        (wanted > shared.buffered_bytes_max + set_aside || !memory_.grow_or_refuse(kCopiesOfHeldBytes * bytes))) {
        const bool is_alone_too_large = held_bytes_ + bytes > shared.buffered_bytes_max;
        if (!is_alone_too_large) node_memory().note_shortage(MemoryUse::kSearchRequests);
        Error error(429, "circuit_breaking_exception",
                    str_cat("[in_flight_requests] Data too large, data for [<http_request>] would be [", wanted,
                            "b], which is larger than the limit of [", shared.buffered_bytes_max,
                            "b] or than the free memory; ", is_alone_too_large ? "send a smaller request" : "try again",
                            ", or raise --memory-limit or --search-buffer"));
        error.with("bytes_wanted", wanted).with("bytes_limit", shared.buffered_bytes_max);
        throw Error(error.with("durability", is_alone_too_large ? "PERMANENT" : "TRANSIENT"));
    }
    held_bytes_ += bytes;
    if (exchange_ != nullptr && held_bytes_ > kSmallCallBytes)
        exchange_->set_memory(MemoryUse::kSearchRequests, held_bytes_);
    shared.buffered_bytes = wanted;
    memory_.resize(kCopiesOfHeldBytes * held_bytes_);
}

Task<> Call::await_memory(size_t bytes) {
    if (bytes <= kSmallCallBytes || bytes > shared.buffered_bytes_max) co_return;
    MemoryReservation room(MemoryUse::kSearchRequests);
    [[maybe_unused]] const bool is_free = co_await room.grow_when_free(kCopiesOfHeldBytes * bytes, kBodyWaitUs);
}

void Call::release(size_t bytes) {
    bytes = std::min(bytes, held_bytes_);
    held_bytes_ -= bytes;
    shared.buffered_bytes -= bytes;
    memory_.resize(kCopiesOfHeldBytes * held_bytes_);
}

Task<> Call::compute(size_t bytes, std::function<void()> work) {
    const auto run = [&work] {
        work();
        return true;
    };
    if (bytes <= kInlineBytesMax) {
        run();
    } else {
        co_await shared.pool.run(run);
    }
}

std::string Call::address_for_client(const std::string& address) const {
    return exchange_ == nullptr ? address : exchange_->address_for_client(address, exchange_->head());
}

void Call::demand_client() const {
    if (exchange_ != nullptr) exchange_->demand_client();
}

}  // namespace sandstore::search
