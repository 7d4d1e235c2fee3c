// What byte limits and the audit log learn about an S3 request.
#include "services/s3/call.h"
#include "services/s3/operations.h"

namespace sandstore::s3 {
namespace {

// Anyone can cause a line, so the client must not choose its length. A percent-encoded key of 1 KiB fits.
constexpr size_t kAuditedNameBytesMax = 3200;

// For a request that was refused before its operation was looked up.
std::string_view requested_operation(const Request& request) {
    try {
        return operation_of(request).name;
    } catch (const Error&) {
        return "Unknown";
    }
}

}  // namespace

void Call::pace_transfers() {
    exchange.set_pacer([this](uint64_t bytes) {
        const Limiter::Grant grant = options.keeper->pace(user_, guest_.source, "s3", bytes);
        return HttpExchange::Slice{grant.bytes, grant.wait_us};
    });
}

// Leaves out the query, which holds the signature of a presigned URL.
void Call::note_route() {
    const RequestHead& head = exchange.head();
    const std::string_view path = std::string_view(head.target).substr(0, head.target.find('?'));
    const ConsoleCaller* console = exchange.console_caller();
    guest_.route =
        console != nullptr ? console->route : str_cat("s3 ", head.method, " ", path).substr(0, kAuditedNameBytesMax);
    const std::string_view source = value_in(head.headers, "x-amz-copy-source");
    if (!source.empty()) str_append(&guest_.route, " from ", source.substr(0, kAuditedNameBytesMax));
}

void Call::describe_in(AuditEvent* event) {
    // A presigned URL has its headers in the query, which had not been decoded in note_route().
    const std::string_view source = request.header("x-amz-copy-source").substr(0, kAuditedNameBytesMax);
    if (!source.empty() && !guest_.route.ends_with(str_cat(" from ", source))) {
        str_append(&guest_.route, " from ", source);
        event->route = guest_.route;
    }
    event->operation = operation == "Unknown" ? requested_operation(request) : operation;
    event->subject = str_cat(std::string_view(request.bucket).substr(0, kAuditedNameBytesMax), "/", request.key);
    // A request for many keys leaves the last one's version in the query.
    if (const std::string_view version = request.parameter("versionId"); !version.empty() && request.method != "POST")
        str_append(&event->subject, "?versionId=", version.substr(0, kAuditedNameBytesMax));
    event->request = id_;
}

}  // namespace sandstore::s3
