// The response of another S3 service, and what it means for the next attempt of a command or of replication.
#pragma once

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

Element error_in(const Reply& reply);        // An element without a name if the body is not an S3 error.
bool is_transient(const Reply& reply);       // The same request may succeed later.
bool may_blame_keys(const Reply& reply);     // The request may succeed with renewed credentials.
uint64_t retry_after_s(const Reply& reply);  // The pause that the service asks for, up to a minute. 0: none.

}  // namespace sandstore::s3
