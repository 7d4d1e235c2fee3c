// Call: the response.
#include "runtime/request_trace.h"
#include "search/base/json_memory.h"
#include "services/search/core/call.h"
#include "services/search/core/call_access.h"
#include "services/search/core/filter_path.h"
#include "services/search/core/gzip.h"
#include "services/shards/worker_pool.h"

namespace sandstore::search {
namespace {

constexpr std::string_view kJsonContentType = "application/json; charset=UTF-8";
constexpr size_t kRenderedValueBytes = 16;

// Stops as soon as `*bytes_left` is used up, so it is quick for any value.
bool renders_within(const Json& value, size_t* bytes_left) {
    const size_t own = value.text().size() + kRenderedValueBytes;
    if (own > *bytes_left) return false;
    *bytes_left -= own;
    for (const Json& item : value.items()) {
        if (!renders_within(item, bytes_left)) return false;
    }
    for (const Json::Member& member : value.members()) {
        if (!renders_within(member.value, bytes_left)) return false;
    }
    return true;
}

// A response to HEAD has no body, and opensearch-js fails to decompress one that claims to be compressed.
bool wants_gzip(const Call& call) {
    return call.method() != "HEAD" && accepts_gzip(call.header("accept-encoding"));
}

}  // namespace

bool Call::is_pretty() const {
    const std::string* pretty = parameter("pretty");
    return pretty != nullptr && (pretty->empty() || *pretty == "true");
}

void Call::add_header(std::string_view name, std::string_view value) {
    str_append(&headers_, name, ": ");
    for (const char letter : value) headers_ += static_cast<uint8_t>(letter) < ' ' ? ' ' : letter;
    headers_ += "\r\n";
}

Task<> Call::respond(Json body, int status) {
    const std::string* filter = is_refused_ ? nullptr : parameter("filter_path");
    const bool pretty = is_pretty();
    const bool compresses = wants_gzip(*this);
    const bool has_written = route_ != nullptr && route_->permission == Permission::kWrite;
    const auto render = [&] {
        const JsonMemory memory(has_written ? JsonMemory::Work::kCommitted : JsonMemory::Work::kRefusable);
        Json whole = std::move(body);  // Freeing a large tree takes time too.
        if (filter != nullptr) whole = FilterPath(*filter).apply(std::move(whole));
        std::string text = whole.dump(pretty);
        if (compresses) return gzip(text);
        return text;
    };
    size_t bytes_left = kInlineBytesMax;
    std::string bytes;
    if (renders_within(body, &bytes_left)) {
        bytes = render();
    } else {
        bytes = co_await shared.pool.run(render);
    }
    co_await send(std::move(bytes), kJsonContentType, status, compresses);
}

Task<> Call::respond_rendered(std::string json, int status) {
    if (is_pretty() || parameter("filter_path") != nullptr) return respond(Json::raw(std::move(json)), status);
    return compress_and_send(std::move(json), kJsonContentType, status);
}

Task<> Call::respond_text(std::string text, int status) {
    return compress_and_send(std::move(text), "text/plain; charset=UTF-8", status);
}

Task<> Call::compress_and_send(std::string bytes, std::string_view content_type, int status) {
    const bool compresses = !bytes.empty() && wants_gzip(*this);
    const auto compress = [&bytes] { bytes = gzip(bytes); };
    if (compresses) co_await compute(bytes.size(), compress);
    co_await send(std::move(bytes), content_type, status, compresses);
}

Task<> Call::send(std::string bytes, std::string_view content_type, int status, bool is_gzipped) {
    // From here on the response is all that the request holds.
    release(held_bytes_);
    const size_t length = bytes.size();
    if (is_refused_ || route_ == nullptr ||
        route_->permission == Permission::kWrite) {  // A write must be acknowledged.
        held_bytes_ = length;
        shared.buffered_bytes += length;
        memory_.resize(length);
    } else {
        hold(length);
    }
    status_ = status;
    sent_bytes_ = length;
    add_header("Content-Type", content_type);
    add_header("X-Content-Type-Options", "nosniff");
    if (is_gzipped) add_header("Content-Encoding", "gzip");
    exchange_->set_memory(MemoryUse::kSearchRequests, memory_.bytes());
    co_await exchange_->answer(status, headers_, length, Payload(std::move(bytes)));
}

Task<> Call::refuse(const Error& error) {
    is_refused_ = true;
    access_->set_failure(error.reason);
    if (RequestTrace* trace = exchange_->trace()) {
        trace->record.error = error.type;
        trace->record.message = error.reason;
    }
    if (error.status == 401) add_header("WWW-Authenticate", R"(Basic realm="Sandstore", charset="UTF-8")");
    if (error.status == 429) add_header("Retry-After", str_cat(access_->retry_after_ms() / 1000 + 1));
    return respond(error_response(error), error.status);
}

Task<> Call::refuse_plainly(int status, const std::string& message) {
    is_refused_ = true;
    access_->set_failure(message);
    if (RequestTrace* trace = exchange_->trace()) trace->record.message = message;
    Json body = Json::object({{"error", message}});
    if (status != 400) body.add("status", status);  // As OpenSearch answers an unknown route.
    return respond(std::move(body), status);
}

}  // namespace sandstore::search
