// Checks a request against api_table.h: whatever it asks for is honoured or refused. All functions throw Error.
#pragma once

#include <string_view>

#include "messages/objects.pb.h"
#include "services/s3/protocol/request.h"
#include "services/s3/protocol/xml.h"

namespace sandstore::s3 {

// Throws AccessDenied if the request expects its bucket, or its copy source, to belong to another account.
void check_expected_owner(const Request& request);

// Checks the x-amz- headers and query parameters of a request for `operation` ("PutObject"), and rewrites enumerated
// header values in their standard letter case. Throws InvalidArgument for an invalid value. Unless the request is a
// read, it also throws NotImplemented for a header and InvalidArgument for a parameter that `operation` does not
// honour.
void check_request(Request* request, std::string_view operation);

// Throws InvalidRequest if `headers`, of a request for a part or for completion, ask for a setting or protection that
// `upload` was not created with. `has_default_encryption`: the node encrypts all objects, whatever they ask for.
void check_repeated_headers(const Fields& headers, const pb::ObjectVersion& upload, bool has_default_encryption);

// Parses a request body with the root element `root`. Throws MalformedXML for an element that S3 does not define at
// its position, and NotImplemented for one that Sandstore does not honour.
Element parse_request_document(std::string_view document, std::string_view root);

}  // namespace sandstore::s3
