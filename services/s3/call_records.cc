// What the audit log learns about an S3 request.
#include "services/s3/call.h"
#include "services/s3/operations.h"

namespace sandstore::s3 {
namespace {

// For a request that was refused before its operation was looked up.
std::string_view requested_operation(const Request& request) {
    try {
        return operation_of(request).name;
    } catch (const Error&) {
        return "Unknown";
    }
}

}  // namespace

void Call::describe_in(AuditEvent* event) {
    const std::string_view source = request.header("x-amz-copy-source").substr(0, kAuditedNameBytesMax);
    if (!source.empty()) str_append(&guest_.route, " from ", source);
    event->route = guest_.route;
    event->operation = operation == "Unknown" ? requested_operation(request) : operation;
    event->subject = str_cat(std::string_view(request.bucket).substr(0, kAuditedNameBytesMax), "/", request.key);
    // A request for many keys leaves the last one's version in the query.
    if (const std::string_view version = request.parameter("versionId"); !version.empty() && request.method != "POST")
        str_append(&event->subject, "?versionId=", version.substr(0, kAuditedNameBytesMax));
    event->request = id_;
}

}  // namespace sandstore::s3
