// What the audit log and the request log learn about an S3 request.
#include "runtime/request_trace.h"
#include "services/s3/call.h"
#include "services/s3/operations.h"
#include "services/s3/protocol/imports.h"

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

Call::~Call() {
    if (access_.trace != nullptr && access_.trace->is_wanted()) {
        RequestRecord& record = access_.trace->record;
        record.id = id_;
        record.operation = operation == "Unknown" ? requested_operation(request) : operation;
        record.bucket = request.bucket;
        if (!request.bucket.empty())
            record.path = str_cat("/", request.bucket, request.key.empty() ? "" : "/", request.key);
        if (!options.keeper) record.user = user_;
    }
    if (!options.keeper) return;
    if (!pass_.ok()) outcome_ = pass_.status;
    pass_.changes = request.method == "PUT" || request.method == "POST" || request.method == "DELETE";
    describe_in(&pass_.event);
    access_.is_anonymous = user_.empty();
}

void Call::describe_in(AuditEvent* event) {
    const std::string_view source = request.header("x-amz-copy-source").substr(0, kAuditedNameBytesMax);
    if (!source.empty()) str_append(&guest_.route, " from ", source);
    if (const std::string_view step = request.header(kImportHeader); !step.empty())
        str_append(&guest_.route, " import ", step.substr(0, kAuditedNameBytesMax));
    event->route = guest_.route;
    event->operation = operation == "Unknown" ? requested_operation(request) : operation;
    event->subject = str_cat(std::string_view(request.bucket).substr(0, kAuditedNameBytesMax), "/", request.key);
    // A request for many keys leaves the last one's version in the query.
    if (const std::string_view version = request.parameter("versionId"); !version.empty() && request.method != "POST")
        str_append(&event->subject, "?versionId=", version.substr(0, kAuditedNameBytesMax));
    event->request = id_;
}

}  // namespace sandstore::s3
