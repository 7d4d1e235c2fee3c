// The response of another S3 service, and what it means for the next attempt of a command or of replication.
#pragma once

#include "net/curl/response_policy.h"
#include "net/http_stream/request_parser.h"
#include "services/s3/protocol/xml.h"

namespace sandstore::s3 {

struct Reply {
    int code = 0;    // 0: there was none, and the body says why.
    Fields headers;  // Names in lower case.
    std::string body;

    Element xml(std::string_view root) const { return Element::parse(body, root); }
};

// Gives a 200 response of a long operation the status that its body stands for, if that is an error or is incomplete.
void correct_early_status(Reply* reply);

Element error_in(const Reply& reply);  // An element without a name if the body is not an S3 error.
// As classify_response(), but also by the error code, because S3 asks for some retries with the status 400.
ResponseClass classify_reply(const Reply& reply, uint64_t wall_us);
bool may_blame_keys(const Reply& reply);  // The request may succeed with renewed credentials.

}  // namespace sandstore::s3
